// Shorthands for running this module's own SQL statements.
#pragma once
#include <string>
#include <vector>

#include "sql/sqlite/statement.h"

namespace ptwop::tables {

using sql::execute;
using sql::run_statement;
using sql::text_at;

/// A row of sqlite_schema.
struct SchemaObject {
  std::string type, name, sql;
  bool is_virtual() const { return sql.starts_with("CREATE VIRTUAL "); }
  bool operator==(const SchemaObject&) const = default;
};
/// Omits the objects that SQLite creates for itself, also for FTS5.
Result<std::vector<SchemaObject>> read_objects(sqlite3* connection);

/// Opens an empty database in memory, in which untrusted definitions can be tried.
Result<sql::Handle> open_scratch();

}  // namespace ptwop::tables
