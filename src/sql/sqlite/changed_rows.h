// Records the rows that a transaction changes, using SQLite's pre-update hook. This includes
// changes by triggers, foreign-key actions and REPLACE. Changes undone by ROLLBACK TO are removed,
// but those of a failed statement may remain listed.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "sql/sqlite/handle.h"
#include "sql/sqlite/savepoints.h"

namespace ptwop::sql {

class ChangedRows {
 public:
  /// Resets the record for a new transaction.
  void begin() { cut(0), savepoints_ = {}; }
  /// Drops the cached primary keys. Call when the schema may have changed.
  void forget_tables() { keys_.clear(); }
  /// Looks up the primary keys of `tables`. Call before running a statement that may write them.
  void load_keys(sqlite3* connection, const std::set<std::string>& tables);

  /// Records the changes that `work` makes, and returns whether the hook has reported any. Do not
  /// prepare statements meanwhile: the hook would disable SQLite's truncate optimization.
  bool record(sqlite3* connection, const std::function<void()>& work);
  /// Records that any row of `table` may have changed.
  void add_table(const std::string& table) { add(table, {}); }

  /// See Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    cut(savepoints_.apply(action, name, rows_.size()));
  }

  /// Returns the changed rows, each as DAG-CBOR [table, key]. The key is the array of primary-key
  /// values, or the rowid if the table has no primary key. [table] means that any row of the table
  /// may have changed. Returns nullopt if there are too many tables to list.
  std::optional<std::vector<Bytes>> take() const;

 private:
  struct Row {
    std::string table;
    Bytes key;  ///< Empty for any row of the table.
    auto operator<=>(const Row&) const = default;
  };
  void note(sqlite3* connection, int action, const std::string& table, int64_t before,
            int64_t after);
  void add(const std::string& table, Bytes key);
  void cut(size_t count);

  std::map<std::string, std::vector<int>> keys_;  ///< The primary-key columns of each table.
  std::vector<Row> rows_;  ///< In the order in which they were first changed.
  std::set<Row> known_;
  size_t bytes_ = 0;
  bool has_noted_ = false;
  Savepoints savepoints_;
};

}  // namespace ptwop::sql
