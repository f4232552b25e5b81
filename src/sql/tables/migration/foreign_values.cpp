#include "sql/tables/migration/foreign_values.h"

#include <fmt/format.h>

#include <ranges>

namespace ptwop::tables {

Steps ForeignValues::pending_steps(const ColumnId& column) const {
  Steps steps;
  for (const auto& [step, has_changed] : version_.log().steps_of(column.first, column.second))
    if (!reached_.has(step)) steps.insert(step);
  return steps;
}

bool ForeignValues::is_behind(const Definition& table) const {
  const TableConversions* const conversions = version_.log().conversions(table.prefix);
  return conversions && std::ranges::any_of(*conversions, [&](const auto& column) {
           return !std::ranges::all_of(column.second | std::views::keys,
                                       std::bind_front(&Version::has, &reached_));
         });
}

Result<void> ForeignValues::put_back(sqlite3* connection, const Definition& table,
                                     const RowWrites& row) {
  const auto key = key_of(table, row.id);
  const std::vector<StoredCell> cells = stored_cells(table, row.object);
  for (size_t i = 0; key && i < cells.size(); ++i) {
    const Column& column = table.columns[i];
    const Steps pending = pending_steps({table.prefix, column.member});
    if (pending.empty() || column.in_key || cells[i].shown(column) == kNullCell) continue;
    PTWOP_TRY(const Provenance origin, version_.cells().origin_of(row, column, cells[i]));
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

Result<void> ForeignValues::end_statement(sqlite3* connection) {
  std::set<std::string> updated = std::exchange(updated_, {});
  for (const std::string& id : updated) {
    PTWOP_TRY(const auto row, RowWrites::read(state_, id));
    const Definition* const table = schema_.table_of(id);
    if (row && table) PTWOP_CHECK(put_back(connection, *table, *row));
  }
  updated_.clear();  // put_back() has updated them again.
  all_updated_.merge(updated);
  return {};
}

Result<void> ForeignValues::check_converted(const ColumnId& input, const Definition& target) const {
  const Definition* const source = schema_.base().table_of(input.first);
  if (!source) return {};
  return each_row_writes(state_, input.first, {}, [&](const RowWrites& row) -> Result<bool> {
    PTWOP_TRY(const auto values, version_.cells().unconverted(*source, row));
    for (const CellVersions::Unconverted& value : values)
      if (const Column& column = source->columns[value.column]; column.member == input.second)
        return fail(Code::invalid_params,
                    "This migration reads {}.{} and writes to {}, but that column has values which "
                    "have missed an earlier migration. Nothing was written. ptwop_conflicts lists "
                    "them as unconverted. Upgrade the app on the devices that wrote them and sync, "
                    "or end those conflicts. Then migrate again.",
                    source->name(), column.name, target.name());
    return true;
  });
}

// Once a device has run a step, all must be able to.
Result<void> ForeignValues::end_step(sqlite3* connection, const std::vector<Target>& targets) {
  const Version reached = version_.to();
  const VersionLog& log = version_.log();
  const bool is_first_run = !targets.empty() && !log.has_run_all(reached.recorded());
  std::set<ColumnId> checked;
  for (const Target& target : is_first_run ? targets : std::vector<Target>()) {
    const Definition* const table = schema_.table_of(target.prefix);
    for (const ColumnId& input : flows_.into(target).back().inputs)
      if (table && input.first != target.prefix &&
          !log.steps_of(input.first, input.second).empty() && checked.insert(input).second)
        PTWOP_CHECK(check_converted(input, *table));
  }
  for (const std::string& prefix : std::exchange(rewritten_, {})) {
    const Definition* const table = schema_.table_of(prefix);
    const auto visit = [&](const RowWrites& row) -> Result<bool> {
      PTWOP_CHECK(put_back(connection, *table, row));
      return true;
    };
    if (table && is_behind(*table)) PTWOP_CHECK(each_row_writes(state_, prefix, {}, visit));
  }
  updated_.clear();
  reached_ = reached;
  return {};
}

Result<bool> ForeignValues::has_foreign_input(const Definition& table, const Column& column,
                                              const RowWrites& row) const {
  // The input may be a column that the migration has dropped.
  const Definition* const old = schema_.base().table_of(table.prefix);
  const TableConversions* const converted = version_.log().conversions(table.prefix);
  if (!old || !converted) return false;
  for (const Flow& flow : flows_.into(updates_of(table, column)))
    for (const Column& other : old->columns) {
      const ColumnId input{table.prefix, other.member};
      if (other.member == column.member || !converted->contains(other.member) ||
          !flow.inputs.contains(input))
        continue;
      const StoredCell cell = stored_cells(*old, row.object)[old->index_of(other)];
      if (cell.shown(other) == kNullCell) continue;
      PTWOP_TRY(const Provenance origin, version_.cells().origin_of(row, other, cell));
      if (version_.cells().is_foreign_input(origin, row.id, other.member,
                                            flow.pending(version_.log(), input)))
        return true;
    }
  return false;
}

}  // namespace ptwop::tables
