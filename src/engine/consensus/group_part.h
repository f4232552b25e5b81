// State shared by the components of one Raft group. A channel has one main group (group.h), and
// each of its partitions may have another (partitions.h).
#pragma once
#include "engine/channel/core.h"
#include "engine/common/consensus_results.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

inline constexpr uint64_t kGroupTickMs = 100, kQuiesceAfterMs = 2'000;

/// Where a group is stored and how it is addressed. A storage number is the key prefix of a set of
/// rows (engine/common/records.h).
struct GroupLocation {
  uint32_t number = 0;  ///< Storage number of the log.
  uint32_t state = 0;   ///< Storage number of the state; a snapshot can change it.
  list::ListId order;   ///< Identifies the log in position tokens.
  Bytes address;        ///< Prefix of its messages; empty for the main group.
  std::string partition = "main";
};

class GroupPart : protected ChannelPart {
 protected:
  GroupPart(ChannelCore& core, GroupLocation& home) : ChannelPart(core), home_(home) {}
  ~GroupPart() = default;

  /// The group's state, including this turn's uncommitted changes.
  ChannelState state_now() const { return ChannelState(turn_.txn, home_.state); }
  /// The group's state as of the last commit to the store.
  StateView state_stored() const { return StateView(world_.ports.store, home_.state); }
  /// The key of one of the group's rows in Table::meta.
  Bytes row_key(Meta kind, BytesView rest = {}) const { return meta_key(kind, home_.number, rest); }

  GroupLocation& home_;
};

}  // namespace ptwop::engine
