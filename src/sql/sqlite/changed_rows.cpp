#include "sql/sqlite/changed_rows.h"

#define SQLITE_ENABLE_PREUPDATE_HOOK  // its functions are declared only with this
#include <sqlite3.h>

#include "sql/sqlite/statement.h"

namespace ptwop::sql {
namespace {

/// Above these limits only table names are recorded, and above twice the limits nothing is. The
/// list must be small because every replica stores it.
constexpr size_t kRowsMax = 1000, kRowsBytesMax = 16 << 10;

/// An invalid column number. Reading it fails, so the whole table is recorded as changed.
constexpr int kNoColumn = -1;
/// Selects a table's primary-key columns in key order. A column after a generated one becomes
/// kNoColumn, because SQLite 3.40 passes the wrong value for it to the hook.
constexpr const char* kKeyColumns =
    "SELECT iif(cid > (SELECT min(cid) FROM pragma_table_xinfo(?1) WHERE hidden > 1), -1, cid)"
    " FROM pragma_table_xinfo(?1) WHERE pk > 0 ORDER BY pk";

}  // namespace

bool ChangedRows::record(sqlite3* connection, const std::function<void()>& work) {
  has_noted_ = false;
  sqlite3_preupdate_hook(
      connection,
      [](void* self, sqlite3* its, int action, const char*, const char* table, sqlite3_int64 before,
         sqlite3_int64 after) {
        static_cast<ChangedRows*>(self)->note(its, action, table, before, after);
      },
      this);
  work();
  sqlite3_preupdate_hook(connection, nullptr, nullptr);
  return has_noted_;
}

void ChangedRows::load_keys(sqlite3* connection, const std::set<std::string>& tables) {
  for (const std::string& table : tables) {
    if (keys_.contains(table)) continue;
    std::vector<int>& key = keys_[table];
    const auto add_column = [&key](sqlite3_stmt* row) {
      key.push_back(sqlite3_column_int(row, 0));
      return true;
    };
    if (!execute(connection, kKeyColumns, add_column, table)) key = {kNoColumn};
  }
}

void ChangedRows::note(sqlite3* connection, int action, const std::string& table, int64_t before,
                       int64_t after) {
  has_noted_ = true;
  if (known_.contains({table, {}})) return;
  const auto key = keys_.find(table);
  // No statement names this table, so it is a shadow table such as "notes_data". Record its virtual
  // table, "notes".
  if (key == keys_.end()) return add_table(table.substr(0, table.rfind('_')));
  const auto add_row = [&](int64_t rowid, auto value_of) {
    ipld::CborWriter out;
    key->second.empty() ? out.integer(rowid) : out.array(key->second.size());
    for (const int column : key->second) {
      sqlite3_value* value = nullptr;
      if (value_of(connection, column, &value) != SQLITE_OK || !Value::of(value).write_cbor(out) ||
          out.out().size() > kRowsBytesMax)
        return add_table(table);
    }
    add(table, out.take());
  };
  if (action != SQLITE_INSERT) add_row(before, sqlite3_preupdate_old);
  if (action != SQLITE_DELETE) add_row(after, sqlite3_preupdate_new);
}

void ChangedRows::add(const std::string& table, Bytes key) {
  Row row{table, std::move(key)};
  if (known_.contains(row) || known_.contains({table, {}})) return;
  const auto full = [&](size_t times) {
    return rows_.size() >= times * kRowsMax || bytes_ >= times * kRowsBytesMax;
  };
  if (full(1)) row.key.clear();
  if (full(2)) return;
  bytes_ += row.table.size() + row.key.size();
  known_.insert(row);
  rows_.push_back(std::move(row));
}

void ChangedRows::cut(size_t count) {
  for (; rows_.size() > count; rows_.pop_back()) {
    bytes_ -= rows_.back().table.size() + rows_.back().key.size();
    known_.erase(rows_.back());
  }
}

std::optional<std::vector<Bytes>> ChangedRows::take() const {
  if (rows_.size() >= 2 * kRowsMax || bytes_ >= 2 * kRowsBytesMax) return std::nullopt;
  std::vector<Bytes> out;
  for (const auto& [table, key] : rows_) {
    if (!key.empty() && known_.contains({table, {}})) continue;
    ipld::CborWriter row;
    row.array(key.empty() ? 1 : 2).text(table);
    if (!key.empty()) row.raw(key);
    out.push_back(row.take());
  }
  return out;
}

}  // namespace ptwop::sql
