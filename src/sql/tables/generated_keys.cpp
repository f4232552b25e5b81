#include "sql/tables/generated_keys.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include "ipld/cid.h"

namespace ptwop::tables {
namespace {

void generate_key(sqlite3_context* to, int, sqlite3_value** given) {
  constexpr uint64_t kKeyMax = (uint64_t{1} << 53) - 1;
  if (sqlite3_value_type(*given) != SQLITE_NULL) return sqlite3_result_value(to, *given);
  auto& [seed, taken] = *static_cast<KeySequence*>(sqlite3_user_data(to));
  const uint64_t random = read_be64(ipld::sha256(seed + std::to_string(taken++)));
  sqlite3_result_int64(to, static_cast<int64_t>(1 + random % kKeyMax));
}

/// The parts of `INSERT … INTO table (columns) source …`.
struct Insert {
  const Definition* table = nullptr;
  const sql::Token* columns = nullptr;  ///< Null if they are not named.
  Terms source;                         ///< Up to an upsert clause, RETURNING or the end.
};

Insert parse_insert(Terms terms, const FindTable& find) {
  const auto is = [&](size_t at, std::initializer_list<std::string_view> words) {
    return at < terms.size() && terms[at].is(words);
  };
  size_t at = 0;
  while (at < terms.size() && !is(at, {"into"})) ++at;
  at += is(at + 2, {"."}) ? 3 : 1;
  if (at >= terms.size()) return {};
  Insert insert{find(lower(name_of(terms[at])))};
  at += is(at + 1, {"as"}) ? 3 : 1;
  if (at < terms.size() && is_group(terms[at])) insert.columns = &terms[at++];
  const auto is_upsert = [&](size_t on) {
    return is(on, {"on"}) && is(on + 1, {"conflict"}) && on + 2 < terms.size() &&
           (is(on + 2, {"do"}) || is_group(terms[on + 2]));
  };
  size_t end = at;
  while (end < terms.size() && !is(end, {"returning", ";"}) && !is_upsert(end)) ++end;
  if (end > at) insert.source = terms.subspan(at, end - at);
  return insert;
}

/// Whether `item` of a column list names the key.
bool names_key(const Definition& table, std::string_view item) {
  const std::string name = lower(name_of(sql::take_token(item)));
  const auto column = std::ranges::find(table.columns, name, &Column::member);
  if (column != table.columns.end()) return column->in_key;
  return name == "rowid" || name == "oid" || name == "_rowid_";
}

/// Returns `items` as a list, with the one at `key` passed through the function. `key` may be the
/// position after the last item.
template <class Text>
std::string with_key(const std::vector<Text>& items, size_t key) {
  std::string out;
  for (size_t i = 0; i < std::max(items.size(), key + 1); ++i) {
    const std::string_view item = i < items.size() ? std::string_view(items[i]) : "NULL";
    if (i > 0) out += ", ";
    i == key ? out.append("ptwop_key(").append(item).append(")") : out.append(item);
  }
  return out;
}

/// `count` is the number of values in each row of `source`.
std::optional<std::string> source_with_key(Terms source, size_t key, size_t count) {
  bool is_list = source.front().is({"values"}) && source.size() % 2 == 0;
  for (size_t i = 1; is_list && i < source.size(); ++i)
    is_list = i % 2 == 1 ? is_group(source[i]) : source[i].is({","});
  if (!is_list) {
    std::vector<std::string> names;
    for (size_t i = 0; i < count; ++i) names.push_back(fmt::format("c{}", i));
    // As a subquery, a compound would convert all values to the affinities of its first arm
    // that has any. BLOB converts nothing.
    const auto arm = std::ranges::find_if(source, [](auto& one) {
      return one.is({"select", "values"});
    });
    const std::string neutral =
        has_term(text_of(source), {"union"})
            ? fmt::format("SELECT {} WHERE 0 UNION ALL",
                          fmt::join(std::vector<std::string>(count, "CAST(NULL AS BLOB)"), ", "))
            : "";
    return fmt::format("WITH ptwop_rows({}) AS ({} {} {}) SELECT {} FROM ptwop_rows WHERE 1",
                       fmt::join(names, ", "), text_of({source.begin(), arm}), neutral,
                       text_of({arm, source.end()}), with_key(names, key));
  }
  std::string out = "VALUES";
  for (size_t i = 1; i < source.size(); i += 2) {
    const auto items = items_of(source[i]);
    if (items.size() != count) return std::nullopt;  // SQLite refuses the original.
    out.append(i > 1 ? ", (" : " (").append(with_key(items, key)).append(")");
  }
  return out;
}

}  // namespace

Result<void> add_key_function(sqlite3* connection, KeySequence& keys) {
  return sql::add_function(connection, "ptwop_key", 1, SQLITE_DIRECTONLY, &keys, generate_key);
}

std::string with_generated_keys(std::string_view sql, const FindTable& find) {
  const auto terms = terms_of(sql);
  const auto first = std::ranges::find_if(terms, [](const auto& term) { return !term.is({";"}); });
  if (first == terms.end() || !first->is({"insert", "replace", "with"})) return std::string(sql);
  const auto [table, columns, source] = parse_insert(terms, find);
  if (!table || !table->is_keyed_by_rowid || source.empty()) return std::string(sql);

  const std::string_view old = text_of(source);
  std::string before(sql.begin(), old.begin());
  size_t key = table->key.front(), count = table->columns.size();
  if (columns) {
    const auto names = items_of(*columns);
    const auto named = std::find_if(names.rbegin(), names.rend(),
                                    [of = table](auto name) { return names_key(*of, name); });
    count = names.size();
    key = named == names.rend() ? count : static_cast<size_t>(names.rend() - named) - 1;
    if (key == count)
      before.insert(static_cast<size_t>(columns->source.end() - sql.begin()) - 1,
                    ", " + table->key_list());
  }
  const auto rewritten = source.front().is({"default"}) && source.size() == 2 && !columns
                             ? fmt::format("({}) VALUES (ptwop_key(NULL))", table->key_list())
                             : source_with_key(source, key, count);
  if (!rewritten) return std::string(sql);
  return fmt::format("{} {} {}", before, *rewritten, std::string_view(old.end(), sql.end()));
}

}  // namespace ptwop::tables
