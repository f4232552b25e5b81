// What a snapshot of the store shows about a Raft group, for readers on other threads.
#pragma once
#include "engine/common/directory.h"

namespace ptwop::engine {

struct StoredPosition {
  list::At applied;
  /// The state includes every committed write, so reading it is linearizable without a barrier:
  /// this daemon is the only voter, and has applied its whole log. No write can commit without it,
  /// and it confirms none before storing it.
  bool is_latest = false;
};

/// Returns nothing if `store` lacks the group. The main group's `partition` is empty.
Result<std::optional<StoredPosition>> stored_position(const StoreReader& store,
                                                      const ChannelView& channel,
                                                      const std::string& partition,
                                                      const list::PublicKey& me);

}  // namespace ptwop::engine
