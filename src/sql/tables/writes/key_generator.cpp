#include "sql/tables/writes/key_generator.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "ipld/cid.h"
#include "sql/tables/documents/weak_values.h"

namespace ptwop::tables {
namespace {

constexpr int64_t kKeyMax = (int64_t{1} << 53) - 1;  ///< JavaScript's largest safe integer.
constexpr int64_t kKeyJumpMax = int64_t{1} << 34;
/// How often a row can be deleted and added again, before devices stop agreeing on its key.
constexpr uint32_t kHashAttempts = 16;

int64_t key_from(BytesView text) {
  return 1 + static_cast<int64_t>(read_be64(ipld::sha256(text)) % kKeyMax);
}

/// `earlier` is the number of equal rows before this one.
int64_t key_from(BytesView values, uint32_t earlier) {
  return earlier == 0 ? key_from(values) : key_from(Bytes(values) + std::to_string(earlier));
}

/// Returns the largest key up to kKeyMax that SQLite would consider, or 0.
Result<int64_t> largest_in_table(sqlite3* connection, const Definition& table) {
  std::string query = fmt::format("SELECT max({1}) FROM {0} WHERE {1} <= {2}",
                                  sql::quote_name(table.name()), kHiddenKey, kKeyMax);
  if (table.is_autoincrement)
    query += fmt::format(" UNION ALL SELECT seq FROM sqlite_sequence WHERE name = ? AND seq <= {}",
                         kKeyMax);
  int64_t largest = table.start() <= kKeyMax ? table.start() : 0;
  const auto add = [&largest](sqlite3_stmt* row) {
    largest = std::max<int64_t>(largest, sqlite3_column_int64(row, 0));
    return true;
  };
  PTWOP_CHECK(execute(connection, query, add, table.name()));
  return largest;
}

/// The same for the documents, which include hidden and deleted rows.
Result<int64_t> largest_in_documents(const View& view, const Definition& table) {
  int64_t largest = 0;
  PTWOP_CHECK(view.state().scan(types::Space::state, row_id(table, int64_t{1}),
                                row_id(table, kKeyMax + 1), true, [&](BytesView id, BytesView) {
                                  const auto key = key_of(table, id);
                                  if (key) largest = value_of(key->front()).integer;
                                  return !key;
                                }));
  return largest;
}

}  // namespace

// Both take the key that the statement gives, and the table's name. A hash also takes the values.
Result<void> KeyGenerator::add_functions(sqlite3* connection) {
  PTWOP_CHECK(sql::add_function(connection, kKeyFunction, 2, SQLITE_DIRECTONLY, this,
                                generate<&KeyGenerator::next_key>));
  PTWOP_CHECK(sql::add_function(connection, kHashedKeyFunction, -1, SQLITE_DIRECTONLY, this,
                                generate<&KeyGenerator::hashed_key>));
  return sql::add_function(connection, kGivenKeyFunction, 2, SQLITE_DIRECTONLY, this,
                           return_given_key);
}

void KeyGenerator::begin(const View& view, const SchemaChange& schema, const Clock& clock,
                         Entropy& entropy, CellVersions* migrated) {
  view_ = &view;
  schema_ = &schema;
  present_.reset();
  versions_ = migrated;
  if (migrated) present_.emplace(view, clock);
  random_seed_ = entropy.bytes(16);
  repeated_ = std::exchange(tables_, {});
  if (!std::exchange(repeats_, false)) repeated_.clear();
  seeds_ = {};
  counted_ = {};
  savepoints_ = {};
}

void KeyGenerator::note_row(const Definition& table, int64_t rowid) {
  if (!table.is_own || !table.is_keyed_by_rowid || rowid > kKeyMax) return;
  int64_t& largest = tables_[table.prefix].largest_written;
  largest = std::max(largest, rowid);
}

void KeyGenerator::note_sequence_write() {
  for (auto& [prefix, keys] : tables_) keys.largest.reset();
}

void KeyGenerator::uncount(size_t size) {
  for (; counted_.size() > size; counted_.pop_back()) --seeds_[counted_.back()];
}

const Definition* KeyGenerator::table_named(sqlite3_value* name) const {
  const Definition* const table = schema_->named(lower(std::string(Value::of(name).bytes)));
  return table && table->is_keyed_by_rowid ? table : nullptr;
}

template <KeyGenerator::Function kFunction>
void KeyGenerator::generate(sqlite3_context* to, int count, sqlite3_value** arguments) {
  KeyGenerator& self = *static_cast<KeyGenerator*>(sqlite3_user_data(to));
  const Definition* const table = count < 2 ? nullptr : self.table_named(arguments[1]);
  if (!table) return sqlite3_result_error(to, "A generated key needs a table.", -1);
  if (sqlite3_value_type(*arguments) != SQLITE_NULL) {
    sqlite3_result_value(to, *arguments);
    if (!table->is_own) return;
    // SQLite may compute the keys of all rows before it inserts the first one.
    const int64_t given = sqlite3_value_int64(*arguments);
    self.note_row(*table, given);
    self.tables_[table->prefix].issued.erase(given);
    return;
  }
  const auto key =
      (self.*kFunction)(sqlite3_context_db_handle(to), *table, {arguments + 2, arguments + count});
  if (!key) return sqlite3_result_error(to, key.error().message.c_str(), -1);
  self.note_row(*table, *key);
  if (table->is_own) self.tables_[table->prefix].issued.insert(*key);
  sqlite3_result_int64(to, *key);
}

void KeyGenerator::return_given_key(sqlite3_context* to, int, sqlite3_value** arguments) {
  KeyGenerator& self = *static_cast<KeyGenerator*>(sqlite3_user_data(to));
  const Definition* const table = self.table_named(arguments[1]);
  const int64_t key = sqlite3_value_int64(*arguments);
  sqlite3_result_int64(to, table && self.tables_[table->prefix].issued.contains(key) ? -1 : key);
}

int64_t KeyGenerator::random_key() { return key_from(random_seed_ + std::to_string(drawn_++)); }

Result<int64_t> KeyGenerator::next_key(sqlite3* connection, const Definition& table, Arguments) {
  int64_t key = 0;
  if (const auto earlier = repeated_.find(table.prefix);
      earlier != repeated_.end() && !earlier->second.unhashed.empty()) {
    key = earlier->second.unhashed.front();
    earlier->second.unhashed.pop_front();
  } else {
    PTWOP_TRY(key, table.is_own ? rising_key(connection, table) : random_key());
  }
  tables_[table.prefix].unhashed.push_back(key);
  return key;
}

Result<int64_t> KeyGenerator::rising_key(sqlite3* connection, const Definition& table) {
  TableKeys& keys = tables_[table.prefix];
  if (!keys.largest) {
    PTWOP_TRY(keys.largest, largest_in_table(connection, table));
  }
  int64_t& last = last_[table.prefix];
  int64_t largest = std::max(*keys.largest, keys.largest_written);
  if (last > 0 && last < kKeyMax && last >= largest) return ++last;
  const auto has_room = [&largest] { return largest <= kKeyMax - kKeyJumpMax; };
  if (has_room()) {
    PTWOP_TRY(const int64_t stored, largest_in_documents(*view_, table));
    keys.largest = largest = std::max({largest, stored, last});
  }
  if (!has_room()) return random_key();  // As in SQLite.
  return last = largest + kKeyJumpMin + random_key() % (kKeyJumpMax - kKeyJumpMin);
}

Result<int64_t> KeyGenerator::hashed_key(sqlite3* connection, const Definition& table,
                                         Arguments values) {
  Bytes cells;
  for (sqlite3_value* const value : values) {
    PTWOP_TRY(const bool is_present, present_ ? present_->is_present(Value::of(value)) : false);
    cells += is_present ? "\xf6" : encode_cell(Value::of(value));  // No cell has that form.
  }
  if (present_) return seed_key(table, cells);
  for (uint32_t earlier = 0; earlier < kHashAttempts; ++earlier) {
    const int64_t key = key_from(cells, earlier);
    // The row with that key may have other values by now.
    PTWOP_TRY(
        const bool is_shown,
        sql::finds_row(connection, table.select("1", fmt::format("{} = {}", kHiddenKey, key))));
    if (is_shown || tables_[table.prefix].issued.contains(key)) break;
    if (!table.is_autoincrement) return key;
    PTWOP_TRY(const auto stored, view_->state().get(types::Space::state, row_id(table, key)));
    if (!stored) return key;
  }
  return next_key(connection, table);
}

// A row that has the key is this seed as another device has sent it, unless it belongs to an
// earlier migration of this device.
Result<int64_t> KeyGenerator::seed_key(const Definition& table, BytesView values) {
  const uint64_t hash = read_be64(ipld::sha256(table.name() + Bytes(values)));
  const Schema& base = schema_->base();
  for (;;) {
    counted_.push_back(hash);
    const int64_t key = key_from(values, seeds_[hash]++);
    if (reuses_seeds_ || !base.table_of(table.prefix)) return key;
    const std::string id = row_id(table, key);
    PTWOP_TRY(const bool is_own, is_own_seed(view_->state(), *base.own, id));
    if (is_own) continue;
    PTWOP_TRY(const bool is_earlier, versions_->is_earlier_seed(id));
    if (!is_earlier) return key;
  }
}

}  // namespace ptwop::tables
