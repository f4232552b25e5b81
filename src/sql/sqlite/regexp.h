// The function behind SQLite's REGEXP operator. It uses RE2, which never backtracks.
#pragma once
#include <string_view>

#include "base/result.h"

struct sqlite3;

namespace ptwop::sql {

/// Registers `regexp(pattern, text)`: 1 if the pattern matches a part of the text, 0 if not, and
/// NULL if an argument is NULL.
Result<void> add_regexp(sqlite3* connection);

/// Fails with invalid_params if `sql` would store a use of REGEXP in the schema. Plain SQLite lacks
/// the function, and could not use that table or view.
Result<void> check_no_stored_regexp(std::string_view sql);

}  // namespace ptwop::sql
