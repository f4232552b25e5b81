// Parses the `channel` and `partition` parameters, which select a SQL database.
#pragma once
#include <string>

#include "engine/common/directory.h"
#include "rpc/request.h"

namespace ptwop::rpc {

/// Returns the partition name `given`, or "main" if it is absent. Fails if the name is
/// not a valid key, or is reserved ("*", "sqlite_…").
Result<std::string> partition_of(std::optional<std::string_view> given);
/// The same for a database of `channel`. A `tables` channel has only "main".
Result<std::string> partition_of(const engine::ChannelView& channel,
                                 std::optional<std::string_view> given);

/// Returns the type `tables` if the request's channel has it, and otherwise `sql`.
const types::Type& database_type(const Request& request);

}  // namespace ptwop::rpc
