// Reads the rule of an FTS5 table from its triggers.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <ranges>

#include "sql/tables/schema/full_text.h"

namespace ptwop::tables {
namespace {

/// SQLite has the same rules for an index on expressions: they depend on the row alone.
bool depends_on_row_alone(const FullText& index) {
  std::vector<std::string> columns;
  columns.reserve(index.collations.size());
  for (const auto& [name, collation] : index.collations) columns.push_back(sql::quote_name(name));
  bool has_columns = true;
  const std::string terms =
      replace_new(fmt::format("+({}), +({})", fmt::join(index.values, "), +("), index.condition),
                  [&](const std::string& name) {
                    has_columns &= index.collations.contains(lower(name));
                    return sql::quote_name(name);
                  });
  if (!has_columns || (index.condition == "1" && std::ranges::all_of(index.values, is_plain_value)))
    return has_columns;
  const auto scratch = open_scratch({fmt::format("CREATE TABLE t({})", fmt::join(columns, ", ")),
                                     fmt::format("CREATE INDEX i ON t({})", terms)});
  // SQLite notices datetime('now') only when it runs. Other errors depend on the row.
  const auto tried =
      scratch ? execute(scratch->get(), "INSERT INTO t DEFAULT VALUES") : Result<void>();
  return scratch && (tried || tried.error().message.find("non-deterministic") == std::string::npos);
}

/// Returns the values of `VALUES (…)`, of `SELECT … [WHERE …]`, or of a SELECT that only copies the
/// new row from `table`, and extends the condition. Returns none for any other query.
std::vector<std::string> values_of(const IndexInsert& insert, const Definition& table,
                                   std::string& condition) {
  const auto source = terms_of(insert.query);
  if (source.size() == 2 && source[0].is({"values"}) && is_group(source[1])) {
    const auto items = items_of(source[1]);
    return {items.begin(), items.end()};
  }
  if (!source.front().is({"select"})) return {};
  if (has_term(insert.query, {"from"})) return copied_values(table, insert);
  const auto where = std::ranges::find_if(source, [](auto& one) { return one.is({"where"}); });
  if (where != source.end())
    condition = fmt::format("({}) AND ({})", condition, text_of({where + 1, source.end()}));
  const std::string list = fmt::format("({})", text_of({source.begin() + 1, where}));
  std::vector<std::string> values;
  for (const std::string_view item : items_of({.source = list})) {
    const auto terms = terms_of(item);
    const auto alias = std::ranges::find_if(terms, [](auto& one) { return one.is({"as"}); });
    values.emplace_back(text_of({terms.begin(), alias}));
  }
  return values;
}

/// Returns `index` with the expressions of `insert`, if they need no replay.
std::optional<FullText> with_expressions(FullText index, const IndexInsert& insert,
                                         const Definition& table) {
  index.condition = insert.condition;
  const auto values = values_of(insert, table, index.condition);
  if (values.size() != insert.targets.size() ||
      has_term(insert.query, {"union", "intersect", "except", "limit"}))
    return std::nullopt;
  bool has_key = !index.has_content;
  for (size_t i = 0; i < values.size(); ++i) {
    const auto column = std::ranges::find(index.columns, insert.targets[i]);
    if (column != index.columns.end())
      index.values[static_cast<size_t>(column - index.columns.begin())] = values[i];
    else
      has_key = table.is_rowid(column_of_new(values[i])) ||
                (!insert.is_before && normalized(values[i]) == normalized("last_insert_rowid()"));
  }
  if (!has_key || !depends_on_row_alone(index)) return std::nullopt;
  return index;
}

/// A statement of any trigger that adds rows to an index.
struct Filler {
  TriggerText trigger;
  IndexInsert insert;
};

/// Returns `index` with the rule of its INSERT triggers. The error says what a trigger must do.
Result<FullText> with_rule(FullText index, std::span<const Filler> fillers,
                           const NamedTables& tables) {
  if (index.has_content) index.source = fillers.front().trigger.table;
  const auto found = tables.find(lower(index.source));
  std::vector<IndexInsert> inserts;
  for (const auto& [trigger, insert] : fillers) {
    if (found == tables.end() || found->first != lower(trigger.table))
      return trigger_must(insert, "be on the one table whose rows are indexed");
    const bool sets_rowid = std::ranges::any_of(insert.targets, [&](const std::string& target) {
      return std::ranges::count(index.columns, target) == 0;
    });
    if (insert.is_before && sets_rowid &&
        (!found->second.is_keyed_by_rowid || found->second.has_hidden_key))
      return trigger_must(insert,
                          "run AFTER INSERT to know the rowid of a table without an "
                          "INTEGER PRIMARY KEY");
    inserts.push_back(insert);
  }
  const Definition& table = found->second;
  index.source = table.name();
  index.collations = collations_of(table);
  if (inserts.size() == 1)
    if (auto simple = with_expressions(index, inserts[0], table)) return std::move(*simple);
  PTWOP_TRY(index.replay,
            plan_replay(table, {index.has_content, index.columns, index.values}, inserts));
  return index;
}

Result<FullText> without_rule(const SchemaObject& object) {
  const auto arguments = fts5_arguments(object.sql);
  const auto content = fts5_option(object.sql, "content");
  if (arguments.empty() || content == "")
    return fail(
        Code::invalid_params,
        "A tables channel cannot have the virtual table {}. It supports only FTS5, with its "
        "own content or with content=TABLE, as an index of an ordinary table.",
        object.name);
  FullText index{object, !content, content.value_or("")};
  for (std::string_view argument : arguments) {
    if (has_term(argument, {"="})) continue;
    index.columns.push_back(lower(name_of(sql::take_token(argument))));
    index.values.push_back("new." + sql::quote_name(index.columns.back()));
  }
  return index;
}

/// Returns them in the order in which SQLite runs them: BEFORE first, then the newest trigger.
std::vector<Filler> fillers_of(const FullText& index, const std::vector<SchemaObject>& objects) {
  std::vector<Filler> fillers;
  for (const SchemaObject& object : objects | std::views::reverse) {
    if (object.type != "trigger") continue;
    const TriggerText trigger = split_trigger(object.sql);
    bool follows_other_insert = false;
    for (const std::string_view statement : trigger.statements) {
      const auto terms = terms_of(statement);
      const Insert insert = parse_insert(terms);
      if (insert.source.empty() || is_full_text_command(insert, index)) continue;
      if (lower(insert.name) != lower(index.object.name)) {
        follows_other_insert = true;
        continue;
      }
      fillers.push_back(
          {trigger,
           {.trigger = object.name,
            .condition = std::string(trigger.condition.empty() ? "1" : trigger.condition),
            .targets = insert.columns ? names_in(*insert.columns) : index.columns,
            .query = std::string(text_of(insert.source)),
            .is_before = trigger.timing == "before",
            .ignores = insert.ignores,
            .follows_other_insert = follows_other_insert}});
    }
  }
  std::ranges::stable_partition(fillers, [](const Filler& one) { return one.insert.is_before; });
  return fillers;
}

FullText with_trigger(FullText bare, const std::vector<SchemaObject>& objects,
                      const NamedTables& tables) {
  std::vector<Filler> fillers = fillers_of(bare, objects);
  // A column that only an UPDATE trigger indexes keeps following its external content.
  FullText blank = bare;
  blank.values.assign(bare.values.size(), "NULL");
  for (const Filler& filler : fillers)
    for (size_t i = 0; !bare.has_content && i < bare.columns.size(); ++i)
      if (std::ranges::count(filler.insert.targets, bare.columns[i]) > 0)
        blank.values[i] = bare.values[i];
  std::erase_if(fillers, [](const Filler& one) { return one.trigger.event != "insert"; });
  if (fillers.empty()) return bare;
  Result<FullText> index = with_rule(std::move(blank), fillers, tables);
  if (index) return std::move(*index);
  bare.problem = index.error().message;
  return bare;
}

/// Returns all SQL text of the index's rule.
std::string rule_text(const FullText& index) {
  if (!index.replay) return fmt::format("{} {}", index.condition, fmt::join(index.values, ","));
  return fmt::format("{} {}", fmt::join(index.replay->schema, ";"), index.replay->entries);
}

Result<void> note_in_source(const FullText& index, Definition& table) {
  table.has_full_text = true;
  if (!index.is_mirror())
    table.full_text_rules += fmt::format("{} {};", index.object.name, rule_text(index));
  const auto rowid = fts5_option(index.object.sql, "content_rowid");
  if (!rowid || !table.column_named(*rowid) || table.is_rowid(*rowid)) return {};
  return fail(Code::invalid_params,
              "The content_rowid of {} must be rowid or an INTEGER PRIMARY KEY, because a merge "
              "can repeat the values of any other column.",
              index.object.name);
}

}  // namespace

Result<std::vector<FullText>> describe_full_texts(const std::vector<SchemaObject>& objects,
                                                  NamedTables& tables) {
  std::vector<FullText> indexes;
  for (const SchemaObject& object : objects) {
    if (!object.is_virtual()) continue;
    PTWOP_TRY(const FullText bare, without_rule(object));
    const FullText& index = indexes.emplace_back(with_trigger(bare, objects, tables));
    if (const auto source = tables.find(lower(index.source)); source != tables.end())
      PTWOP_CHECK(note_in_source(index, source->second));
  }
  return indexes;
}

bool FullText::is_mirror() const {
  const auto is_same = [](const std::string& value, const std::string& column) {
    return lower(column_of_new(value)) == column;
  };
  return !has_content && !replay && condition == "1" &&
         std::ranges::equal(values, columns, is_same);
}

bool FullText::uses_like() const { return has_token(rule_text(*this), {"like"}); }

std::string FullText::warning() const {
  if (!problem.empty()) return problem + ". Until it does, all rows are indexed.";
  if (!has_lost_trigger) return {};
  return fmt::format(
      "A migration has dropped the INSERT trigger of this index. Create the trigger again, or drop "
      "the index. Until then, {}.",
      has_content ? "the index is empty" : "all rows are indexed");
}

Result<void> check_trigger(const FullText& index) {
  if (index.problem.empty()) return {};
  return fail(Code::invalid_params,
              "{}, because each device builds the FTS5 table {} from the merged rows. Nothing was "
              "written.",
              index.problem, index.object.name);
}

bool is_full_text_command(const Insert& insert, const FullText& index) {
  const std::string name = lower(index.object.name);
  return lower(insert.name) == name && insert.columns &&
         std::ranges::count(names_in(*insert.columns), name) > 0;
}

}  // namespace ptwop::tables
