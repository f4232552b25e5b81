// Parses the `partition` parameter, which selects one database of a `sql` channel.
#pragma once
#include <string>

#include "rpc/request.h"

namespace ptwop::rpc {

/// Returns the partition name `given`, or "main" if it is absent. Fails if the name is
/// not a valid key, or is reserved ("*", "sqlite_…").
Result<std::string> partition_of(std::optional<std::string_view> given);

}  // namespace ptwop::rpc
