#include "sql/orphans.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <functional>

#include "base/bytes.h"
#include "sql/statement.h"

namespace ptwop::sql {
namespace {

/// Per table. Further old orphans count as new, which refuses the commit.
constexpr size_t kOldOrphansMax = 100'000;

/// Table names by the tables that refer to them.
using Parents = std::map<std::string, std::set<std::string>>;

std::string text_column(sqlite3_stmt* row, int column) {
  const auto* const text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
  return text ? text : "";
}

/// Calls `visit` with each row of a query until it returns false.
Result<void> each_row(sqlite3* connection, const std::string& query,
                      const std::function<bool(sqlite3_stmt*)>& visit) {
  PTWOP_TRY(const Statement rows, prepare(connection, query));
  int code = SQLITE_ROW;
  while ((code = sqlite3_step(rows.get())) == SQLITE_ROW)
    if (!visit(rows.get())) return {};
  return code == SQLITE_DONE ? Result<void>() : said(connection, code);
}

/// The rows are (table, rowid, parent table, key). A WITHOUT ROWID table reports rowid 0.
Result<void> each_orphan(sqlite3* connection, const std::string& table,
                         const std::function<bool(sqlite3_stmt*)>& visit) {
  return each_row(connection, "PRAGMA foreign_key_check(" + quoted(table) + ")", visit);
}

Result<Parents> read_parents(sqlite3* connection) {
  Parents parents;
  PTWOP_CHECK(each_row(connection,
                       "SELECT t.name, k.\"table\" FROM sqlite_schema t,"
                       " pragma_foreign_key_list(t.name) k WHERE t.type = 'table'",
                       [&](sqlite3_stmt* row) {
                         parents[lower(text_column(row, 0))].insert(lower(text_column(row, 1)));
                         return true;
                       }));
  return parents;
}

Error orphan_error(std::string_view problem) {
  Error error = fail(
      Code::invalid_params,
      fmt::format("FOREIGN KEY constraint failed after DROP TABLE: {} Nothing was written. To "
                  "rebuild a table, drop it and create its replacement in one transaction. To "
                  "remove it, delete the referring rows first, or set PRAGMA foreign_keys=OFF.",
                  problem));
  error.data = R"("constraint":"foreign_key")";
  return error;
}

}  // namespace

Result<bool> OrphanCheck::before_drop(sqlite3* connection, const std::string& table) {
  const std::string dropped = lower(table);
  PTWOP_TRY(const Parents parents, read_parents(connection));
  bool referred_to = false;
  for (const auto& [child, its_parents] : parents) {
    if (!its_parents.contains(dropped)) {
      if (!needed_) unaffected_.insert(child);
      continue;
    }
    referred_to = true;
    unaffected_.erase(child);
    const auto [at, first] = old_orphans_.try_emplace(child);
    if (!first) continue;
    std::multiset<int64_t>& rowids = at->second;
    const auto read = each_orphan(connection, child, [&](sqlite3_stmt* row) {
      rowids.insert(sqlite3_column_int64(row, 1));
      return rowids.size() < kOldOrphansMax;
    });
    // A malformed foreign key cannot be checked, but the transaction may be about to repair it.
    if (!read && read.error().code != Code::invalid_params) return read.error();
  }
  unaffected_.erase(dropped);
  needed_ = needed_ || referred_to;
  return referred_to;
}

Result<void> OrphanCheck::verify(sqlite3* connection) const {
  PTWOP_TRY(const Parents parents, read_parents(connection));
  for (const auto& [child, its_parents] : parents) {
    if (unaffected_.contains(child)) continue;
    const auto known = old_orphans_.find(child);
    auto old = known == old_orphans_.end() ? std::multiset<int64_t>() : known->second;
    std::string problem;
    const auto read = each_orphan(connection, child, [&](sqlite3_stmt* row) {
      if (!old.extract(sqlite3_column_int64(row, 1)).empty()) return true;
      problem = fmt::format("table {} has rows that refer to missing rows of {}.",
                            quoted(text_column(row, 0)), quoted(text_column(row, 2)));
      return false;
    });
    if (!read && read.error().code != Code::invalid_params) return read.error();
    if (!read)
      problem = fmt::format("table {} cannot be checked. {}", quoted(child), read.error().message);
    if (!problem.empty()) return orphan_error(problem);
  }
  return {};
}

}  // namespace ptwop::sql
