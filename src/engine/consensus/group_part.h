// A channel has one order for what is written there (group.h), and each of its partitions may have
// one of its own (partitions.h). What the parts of one of them share.
#pragma once
#include "engine/channel/core.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

struct GroupLocation {
  uint32_t number = 0;  ///< Its log lies under it, as a channel's lists do (engine/records.h).
  uint32_t state = 0;   ///< And its state under this one, which changes with a snapshot.
  list::ListId order;   ///< By which tokens name it.
  Bytes address;        ///< Stands before its messages; empty: it is the channel's own.
};

class GroupPart : protected ChannelPart {
 protected:
  GroupPart(ChannelCore& core, GroupLocation& home) : ChannelPart(core), home_(home) {}
  ~GroupPart() = default;

  /// Its state in this turn…
  ChannelState state_now() const { return ChannelState(turn_.txn, home_.state); }
  /// …and as it is committed.
  StateView state_stored() const { return StateView(world_.ports.store, home_.state); }

  GroupLocation& home_;
};

}  // namespace ptwop::engine
