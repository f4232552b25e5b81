// State shared by the components of one channel: its record, stored nodes, membership and peer
// messaging.
#pragma once
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "access/membership.h"
#include "access/ticket.h"
#include "base/limits.h"
#include "engine/blocks/bulk.h"
#include "engine/blocks/outbox.h"
#include "engine/common/channel_results.h"
#include "engine/common/records.h"
#include "engine/lists/again.h"
#include "engine/lists/lists.h"
#include "engine/talk/talk.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

/// The client connections that own each ephemeral document, by key. Survives a reload of the
/// channel.
using EphemeralOwners = std::map<std::string, std::vector<ClosedFlag>, std::less<>>;

/// Engine-level objects that a channel needs.
struct Shared {
  World& world;
  Transports& reach;
  Outbox& outbox;
  Bulk::Totals& bulk;
  EphemeralOwners& keepers;  ///< Specific to this channel.
};

struct ChannelCore {
  ChannelCore(const Shared& shared, uint32_t number, ChannelRecord record);
  ChannelCore(const ChannelCore&) = delete;
  ChannelCore& operator=(const ChannelCore&) = delete;

  World& world;
  Transports& reach;
  Outbox& outbox;
  EphemeralOwners& keepers;
  const uint32_t number;
  ChannelRecord record;
  ChannelRef view;
  /// Set while the channel is quarantined because its stored data is damaged. Reads continue as far
  /// as possible, and all other work stops.
  std::optional<Error> aside;
  /// Set if a member wrote an operation that this version does not know and must not skip.
  mutable bool outdated = false;
  bool carries = true;  ///< False if it stores no data of others (own_lists_only.h).
  std::optional<uint64_t> imported_ms;  ///< When a file was last imported (monotonic time).
  std::optional<access::Membership> membership;  ///< Unset until the manifest has arrived.
  /// Recently re-appended orphans, with the time of the last repeat (0 if there was none).
  std::map<ipld::Cid, uint64_t> rescued_ms;
  /// The ticket used to join. Cleared once it is redeemed.
  std::optional<access::Ticket> ticket;
  std::vector<access::Identity> former;  ///< This daemon's previous keys, oldest first.
  Lists lists;
  /// The lists that compaction has erased. The time of a side list is 0.
  std::shared_ptr<const DroppedLists> gone = std::make_shared<DroppedLists>();
  RetentionMarks marks;
  Again again;
  Journal journal{world.turn.txn, number};  ///< Used if `is_derived`.
  /// Copies that were not applied because totals may include them. They are set aside.
  std::vector<list::Node> summed_copies;
  Talk talk;
  Bulk bulk;
  /// Wall-clock time of the last Raft message from each member.
  std::map<list::PublicKey, uint64_t> heard;
  bool places_watched = false;
  mutable uint64_t followed_ms = 0;  ///< The highest wall-clock time at which a follower read.
  /// Keys changed while `places_watched` is set, named as clients see them.
  std::set<std::string> changed_places;
  /// The whole state was replaced while `places_watched` was set.
  bool all_places_changed = false;
  /// The time of the oldest write that has taken effect since the compactor last looked.
  uint64_t oldest_arrival_ms = UINT64_MAX;
  size_t added_ops = 0, added_bytes = 0;  ///< Data operations added in this turn.

  void note_added(const std::vector<Bytes>& ops);
  void note_arrival(const list::Node& node) {
    oldest_arrival_ms = std::min(oldest_arrival_ms, node.time_ms());
  }
  void note_change(const types::CrdtType& type, const types::OpId& id, BytesView op);
  void save_record();
  void save_marks();
  /// Records a store failure, which discards the current turn.
  void break_turn(const Error& error);
  /// The CRDT rules for the channel's data (types::crdt_of). Null if the manifest has not arrived
  /// or names a type that this version does not know.
  const types::CrdtType* type() const;
  /// True if the channel's type stores sums, as `count` does.
  bool is_sum() const;
  /// True if authors sign the channel's writes, as in `owned`.
  bool is_signed() const;
  /// See types::Type::is_derived.
  bool is_derived() const;
  /// True if this daemon's role lets it re-append the data node `node`, or an excerpt of it.
  bool may_reappend(const list::Node& node) const;
  bool is_member(const list::PublicKey& key) const;
  /// True if a revocation or key rotation has cut off this position in a list of `writer`.
  bool is_cut_off(const list::PublicKey& writer, const list::At& at) const;
  /// True if `key` is this daemon, or a daemon that it has an open stream to.
  bool reaches(const list::PublicKey& key) const;
  /// Fetches a block that `holder` has, over a stream if possible. Outcome: Channel::on_block.
  void get_block(const ipld::Cid& cid, const list::PublicKey& holder) const;
  list::ListName own_list(bool control) const;
  /// Returns the node in effect at this log position: the applied original, else a re-appended
  /// copy. A copy that equals `known` is not read again.
  Result<std::optional<list::Node>> counted(const Place& place,
                                            const list::Node* known = nullptr) const;
};

/// Base class for a channel's components. Provides shortcuts into ChannelCore.
class ChannelPart {
 public:
  ChannelPart(const ChannelPart&) = delete;
  ChannelPart& operator=(const ChannelPart&) = delete;

 protected:
  explicit ChannelPart(ChannelCore& core)
      : core_(core),
        world_(core.world),
        turn_(core.world.turn),
        record_(core.record),
        membership_(core.membership),
        lists_(core.lists),
        again_(core.again),
        talk_(core.talk) {}
  ~ChannelPart() = default;

  ChannelCore& core_;
  World& world_;
  Turn& turn_;
  ChannelRecord& record_;
  std::optional<access::Membership>& membership_;
  Lists& lists_;
  Again& again_;
  Talk& talk_;
};

}  // namespace ptwop::engine
