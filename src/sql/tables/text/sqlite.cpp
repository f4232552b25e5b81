#include "sql/tables/text/sqlite.h"

#include <sqlite3.h>

#include <set>

#include "sql/tables/text/ddl.h"

namespace ptwop::tables {

std::string text_literal(std::string_view text) { return "CAST(x'" + hex(text) + "' AS TEXT)"; }

Result<std::vector<TextRow>> read_rows(sqlite3* connection, std::string_view sql,
                                       std::string_view argument) {
  std::vector<TextRow> rows;
  const auto add = [&rows](sqlite3_stmt* row) {
    TextRow& texts = rows.emplace_back(static_cast<size_t>(sqlite3_column_count(row)));
    for (int column = 0; std::string & text : texts) text = text_at(row, column++);
    return true;
  };
  PTWOP_CHECK(execute(connection, sql, add, argument));
  return rows;
}

bool is_refusal(sqlite3* connection, const Error& error) {
  return error.code == Code::invalid_params || sqlite3_errcode(connection) == SQLITE_TOOBIG;
}

Result<int64_t> count_rows(sqlite3* connection, std::string_view name) {
  PTWOP_TRY(const auto rows,
            read_rows(connection, "SELECT count(*) FROM " + sql::quote_name(name)));
  return int64_t{std::stoll(rows.at(0).at(0))};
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
  std::set<std::string> shadows;
  for (const SchemaObject& object : objects) {
    if (!object.is_virtual()) continue;
    for (const char* const end : {"_data", "_idx", "_docsize", "_config"})
      shadows.insert(object.name + end);
    if (!fts5_option(object.sql, "content")) shadows.insert(object.name + "_content");
  }
  std::erase_if(objects, [&](const SchemaObject& one) {
    return one.type == "table" && shadows.contains(one.name);
  });
  return objects;
}

Result<sql::Handle> open_scratch(const std::vector<std::string>& statements) {
  PTWOP_TRY(sql::Handle handle, sql::open_in_memory());
  sqlite3* const made = handle.get();
  PTWOP_CHECK(execute(made, "PRAGMA page_size=512"));
  // Merely compiling a PRAGMA can change the whole process.
  const auto authorize = [](void*, int action, const char* name, const char*, const char*,
                            const char*) {
    const std::string_view pragma = action == SQLITE_PRAGMA ? name : "table_info";
    return pragma == "table_info" || pragma == "table_xinfo" || pragma == "index_list" ||
                   pragma == "index_xinfo" || pragma == "data_version"
               ? SQLITE_OK
               : SQLITE_DENY;
  };
  sqlite3_set_authorizer(made, authorize, nullptr);
  for (const std::string& statement : statements) PTWOP_CHECK(execute(made, statement));
  return handle;
}

}  // namespace ptwop::tables
