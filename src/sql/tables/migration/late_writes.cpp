#include "sql/tables/migration/late_writes.h"

namespace ptwop::tables {

Result<Findings> LateWrites::in_row(const RowWrites& row, const Flow& flow) {
  Findings found;
  const auto add = [&](const types::Rank& write, const std::string& member) -> Result<void> {
    PTWOP_TRY(const Provenance origin, version_.cells().origin_of(row.stored, write));
    found.add({.has_rows = true, .has_newer = origin.has_any(flow.steps)});
    for (const Step step : flow.steps)
      found.add(
          {.lateness = version_.cells().lateness_of(origin, cell_name(row.id, member), step)});
    return {};
  };
  PTWOP_CHECK(add(row.insertion(), {}));
  const Definition* const table = schema_.base().table_of(row.id);
  if (!table) return found;
  const std::vector<StoredCell> cells = stored_cells(*table, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table->columns[i];
    if (flow.inputs.contains({table->prefix, column.member}))
      PTWOP_CHECK(add(row.of_cell(column, cells[i]), column.member));
  }
  return found;
}

Result<Findings> LateWrites::in_tables(const Flow& flow, const std::set<std::string>& skipped) {
  Findings found;
  for (const auto& [prefix, member] : flow.inputs) {
    if (!member.empty() || !schema_.base().table_of(prefix) || skipped.contains(prefix)) continue;
    const auto [table, is_new] = tables_.try_emplace({&flow, prefix});
    const auto add = [&, &in_table = table->second](const RowWrites& row) -> Result<bool> {
      PTWOP_TRY(const Findings its, in_row(row, flow));
      in_table.add(its);
      return true;
    };
    if (is_new) PTWOP_CHECK(each_row_writes(state_, prefix, {}, add));
    found.add(table->second);
  }
  return found;
}

}  // namespace ptwop::tables
