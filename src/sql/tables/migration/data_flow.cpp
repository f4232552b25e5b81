#include "sql/tables/migration/data_flow.h"

namespace ptwop::tables {
namespace {

using Action = Target::Action;

}  // namespace

DataFlow::DataFlow(const MigrationRecord& record, const Schema& base, const VersionChange& version)
    : version_(version),
      withdrawn_(base.own->history.withdrawn, version.log().links()),
      columns_(record.first_columns()) {
  Steps last;
  for (size_t index = 0; index + 1 < record.steps().size(); ++index) {
    const RecordedStep& step = record.steps()[index];
    if (!step.added.empty()) last = step.added;
    add_step(index, step, last);
  }
}

// A value that the step has written stands for its own inputs.
void DataFlow::add_statement(const RecordedStatement& statement) {
  Write sources{statement.read, statement.reads_other_rows || statement.follows_query};
  if (statement.follows_query) sources.inputs.insert(selected_.begin(), selected_.end());
  for (const auto& [prefix, member] : ColumnIds(sources.inputs)) {
    if (member.empty() && columns_.contains({prefix, ""})) continue;
    const auto write =
        writes_.find({member.empty() ? Action::insert : Action::update, prefix, member});
    if (write == writes_.end()) continue;
    sources.inputs.insert(write->second.inputs.begin(), write->second.inputs.end());
    sources.reads_other_rows |= !member.empty() && write->second.reads_other_rows;
  }
  for (const Target& target : statement.written) {
    const auto [at, is_new] = writes_.try_emplace(target);
    Write& write = at->second;
    write.inputs.insert(sources.inputs.begin(), sources.inputs.end());
    write.reads_other_rows |= sources.reads_other_rows || target.action == Action::insert;
    write.skips_existing |= statement.skips_existing || write.inputs.contains({target.prefix, ""});
    write.is_default = (is_new || write.is_default) && statement.is_default;
  }
}

// No write from before the step can be in a table or a column that the step has added.
void DataFlow::add_uses(const Steps& steps, const ColumnIds& columns) {
  const auto add = [&](const ColumnId& column, Uses how) {
    const bool is_old = columns_.contains(how == kWritten ? ColumnId(column.first, "") : column);
    if (!is_old) return;
    for (const Step step : steps) uses_[column.first][column.second][step] |= how;
  };
  for (const ColumnId& column : selected_) add(column, kRead);
  for (const auto& [target, write] : writes_) {
    if (write.is_default) continue;
    for (const ColumnId& column : write.inputs) add(column, kRead);
    if (target.action != Action::insert) add({target.prefix, target.member}, kWritten);
  }
  for (const ColumnId& column : columns_)
    if (!columns.contains(column) && columns.contains({column.first, ""})) add(column, kDropped);
}

void DataFlow::add_moved_tables(const Steps& steps) {
  std::set<std::string> tables;
  for (const auto& [target, write] : writes_) {
    if (target.action == Action::remove) tables.insert(target.prefix);
    for (const ColumnId& input : write.inputs) {
      const bool is_value = !input.second.empty() && columns_.contains(input);
      const bool is_lookup = target.action == Action::insert && input.first == target.prefix;
      if (is_value && !is_lookup && !write.is_default) tables.insert(input.first);
    }
  }
  for (const Step step : steps) moved_tables_[step].insert(tables.begin(), tables.end());
}

void DataFlow::add_dependencies(Step step) {
  for (const auto& [target, write] : writes_) {
    if (!write.reads_other_rows || write.is_default) continue;
    std::set<std::string> read;
    for (const auto& [prefix, member] : write.inputs)
      if (columns_.contains({prefix, ""})) read.insert(prefix);
    if (read.empty()) continue;
    if (target.action != Action::insert && columns_.contains({target.prefix, ""}))
      read.insert(target.prefix);
    Dependency& dependency = dependencies_[{step, target.prefix}];
    dependency.label = version_.label_of(step);
    dependency.read.merge(read);
  }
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
  flow.is_redo = std::ranges::all_of(flow.steps, std::bind_front(&Version::has, &withdrawn_));
  flow.is_repeat =
      !flow.is_redo &&
      std::ranges::all_of(flow.steps, std::bind_front(&VersionLog::has_completed, &log));
  flow.is_amended = flow.is_repeat && is_unreported(target, *flow.steps.rbegin());
}

// Some tools write the journal first, so the statements after the last step belong to it. Default
// rows that a tool adds there, such as Django's permissions, belong to no step.
void DataFlow::add_step(size_t index, const RecordedStep& step, const Steps& steps) {
  const bool is_trailing = step.added.empty();
  ColumnIds columns = columns_;
  step.apply_to(columns);
  for (const RecordedStatement& statement : step.statements)
    if (statement.is_query) selected_.insert(statement.read.begin(), statement.read.end());
  for (const RecordedStatement& statement : step.statements) add_statement(statement);
  std::erase_if(writes_, [&columns](const auto& write) {  // Temporary tables and columns.
    return !columns.contains({write.first.prefix, write.first.member});
  });
  const auto is_default_row = [this](const auto& write) {
    return write.first.action == Action::insert &&
           std::ranges::includes(selected_, write.second.inputs);
  };
  if (!is_trailing || columns != columns_ || !std::ranges::all_of(writes_, is_default_row)) {
    add_uses(steps, columns);
    add_moved_tables(steps);
    if (!steps.empty()) add_dependencies(*steps.rbegin());
  }
  for (const Step one : step.added)
    if (withdrawn_.has(one) || !version_.log().has_completed(one)) first_steps_.push_back(one);
  for (auto& [target, write] : std::exchange(writes_, {})) {
    const bool is_insert = target.action == Action::insert;
    const auto is_copied = [&, &target = target](const ColumnId& input) {
      return columns_.contains(input) && !selected_.contains(input) &&
             (is_insert ? input.first != target.prefix
                        : !input.second.empty() && input != ColumnId(target.prefix, target.member));
    };
    if (is_trailing && std::ranges::any_of(write.inputs, is_copied))
      trailing_copies_.insert(target);
    const bool reads_other_rows = write.reads_other_rows && !write.inputs.empty();
    Flow flow{index,
              is_trailing && is_insert ? Steps() : steps,
              step.before,
              std::move(write.inputs),
              write.skips_existing,
              reads_other_rows};
    compare_with_runs(target, flow);
    has_repeats_ |= flow.is_repeat;
    flows_[target].push_back(std::move(flow));
  }
  selected_.clear();
  columns_ = std::move(columns);
}

}  // namespace ptwop::tables
