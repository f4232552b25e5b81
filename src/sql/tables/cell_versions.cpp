#include "sql/tables/cell_versions.h"

namespace ptwop::tables {
namespace {

const ColumnSteps& steps_of(const VersionLog& log, std::string_view id, std::string_view member) {
  static const ColumnSteps kNoSteps;
  const TableConversions* const table = log.conversions(prefix_of(id));
  if (!table) return kNoSteps;
  const auto column = table->find(member);
  return column == table->end() ? kNoSteps : column->second;
}

}  // namespace

Result<Provenance> CellVersions::origin_of(const RowWrites& row, const types::Rank& write) {
  PTWOP_TRY(const list::PublicKey writer, writers_.of(row.stored, write.id));
  return Provenance{write.id, writer, log_.version_at(writer, write.id),
                    row.has_mark(write, Mark::mixed)};
}

bool CellVersions::includes(const Version& version, const Version& other) const {
  const auto [known, is_new] = includes_.try_emplace({&version, &other});
  if (is_new) known->second = version.includes(other);
  return known->second;
}

bool CellVersions::is_known(const Provenance& origin) const {
  return origin.version && includes(own_, *origin.version);
}

const std::vector<const VersionLog::Run*>& CellVersions::runs_after(const Version* version,
                                                                    Step step) {
  const auto [known, is_new] = runs_.try_emplace({version, step});
  if (!is_new) return known->second;
  known->second = log_.runs_of(step);
  std::erase_if(known->second, [&](const VersionLog::Run* run) {
    return version && !includes(*run->to, *version);
  });
  return known->second;
}

bool CellVersions::is_examined(const Provenance& origin, const std::string& cell, Step step) {
  return std::ranges::any_of(runs_after(origin.version, step), [&](const VersionLog::Run* run) {
    const auto list = run->upgrade.examined.find(origin.op.list);
    return list != run->upgrade.examined.end() && origin.op.number <= list->second &&
           (!origin.version || includes(*run->from, *origin.version)) &&
           !run->upgrade.skipped.contains(cell);
  });
}

// A version that leads to no upgrade with the step belongs to another history, such as one whose
// migrations were squashed. A writer without a version cannot have run a step that changes values.
bool CellVersions::has_missed(const Provenance& origin, const std::string& id,
                              const std::string& member) {
  return std::ranges::any_of(steps_of(log_, id, member), [&](const auto& conversion) {
    const auto& [step, has_changed] = conversion;
    if (!own_.has(step)) return false;
    if (origin.is_mixed) return true;
    const bool lacks_step =
        origin.version ? !origin.version->has(step) && !runs_after(origin.version, step).empty()
                       : has_changed;
    return lacks_step && !is_examined(origin, cell_name(id, member), step);
  });
}

Result<std::vector<CellVersions::Unconverted>> CellVersions::unconverted(const Definition& table,
                                                                         const RowWrites& row) {
  std::vector<Unconverted> out;
  const TableConversions* const conversions = log_.conversions(table.prefix);
  if (!conversions) return out;
  const std::vector<StoredCell> cells = stored_cells(table, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table.columns[i];
    const BytesView value = cells[i].shown(column);
    if (column.in_key || value == kNullCell || !conversions->contains(column.member)) continue;
    PTWOP_TRY(const Provenance origin, origin_of(row, row.of_cell(column, cells[i])));
    if (has_missed(origin, row.id, column.member)) out.push_back({i, origin, Bytes(value)});
  }
  return out;
}

Result<bool> CellVersions::is_foreign(const RowWrites& row, const std::string& member,
                                      const types::Rank& write) {
  const ColumnSteps& steps = steps_of(log_, row.id, member);
  if (steps.empty()) return false;
  PTWOP_TRY(const Provenance origin, origin_of(row, write));
  return origin.is_mixed || has_missed(origin, row.id, member) ||
         std::ranges::any_of(steps, [&](const auto& one) {
           return origin.version && origin.version->has(one.first) && !own_.has(one.first);
         });
}

}  // namespace ptwop::tables
