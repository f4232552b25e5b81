#include "sql/tables/migration/migration_record.h"

#include <ranges>

#include "sql/tables/schema/row.h"

namespace ptwop::tables {
namespace {

ColumnIds columns_of(const auto& tables) {
  ColumnIds columns;
  for (const Definition& table : tables | std::views::values) {
    columns.emplace(table.prefix, "");
    for (const Column& column : table.columns) columns.emplace(table.prefix, column.member);
  }
  return columns;
}

/// Whether the statement picks its rows by their key, as an ORM does, or only fills gaps. The
/// column that it sets is then not known to need a conversion.
bool is_selective(std::string_view sql, const Definition& table, const Column& assigned) {
  if (std::string_view verb = sql; !sql::take_verb(verb).is({"update", "with"})) return true;
  const auto terms = terms_of(sql);
  std::string_view rest = text_of(from_word(terms, {"where"}));
  const bool is_plain = !has_subquery(rest);
  while (const sql::Token token = sql::take_token(rest)) {
    const Column* const column = table.column_named(name_of(token));
    std::string_view ahead = rest;
    const sql::Token next = sql::take_token(ahead);
    const bool is_key = (column && column->in_key) || table.is_rowid(name_of(token));
    if (is_key && is_plain && next.is({"=", "==", "in"})) return true;
    if (column == &assigned &&
        (next.is({"isnull"}) || (next.is({"is"}) && sql::take_token(ahead).is({"null"}))))
      return true;
  }
  return false;
}

}  // namespace

void RecordedStep::apply_to(ColumnIds& columns) const {
  for (const ColumnId& column : lost) columns.erase(column);
  columns.insert(gained.begin(), gained.end());
}

MigrationRecord::MigrationRecord(const OwnSchemaChange& schema, Version version)
    : schema_(schema),
      first_columns_(columns_of(schema.base().tables)),
      steps_{{std::make_shared<Version>(std::move(version))}} {}

ColumnIds MigrationRecord::columns_in(const sql::Effects::Columns& read) const {
  ColumnIds columns;
  for (const auto& [table_name, name] : read) {
    const Definition* const table = schema_.named(lower(table_name));
    if (!table) continue;
    columns.emplace(table->prefix, "");
    const Column* const column = table->column_named(name);
    // That includes a generated column, which may depend on any other.
    const bool is_any = !column && !name.empty() && !table->is_rowid(name);
    for (const Column& one : table->columns)
      if (!one.in_key && (&one == column || is_any)) columns.emplace(table->prefix, one.member);
  }
  return columns;
}

void MigrationRecord::describe_copy(const Executed& statement, RecordedStatement& out) const {
  const CopyStatement& copy = *statement.copy;
  out.copied = copy.source->prefix;
  out.is_plain_copy = copy.is_plain;
  out.reads_other_rows = !copy.is_row_wise;
  if (!copy.is_plain) out.rewritten.insert(out.copied);
  const std::string& rebuilt = statement.is_rebuild ? copy.target->prefix : out.copied;
  for (const auto& [column, sources] : copy.computed) {
    sql::Effects::Columns named;
    for (const std::string& source : sources) named.emplace(copy.source->name(), source);
    const auto constant = copy.copy.constants.find(column);
    auto& computed = out.computed.emplace_back();
    computed = {rebuilt, statement.is_rebuild ? "" : copy.target->prefix, column, columns_in(named),
                constant == copy.copy.constants.end() ? "" : constant->second};
    for (const ColumnId& input : out.read)
      if (computed.constant.empty() && !copy.is_row_wise) computed.read.insert(input);
  }
}

void MigrationRecord::describe_writes(const Executed& statement, RecordedStatement& out) const {
  const sql::Effects& effects = statement.effects;
  std::set<std::string> inserted = effects.written;
  if (statement.copy) inserted.insert(statement.copy->target->name());
  for (const auto& [table_name, name] : effects.assigned) {
    if (!effects.inserts) inserted.erase(table_name);
    const Definition* const table = schema_.named(lower(table_name));
    if (!table) continue;
    const Column* const column = table->column_named(name);
    if (!column || column->in_key) {
      out.assigned[{table->prefix, ""}] = false;
      continue;
    }
    out.assigned[{table->prefix, column->member}] = !is_selective(statement.sql, *table, *column);
    out.written.insert(updates_of(*table, *column));
  }
  for (const std::string& name : effects.deleted) {
    if (!effects.inserts) inserted.erase(name);
    if (const Definition* const table = schema_.named(lower(name)))
      out.written.insert({Target::Action::remove, table->prefix});
  }
  for (const std::string& name : inserted)
    if (const Definition* const table = schema_.named(lower(name)))
      out.written.insert({Target::Action::insert, table->prefix});
  // A trigger's insertions skip the rows that exist (triggers.h).
  out.skips_existing = statement.ignores || inserted.size() > 1 || !effects.inserts;
}

RecordedStatement MigrationRecord::describe(const Executed& statement) const {
  const sql::Effects& effects = statement.effects;
  RecordedStatement out;
  out.read = columns_in(effects.read);
  out.is_query = effects.written.empty() && !statement.copy;
  if (out.is_query) return out;
  if (!statement.is_rebuild) describe_writes(statement, out);
  if (statement.copy) {
    describe_copy(statement, out);
    return out;
  }
  std::string_view verb = statement.sql;
  const bool may_clash = sql::take_verb(verb).is({"update"}) && sql::take_token(verb).is({"or"});
  out.reads_other_rows =
      effects.selects || effects.is_indirect || may_clash || has_subquery(statement.sql);
  std::set<std::string> known = statement.has_arguments ? queried_ : std::set<std::string>();
  const bool may_be_count = has_token(statement.sql, {"changes", "total_changes"}) ||
                            (statement.has_arguments &&
                             std::ranges::all_of(out.read, &std::string::empty, &ColumnId::second));
  for (const RecordedStatement& earlier : steps_.back().statements) {
    out.follows_query |= earlier.is_query && !earlier.read.empty();
    // The app also learns how many rows a statement has changed.
    for (const Target& target : earlier.written)
      if (may_be_count && target.action != Target::Action::insert && !out.written.contains(target))
        known.insert(target.prefix);
  }
  for (const std::string& prefix : known) out.read.emplace(prefix, "");
  out.reads_other_rows |= !known.empty();
  out.is_query = has_term(statement.sql, {"returning"}) && !effects.inserts;
  // The rows that an UPDATE or DELETE finds decide its triggers, its clashes and its result.
  for (const Target& target : out.written)
    if ((effects.is_indirect || may_clash || out.is_query) &&
        target.action != Target::Action::insert)
      out.read.emplace(target.prefix, "");
  return out;
}

void MigrationRecord::add(RecordedStatement statement) {
  std::vector<RecordedStatement>& statements = steps_.back().statements;
  if (std::ranges::count(statements, statement) > 0) return;
  for (const ColumnId& column : statement.read)
    if (statement.is_query) queried_.insert(column.first);
  statements.push_back(std::move(statement));
  undo_.emplace_back([this] { steps_.back().statements.pop_back(); });
}

void MigrationRecord::add(RowEvent event, const std::string& id) {
  if (event != RowEvent::deleted || !has(RowEvent::seeded, id)) insert(rows_, {event, id});
}

void MigrationRecord::add_insertion(const std::string& id) {
  if (filled_.contains(std::string(prefix_of(id)))) insert(insertions_, {id, steps_.size() - 1});
}

void MigrationRecord::add_duplicates(const std::string& prefix, int64_t rows) {
  int64_t& count = duplicates_[prefix];
  count += rows;
  undo_.emplace_back([&count, rows] { count -= rows; });
}

void MigrationRecord::add_rebuilt_columns() {
  for (const RecordedStatement& copy : std::vector(steps_.back().statements))
    for (const auto& [source, target, name, read, constant] : copy.computed) {
      const Definition* const table = schema_.table_of(source);
      const Column* const column = table ? table->column_named(name) : nullptr;
      if (!column || column->in_key || (!target.empty() && schema_.table_of(target))) continue;
      RecordedStatement update;
      update.read = read;
      update.written = {updates_of(*table, *column)};
      update.reads_other_rows = copy.reads_other_rows;
      update.is_plain_copy = copy.is_plain_copy;
      update.is_default = !constant.empty() && (column->not_null || column->fallback == constant);
      add(std::move(update));
    }
}

void MigrationRecord::end_step(const Steps& added, Version reached) {
  add_rebuilt_columns();
  RecordedStep& step = steps_.back();
  ColumnIds before = first_columns_;
  for (const RecordedStep& earlier : std::span(steps_).first(steps_.size() - 1))
    earlier.apply_to(before);
  const ColumnIds now = columns_of(schema_.tables());
  step.added = added;
  step.gained = step.lost = {};
  std::ranges::set_difference(now, before, std::inserter(step.gained, step.gained.end()));
  std::ranges::set_difference(before, now, std::inserter(step.lost, step.lost.end()));
  for (const RecordedStatement& statement : step.statements)
    for (const Target& target : statement.written)
      if (target.action == Target::Action::insert) insert(filled_, target.prefix);
  steps_.push_back({std::make_shared<Version>(std::move(reached))});
  undo_.emplace_back([this, queried = std::exchange(queried_, {})] {
    steps_.pop_back();
    queried_.insert(queried.begin(), queried.end());
  });
}

void MigrationRecord::truncate(size_t size) {
  for (; undo_.size() > size; undo_.pop_back()) undo_.back()();
}

bool MigrationRecord::any_statement(
    const std::function<bool(const RecordedStatement&)>& test) const {
  return std::ranges::any_of(steps_, [&test](const RecordedStep& step) {
    return std::ranges::any_of(step.statements, test);
  });
}

std::vector<std::string_view> MigrationRecord::rows_in(RowEvent event,
                                                       const std::string& prefix) const {
  std::vector<std::string_view> ids;
  const auto end = rows_.lower_bound({event, prefix + '\xff'});
  for (auto row = rows_.lower_bound({event, prefix}); row != end; ++row) ids.push_back(row->second);
  return ids;
}

std::optional<size_t> MigrationRecord::step_of_insertion(const std::string& id) const {
  const auto after = insertions_.upper_bound({id, SIZE_MAX});
  if (after == insertions_.begin() || std::prev(after)->first != id) return std::nullopt;
  return std::prev(after)->second;
}

int64_t MigrationRecord::count_set_aside(const std::string& prefix) const {
  return std::ssize(rows_in(RowEvent::displaced, prefix)) + value_at(duplicates_, prefix);
}

}  // namespace ptwop::tables
