#include "sql/tables/migration/late_writes.h"

namespace ptwop::tables {

void Findings::add(const Findings& more) {
  has_rows |= more.has_rows;
  lateness = std::max(lateness, more.lateness);
  has_newer |= more.has_newer;
}

Findings LateWrites::in_write(const Provenance& origin, const std::string& cell, const Flow& flow) {
  Findings found{.has_rows = true, .has_newer = origin.has_any(flow.steps)};
  for (const Step step : flow.steps)
    found.lateness = std::max(found.lateness, version_.cells().lateness_of(origin, cell, step));
  return found;
}

Result<Findings> LateWrites::in_row(const RowWrites& row, const Flow& flow) {
  CellVersions& versions = version_.cells();
  const types::Rank insertion = row.insertion();
  PTWOP_TRY(const Provenance inserted, versions.origin_of(row.stored, insertion));
  Findings found = in_write(inserted, cell_name(row.id, {}), flow);
  const Definition* const table = schema_.base().table_of(row.id);
  if (!table) return found;
  const std::vector<StoredCell> cells = stored_cells(*table, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table->columns[i];
    if (!flow.inputs.contains({table->prefix, column.member})) continue;
    PTWOP_TRY(const Provenance origin,
              versions.origin_of(row.stored, row.of_cell(column, cells[i])));
    found.add(in_write(origin, cell_name(row.id, column.member), flow));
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
