// Tells whether a node lies in the range that the totals of a compacted `count` list cover. Totals
// do not show their branch, so only an admin can tell whether they really include the node
// (compaction/summed_nodes.h). Both functions return false for other channel types.
#pragma once
#include "engine/channel/core.h"

namespace ptwop::engine {

/// True if the state holds such totals, so that a copy of the node must not be applied.
bool is_summed(const ChannelCore& core, const list::Node& node);
/// True if such totals have replaced the range, or will replace it.
bool will_be_summed(const ChannelCore& core, const list::Node& node);

}  // namespace ptwop::engine
