// What the sql.* and query.* methods share: their database, cursors and user-defined functions.
#pragma once
#include <string>
#include <vector>

#include "engine/common/directory.h"
#include "rpc/request.h"
#include "sql/common/task.h"
#include "sql/sqlite/client_functions.h"

namespace ptwop::rpc {

/// Returns the partition name `given`, or "main" if it is absent. Fails if the name is
/// not a valid key, or is reserved ("*", "sqlite_…").
Result<std::string> partition_of(std::optional<std::string_view> given);

/// Returns the type `tables` if the request's channel has it, and otherwise `sql`.
const types::Type& database_type(const Request& request);

struct Database {
  engine::ChannelRef channel;
  std::string partition;
};
/// Returns the database that the request names. A `tables` channel has only "main". Errors: those
/// of channel_to_read(), then those of partition_of().
Result<Database> database_of(const Request& request, std::optional<std::string_view> partition);

/// Returns a sentence that names the method that writes a channel without SQL tables.
std::string how_to_write(const engine::ChannelView& channel);

/// Runs the sql.query `task` on all partitions of its channel, or on a channel without SQL tables.
void query_as_virtual_tables(Backend& backend, const AccessToken& token,
                             const sqldb::SqlTask& task);

/// Identifies the client that may continue a cursor.
sqldb::CursorOwner cursor_owner(const Request& request);

/// Returns the functions that the parameter declares; none if it is absent. Error: invalid_params.
Result<std::vector<sql::FunctionSpec>> functions_of(const json::Value* declared);

/// Lets the statements of `task` call these functions in the client. Does nothing if there are
/// none.
void attach_functions(Request& request, std::vector<sql::FunctionSpec> functions,
                      sqldb::SqlTask& task);

}  // namespace ptwop::rpc
