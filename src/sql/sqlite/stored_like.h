// Keeps `PRAGMA case_sensitive_like` away from tables and indexes that use LIKE. SQLite would
// evaluate their constraints, generated columns and index entries differently for each connection,
// which corrupts indexes, and admits rows that other replicas reject.
//
// Views and triggers follow the connection, as in SQLite. A literal pattern without ASCII letters,
// such as '%@%', does not depend on the setting.
#pragma once
#include <string_view>

#include "base/result.h"

struct sqlite3;

namespace ptwop::sql {

/// Fails with invalid_params if a table or index has a LIKE that depends on the setting.
Result<void> check_schema_ignores_like_case(sqlite3* connection);
/// The same for the definition that `sql` would store, if any.
Result<void> check_definition_ignores_like_case(std::string_view sql);

}  // namespace ptwop::sql
