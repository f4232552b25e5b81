#include "sql/tables/migration/data_flow.h"

namespace ptwop::tables {
namespace {

using Action = Target::Action;

void add_columns(const Definition& table, std::set<ColumnId>& columns) {
  columns.emplace(table.prefix, "");
  for (const Column& column : table.columns)
    if (!column.in_key) columns.emplace(table.prefix, column.member);
}

}  // namespace

Steps Flow::pending(const VersionLog& log, const ColumnId& column) const {
  Steps out;
  for (const auto& [step, has_changed] : log.steps_of(column.first, column.second))
    if (!before->has(step)) out.insert(step);
  return out;
}

std::set<std::string> Flow::input_tables() const {
  std::set<std::string> prefixes;
  for (const auto& [prefix, member] : inputs) prefixes.insert(prefix);
  return prefixes;
}

DataFlow::DataFlow(const OwnSchemaChange& schema, const VersionChange& version)
    : schema_(schema), version_(version), reached_(std::make_shared<Version>(version.to())) {
  for (const auto& [prefix, table] : schema.base().tables) add_columns(table, columns_);
}

std::set<ColumnId> DataFlow::columns_now() const {
  std::set<ColumnId> columns;
  for (const auto& [name, table] : schema_.tables()) add_columns(table, columns);
  return columns;
}

// A key only identifies its row. A value that the step has written stands for its own inputs.
DataFlow::Inputs DataFlow::inputs_from(const sql::Effects::Columns& read) const {
  Inputs inputs;
  const auto inherit = [&](const Target& target) {
    const auto write = step_.writes.find(target);
    if (write != step_.writes.end())
      inputs.insert(write->second.inputs.begin(), write->second.inputs.end());
  };
  for (const auto& [table_name, name] : read) {
    const Definition* const table = schema_.named(lower(table_name));
    if (!table) continue;
    const std::string& prefix = table->prefix;
    inputs.emplace(prefix, "");
    if (!columns_.contains({prefix, ""})) inherit({Action::insert, prefix});
    const Column* const column = table->column_named(name);
    // A generated column may depend on any other.
    const bool is_generated = !column && !name.empty() && !table->is_rowid(name);
    for (const Column& one : table->columns) {
      if (one.in_key || (&one != column && !is_generated)) continue;
      inputs.emplace(prefix, one.member);
      inherit({Action::update, prefix, one.member});
    }
  }
  return inputs;
}

void DataFlow::note_copy(const Statement& statement, const Inputs& read) {
  const CopyStatement& copy = *statement.copy;
  const std::string& rebuilt = statement.is_rebuild ? copy.target->prefix : copy.source->prefix;
  for (const auto& [column, sources] : copy.computed) {
    sql::Effects::Columns named;
    for (const std::string& source : sources) named.emplace(copy.source->name(), source);
    Computed computed{rebuilt, statement.is_rebuild ? "" : copy.target->prefix, column,
                      inputs_from(named)};
    if (const auto constant = copy.copy.constants.find(column);
        constant != copy.copy.constants.end())
      computed.constant = constant->second;
    for (const ColumnId& input : read)
      if (computed.constant.empty() && input.first != copy.source->prefix && input.first != rebuilt)
        computed.inputs.insert(input);
    step_.computed.push_back(std::move(computed));
  }
}

void DataFlow::note_statement(const Statement& statement) {
  const sql::Effects& effects = statement.effects;
  Inputs read = inputs_from(effects.read);
  if (statement.copy) note_copy(statement, read);
  if (statement.is_rebuild) return;
  if (effects.written.empty() && !statement.copy) return step_.selected.merge(read);
  const auto add = [&](const Target& target) -> Write& {
    Write& write = step_.writes[target];
    write.inputs.insert(read.begin(), read.end());
    if (!statement.copy) write.inputs.insert(step_.selected.begin(), step_.selected.end());
    return write;
  };
  std::set<std::string> inserted = effects.written;
  if (statement.copy) inserted.insert(statement.copy->target->name());
  for (const auto& [table_name, name] : effects.assigned) {
    const Definition* const table = schema_.named(lower(table_name));
    const Column* const column = table ? table->column_named(name) : nullptr;
    if (column && !column->in_key) add({Action::update, table->prefix, column->member});
    if (!effects.inserts) inserted.erase(table_name);
  }
  for (const std::string& name : effects.deleted) {
    if (const Definition* const table = schema_.named(lower(name)))
      add({Action::remove, table->prefix});
    if (!effects.inserts) inserted.erase(name);
  }
  for (const std::string& name : inserted) {
    const Definition* const table = schema_.named(lower(name));
    if (!table) continue;
    Write& write = add({Action::insert, table->prefix});
    // A trigger's insertions skip the rows that exist (triggers.h).
    write.skips_existing |= statement.ignores || inserted.size() > 1 || !effects.inserts ||
                            write.inputs.contains({table->prefix, ""});
  }
}

void DataFlow::resolve_writes(const std::set<ColumnId>& columns) {
  for (Computed& computed : step_.computed) {
    const Definition* const table = schema_.table_of(computed.source);
    const Column* const column = table ? table->column_named(computed.column) : nullptr;
    if (!column || column->in_key || columns.contains({computed.copy, ""})) continue;
    const auto [write, is_new] =
        step_.writes.try_emplace({Action::update, table->prefix, column->member});
    write->second.inputs.merge(computed.inputs);
    write->second.is_default = (is_new || write->second.is_default) && !computed.constant.empty() &&
                               (column->not_null || column->fallback == computed.constant);
  }
  std::erase_if(step_.writes, [&columns](const auto& write) {
    return !columns.contains({write.first.prefix, write.first.member});
  });
}

void DataFlow::add_logged_writes(const Steps& steps) {
  if (step_.selected.empty()) return;
  const auto is_written = [&steps](const auto& use) {
    return steps.contains(use.first) && (use.second & kWritten);
  };
  for (const auto& [prefix, columns] : version_.log().uses())
    for (const auto& [member, uses] : columns)
      if (!member.empty() && std::ranges::any_of(uses, is_written))
        step_.writes.try_emplace({Action::update, prefix, member}, Write{step_.selected});
  for (const auto& [name, table] : schema_.tables()) {
    const auto has_seeded = [&, &prefix = table.prefix](const Run* run) {
      return std::ranges::any_of(run->seeds_in(prefix),
                                 [&](const auto& seeds) { return steps.contains(seeds.first); });
    };
    if (std::ranges::any_of(version_.log().runs_writing(table.prefix), has_seeded))
      step_.writes.try_emplace({Action::insert, table.prefix},
                               Write{step_.selected, step_.selected.contains({table.prefix, ""})});
  }
}

// No write from before the step can be in a table or a column that the step has added.
void DataFlow::add_uses(const Steps& steps, const std::set<ColumnId>& columns) {
  const auto add = [&](const ColumnId& column, Uses how) {
    const bool is_old = columns_.contains(how == kWritten ? ColumnId(column.first, "") : column);
    if (!is_old) return;
    for (const Step step : steps) uses_[column.first][column.second][step] |= how;
  };
  for (const ColumnId& column : step_.selected) add(column, kRead);
  for (const auto& [target, write] : step_.writes) {
    if (write.is_default) continue;
    for (const ColumnId& column : write.inputs) add(column, kRead);
    if (target.action != Action::insert) add({target.prefix, target.member}, kWritten);
  }
  for (const ColumnId& column : columns_)
    if (!columns.contains(column) && columns.contains({column.first, ""})) add(column, kDropped);
}

void DataFlow::add_moved_tables(const Steps& steps) {
  std::set<std::string> tables;
  for (const auto& [target, write] : step_.writes) {
    if (target.action == Action::remove) tables.insert(target.prefix);
    for (const ColumnId& input : write.inputs) {
      const bool is_value = !input.second.empty() && columns_.contains(input);
      const bool is_lookup = target.action == Action::insert && input.first == target.prefix;
      if (is_value && !is_lookup && !write.is_default) tables.insert(input.first);
    }
  }
  for (const Step step : steps) moved_tables_[step].insert(tables.begin(), tables.end());
}

bool DataFlow::is_unreported(const Target& target, Step step) const {
  const VersionLog& log = version_.log();
  if (target.action != Action::insert)
    return !(log.uses_of(target.prefix, target.member, step) & kWritten);
  const auto may_have_seeded = [&target](const Run* run) {
    return !run->upgrade.report || !run->seeds_in(target.prefix).empty();
  };
  const auto runs = log.runs_of(step);
  return !runs.empty() && std::ranges::none_of(runs, may_have_seeded);
}

void DataFlow::compare_with_runs(const Target& target, Flow& flow) const {
  if (flow.steps.empty()) return;
  const VersionLog& log = version_.log();
  const Version withdrawn(schema_.base().own->history.withdrawn, log.links());
  flow.is_redo = std::ranges::all_of(flow.steps, std::bind_front(&Version::has, &withdrawn));
  flow.is_repeat =
      !flow.is_redo &&
      std::ranges::all_of(flow.steps, std::bind_front(&VersionLog::has_completed, &log));
  flow.is_amended = flow.is_repeat && is_unreported(target, *flow.steps.rbegin());
}

// Some tools write the journal first, so the statements after the last step belong to it. Default
// rows that a tool adds there, such as Django's permissions, belong to no step.
std::vector<Target> DataFlow::close_step(const Steps& steps, bool is_trailing) {
  std::set<ColumnId> columns = columns_now();
  resolve_writes(columns);
  if (!is_trailing) add_logged_writes(steps);
  const auto is_default_row = [this](const auto& write) {
    return write.first.action == Action::insert &&
           std::ranges::includes(step_.selected, write.second.inputs);
  };
  if (!is_trailing || columns != columns_ || !std::ranges::all_of(step_.writes, is_default_row)) {
    add_uses(steps, columns);
    add_moved_tables(steps);
  }
  std::vector<Target> targets;
  targets.reserve(step_.writes.size());
  for (auto& [target, write] : step_.writes) {
    const bool has_step = !is_trailing || target.action != Action::insert;
    Flow flow{index_,
              has_step ? steps : Steps(),
              reached_,
              std::move(write.inputs),
              write.skips_existing,
              step_.selected.empty()};
    compare_with_runs(target, flow);
    has_repeats_ |= flow.is_repeat;
    flows_[target].push_back(std::move(flow));
    targets.push_back(target);
  }
  step_ = {};
  ++index_;
  columns_ = std::move(columns);
  reached_ = std::make_shared<Version>(version_.to());
  return targets;
}

std::vector<Target> DataFlow::end_step(const Steps& added) {
  return close_step(last_steps_ = added, false);
}

std::vector<Target> DataFlow::finish() { return close_step(last_steps_, true); }

std::span<const Flow> DataFlow::into(const Target& target) const {
  const auto found = flows_.find(target);
  if (found == flows_.end()) return {};
  return found->second;
}

}  // namespace ptwop::tables
