// Shorthands for running this module's own SQL statements.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "sql/sqlite/statement.h"

namespace ptwop::tables {

/// Runs a bound statement to its end, and resets it. Calls `visit`, if set, for each row until it
/// returns false.
using VisitRow = std::function<bool(sqlite3_stmt*)>;
Result<void> run_statement(sqlite3_stmt* statement, const VisitRow& visit = nullptr);
/// Prepares and runs one statement. `argument` is the value of its parameter, if it has one.
Result<void> execute(sqlite3* connection, std::string_view sql, const VisitRow& visit = nullptr,
                     std::string_view argument = {});
/// Returns an empty string for NULL.
std::string text_at(sqlite3_stmt* row, int column);

/// A row of sqlite_schema.
struct SchemaObject {
  std::string type, name, sql;
  bool operator==(const SchemaObject&) const = default;
};
/// Omits the objects that SQLite creates for itself.
Result<std::vector<SchemaObject>> read_objects(sqlite3* connection);

/// Opens an empty database in memory, in which untrusted definitions can be tried.
Result<sql::Handle> open_scratch();

}  // namespace ptwop::tables
