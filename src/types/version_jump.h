// Chooses the number from which versions, fencing tokens and log indices continue when a Raft group
// is restored. The number is the wall-clock time in microseconds, so it also exceeds the numbers
// that were issued after the restored copy was made, of which that copy knows nothing. A group
// commits far fewer than a million writes per second, so its numbers never overtake the clock. They
// stay below 2^53 until the year 2254.
#pragma once
#include "types/type.h"

namespace ptwop::types {

/// Returns the number to continue from, which is above `last_index` and above the last version in
/// `state`. Notes the jump in `state`; the caller must pass the number to `record_forced_restart`.
Result<uint64_t> plan_version_jump(State& state, uint64_t last_index, uint64_t wall_ms);

/// Returns the version of the last write that `state` holds. A jump is not a write.
Result<uint64_t> last_held_version(const StateReader& state);

/// Returns the number of writes in `state`: its last version without the jumps.
Result<uint64_t> count_writes(const StateReader& state);

}  // namespace ptwop::types
