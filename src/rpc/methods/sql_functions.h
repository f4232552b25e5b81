// The parameter `functions` of sql.exec and sql.query.
#pragma once
#include <vector>

#include "rpc/request.h"
#include "sql/common/task.h"
#include "sql/sqlite/client_functions.h"

namespace ptwop::rpc {

/// Returns the functions that the parameter declares; none if it is absent. Error: invalid_params.
Result<std::vector<sql::FunctionSpec>> functions_of(const json::Value* declared);

/// Lets the statements of `task` call these functions in the client. Does nothing if there are
/// none.
void attach_functions(Request& request, std::vector<sql::FunctionSpec> functions,
                      sqldb::SqlTask& task);

}  // namespace ptwop::rpc
