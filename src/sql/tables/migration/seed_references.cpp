#include "sql/tables/migration/seed_references.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/json_lazy.h"
#include "base/parsing.h"
#include "sql/tables/documents/weak_values.h"
#include "sql/tables/schema/constraints.h"
#include "sql/tables/writes/key_generator.h"
#include "types/document.h"
#include "types/keys.h"

namespace ptwop::tables {
namespace {

/// A column with text affinity stores a key as its digits.
std::optional<int64_t> integer_in(const Value& value) {
  if (value.is_integer()) return value.integer;
  return value.is_text() ? parse_integer<int64_t>(value.bytes) : std::nullopt;
}

/// Whether SQLite could have generated `key` for the table, and this daemon could not.
bool is_plain_key(const Definition& table, int64_t key) {
  const auto follows = [key](int64_t start) { return key > start && key - start < kKeyJumpMin; };
  return follows(0) || follows(table.start());
}

/// Returns the integer in each argument, by its position or its name.
std::map<std::string, std::optional<int64_t>> integers_in(const json::Value* args) {
  std::map<std::string, std::optional<int64_t>> integers;
  if (!args) return integers;
  const auto add = [&integers](const std::string& name, const json::Value& argument) {
    integers[name] = integer_in(Value::from_json(argument).value_or(Value()));
  };
  for (const json::Value& item : json::Items(*args)) add(std::to_string(integers.size()), item);
  for (const auto& [name, argument] : json::Members(*args)) add(name, argument);
  return integers;
}

/// Returns the integers that a statement compares with the rowid of `table`, by = or IN, after the
/// WHERE of an UPDATE or DELETE.
std::vector<int64_t> keys_in_condition(std::string_view sql, const json::Value* args,
                                       const Definition& table) {
  std::vector<int64_t> keys;
  const auto arguments = integers_in(args);
  const bool is_list = args && args->is(json::Kind::array);
  size_t position = 0;
  bool is_condition = false, follows_key = false;
  while (const sql::Token token = sql::take_token(sql)) {
    if (token.is({"select"})) return {};
    is_condition |= token.is({"where"});
    std::optional<int64_t> key = parse_integer<int64_t>(name_of(token));
    if (token.type == sql::Token::Type::parameter)
      key = value_at(arguments,
                     is_list ? std::to_string(position++) : std::string(token.source.substr(1)));
    if (key && follows_key && is_condition) keys.push_back(*key);
    follows_key = table.is_rowid(name_of(token)) ||
                  (follows_key && (key || token.is({"=", "==", "in", "(", ","})));
  }
  return keys;
}

/// Returns the table of an UPDATE or DELETE, or null.
const Definition* target_of(std::string_view sql, const FindTable& find) {
  if (!sql::take_verb(sql).is({"update", "delete"})) return nullptr;
  sql::Token name = sql::take_token(sql);
  if (name.is({"or"})) sql::take_token(sql);
  if (name.is({"or", "from"})) name = sql::take_token(sql);
  return find(lower(name_of(name)));
}

/// Whether SQLite may have given `key` to one of the seeds that have a generated key here. It
/// counts up from the largest key so far. The order of the seeds is not recorded, so the count may
/// have begun at any key that a seed has named.
bool may_be_seed_key(const Definition& table, const std::map<int64_t, bool>& seeds, int64_t key) {
  int64_t below = key > table.start() ? table.start() : 0, generated = 0;
  bool is_shown = false;
  for (const auto& [other, shown] : seeds) {
    if (other < key) below = std::max(below, other);
    if (other < kKeyJumpMin) continue;
    ++generated;
    is_shown |= shown;
  }
  return is_shown && key - below <= generated;
}

/// Whether only migrations that `version` has not run have inserted the row.
bool is_later_seed(BytesView object, const Version& version) {
  bool is_later = false, is_earlier = false;
  each_member(object, [&](std::string_view name, BytesView values) {
    if (const auto step = is_weak(name) ? step_of_seed(values) : std::nullopt)
      (version.has(*step) ? is_earlier : is_later) = true;
  });
  return is_later && !is_earlier;
}

Error assumed_key(std::string_view use, const Definition& table, int64_t key) {
  return fail(
      Code::invalid_params,
      "This migration {0} the row {1} of {2}, but generated keys are not 1, 2, 3 in a "
      "tables channel. Nothing was written. Write the key {1} in the INSERT of that row, or "
      "find the row by its values.",
      use, key, table.name());
}

}  // namespace

void record_integers(std::string_view sql, const json::Value* args, MigrationRecord& record) {
  if (sql::take_verb(sql).is({"create", "alter", "pragma"})) return;
  while (const sql::Token token = sql::take_token(sql))
    if (const auto integer = parse_integer<int64_t>(name_of(token))) record.add_integer(*integer);
  for (const auto& [name, integer] : integers_in(args))
    if (integer) record.add_integer(*integer);
}

void SeedReferences::begin_table(const Definition& table, const FindTable& find) {
  table_ = table.name();
  parents_.clear();
  for (const Reference& reference : references_of(table, find))
    if (reference.parent->is_keyed_by_rowid && reference.is_to_key())
      parents_[lower(reference.from.front())] = reference.parent;
}

// A row that a user has deleted leaves a tombstone, and must not block an upgrade.
Result<bool> SeedReferences::is_assumed(sqlite3* connection, const Definition& table,
                                        int64_t key) const {
  if (!table.is_keyed_by_rowid || !is_plain_key(table, key)) return false;
  PTWOP_TRY(const auto stored, view_.state().get(types::Space::state, row_id(table, key)));
  if (stored) return false;
  return sql::finds_row(connection,
                        fmt::format("SELECT 1 FROM {0} WHERE {1} >= {2} AND NOT EXISTS "
                                    "(SELECT 1 FROM {0} WHERE {1} = {3})",
                                    sql::quote_name(table.name()), kHiddenKey, kKeyJumpMin, key));
}

// Users' rows and later seeds do not count, because the first device to migrate lacked them. Nor
// does a tombstone, which may be that of a user's row. A withdrawn seed leaves none.
Result<std::map<int64_t, bool>> SeedReferences::seed_keys(sqlite3* connection,
                                                          const Definition& table,
                                                          const Version& version) const {
  std::map<int64_t, bool> keys;
  for (const std::string_view id : record_.rows_in(RowEvent::removed, table.prefix))
    keys[value_of(key_in_id(id).front()).integer] = false;
  PTWOP_CHECK(execute(
      connection, fmt::format("SELECT {} FROM {}", kHiddenKey, sql::quote_name(table.name())),
      [&keys](sqlite3_stmt* row) { return keys[sqlite3_column_int64(row, 0)] = true; }));
  const auto visit = [&](BytesView id, BytesView stored) -> Result<bool> {
    const auto cells = key_of(table, id);
    if (!cells) return true;
    const int64_t key = value_of(cells->front()).integer;
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
    bool is_seed = row.there() && !types::has_put(row);
    if (is_seed) {
      PTWOP_TRY(const auto object, types::row_object(view_.state(), id, row, true));
      is_seed = !object || !is_later_seed(*object, version);
    }
    if (is_seed)
      keys.emplace(key, false);
    else
      keys.erase(key);
    return true;
  };
  PTWOP_CHECK(types::try_scan(view_.state(), types::Space::state,
                              {table.prefix, types::after_prefix(table.prefix)}, false, visit));
  return keys;
}

Result<void> SeedReferences::check_lookup(sqlite3* connection, std::string_view sql,
                                          const json::Value* args, const FindTable& find,
                                          const Version& version) const {
  const Definition* const table = target_of(sql, find);
  if (!table) return {};
  std::optional<std::map<int64_t, bool>> seeds;
  for (const int64_t key : keys_in_condition(sql, args, *table)) {
    PTWOP_TRY(const bool assumes, is_assumed(connection, *table, key));
    if (!assumes) continue;
    if (!seeds) {
      PTWOP_TRY(seeds, seed_keys(connection, *table, version));
    }
    if (may_be_seed_key(*table, *seeds, key)) return assumed_key("looks for", *table, key);
  }
  return {};
}

Result<void> SeedReferences::check(sqlite3* connection, const Column& column, BytesView cell) {
  const Definition* const found =
      parents_.empty() ? nullptr : value_at(parents_, lower(column.name));
  const auto key = found ? integer_in(value_of(cell)) : std::nullopt;
  if (!key || (!record_.has_integer(*key) && cell != column.fallback)) return {};
  const Definition& parent = *found;
  if (!accepted_.insert(row_id(parent, *key)).second) return {};
  PTWOP_TRY(const bool assumes, is_assumed(connection, parent, *key));
  if (!assumes) return {};
  return assumed_key(fmt::format("makes {}.{} refer to", table_, column.name), parent, *key);
}

}  // namespace ptwop::tables
