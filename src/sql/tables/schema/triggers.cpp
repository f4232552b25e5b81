#include "sql/tables/schema/triggers.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <ranges>

#include "ipld/cid.h"
#include "sql/tables/schema/generated_keys.h"

namespace ptwop::tables {

std::vector<std::string> copy_triggers(const std::vector<SchemaObject>& objects,
                                       const NamedTables& tables, bool is_migration) {
  const FindTable find = finder_in(tables);
  std::vector<std::string> copies;
  for (const SchemaObject& object :
       objects | std::views::reverse) {  // SQLite fires the newest first.
    if (object.type != "trigger") continue;
    const TriggerText trigger = split_trigger(object.sql);
    if (is_migration && trigger.event == "update" && trigger.timing != "instead") continue;
    std::string copy = std::string(trigger.head) + " BEGIN\n";
    const InsertKind kind = !is_migration                                  ? InsertKind::ordinary
                            : has_token(object.sql, {"last_insert_rowid"}) ? InsertKind::seed
                                                                           : InsertKind::quiet_seed;
    for (const std::string_view statement : trigger.statements) {
      std::string text = with_generated_keys(statement, find, kind);
      // Another device may have sent the row already, and only an INSERT can pass OR REPLACE on.
      if (is_migration && trigger.event != "insert" && text != statement)
        text = or_replace(text).value_or(text);
      copy += text + ";\n";
    }
    const Definition* const table = find(lower(trigger.table));
    const bool sees_key = table && trigger.timing == "before" && trigger.event == "insert";
    copies.push_back((sees_key ? with_given_key(copy, *table) : copy) + "END");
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

}  // namespace ptwop::tables
