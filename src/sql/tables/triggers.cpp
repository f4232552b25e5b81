#include "sql/tables/triggers.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <ranges>

#include "ipld/cid.h"
#include "sql/tables/generated_keys.h"

namespace ptwop::tables {
namespace {

/// Returns an option of an FTS5 table, or an empty string.
std::string option_of(const SchemaObject& object, std::string_view name) {
  const auto terms = terms_of(object.sql);
  if (!is_group(terms.back()) || lower(name_of(terms.end()[-2])) != "fts5") return {};
  for (const std::string_view item : items_of(terms.back()))
    if (const auto parts = terms_of(item);
        parts.size() == 3 && parts[0].is({name}) && parts[1].is({"="}))
      return name_of(parts[2]);
  return {};
}

}  // namespace

std::vector<std::string> copy_triggers(const std::vector<SchemaObject>& objects,
                                       const NamedTables& tables, bool is_migration) {
  const auto find = [&](const std::string& name) {
    const auto found = tables.find(name);
    return found == tables.end() ? nullptr : &found->second;
  };
  std::vector<std::string> copies;
  for (const SchemaObject& object :
       objects | std::views::reverse) {  // SQLite fires the newest first.
    if (object.type != "trigger") continue;
    const auto terms = terms_of(object.sql);
    if (is_migration && (terms[3].is({"update"}) || terms[4].is({"update"}))) continue;
    std::string& copy = copies.emplace_back();
    for (auto from = terms.begin() + 3, until = from; from != terms.end(); from = until) {
      until = std::find_if(from + 1, terms.end(), [](const sql::Token& term) {
        const sql::Token& before = (&term)[-1];
        return before.is({";"}) || (before.is({"begin"}) && term.is({"insert", "replace"}));
      });
      copy += with_generated_keys(text_of({from, until}), find) + '\n';
    }
  }
  return copies;
}

Result<void> use_triggers(sqlite3* connection, const std::vector<std::string>& copies) {
  sqlite3_db_config(connection, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
  PTWOP_TRY(const auto present, read_rows(connection, "SELECT name FROM sqlite_temp_schema"));
  std::set<std::string> stale;
  for (const TextRow& row : present) stale.insert(row[0]);
  for (size_t i = 0; i < copies.size(); ++i) {
    const std::string name = fmt::format("ptwop_{}_{}", i, hex(ipld::sha256(copies[i])));
    if (stale.erase(name) == 0)
      PTWOP_CHECK(execute(connection, fmt::format("CREATE TEMP TRIGGER {} {}", name, copies[i])));
  }
  for (const std::string& name : stale)
    PTWOP_CHECK(execute(connection, "DROP TRIGGER temp." + name));
  return {};
}

Result<std::string> content_table_of(const SchemaObject& object) {
  if (std::string table = option_of(object, "content"); !table.empty()) return table;
  return fail(Code::invalid_params,
              "The rows of a virtual table do not replicate. Keep them in an ordinary table, and "
              "index that with fts5(…, content=TABLE).");
}

Result<void> add_full_text(Definition& table, const SchemaObject& object) {
  table.has_full_text = true;
  const Column* const column = table.column_named(option_of(object, "content_rowid"));
  if (!column || (column->in_key && table.is_keyed_by_rowid)) return {};
  return fail(Code::invalid_params,
              "The content_rowid of {} must be rowid or an INTEGER PRIMARY KEY, because a merge "
              "can repeat the values of any other column.",
              object.name);
}

Result<void> create_object(sqlite3* connection, const SchemaObject& object) {
  PTWOP_CHECK(execute(connection, object.sql));
  if (!object.is_virtual()) return {};
  return execute(connection, fmt::format("INSERT INTO {0} ({0}) VALUES ('rebuild')",
                                         sql::quote_name(object.name)));
}

Result<void> maintain_full_text(sqlite3* connection, const SchemaObject& object) {
  PTWOP_TRY(const std::string content, content_table_of(object));
  const std::string rowid = option_of(object, "content_rowid"), name = sql::quote_name(object.name);
  const std::string id = sql::quote_name(rowid.empty() ? "rowid" : rowid);
  std::string columns = "rowid", before = "old." + id, after = "new." + id;
  PTWOP_TRY(const auto names, read_rows(connection, kColumnNames, object.name));
  for (const TextRow& row : names) {
    const std::string column = sql::quote_name(row[0]);
    columns += ", " + column;
    before += ", old." + column;
    after += ", new." + column;
  }
  const std::string add = fmt::format("INSERT INTO {} ({}) VALUES ({});", name, columns, after);
  const std::string remove =
      fmt::format("INSERT INTO {0} ({0}, {1}) VALUES ('delete', {2});", name, columns, before);
  for (const auto& [event, body] :
       {std::pair{"INSERT", add}, {"DELETE", remove}, {"UPDATE", remove + add}})
    PTWOP_CHECK(execute(
        connection,
        fmt::format("CREATE TEMP TRIGGER {} AFTER {} ON {} BEGIN {} END",
                    sql::quote_name(event + object.name), event, sql::quote_name(content), body)));
  return {};
}

}  // namespace ptwop::tables
