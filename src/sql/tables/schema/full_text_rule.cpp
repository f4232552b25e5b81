// Reads the rule of an FTS5 table from its triggers.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sql/tables/schema/full_text.h"

namespace ptwop::tables {
namespace {

std::map<std::string, std::string> collations_of(const Definition& table) {
  std::map<std::string, std::string> collations{
      {"rowid", "BINARY"}, {"oid", "BINARY"}, {kHiddenKey, "BINARY"}};
  for (const std::string& column : table.text.columns) {
    const auto terms = terms_of(column);
    const auto word = std::ranges::find_if(terms, [](auto& one) { return one.is({"collate"}); });
    collations[lower(name_of(terms[0]))] = terms.end() - word > 1 ? word[1].source : "BINARY";
  }
  return collations;
}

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

/// Makes an expression on the source, which `alias` names, refer to the trigger's new row.
std::string from_new_row(std::string_view text, const std::string& alias, const FullText& index) {
  std::string out;
  auto copied = text.begin();
  sql::Token before;
  for (std::string_view rest = text; const sql::Token token = sql::take_token(rest);
       before = token) {
    std::string_view after = rest;
    const sql::Token next = sql::take_token(after);
    const std::string name = token.type == sql::Token::Type::string ? "" : lower(name_of(token));
    const bool is_table = name == alias && next.is({"."});
    const bool is_column =
        index.collations.contains(name) && !before.is({".", "as"}) && !next.is({".", "("});
    if (!is_table && !is_column) continue;
    out.append(copied, token.source.begin()) += is_table ? "new" : "new.";
    copied = is_table ? token.source.end() : token.source.begin();
  }
  return out.append(copied, text.end());
}

/// Returns the values of `VALUES (…)`, of `SELECT … [WHERE …]`, or of a SELECT of the new row from
/// `table`, and extends the condition. Returns none for any other source.
std::vector<std::string> values_of(Terms source, const Definition& table, FullText& index) {
  if (source.size() == 2 && source[0].is({"values"}) && is_group(source[1])) {
    const auto items = items_of(source[1]);
    return {items.begin(), items.end()};
  }
  if (!source.front().is({"select"})) return {};
  const auto where = std::ranges::find_if(source, [](auto& one) { return one.is({"where"}); });
  const auto from = std::find_if(source.begin(), where, [](auto& one) { return one.is({"from"}); });
  std::string list = fmt::format("({})", text_of({source.begin() + 1, from}));
  std::string filter(where == source.end() ? "" : text_of({where + 1, source.end()}));
  if (from != where) {
    const bool is_table =
        where - from == 2 || where - from == 3 || (where - from == 4 && from[2].is({"as"}));
    if (!is_table || lower(name_of(from[1])) != lower(table.name())) return {};
    const std::string alias = lower(name_of(where[-1]));
    list = from_new_row(list, alias, index);
    filter = from_new_row(filter, alias, index);
    const auto terms = terms_of(filter);
    const auto is_key = [&](size_t at) {
      return table.is_rowid(column_of_new(text_of(Terms(terms).subspan(at, 3))));
    };
    if (terms.size() < 7 || !is_key(0) || !terms[3].is({"=", "=="}) || !is_key(4) ||
        has_term(filter, {"or"}))
      return {};
    if (terms.size() == 7) filter.clear();
  }
  if (!filter.empty()) index.condition = fmt::format("({}) AND ({})", index.condition, filter);
  const auto items = items_of({.source = list});
  std::vector<std::string> values;
  values.reserve(items.size());
  for (const std::string_view item : items) {
    const auto terms = terms_of(item);
    const auto alias = std::ranges::find_if(terms, [](auto& one) { return one.is({"as"}); });
    values.emplace_back(text_of({terms.begin(), alias}));
  }
  return values;
}

/// Returns `index` with the rule of this statement. The error says what the trigger must do.
Result<FullText> with_rule(FullText index, const TriggerText& trigger, const Insert& insert,
                           const NamedTables& tables) {
  const auto problem = [](std::string text) {
    return Error{Code::invalid_params, std::move(text)};
  };
  const auto found = tables.find(lower(trigger.table));
  if (trigger.timing != "after" || found == tables.end() ||
      (!index.has_content && found->first != lower(index.source)))
    return problem("run AFTER INSERT on the indexed table");
  const Definition& table = found->second;
  index.source = table.name();
  index.collations = collations_of(table);
  if (!trigger.condition.empty()) index.condition = trigger.condition;
  const auto targets = insert.columns ? names_in(*insert.columns) : index.columns;
  const auto values = values_of(insert.source, table, index);
  if (values.size() != targets.size()) return problem("insert one row, with VALUES");
  bool has_key = !index.has_content;
  for (size_t i = 0; i < targets.size(); ++i) {
    const auto column = std::ranges::find(index.columns, targets[i]);
    if (column != index.columns.end())
      index.values[static_cast<size_t>(column - index.columns.begin())] = values[i];
    else
      has_key = table.is_rowid(column_of_new(values[i])) ||
                normalized(values[i]) == normalized("last_insert_rowid()");
  }
  if (!has_key) return problem("set rowid to new.rowid");
  if (!depends_on_row_alone(index))
    return problem(
        "use only the new row's columns and SQLite's deterministic functions, without subqueries");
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

/// Calls `visit` for each statement of a trigger that adds a row to the index.
template <class Visit>
void each_filler(const FullText& index, const std::vector<SchemaObject>& objects, Visit visit) {
  for (const SchemaObject& object : objects) {
    if (object.type != "trigger") continue;
    const TriggerText trigger = split_trigger(object.sql);
    for (const std::string_view statement : trigger.statements) {
      const auto terms = terms_of(statement);
      const Insert insert = parse_insert(terms);
      if (lower(insert.name) == lower(index.object.name) && !is_full_text_command(insert, index))
        visit(object.name, trigger, insert);
    }
  }
}

FullText with_trigger(const FullText& bare, const std::vector<SchemaObject>& objects,
                      const NamedTables& tables) {
  // A column that only an UPDATE trigger indexes keeps following its external content.
  FullText blank = bare;
  blank.values.assign(bare.values.size(), "NULL");
  each_filler(bare, objects, [&](const auto&, const TriggerText&, const Insert& insert) {
    const auto names = insert.columns ? names_in(*insert.columns) : bare.columns;
    for (size_t i = 0; !bare.has_content && i < bare.columns.size(); ++i)
      if (std::ranges::count(names, bare.columns[i]) > 0) blank.values[i] = bare.values[i];
  });
  FullText index = bare;
  bool is_first = true;
  each_filler(
      bare, objects, [&](const auto& name, const TriggerText& trigger, const Insert& insert) {
        if (trigger.event != "insert") return;
        const Result<FullText> found =
            std::exchange(is_first, false)
                ? with_rule(blank, trigger, insert, tables)
                : Error{Code::invalid_params, "be the only INSERT trigger that adds rows to it"};
        index = found ? *found : bare;
        if (!found)
          index.problem = fmt::format("The trigger {} must {}", name, found.error().message);
      });
  return index;
}

Result<void> note_in_source(const FullText& index, Definition& table) {
  table.has_full_text = true;
  if (!index.is_mirror())
    table.full_text_rules +=
        fmt::format("{} {} {};", index.object.name, index.condition, fmt::join(index.values, ","));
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
  return !has_content && condition == "1" && std::ranges::equal(values, columns, is_same);
}

bool FullText::uses_like() const {
  return has_token(fmt::format("{} {}", fmt::join(values, " "), condition), {"like"});
}

Result<void> check_trigger(const FullText& index, const FullText* old) {
  std::string problem = old && !old->problem.empty() ? "" : index.problem;
  if (index.problem.empty() && !index.has_trigger() && !index.has_content && old &&
      !old->is_mirror() && old->object == index.object)
    problem =
        "The transaction must create the dropped AFTER INSERT trigger again, or drop the index";
  if (problem.empty()) return {};
  return fail(Code::invalid_params,
              "{}, because each device builds the FTS5 table {} from the merged rows. Nothing was "
              "written.",
              problem, index.object.name);
}

bool is_full_text_command(const Insert& insert, const FullText& index) {
  const std::string name = lower(index.object.name);
  return lower(insert.name) == name && insert.columns &&
         std::ranges::count(names_in(*insert.columns), name) > 0;
}

}  // namespace ptwop::tables
