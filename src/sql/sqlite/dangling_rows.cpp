#include "sql/sqlite/dangling_rows.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <map>

#include "sql/sqlite/statement.h"

namespace ptwop::sql {
namespace {

/// For each table, the tables that its foreign keys refer to. All names are in lower case.
using Parents = std::map<std::string, std::set<std::string>>;

Result<Parents> read_parents(sqlite3* connection) {
  constexpr const char* kKeys =
      "SELECT t.name, k.\"table\" FROM sqlite_schema t LEFT JOIN"
      " pragma_foreign_key_list(t.name) k WHERE t.type = 'table'";
  Parents parents;
  PTWOP_CHECK(execute(connection, kKeys, [&](sqlite3_stmt* row) {
    std::set<std::string>& of_table = parents[lower(text_at(row, 0))];
    if (sqlite3_column_type(row, 1) != SQLITE_NULL) of_table.insert(lower(text_at(row, 1)));
    return true;
  }));
  return parents;
}

/// The rows are (table, rowid, parent table, key), ordered by rowid. A WITHOUT ROWID table gives
/// NULL for it, so there only the number of dangling rows can be compared.
Result<Statement> dangling_rows_of(sqlite3* connection, const std::string& table) {
  return prepare(connection, "PRAGMA foreign_key_check(" + quote_name(table) + ")");
}

/// Consumes `dangling` up to `rowid`. Returns whether that row was among them.
Result<bool> skip_to(const Statement& dangling, int64_t rowid) {
  for (;;) {
    PTWOP_TRY(const bool found, next_row(dangling.get()));
    if (!found) return false;
    const int64_t next = sqlite3_column_int64(dangling.get(), 1);
    if (next >= rowid) return next == rowid;
  }
}

Error dangling_error(std::string_view problem) {
  Error error = fail(Code::invalid_params,
                     "FOREIGN KEY constraint failed after DROP TABLE: {} Nothing was written. To "
                     "rebuild a table, drop it and create its replacement in one transaction. To "
                     "remove it, delete the referring rows first, or set PRAGMA foreign_keys=OFF.",
                     problem);
  error.data = R"("constraint":"foreign_key")";
  return error;
}

Result<void> verify_table(sqlite3* now, sqlite3* before, const std::string& table) {
  // This fails if the table is new or had a malformed foreign key. Then every dangling row is new.
  const Result<Statement> old = dangling_rows_of(before, table);
  if (!old && old.error().code != Code::invalid_params) return old.error();
  const Result<Statement> dangling = dangling_rows_of(now, table);
  if (!dangling && dangling.error().code != Code::invalid_params) return dangling.error();
  if (!dangling)
    return dangling_error(
        fmt::format("table {} cannot be checked. {}", quote_name(table), dangling.error().message));
  for (;;) {
    PTWOP_TRY(const bool found, next_row(dangling->get()));
    if (!found) return {};
    sqlite3_stmt* const row = dangling->get();
    PTWOP_TRY(const bool was_dangling,
              old ? skip_to(*old, sqlite3_column_int64(row, 1)) : Result<bool>(false));
    if (!was_dangling)
      return dangling_error(fmt::format("table {} has rows that refer to missing rows of {}.",
                                        quote_name(text_at(row, 0)), quote_name(text_at(row, 2))));
  }
}

}  // namespace

Result<bool> DanglingRowCheck::before_drop(sqlite3* connection, const std::string& table) {
  PTWOP_TRY(const Parents parents, read_parents(connection));
  const bool referred_to = std::ranges::any_of(
      parents, [name = lower(table)](const auto& child) { return child.second.contains(name); });
  needed_ = needed_ || referred_to;
  return referred_to;
}

// Checking the dropped table's children is not enough. Refilling that table also lowers SQLite's
// count of deferred violations, which can hide a violation in any table that the transaction
// changed.
Result<void> DanglingRowCheck::verify(sqlite3* now, sqlite3* before) const {
  PTWOP_TRY(const Parents tables, read_parents(now));
  PTWOP_TRY(const Parents old_tables, read_parents(before));
  const auto changed = [&](const std::string& table) {
    return touched_.contains(table) || (tables.contains(table) && !old_tables.contains(table));
  };
  for (const auto& [table, parents] : tables)
    if (!parents.empty() && (changed(table) || std::ranges::any_of(parents, changed)))
      PTWOP_CHECK(verify_table(now, before, table));
  return {};
}

}  // namespace ptwop::sql
