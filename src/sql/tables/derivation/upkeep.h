// With `schema=own`, the daemon makes a few writes by itself after a merge. It takes the starting
// schema, publishes its first version, merges equal duplicates, and moves references. Any number of
// devices may do so at once, because they write equal values.
#pragma once
#include "base/clock.h"
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

/// Returns the next writes, or nullopt if there are none. `view` must be current, and the caller
/// must keep it until the engine has responded. The engine refuses the writes with other_version if
/// anything has arrived since.
Result<std::optional<engine::RowCommit>> plan_upkeep(const std::shared_ptr<const View>& view,
                                                     const Clock& clock, Entropy& entropy);

}  // namespace ptwop::tables
