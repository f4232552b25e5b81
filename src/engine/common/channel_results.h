// The arguments and results of the engine's requests on a channel.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/common/cut_off_report.h"
#include "engine/common/directory.h"
#include "engine/common/retained.h"

namespace ptwop::engine {

struct Member {
  std::string id;
  std::string role;
  uint64_t since_ms = 0;
  std::string version = {};  ///< Of its daemon; empty if that has not been seen.
};

/// One thing that an admin did.
struct MemberEvent {
  uint64_t time_ms = 0;
  std::string by, id;
  std::string role;  ///< Granted; empty: all that `id` had was revoked.
};

/// A ticket that can be redeemed.
struct Invitation {
  std::string id, by;  ///< Whoever is told to revoke `id` ends it.
  std::string role;
  uint64_t expires_ms = 0;
  bool once = false;
};

struct Settled {
  std::string at;               ///< token of the node that says so
  uint64_t from = 0, upto = 0;  ///< The numbers that count now.
};

struct JoinOptions {
  /// Addresses of members' Kubo nodes, valid for `peer_of` (base/multiaddr.h). They may be for a
  /// channel that is here already.
  std::vector<std::string> via;
  bool carry = true;  ///< See channel/own_lists_only.h.
};

struct Invited {
  std::string ticket;
  std::string invitation;  ///< The ticket with addresses.
  std::string id;          ///< The ticket's: it can be revoked.
  std::string at;          ///< token
};

struct Members {
  std::vector<Member> now;
  std::vector<Invitation> invitations;
  std::vector<MemberEvent> history;  ///< All that counts, oldest first.
};

/// How long a channel keeps what was (access::KeepOp). Nothing: as it is; in a new one, for ever.
struct Retention {
  std::optional<uint64_t> history_ms, keep_ms, tombstone_ms;
};

/// Members whose daemons may keep what the channel forgets (did:key).
struct UnreadyMembers {
  std::vector<std::string> older;    ///< Of a version that does not say that it can forget.
  std::vector<std::string> unheard;  ///< Since this daemon's start.
};

struct RetentionResult {
  std::string at;  ///< token
  UnreadyMembers unready;
};

struct PurgeResult {
  std::string at;          ///< The position token of the purge.
  uint64_t before_ms = 0;  ///< Values that were superseded before this time are erased.
  /// False if this replica was still erasing at the timeout. It continues in the background.
  bool done = false;
  UnreadyMembers unready;
};

/// Writes that arrived after newer deletions had been dropped, and so may have undone them.
struct LateWrites {
  uint64_t nodes = 0;
  list::PublicKey writer;  ///< The writer of the last one.
  uint64_t seen_ms = 0;    ///< When the last one arrived.
};

struct ListInfo {
  std::string list;    ///< the list's id, hex
  std::string writer;  ///< did:key
  bool control = false;
  uint64_t count = 0;
  std::string head;  ///< CID
  std::string cut;   ///< "", "fork" or "revoked"
  std::string root;  ///< CID of the newest in Kubo, or empty
};
/// A list that is over, and takes room all the same.
struct RetainedList {
  std::string list;    ///< the list's id, hex
  std::string writer;  ///< did:key
  uint64_t bytes = 0;  ///< On the disk, about.
  std::string why;     ///< See retained.h.
};
/// A compacted list that never arrived here, and whose copies no member has.
struct LostList {
  std::string list, writer;  ///< In hex, and as a did:key.
  uint64_t seen_ms = 0;      ///< When this replica stopped waiting.
};
struct PeerInfo {
  std::string id;
  uint64_t last_seen_ms = 0;  ///< Unix time here
  int64_t clock_lead_ms = 0;  ///< its clock minus ours, when it last told
  bool stream = false;        ///< A stream to it is open; else there is pubsub only.
};
/// A member's key rotation whose role has not moved to the new key yet.
struct PendingRotation {
  std::string old_id, new_id;  ///< did:key
  std::string role;            ///< Of the old key.
};
struct ChannelInfo {
  ChannelRef channel;
  std::vector<ListInfo> lists;
  std::vector<PeerInfo> peers;
  uint64_t epoch = 0;
  uint64_t nodes = 0;  ///< Applied, over all lists; of the same moment as `missing`.
  uint64_t missing = 0;
  bool carries = true;
  uint64_t missing_for_ms = 0;  ///< How long a list with missing nodes has made no progress.
  /// Nodes of data that no other replica has said that it holds, since this daemon's start.
  uint64_t only_here = 0;
  uint64_t ticket_expires_ms = 0;  ///< Of the ticket by which we ask to be let in; 0: none.
  bool listening = true;           ///< To its topic; else its next turn is awaited.
  std::string root;                ///< CID, or empty
  Retention kept;
  std::vector<std::string> older;             ///< As in Unready, where the channel forgets.
  uint64_t state_bytes = 0, nodes_bytes = 0;  ///< On the disk, about.
  uint64_t kubo_bytes = 0;                    ///< Of the nodes, those that are in Kubo.
  std::vector<RetainedList> staying;          ///< The largest ones.
  LateWrites late;
  CutOffReport cut_off;
  std::vector<LostList> lost;
  std::vector<PendingRotation> rotations;  ///< This daemon's own, and on an admin those of others.
  bool only_admin = false;     ///< The channel has other members, and no admin but this daemon.
  std::string damaged;         ///< What is the matter with its part of the store; empty: nothing.
  bool not_for_older = false;  ///< An older daemon that joins now lacks some of what is shown.
  bool outdated = false;  ///< This version is too old for some or all of what is written there.
};

/// All known peers of a channel have been silent for minutes.
struct Silence {
  uint64_t for_ms = 0;
  uint64_t asked_for_ms = 0;  ///< Since they were first asked to respond.
};
/// What the health rules need to know of a channel.
struct ChannelFacts {
  ChannelInfo info;
  std::vector<Member> members;
  std::optional<Silence> silence;
  std::map<std::string, std::string> corrupt_databases = {};  ///< These two: see databases.h.
  std::map<uint32_t, std::string> kept_databases = {};
  bool has_discarded_writes = false;  ///< See Engine::discarded_writes.
};

struct Imported {
  uint64_t here = 0, refused = 0;  ///< Of the blocks given.
  uint64_t cut_off = 0;  ///< The same: of another's forked list, on a branch that does not count.
  uint64_t held = 0;     ///< Nodes of the channel now.
  bool behind = false;   ///< More of them can be applied than the last turn took.
};

struct IndexRequest {
  std::string path;  ///< Empty: only report the status.
  bool drop = false;
  uint64_t wait_ms = 0;
};
struct IndexStatus {
  std::vector<std::string> ready, building;  ///< Paths.
  uint64_t done = 0, total = 0;              ///< In documents; see types::DocIndexBuilder.
};

class History;
/// A channel as it is now, for who follows it.
/// Lists of which nothing is left where they stood, and when that was said (wall).
using DroppedLists = std::map<list::ListId, uint64_t>;

struct WatchView {
  list::ClockMap clock;  ///< What of each list is applied, but for…
  std::shared_ptr<const DroppedLists> gone;
  std::shared_ptr<const History> history;
};

/// The last word on a write, on the channel's state as this turn's writes so far leave it. Not
/// asked where that cannot be read.
using Admit = std::function<Result<void>(const types::StateReader& state, std::vector<Bytes>& ops)>;

}  // namespace ptwop::engine
