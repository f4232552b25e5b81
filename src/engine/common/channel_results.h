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
  std::string version = {};  ///< The member's daemon version; empty if unknown.
  // See channel/member_activity.h.
  uint64_t active_ms = 0;
  bool is_silent = false;
  bool is_app_behind = false;  ///< See ChannelView::members_behind.
  /// The time of its last write of data, or 0. Only Engine::members sets it, and only if the member
  /// has written or may write, and this replica can tell.
  std::optional<uint64_t> wrote_ms = {};
};

/// A grant or revocation by an admin.
struct MemberEvent {
  uint64_t time_ms = 0;
  std::string by, id;
  std::string role;  ///< The granted role; empty if all roles of `id` were revoked.
};

/// A ticket that can be redeemed.
struct Invitation {
  std::string id, by;  ///< Revoking `id` invalidates the ticket.
  std::string role;
  uint64_t expires_ms = 0;
  bool once = false;
  std::string name = {};  ///< The name that its holder gets; empty if there is none.
};

struct Settled {
  std::string at;               ///< The position token of the last node that re-appends the branch.
  uint64_t from = 0, upto = 0;  ///< The range of node numbers that is now valid.
};

struct JoinOptions {
  /// Addresses of members' Kubo nodes, valid for `peer_of` (base/multiaddr.h). They may also be
  /// given for a channel that is already joined.
  std::vector<std::string> via;
  bool carry = true;  ///< See engine/sensor/README.md.
};

struct Invited {
  std::string ticket;
  std::vector<std::string> addresses;  ///< Where the newcomer can reach members.
  std::string id;                      ///< The ticket's ID, by which it can be revoked.
  std::string at;                      ///< The position token of the invitation.
};

struct ChannelRole {
  std::string channel, role;
};

struct Members {
  std::vector<Member> now;
  std::vector<Invitation> invitations;
  std::vector<MemberEvent> history;  ///< All valid grants and revocations, oldest first.
  /// The identity that has redeemed each single-use ticket, by the ticket's ID.
  std::map<std::string, std::string> redeemed = {};
};

/// See access::KeepOp. An unset field keeps its current value; a new channel retains everything.
struct Retention {
  std::optional<uint64_t> history_ms, keep_ms, tombstone_ms;
};

/// The settings of a channel with `schema=own`. See access::UpgradeOp and access::JournalOp.
struct UpgradeSettings {
  bool is_required = true;
  std::string journal = {};  ///< Empty if there is none.
};

/// Members (did:key) that may not receive a setting or a purge, and so keep data that it erases.
struct UnreadyMembers {
  std::vector<std::string> older;    ///< They run a release that is refused.
  std::vector<std::string> unheard;  ///< They have sent no message since this daemon started.
};

struct RetentionResult {
  std::string at;  ///< The position token of the change.
  UnreadyMembers unready;
};

/// A list that is due for removal, but still takes disk space.
struct RetainedList {
  std::string list;    ///< The list's ID, in hex.
  std::string writer;  ///< did:key
  uint64_t bytes = 0;  ///< Approximate size on disk.
  std::string why;     ///< See retained.h.
  /// False if all that keeps it is a resolved fork, which leaves no dead value.
  bool may_hold_values = true;
};

struct PurgeResult {
  std::string at;          ///< The position token of the purge.
  uint64_t before_ms = 0;  ///< Values that were superseded before this time are erased.
  /// False if this replica was still erasing at the timeout. It continues in the background.
  bool done = false;
  UnreadyMembers unready;

  // Where removed values may be left on this replica.
  std::vector<RetainedList> stays = {};
  std::vector<std::string> cut_off_writers = {};  ///< Their cut-off writes wait for a decision.
  bool has_salvaged_values = false;               ///< A repair has saved some (Meta::salvage).
};

/// Writes that arrived after newer deletions had been dropped, and so may have undone them.
struct LateWrites {
  uint64_t nodes = 0;
  list::PublicKey writer;  ///< The writer of the last one.
  uint64_t seen_ms = 0;    ///< When the last one arrived.
};

/// The lists that a ChannelInfo describes. A fleet has tens of thousands.
enum class ShownLists : uint8_t { all, cut_off };

struct ListInfo {
  std::string list;    ///< The list's ID, in hex.
  std::string writer;  ///< did:key
  bool control = false;
  uint64_t count = 0;
  std::string head;        ///< CID
  std::string cut;         ///< "", "fork" or "revoked"
  std::string root;        ///< The CID of the list's newest root in Kubo, or empty.
  uint64_t only_here = 0;  ///< The list's share of ChannelInfo::only_here: its newest nodes.
};
/// A compacted list that never arrived here, and whose copies no member has.
struct LostList {
  std::string list, writer;  ///< In hex, and as a did:key.
  uint64_t seen_ms = 0;      ///< When this replica stopped waiting.
};
struct PeerInfo {
  std::string id;
  uint64_t last_seen_ms = 0;  ///< Unix time, by the local clock.
  int64_t clock_lead_ms = 0;  ///< The peer's clock minus the local one, at its last report.
  bool stream = false;        ///< True if a peer stream is open; otherwise only pubsub is used.
};
/// A member's key rotation whose role has not moved to the new key yet.
struct PendingRotation {
  std::string old_id, new_id;  ///< did:key
  std::string role;            ///< The old key's role.
};
/// The most lists that a channel's pin can link. Kubo stores no block above 2 MiB.
inline constexpr size_t kPinnedListsMax = 51'000;
struct ChannelInfo {
  ChannelRef channel;
  std::vector<ListInfo> lists;
  std::vector<PeerInfo> peers;
  std::vector<std::string> silent;  ///< See channel/member_activity.h.
  uint64_t epoch = 0;
  uint64_t nodes = 0;  ///< Applied nodes in all lists, counted at the same time as `missing`.
  bool carries = true;

  // The facts from which sync_state.h decides whether this replica is behind.
  uint64_t missing = 0;         ///< Nodes that members have announced, and that are not stored.
  uint64_t missing_for_ms = 0;  ///< How long a list with missing nodes has made no progress.
  /// Stored nodes and committed Raft entries that this replica has yet to apply.
  uint64_t unapplied = 0;
  uint64_t queued = 0;    ///< Peers' messages that wait in the channel's inbox.
  bool job_open = false;  ///< A job of this channel continues in the next turn.
  bool deriving = false;  ///< The database of a `tables` channel lacks some merged rows.
  /// A member has reported what it holds, or the Raft leader what is committed. Otherwise the
  /// counts above may be too low.
  bool checked = false;
  bool alone = false;        ///< The channel has no other member, and no known mirror.
  bool is_deserted = false;  ///< It has other members, and all of them have left it.

  /// Data nodes that no other replica has confirmed holding since this daemon started.
  uint64_t only_here = 0;
  uint64_t ticket_expires_ms = 0;  ///< Expiry of this daemon's unredeemed ticket; 0 if none.
  std::string ticket_role;         ///< The role that this ticket offers, and this daemon lacks.
  bool listening = true;           ///< False while the topic waits for a pubsub subscription.
  std::string root;                ///< The root CID of this daemon's data list, or empty.
  Retention kept;
  std::vector<std::string> older;             ///< See UnreadyMembers.
  bool has_old_creator = false;               ///< The creator is among those.
  std::string old_newcomer;                   ///< See Talk::refused_newcomer. Empty if none.
  uint64_t state_bytes = 0, nodes_bytes = 0;  ///< Approximate sizes on disk.
  uint64_t kubo_bytes = 0;                    ///< The size of the nodes that are in Kubo.
  uint64_t lists_in_kubo = 0;                 ///< The channel's pin has to link all of these.
  std::vector<RetainedList> staying;          ///< Only the largest retained lists.
  UpgradeSettings upgrades;
  LateWrites late;
  CutOffReport cut_off;
  std::vector<LostList> lost;
  std::vector<PendingRotation> rotations;  ///< This daemon's own, and on an admin those of others.
  bool only_admin = false;  ///< The channel has other members, and no admin but this daemon.
  std::string damaged;      ///< Why the channel is quarantined; empty if it is not.
  bool outdated = false;    ///< Members write data that this version cannot interpret.
};

/// All known peers of a channel have been silent for minutes.
struct Silence {
  uint64_t for_ms = 0;
  uint64_t asked_for_ms = 0;  ///< Time since the peers were first asked to respond.
};
/// The input of the health rules for one channel.
struct ChannelFacts {
  ChannelInfo info;
  std::vector<Member> members;
  std::optional<Silence> silence;
  std::map<std::string, std::string> corrupt_databases = {};  ///< See databases.h for both maps.
  std::map<uint32_t, std::string> kept_databases = {};
  bool has_discarded_writes = false;     ///< See Engine::discarded_writes.
  uint64_t purge_awaiting_admin_ms = 0;  ///< See Compactor::purge_awaiting_admin_ms.
  /// The members with the role `send` that store all lists, and have never written.
  std::vector<std::string> idle_senders = {};
  std::vector<std::string> before_relays = {};  ///< Members on a release without the role `relay`.
  std::string former_role = {};   ///< If this daemon is revoked: the last role that it was granted.
  bool has_relay_ticket = false;  ///< An invitation to the role `relay` is open.
};

struct Imported {
  uint64_t here = 0, refused = 0;  ///< Blocks that were already stored, and rejected blocks.
  uint64_t cut_off = 0;  ///< Imported nodes on an invalid branch of another writer's forked list.
  uint64_t held = 0;     ///< The number of nodes that the channel now holds.
  bool behind = false;   ///< The last turn left nodes to process.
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
/// Lists that compaction has erased entirely, each with the wall-clock time of its compaction.
using DroppedLists = std::map<list::ListId, uint64_t>;

/// A snapshot of a channel for the change feed.
struct WatchView {
  list::ClockMap clock;  ///< The applied position of each list, except side lists.
  std::shared_ptr<const DroppedLists> dropped;
  std::shared_ptr<const History> history;
  uint64_t generation = 0;  ///< The open one of the channel's journal, or 0 (feed_journal.h).
  /// The channel has so many lists that `clock` has only those that FeedScope has added.
  bool is_partial = false;
  /// Positions in the order in which this replica reached them, from FeedScope.
  std::vector<list::At> order;
  uint64_t check = 0;  ///< Identifies the snapshot for WatchStart.
  /// Set if no key of the request's prefix changed until the lists had these positions. Lists that
  /// are not named had those of `clock`.
  std::optional<list::ClockMap> skipped_until;
};

/// The state from which a follower waits for changes.
struct WatchStart {
  list::ClockMap clock;
  uint64_t check = 0;  ///< WatchView::check. If it is set, `clock` is ignored. Only for CRDTs.
};

/// The final check of a write, which may reject it or change `ops`. `state` includes the turn's
/// earlier writes. Skipped if this daemon cannot read the channel, unless `ops` is empty.
using Admit = std::function<Result<void>(const types::StateReader& state, std::vector<Bytes>& ops)>;

}  // namespace ptwop::engine
