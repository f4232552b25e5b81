#include "sql/tables/migration/migration_statements.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sql/tables/schema/constraints.h"

namespace ptwop::tables {
namespace {

using Type = sql::Token::Type;

/// Returns the cell of a literal or parameter other than NULL, and otherwise an empty string.
Bytes literal_cell(sqlite3* connection, Terms expression, const json::Value* args = nullptr) {
  const auto is_part = [](const sql::Token& one) {
    return one.type == Type::string || one.type == Type::number || one.type == Type::parameter ||
           one.is({"+", "-", "x", "true", "false"});
  };
  if (!std::ranges::all_of(expression, is_part)) return {};
  const auto select = sql::prepare(connection, fmt::format("SELECT {}", text_of(expression)));
  if (!select || !sql::bind(select->get(), args, true)) return {};
  const auto found = sql::next_row(select->get());
  const Bytes cell = found && *found ? cells_of(select->get()).front() : "";
  return cell == kNullCell ? "" : cell;
}

/// Where an item of a SELECT takes its values from.
struct Origin {
  const Column* column = nullptr;
  Bytes constant = {};
};

/// Looks through an alias, parentheses, CAST, coalesce and ifnull.
Origin origin_of(sqlite3* connection, std::string_view item, const Definition& source,
                 const json::Value* args = nullptr) {
  auto terms = terms_of(item);
  terms.erase(std::ranges::find_if(terms, [](auto& one) { return one.is({"as"}); }), terms.end());
  if (terms.size() > 1 && (terms.back().type == Type::word || terms.back().type == Type::name) &&
      (terms.end()[-2].type != Type::symbol || is_group(terms.end()[-2])) &&
      !terms.end()[-2].is({"not"}) && !terms.back().is({"isnull", "notnull"}))
    terms.pop_back();  // An alias without AS.
  if (terms.size() == 1 && is_group(terms[0]))
    return origin_of(connection, items_of(terms[0]).front(), source);
  if (terms.size() == 2 && is_group(terms[1]) && terms[0].is({"cast", "coalesce", "ifnull"})) {
    const auto arguments = items_of(terms[1]);
    Origin origin = origin_of(connection, arguments.front(), source);
    if (arguments.size() == 2) origin.constant = literal_cell(connection, terms_of(arguments[1]));
    return origin;
  }
  const bool is_name = terms.size() == 1 || (terms.size() == 3 && terms[1].is({"."}));
  if (is_name && terms.back().type != Type::string)
    if (const Column* const column = source.column_named(name_of(terms.back()))) return {column};
  return {nullptr, literal_cell(connection, terms, args)};
}

/// Whether the copy gives each row the key that it had.
bool keeps_key(const CopyStatement& statement) {
  const Definition &target = *statement.target, &source = *statement.source;
  if (source.has_hidden_key) return !statement.with_hidden_key.empty();
  return std::ranges::equal(target.key, source.key, [&](size_t to, size_t from) {
    const Column &now = target.columns[to], &old = source.columns[from];
    const auto origin = statement.copy.renamed.find(lower(now.name));
    return origin != statement.copy.renamed.end() && origin->second == lower(old.name) &&
           now.affinity == old.affinity;
  });
}

/// Returns the words in `text` that name a column of the table, in lower case.
std::set<std::string> columns_named_in(std::string_view text, const Definition& table) {
  std::set<std::string> names;
  while (const sql::Token token = sql::take_token(text))
    if (token.type != Type::string && declares_column(table, name_of(token)))
      names.insert(lower(name_of(token)));
  return names;
}

std::vector<std::string> declared_columns(const Definition& table) {
  std::vector<std::string> names;
  names.reserve(table.columns.size());
  for (const Column& column : table.columns) names.push_back(sql::quote_name(column.name));
  if (table.has_hidden_key) names.pop_back();
  return names;
}

/// Unlike an INSERT without a list of columns, `SELECT *` includes the generated ones.
std::vector<std::string> selected_columns(const Definition& table) {
  std::vector<std::string> names;
  names.reserve(table.text.columns.size());
  for (std::string_view text : table.text.columns)
    names.push_back(sql::quote_name(name_of(sql::take_token(text))));
  return names;
}

}  // namespace

std::optional<CopyStatement> parse_copy(sqlite3* connection, std::string_view sql,
                                        const FindTable& find) {
  const auto terms = terms_of(sql);
  const Insert insert = parse_insert(terms, find);
  if (!insert.table || !insert.source.front().is({"select"})) return std::nullopt;
  const auto end = insert.source.end();
  const auto from = std::ranges::find_if(insert.source, [](auto& one) { return one.is({"from"}); });
  const auto name =
      from + (end - from > 3 && from[2].is({"."}) ? 3 : std::min(end - from, ptrdiff_t{1}));
  const Definition* const source = name == end ? nullptr : find(lower(name_of(*name)));
  if (!source || source == insert.table) return std::nullopt;

  std::vector<std::string> targets = declared_columns(*insert.table), items;
  if (insert.columns) {
    const auto named = items_of(*insert.columns);
    targets.assign(named.begin(), named.end());
  }
  const std::string list = fmt::format("({})", text_of({insert.source.begin() + 1, from}));
  for (const std::string_view item : items_of({.source = list}))
    if (item.ends_with('*'))
      std::ranges::move(selected_columns(*source), std::back_inserter(items));
    else
      items.emplace_back(item);

  CopyStatement out{insert.table, source, {lower(source->name())}};
  if (name + 1 == end) out.whole_table = text_of({terms.data(), &*name + 1});
  out.is_plain = !out.whole_table.empty();
  const std::string_view query = text_of(insert.source.subspan(1));
  out.is_row_wise = !has_subquery(query) && !has_token(query, {"over", "join", "group"}) &&
                    !has_term(text_of({name, end}), {","});
  for (size_t i = 0; i < std::min(targets.size(), items.size()); ++i) {
    std::string_view text = targets[i];
    const Column* const target = insert.table->column_named(name_of(sql::take_token(text)));
    out.has_key |= !target || target->in_key;
    if (!target) continue;
    const auto [column, constant] = origin_of(connection, items[i], *source);
    out.is_plain &= column && column->in_key == target->in_key &&
                    column->affinity == target->affinity && items[i].find('(') == std::string::npos;
    if (!constant.empty()) out.copy.constants[lower(target->name)] = constant;
    if (column) out.copy.renamed[lower(target->name)] = lower(column->name);
    out.computed[lower(target->name)] = columns_named_in(items[i], *source);
  }
  // A column that also stays under its name is the source of a backfill.
  std::erase_if(out.copy.renamed, [all = out.copy.renamed](const auto& one) {
    const auto same = all.find(one.second);
    return one.first != one.second && same != all.end() && same->second == one.second;
  });
  std::erase_if(out.computed, [&out](const auto& one) {
    return out.copy.renamed.contains(one.first) && one.second.size() == 1 &&
           !out.copy.constants.contains(one.first);
  });
  std::set<std::string> copied;
  for (const auto& [to, column] : out.copy.renamed) copied.insert(column);
  out.is_plain &=
      out.has_key && copied.size() == items.size() &&
      std::ranges::all_of(source->columns, [&](const Column& one) {
        return copied.contains(lower(one.name)) || !insert.table->column_named(one.name);
      });
  if (insert.table->has_hidden_key && source->has_hidden_key && !out.has_key &&
      !has_term(text_of({name, end}), {",", "join", "group", "union", "except", "intersect"}) &&
      !insert.source[1].is({"distinct"})) {
    const sql::Token& after_table = insert.columns ? *insert.columns : insert.source.front();
    out.with_hidden_key = fmt::format(
        "{0} ({1}, {2}) {3}, {2} {4}", std::string_view(sql.begin(), after_table.source.begin()),
        fmt::join(targets, ", "), kHiddenKey, text_of({insert.source.begin(), from}),
        std::string_view(from->source.begin(), sql.end()));
  }
  out.copy.keeps_rows = !out.whole_table.empty() && keeps_key(out);
  return out;
}

std::optional<ColumnUpdate> parse_column_update(sqlite3* connection, std::string_view sql,
                                                const json::Value* args, const FindTable& find) {
  if (!sql::take_verb(sql).is({"update"})) return std::nullopt;
  auto terms = terms_of(sql);
  std::erase_if(terms, [](const sql::Token& one) { return one.is({";"}); });
  if (terms.size() < 5 || !terms[1].is({"set"})) return std::nullopt;
  ColumnUpdate out{lower(name_of(terms[0])), lower(name_of(terms[2]))};
  const Definition* const table = find(out.table);
  if (!table || !table->column_named(out.column)) return std::nullopt;
  auto [source, constant] = origin_of(connection, text_of(Terms(terms).subspan(4)), *table, args);
  if (!source && constant.empty()) return std::nullopt;
  if (source && !source->in_key) out.source = lower(source->name);
  out.constant = std::move(constant);
  return out;
}

}  // namespace ptwop::tables
