#include "sql/tables/text/ddl.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sql/sqlite/statement.h"

namespace ptwop::tables {

std::vector<sql::Token> terms_of(std::string_view text) {
  std::vector<sql::Token> terms;
  for (size_t depth = 0; const sql::Token token = sql::take_token(text);) {
    if (depth == 0)
      terms.push_back(token);
    else
      terms.back().source = {terms.back().source.data(), text.data()};
    if (token.source == "(") ++depth;
    if (token.source == ")" && depth > 0) --depth;
  }
  return terms;
}

std::string_view text_of(Terms terms) {
  if (terms.empty()) return {};
  return {terms.front().source.begin(), terms.back().source.end()};
}

std::vector<std::string_view> items_of(const sql::Token& group) {
  const auto terms = terms_of(group.source.substr(1, group.source.size() - 2));
  std::vector<std::string_view> items;
  for (auto from = terms.begin();;) {
    const auto comma =
        std::find_if(from, terms.end(), [](const sql::Token& term) { return term.source == ","; });
    items.push_back(text_of({from, comma}));
    if (comma == terms.end()) return items;
    from = comma + 1;
  }
}

std::vector<std::string> names_in(const sql::Token& group) {
  const auto items = items_of(group);
  std::vector<std::string> names;
  names.reserve(items.size());
  for (std::string_view item : items) names.push_back(lower(name_of(sql::take_token(item))));
  return names;
}

Terms from_word(Terms terms, std::initializer_list<std::string_view> words) {
  return {std::ranges::find_if(terms, [&](auto& term) { return term.is(words); }), terms.end()};
}

bool has_term(std::string_view text, std::initializer_list<std::string_view> words) {
  return !from_word(terms_of(text), words).empty();
}

bool has_subquery(std::string_view text) {
  for (sql::Token before; const sql::Token token = sql::take_token(text); before = token)
    if (token.is({"select"}) || (before.is({"in"}) && !token.is({"("}))) return true;
  return false;
}

std::string normalized(std::string_view text) {
  std::string out;
  for (; const sql::Token token = sql::take_token(text); out += ' ')
    out += token.type == sql::Token::Type::string ? token.source : lower(name_of(token));
  return out;
}

size_t count_tokens(std::string_view text) {
  size_t count = 0;
  while (sql::take_token(text)) ++count;
  return count;
}

std::set<std::string> incremented_columns(std::string_view sql) {
  std::set<std::string> out;
  const auto check = [&out](Terms assignment) {
    if (assignment.size() < 3) return;
    std::set<std::string> read;
    bool adds = false;
    std::string_view rest = text_of(assignment.subspan(2));
    while (const sql::Token token = sql::take_token(rest)) {
      adds |= token.is({"+", "-", "||"});
      if (lower(name_of(token)) == "excluded" && rest.starts_with('.'))  // The row to insert.
        for (int i = 0; i < 2; ++i) sql::take_token(rest);
      else if (token.type != sql::Token::Type::string)
        read.insert(lower(name_of(token)));
    }
    rest = assignment.front().source;
    while (const sql::Token token = sql::take_token(rest))
      if (adds && read.contains(lower(name_of(token)))) out.insert(lower(name_of(token)));
  };
  const auto terms = terms_of(sql);
  for (auto at = terms.begin(); at != terms.end(); ++at)
    for (bool more = at->is({"set"}); more; more = at->is({","})) {
      const auto end =
          terms.end() - std::ssize(from_word({at + 1, terms.end()},
                                             {",", "from", "where", "on", "returning", ";"}));
      check({at + 1, end});
      if (end == terms.end()) return out;
      at = end;
    }
  return out;
}

std::optional<TableText> split_table(std::string_view sql) {
  const auto terms = terms_of(sql);
  if (terms.size() < 4 || !terms[0].is({"create"}) || !terms[1].is({"table"}) ||
      !is_group(terms[3]))
    return std::nullopt;
  TableText text{name_of(terms[2]), {}, {}, std::string(text_of(Terms(terms).subspan(4)))};
  for (const std::string_view item : items_of(terms[3])) {
    std::string_view rest = item;
    const bool is_constraint =
        sql::take_token(rest).is({"constraint", "primary", "unique", "check", "foreign"});
    (is_constraint ? text.constraints : text.columns).emplace_back(item);
  }
  return text;
}

bool sets_header(std::string_view sql) {
  if (!sql::take_verb(sql).is({"pragma"})) return false;
  const auto terms = terms_of(sql);
  const auto name = std::ranges::find_if(terms, [](const sql::Token& term) {
    return lower(name_of(term)) == "user_version" || lower(name_of(term)) == "application_id";
  });
  return terms.end() - name > 1 && !name[1].is({";"});
}

std::string table_of_index(std::string_view sql) {
  const auto terms = terms_of(sql);
  const auto on = std::ranges::find_if(terms, [](const sql::Token& one) { return one.is({"on"}); });
  return terms.end() - on > 1 ? name_of(on[1]) : "";
}

std::string as_insert(std::string_view sql) {
  if (!sql::take_verb(sql).is({"create"}) || !sql::take_token(sql).is({"table"})) return {};
  const auto terms = terms_of(sql);
  const auto as = std::ranges::find_if(terms, [](const sql::Token& one) { return one.is({"as"}); });
  if (as == terms.begin() || as == terms.end()) return {};
  return fmt::format("INSERT INTO {} {}", as[-1].source, text_of({as + 1, terms.end()}));
}

std::string column_of_new(std::string_view expression) {
  const auto terms = terms_of(expression);
  const bool is_column =
      terms.size() == 3 && lower(name_of(terms[0])) == "new" && terms[1].is({"."});
  return is_column ? name_of(terms[2]) : "";
}

bool is_plain_value(std::string_view expression) {
  return expression == "1" || lower(std::string(expression)) == "null" ||
         !column_of_new(expression).empty();
}

std::string replace_new(std::string_view text,
                        const std::function<std::string(const std::string&)>& replace) {
  std::string out;
  auto copied = text.begin();
  for (std::string_view rest = text; const sql::Token token = sql::take_token(rest);) {
    std::string_view after = rest;
    if (lower(name_of(token)) != "new" || !sql::take_token(after).is({"."})) continue;
    const sql::Token column = sql::take_token(after);
    if (column.is({"*"})) continue;
    out.append(copied, token.source.begin()) += replace(name_of(column));
    copied = (rest = after).begin();
  }
  return out.append(copied, text.end());
}

std::vector<std::string_view> fts5_arguments(std::string_view sql) {
  const auto terms = terms_of(sql);
  if (terms.size() < 2 || !is_group(terms.back()) || lower(name_of(terms.end()[-2])) != "fts5")
    return {};
  return items_of(terms.back());
}

std::optional<std::string> fts5_option(std::string_view sql, std::string_view name) {
  for (const std::string_view item : fts5_arguments(sql))
    if (const auto parts = terms_of(item);
        parts.size() > 1 && parts[0].is({name}) && parts[1].is({"="}))
      return parts.size() > 2 ? name_of(parts[2]) : "";
  return std::nullopt;
}

TriggerText split_trigger(std::string_view sql) {
  const auto terms = terms_of(sql);
  const auto end = terms.end();
  const auto find = [end](auto from, std::initializer_list<std::string_view> words) {
    return std::find_if(from, end, [&](const sql::Token& term) { return term.is(words); });
  };
  const auto head = terms.begin() + std::min(std::ssize(terms), ptrdiff_t{3});
  const auto event = find(head, {"insert", "update", "delete"}), on = find(event, {"on"});
  if (end - on < 4) return {};
  const auto table = on + (on[2].is({"."}) ? 3 : 1);
  // BEGIN can also be a name.
  const auto begin = std::adjacent_find(table + 1, end, [](const auto& one, const auto& next) {
    return one.is({"begin"}) &&
           next.is({"insert", "replace", "update", "delete", "select", "values", "with"});
  });
  if (begin == end) return {};
  TriggerText text{head == event ? "before" : lower(name_of(*head)), lower(name_of(*event)),
                   name_of(*table), text_of({head, begin})};
  if (const auto when = find(table + 1, {"when"}); when < begin)
    text.condition = text_of({when + 1, begin});
  for (auto from = begin + 1, until = find(from, {";"}); until != end;
       from = until + 1, until = find(from, {";"}))
    text.statements.push_back(text_of({from, until}));
  return text;
}

std::string join_table(const TableText& text) {
  return fmt::format("CREATE TABLE {} (\n  {}{}{}\n){}{}", sql::quote_name(text.name),
                     fmt::join(text.columns, ",\n  "), text.constraints.empty() ? "" : ",\n  ",
                     fmt::join(text.constraints, ",\n  "), text.options.empty() ? "" : " ",
                     text.options);
}

}  // namespace ptwop::tables
