#include "sql/tables/sqlite.h"

#include <sqlite3.h>

namespace ptwop::tables {

Result<void> run_statement(sqlite3_stmt* statement, const VisitRow& visit) {
  int code = SQLITE_ROW;
  while ((code = sqlite3_step(statement)) == SQLITE_ROW && (!visit || visit(statement))) {
  }
  Result<void> done;
  if (code != SQLITE_ROW && code != SQLITE_DONE)
    done = sql::sqlite_error(sqlite3_db_handle(statement), code);
  sqlite3_reset(statement);
  return done;
}

Result<void> execute(sqlite3* connection, std::string_view sql, const VisitRow& visit,
                     std::string_view argument) {
  PTWOP_TRY(const sql::Statement statement, sql::prepare(connection, sql));
  if (sqlite3_bind_parameter_count(statement.get()) > 0)
    sqlite3_bind_text64(statement.get(), 1, argument.data(), argument.size(), SQLITE_STATIC,
                        SQLITE_UTF8);
  return run_statement(statement.get(), visit);
}

std::string text_at(sqlite3_stmt* row, int column) {
  const auto* const text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
  return text ? text : "";
}

Result<std::vector<SchemaObject>> read_objects(sqlite3* connection) {
  std::vector<SchemaObject> objects;
  PTWOP_CHECK(execute(
      connection,
      "SELECT type, name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite~_%' ESCAPE '~'",
      [&](sqlite3_stmt* row) {
        objects.push_back({text_at(row, 0), text_at(row, 1), text_at(row, 2)});
        return true;
      }));
  return objects;
}

Result<sql::Handle> open_scratch() {
  sqlite3* made = nullptr;
  const int code =
      sqlite3_open_v2(":memory:", &made, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr);
  sql::Handle handle(made);
  if (code != SQLITE_OK) return sql::sqlite_error(made, code);
  PTWOP_CHECK(sql::apply_limits(made));
  PTWOP_CHECK(execute(made, "PRAGMA page_size=512"));
  // Merely compiling a PRAGMA can change the whole process.
  const auto authorize = [](void*, int action, const char* name, const char*, const char*,
                            const char*) {
    const std::string_view pragma = action == SQLITE_PRAGMA ? name : "table_info";
    return pragma == "table_info" || pragma == "table_xinfo" || pragma == "index_list" ||
                   pragma == "index_xinfo"
               ? SQLITE_OK
               : SQLITE_DENY;
  };
  sqlite3_set_authorizer(made, authorize, nullptr);
  return handle;
}

}  // namespace ptwop::tables
