// Checks the stored logs and states of a channel's Raft groups. Changes nothing, and may run on any
// thread beside writes.
#pragma once
#include "engine/blocks/verify.h"

namespace ptwop::engine {

/// Returns the first problem of each local group: a log entry that is missing or malformed, or a
/// row of the state that cannot be read.
Result<std::vector<Problem>> check_groups(const StateStore& store, const ChannelView& channel,
                                          const Looked& looked);

/// False if a local database of the channel is corrupt, or a state is still the one that a repair
/// has salvaged.
Result<bool> are_groups_sound(const StoreReader& store, const ChannelView& channel);

}  // namespace ptwop::engine
