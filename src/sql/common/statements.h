// Runs the statements of one sql.exec, on either type of channel.
#pragma once
#include "sql/common/cursors.h"
#include "sql/sqlite/connection.h"

namespace ptwop::sqldb {

/// The limits of a transaction's writes and temporary files.
sql::Capacity transaction_capacity(const SqlPorts& ports, size_t range_pages);
/// The limits of each statement of `task`.
sql::Bounds bounds_of(const SqlTask& task);

/// Has the contract of sql::Connection::run.
using RunStatement = std::function<Result<void>(std::string_view sql, const json::Value* args,
                                                const sql::Bounds& bounds, std::string& out)>;
/// Runs the statements in the open transaction of `connection`, through `run` if that is set.
/// Returns the response, without its closing brace. `spool` receives the rows that the last
/// statement's result omits.
Result<std::string> run_all(const SqlTask& task, sql::Connection& connection,
                            const RunStatement& run = nullptr, sql::Spool* spool = nullptr);

/// Completes `response`, a JSON object without its last member and its closing brace.
std::string with_token(std::string_view response, const std::string& at);

}  // namespace ptwop::sqldb
