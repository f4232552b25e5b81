#include "sql/tables/migration/foreign_values.h"

#include <fmt/format.h>

#include <ranges>

namespace ptwop::tables {

bool ForeignValues::is_behind(const Definition& table) const {
  return std::ranges::any_of(versions_.log().conversions(table.prefix), [&](const auto& column) {
    return !std::ranges::all_of(column.second | std::views::keys,
                                std::bind_front(&Version::has, &reached()));
  });
}

Result<void> ForeignValues::put_back(sqlite3* connection, const Definition& table,
                                     const RowWrites& row) {
  const auto key = key_of(table, row.id);
  const std::vector<StoredCell> cells = stored_cells(table, row.object);
  for (size_t i = 0; key && i < cells.size(); ++i) {
    const Column& column = table.columns[i];
    const Steps pending = versions_.log().pending_steps({table.prefix, column.member}, reached());
    if (pending.empty() || column.in_key || cells[i].shown(column) == kNullCell) continue;
    PTWOP_TRY(const Provenance origin, versions_.origin_of(row, column, cells[i]));
    if (!origin.has_any(pending)) continue;
    Cells arguments = *key;
    arguments.emplace(arguments.begin(), cells[i].shown(column));
    PTWOP_CHECK(run_with(
        connection,
        fmt::format("UPDATE OR IGNORE {} SET {} = ? WHERE {}", sql::quote_name(table.name()),
                    sql::quote_name(column.name), table.key_condition()),
        arguments));
  }
  return {};
}

Result<void> ForeignValues::put_back(sqlite3* connection, const std::set<std::string>& ids) {
  for (const std::string& id : ids) {
    PTWOP_TRY(const auto row, RowWrites::read(state_, id));
    const Definition* const table = schema_.table_of(id);
    if (row && table) PTWOP_CHECK(put_back(connection, *table, *row));
  }
  return {};
}

Result<void> ForeignValues::put_back_rewritten(sqlite3* connection) {
  std::set<std::string> prefixes;
  for (const RecordedStatement& statement : record_.steps().back().statements)
    prefixes.insert(statement.rewritten.begin(), statement.rewritten.end());
  for (const std::string& prefix : prefixes) {
    const Definition* const table = schema_.table_of(prefix);
    const auto visit = [&](const RowWrites& row) -> Result<bool> {
      PTWOP_CHECK(put_back(connection, *table, row));
      return true;
    };
    if (table && is_behind(*table)) PTWOP_CHECK(each_row_writes(state_, prefix, {}, visit));
  }
  return {};
}

}  // namespace ptwop::tables
