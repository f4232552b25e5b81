#include "sql/tables/generated_keys.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include "ipld/cid.h"

namespace ptwop::tables {
namespace {

int64_t key_from(BytesView text) {
  constexpr uint64_t kKeyMax = (uint64_t{1} << 53) - 1;
  return static_cast<int64_t>(1 + read_be64(ipld::sha256(text)) % kKeyMax);
}

void generate_key(sqlite3_context* to, int, sqlite3_value** given) {
  if (sqlite3_value_type(*given) != SQLITE_NULL) return sqlite3_result_value(to, *given);
  KeySequence& keys = *static_cast<KeySequence*>(sqlite3_user_data(to));
  sqlite3_result_int64(to, key_from(keys.seed + std::to_string(keys.taken++)));
}

/// Its arguments are the given key, the table's name, and the row's values.
void hash_key(sqlite3_context* to, int count, sqlite3_value** arguments) {
  if (count < 2) return sqlite3_result_error(to, "ptwop_hashed_key needs a table", -1);
  if (sqlite3_value_type(*arguments) != SQLITE_NULL) return sqlite3_result_value(to, *arguments);
  const std::string table(Value::of(arguments[1]).bytes);
  Bytes values;
  for (int i = 2; i < count; ++i) values += encode_cell(Value::of(arguments[i]));
  if (auto& repeats = static_cast<KeySequence*>(sqlite3_user_data(to))->repeats) {
    const uint32_t earlier = (*repeats)[read_be64(ipld::sha256(table + values))]++;
    return sqlite3_result_int64(to, key_from(earlier ? values + std::to_string(earlier) : values));
  }
  // The row with that key may have other values by now.
  const int64_t key = key_from(values);
  const auto is_taken = sql::finds_row(
      sqlite3_context_db_handle(to),
      fmt::format("SELECT 1 FROM {} WHERE {} = {}", sql::quote_name(table), kHiddenKey, key));
  if (!is_taken) return sqlite3_result_error(to, is_taken.error().message.c_str(), -1);
  *is_taken ? generate_key(to, 1, arguments) : sqlite3_result_int64(to, key);
}

/// Whether `item` of a column list names the key.
bool names_key(const Definition& table, std::string_view item) {
  const std::string name = lower(name_of(sql::take_token(item)));
  if (const Column* const column = table.column_named(name)) return column->in_key;
  return name == "rowid" || name == "oid" || name == "_rowid_";
}

/// Returns `items` as a list, with the one at `key` passed through a function. `key` may be the
/// position after the last item. `hashed` is empty, or the other arguments of hash_key().
template <class Text>
std::string with_key(const std::vector<Text>& items, size_t key, std::string_view hashed = {}) {
  std::string out;
  for (size_t i = 0; i < std::max(items.size(), key + 1); ++i) {
    const std::string_view item = i < items.size() ? std::string_view(items[i]) : "NULL";
    if (i > 0) out += ", ";
    if (i == key) out += hashed.empty() ? "ptwop_key(" : "ptwop_hashed_key(";
    out += item;
    if (i == key) out.append(hashed) += ')';
  }
  return out;
}

/// `count` is the number of values in each row of `source`. Keys are hashed if `table` is set.
std::optional<std::string> source_with_key(Terms source, size_t key, size_t count,
                                           const Definition* table) {
  constexpr size_t kHashedValuesMax = 100;  // SQLite limits the arguments of a function.
  bool is_list = !table && source.front().is({"values"}) && source.size() % 2 == 0;
  for (size_t i = 1; is_list && i < source.size(); ++i)
    is_list = i % 2 == 1 ? is_group(source[i]) : source[i].is({","});
  if (!is_list) {
    std::vector<std::string> names;
    for (size_t i = 0; i < count; ++i) names.push_back(fmt::format("c{}", i));
    std::string hashed;
    if (table) {
      hashed = fmt::format(", CAST(x'{}' AS TEXT)", hex(table->name()));
      for (size_t i = 0; i < std::min(count, kHashedValuesMax); ++i)
        if (i != key) hashed += ", " + names[i];
    }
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
                       text_of({arm, source.end()}), with_key(names, key, hashed));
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

Result<void> add_key_functions(sqlite3* connection, KeySequence& keys) {
  PTWOP_CHECK(
      sql::add_function(connection, "ptwop_key", 1, SQLITE_DIRECTONLY, &keys, generate_key));
  return sql::add_function(connection, "ptwop_hashed_key", -1, SQLITE_DIRECTONLY, &keys, hash_key);
}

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
  Insert insert{find(lower(name_of(terms[at]))), &terms[into]};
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
  return insert;
}

std::string with_generated_keys(std::string_view sql, const FindTable& find, bool is_seed) {
  const auto terms = terms_of(sql);
  const auto [table, into, columns, source, ignores] = parse_insert(terms, find);
  if (!table || !table->is_keyed_by_rowid) return std::string(sql);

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
  const bool is_default = source.front().is({"default"}) && source.size() == 2 && !columns;
  if (table->has_hidden_key && !columns && !is_default) {
    before += fmt::format(" ({})", table->column_list());
    --count;
  }
  const bool hashes = is_seed || (ignores && table->has_unique);
  const auto rewritten = is_default
                             ? fmt::format("({}) VALUES (ptwop_key(NULL))", table->key_list())
                             : source_with_key(source, key, count, hashes ? table : nullptr);
  if (!rewritten) return std::string(sql);
  return fmt::format("{} {} {}", before, *rewritten, std::string_view(old.end(), sql.end()));
}

}  // namespace ptwop::tables
