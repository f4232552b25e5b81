#include "sql/tables/schema/generated_keys.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace ptwop::tables {
namespace {

/// A call that generates a key.
struct KeyCall {
  const char* function;
  std::string arguments;  ///< Those after the given key.
};

/// Returns `items` as a list, with the one at `key` passed through `call`. `key` may be the
/// position after the last item.
template <class Text>
std::string with_key(const std::vector<Text>& items, size_t key, const KeyCall& call) {
  std::string out;
  for (size_t i = 0; i < std::max(items.size(), key + 1); ++i) {
    const std::string_view item = i < items.size() ? std::string_view(items[i]) : "NULL";
    if (i > 0) out += ", ";
    out += i == key ? fmt::format("{}({}, {})", call.function, item, call.arguments) : item;
  }
  return out;
}

/// `count` is the number of values in each row of `source`.
std::optional<std::string> source_with_key(Terms source, size_t key, size_t count, KeyCall call) {
  constexpr size_t kHashedValuesMax = 100;  // SQLite limits the arguments of a function.
  const bool hashes = call.function == kHashedKeyFunction;
  bool is_list = !hashes && source.front().is({"values"}) && source.size() % 2 == 0;
  for (size_t i = 1; is_list && i < source.size(); ++i)
    is_list = i % 2 == 1 ? is_group(source[i]) : source[i].is({","});
  if (!is_list) {
    std::vector<std::string> names;
    for (size_t i = 0; i < count; ++i) names.push_back(fmt::format("c{}", i));
    for (size_t i = 0; hashes && i < std::min(count, kHashedValuesMax); ++i)
      if (i != key) call.arguments += ", " + names[i];
    // As a subquery, a compound would convert all values to the affinities of its first arm
    // that has any. BLOB converts nothing.
    const auto arm = from_word(source, {"select", "values"}).begin();
    const std::string neutral =
        has_term(text_of(source), {"union"})
            ? fmt::format("SELECT {} WHERE 0 UNION ALL",
                          fmt::join(std::vector<std::string>(count, "CAST(NULL AS BLOB)"), ", "))
            : "";
    return fmt::format("WITH ptwop_rows({}) AS ({} {} {}) SELECT {} FROM ptwop_rows WHERE 1",
                       fmt::join(names, ", "), text_of({source.begin(), arm}), neutral,
                       text_of({arm, source.end()}), with_key(names, key, call));
  }
  std::string out = "VALUES";
  for (size_t i = 1; i < source.size(); i += 2) {
    const auto items = items_of(source[i]);
    if (items.size() != count) return std::nullopt;  // SQLite refuses the original.
    out.append(i > 1 ? ", (" : " (").append(with_key(items, key, call)).append(")");
  }
  return out;
}

}  // namespace

Insert parse_insert(Terms terms, const FindTable& find) {
  const auto is = [&](size_t at, std::initializer_list<std::string_view> words) {
    return at < terms.size() && terms[at].is(words);
  };
  size_t at = 0;
  while (is(at, {";"})) ++at;
  if (!is(at, {"insert", "replace", "with"})) return {};
  while (at < terms.size() && !is(at, {"into"})) ++at;
  const size_t into = at;
  at += is(at + 2, {"."}) ? 3 : 1;
  if (at >= terms.size()) return {};
  Insert insert{find ? find(lower(name_of(terms[at]))) : nullptr, &terms[into]};
  insert.name = name_of(terms[at]);
  at += is(at + 1, {"as"}) ? 3 : 1;
  if (at < terms.size() && is_group(terms[at])) insert.columns = &terms[at++];
  const auto is_upsert = [&](size_t on) {
    return is(on, {"on"}) && is(on + 1, {"conflict"}) && on + 2 < terms.size() &&
           (is(on + 2, {"do"}) || is_group(terms[on + 2]));
  };
  size_t end = at;
  while (end < terms.size() && !is(end, {"returning", ";"}) && !is_upsert(end)) ++end;
  if (end == at) return {};
  insert.source = terms.subspan(at, end - at);
  insert.ignores = (is(into - 1, {"ignore"}) || is_upsert(end)) &&
                   !has_term(text_of(terms.subspan(end)), {"update"});
  insert.replaces = is(into - 1, {"replace"});
  return insert;
}

std::string with_generated_keys(std::string_view sql, const FindTable& find, InsertKind kind) {
  const auto terms = terms_of(sql);
  const auto [table, into, columns, source, ignores, replaces, name] = parse_insert(terms, find);
  if (!table || !table->is_keyed_by_rowid) return std::string(sql);

  const std::string_view old = text_of(source);
  std::string before(sql.begin(), old.begin());
  size_t key = table->key.front(), count = table->columns.size();
  if (columns) {
    const auto names = items_of(*columns);
    const auto named = std::find_if(names.rbegin(), names.rend(), [of = table](auto item) {
      return of->is_rowid(name_of(sql::take_token(item)));
    });
    count = names.size();
    key = named == names.rend() ? count : static_cast<size_t>(names.rend() - named) - 1;
    if (key == count)
      before.insert(static_cast<size_t>(columns->source.end() - sql.begin()) - 1,
                    ", " + table->key_list());
  }
  const bool is_default = source.front().is({"default"}) && source.size() == 2 && !columns;
  if (table->has_hidden_key && !columns && !is_default) {
    before += fmt::format(" ({})", table->column_list());
    --count;
  }
  const bool hashes = kind != InsertKind::ordinary || (ignores && table->has_unique);
  const KeyCall call{hashes ? kHashedKeyFunction : kKeyFunction, text_literal(table->name())};
  const auto rewritten = is_default ? fmt::format("({}) VALUES ({})", table->key_list(),
                                                  with_key(std::vector<std::string>(), 0, call))
                                    : source_with_key(source, key, count, call);
  if (!rewritten) return std::string(sql);
  const std::string_view after(old.end(), sql.end());
  // If REPLACE covers the key, SQLite 3.40 may skip the check of a foreign key with SET NULL.
  const bool may_skip_check =
      kind == InsertKind::ordinary && replaces && has_token(table->sql, {"set"});
  const bool skips_existing = (kind == InsertKind::quiet_seed || may_skip_check) && key == count &&
                              !has_term(after, {"conflict"});
  return fmt::format("{} {} {} {}", before, *rewritten,
                     skips_existing ? "ON CONFLICT (" + table->key_list() + ") DO NOTHING" : "",
                     after);
}

std::string with_given_key(std::string_view trigger, const Definition& table) {
  if (!table.is_keyed_by_rowid) return std::string(trigger);
  return replace_new(trigger, [&table](const std::string& column) {
    const std::string value = "new." + sql::quote_name(column);
    return table.is_rowid(column) ? fmt::format("CAST({}({}, {}) AS INTEGER)", kGivenKeyFunction,
                                                value, text_literal(table.name()))
                                  : value;
  });
}

std::optional<std::string> or_replace(std::string_view sql) {
  const auto terms = terms_of(sql);
  const sql::Token* const into = parse_insert(terms).into;
  if (!into || !into[-1].is({"insert", "abort", "fail"})) return std::nullopt;
  return fmt::format("{}{} {}", std::string_view(sql.begin(), into[-1].source.begin()),
                     into[-1].is({"insert"}) ? "INSERT OR REPLACE" : "REPLACE",
                     std::string_view(into->source.begin(), sql.end()));
}

}  // namespace ptwop::tables
