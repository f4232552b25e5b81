#include "sql/tables/migration/foreign_values.h"

#include <fmt/format.h>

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

// It goes by names, so it may find more columns than the statement reads.
ForeignValues::Inputs ForeignValues::inputs_of(std::string_view sql) const {
  std::set<std::string> names;
  bool has_star = false;
  for (sql::Token before; const sql::Token token = sql::take_token(sql); before = token) {
    has_star |= token.is({"*"}) && before.is({"select", "distinct", ",", "."});
    names.insert(lower(name_of(token)));
  }
  Inputs inputs;
  for (const std::string& name : names) {
    const Definition* const table = schema_.named(name);
    if (!table || !version_.log().conversions(table->prefix)) continue;
    for (const Column& column : table->columns)
      if ((has_star || names.contains(lower(column.name))) &&
          !version_.log().steps_of(table->prefix, column.member).empty())
        inputs[{table->prefix, column.member}] = pending_steps({table->prefix, column.member});
  }
  return inputs;
}

void ForeignValues::note_statement(std::string_view sql, const sql::Effects& effects) {
  Inputs inputs = inputs_of(sql);
  if (effects.written.empty()) return step_.selected.merge(inputs);
  inputs.insert(step_.selected.begin(), step_.selected.end());
  if (inputs.empty()) return;
  for (const std::string& name : effects.written)
    step_.written[lower(name)].insert(inputs.begin(), inputs.end());
  for (const auto& [name, assigned] : effects.assigned) {
    const Definition* const table = schema_.named(lower(name));
    if (const Column* const column = table ? table->column_named(assigned) : nullptr)
      inputs_[{table->prefix, column->member}].insert(inputs.begin(), inputs.end());
  }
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
  for (const std::string& id : std::exchange(updated_, {})) {
    PTWOP_TRY(const auto row, RowWrites::read(state_, id));
    const Definition* const table = schema_.table_of(id);
    if (row && table) PTWOP_CHECK(put_back(connection, *table, *row));
  }
  updated_.clear();  // put_back() has updated them again.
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
Result<void> ForeignValues::end_step(sqlite3* connection) {
  const OpenStep step = std::exchange(step_, {});
  const Version reached = version_.to();
  const bool is_first_run =
      !step.written.empty() && !version_.log().has_run_all(reached.recorded());
  std::set<ColumnId> checked;
  for (const auto& [name, inputs] : step.written) {
    const Definition* const target = schema_.named(name);
    for (const auto& [input, pending] : inputs) {
      const Definition* const source = schema_.table_of(input.first);
      if (target && target->prefix != input.first && is_first_run && checked.insert(input).second)
        PTWOP_CHECK(check_converted(input, *target));
      if (source && step.rewritten.contains(input.first))
        for (const Column& column : source->columns)
          inputs_[{input.first, column.member}].emplace(input, pending);
    }
  }
  for (const std::string& prefix : step.rewritten) {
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
  const auto inputs = inputs_.find({table.prefix, column.member});
  if (inputs == inputs_.end()) return false;
  // The input may be a column that the migration has dropped.
  const Definition* const old = schema_.base().table_of(table.prefix);
  if (!old) return false;
  const std::vector<StoredCell> cells = stored_cells(*old, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& other = old->columns[i];
    const auto input = inputs->second.find({table.prefix, other.member});
    if (input == inputs->second.end() || other.member == column.member ||
        cells[i].shown(other) == kNullCell)
      continue;
    PTWOP_TRY(const Provenance origin, version_.cells().origin_of(row, other, cells[i]));
    if (origin.is_mixed || version_.cells().has_missed(origin, row.id, other.member) ||
        origin.has_any(input->second))
      return true;
  }
  return false;
}

}  // namespace ptwop::tables
