// Shorthands for running this module's own SQL statements.
#pragma once
#include <string>
#include <vector>

#include "sql/sqlite/statement.h"

namespace ptwop::tables {

using sql::execute;
using sql::run_statement;
using sql::text_at;

/// Returns an SQL expression whose value is `text`.
std::string text_literal(std::string_view text);

/// Runs a query with a small result, as execute() does, and returns each value as text_at() does.
using TextRow = std::vector<std::string>;
Result<std::vector<TextRow>> read_rows(sqlite3* connection, std::string_view sql,
                                       std::string_view argument = {});
/// Whether the last statement has failed because of its row, and would do so on every replica.
bool is_refusal(sqlite3* connection, const Error& error);
/// Counts the rows of a table or view.
Result<int64_t> count_rows(sqlite3* connection, std::string_view name);
/// Selects the columns of the table that its argument names.
inline constexpr std::string_view kColumnNames = "SELECT name FROM pragma_table_info(?)";

/// A row of sqlite_schema.
struct SchemaObject {
  std::string type, name, sql;
  bool is_virtual() const { return sql.starts_with("CREATE VIRTUAL "); }
  bool operator==(const SchemaObject&) const = default;
};
/// Omits the objects that SQLite creates for itself, also for FTS5.
Result<std::vector<SchemaObject>> read_objects(sqlite3* connection);

/// Opens a database in memory, in which untrusted definitions can be tried, and runs `statements`.
Result<sql::Handle> open_scratch(const std::vector<std::string>& statements = {});

}  // namespace ptwop::tables
