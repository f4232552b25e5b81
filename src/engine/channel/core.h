// What the parts of one channel share: its record, the nodes that are held, who is in it, and the
// conversation about it.
#pragma once
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "access/membership.h"
#include "access/ticket.h"
#include "engine/blocks/bulk.h"
#include "engine/blocks/outbox.h"
#include "engine/engine.h"
#include "engine/lists/again.h"
#include "engine/lists/lists.h"
#include "engine/records.h"
#include "engine/talk/talk.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

/// The connections that hold each place here. They outlast the channel's being read anew.
using EphemeralOwners = std::map<std::string, std::vector<ClosedFlag>, std::less<>>;

/// What all channels share beside the world.
struct Shared {
  World& world;
  Transports& reach;
  Outbox& outbox;
  Bulk::Totals& bulk;
  EphemeralOwners& keepers;  ///< This one's.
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
  /// Its part of the store was found damaged: reads go on as far as they can, and it is left alone
  /// otherwise.
  std::optional<Error> aside;
  /// A member wrote what this version does not know, and may not pass over.
  mutable bool outdated = false;
  std::optional<access::Membership> membership;  ///< Nothing until the manifest is here.
  std::optional<access::Ticket> ticket;          ///< By which it was joined, until it is redeemed.
  std::vector<access::Identity> former;          ///< Who we were, the last one last.
  Lists lists;
  std::shared_ptr<const DroppedLists> gone = std::make_shared<DroppedLists>();  ///< Of these lists.
  Again again;
  Talk talk;
  Bulk bulk;
  std::map<list::PublicKey, uint64_t> heard;  ///< When each last spoke about an order (wall).
  bool places_watched = false;
  std::set<std::string>
      changed_places;  ///< While they are watched: by the names that clients know.
  size_t added_ops = 0, added_bytes = 0;  ///< Of data, in this turn.

  void note_added(const std::vector<Bytes>& ops);
  void note_change(const types::CrdtType& type, const types::OpId& id, BytesView op);
  void save_record();
  /// The store failed: this turn is discarded.
  void break_turn(const Error& error);
  /// The rules for the data in its lists (types::crdt_of). Null if the manifest is not here, or
  /// names a type that this version does not know.
  const types::CrdtType* type() const;
  /// The rows of its type are sums.
  bool is_sum() const;
  bool is_member(const list::PublicKey& key) const;
  /// A stream leads there, or it is us.
  bool reaches(const list::PublicKey& key) const;
  list::ListName own_list(bool control) const;
  /// The node that counts at this place.
  Result<std::optional<list::Node>> counted(const Place& place) const;
};

/// One of them.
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
