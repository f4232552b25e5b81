// The SQL functions that Django's SQLite backend uses for dates, times, durations and random
// numbers. They are listed in manual/reference/sql.md.
#pragma once
#include <string_view>

#include "base/result.h"

struct sqlite3;

namespace ptwop::sql {

/// Registers the functions for statements only. A view, trigger or default value that names one
/// fails when it is used, as it does in plain SQLite.
Result<void> add_django_functions(sqlite3* connection);

/// Fails with invalid_params if `sql` would use one of the functions in an index, a constraint or a
/// generated column. SQLite 3.40 itself would accept rand() in a CHECK constraint.
Result<void> check_no_stored_django_function(std::string_view sql);

}  // namespace ptwop::sql
