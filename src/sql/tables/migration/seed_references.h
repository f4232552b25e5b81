// A migration may assume that a table's first row has the key 1, as it does in SQLite. Generated
// keys differ here, so a reference would have no parent, and an update no row. This class finds
// both.
#pragma once
#include "base/json.h"
#include "sql/tables/documents/view.h"
#include "sql/tables/schema/generated_keys.h"

namespace ptwop::tables {

class SeedReferences {
 public:
  /// `view` must outlive this object.
  explicit SeedReferences(const View& view) : view_(view) {}

  /// Call for each statement. Only a default, or an integer in such a statement, can be an assumed
  /// key. Any other is a copy of a reference that was broken already.
  void note_statement(std::string_view sql, const json::Value* args);
  /// Call for each row that the migration deletes.
  void note_deleted(const Definition& table, int64_t rowid);
  /// Call for a statement that has changed no row. Fails if it has looked for a key that SQLite may
  /// have given to a seed. `version` is the one that this device has reached.
  Result<void> check_lookup(sqlite3* connection, std::string_view sql, const json::Value* args,
                            const FindTable& find, const Version& version) const;
  /// Call before check(), for each table.
  Result<void> read_foreign_keys(sqlite3* connection, const Definition& table,
                                 const FindTable& find);
  /// Fails if `cell`, which the migration gives to a column of that table, is such a reference.
  Result<void> check(sqlite3* connection, const Column& column, BytesView cell);

 private:
  /// Whether the table has never had a row with this key, but has one that SQLite could have given
  /// it.
  Result<bool> is_assumed(sqlite3* connection, const Definition& table, int64_t key) const;
  /// Returns the keys of the seeds that the table has had up to `version`, and whether each is
  /// shown.
  Result<std::map<int64_t, bool>> seed_keys(sqlite3* connection, const Definition& table,
                                            const Version& version) const;

  const View& view_;
  std::set<int64_t> named_;
  std::map<std::string, std::set<int64_t>> deleted_;  ///< Keys, by Definition::prefix.
  std::string table_;
  std::map<std::string, const Definition*> parents_;  ///< By the child's column, in lower case.
  std::set<std::string> accepted_;                    ///< The ids of parent rows.
};

}  // namespace ptwop::tables
