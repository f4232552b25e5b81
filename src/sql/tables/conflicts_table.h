// The read-only virtual table `ptwop_conflicts`.
#pragma once
#include "sql/sqlite/connection.h"

namespace ptwop::tables {

/// `handle` is the SQLite connection of `connection`, whose pages must always be a View.
Result<void> add_conflicts_table(sqlite3* handle, const sql::Connection& connection);

}  // namespace ptwop::tables
