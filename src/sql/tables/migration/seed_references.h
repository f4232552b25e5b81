// A migration may assume that a table's first row has the key 1, as it does in SQLite. Generated
// keys differ here, so a reference would have no parent, and an update no row. This finds both.
#pragma once
#include "base/json.h"
#include "sql/tables/documents/view.h"
#include "sql/tables/migration/migration_record.h"

namespace ptwop::tables {

/// Call for each statement. Only a default, or an integer in a statement, can be an assumed key.
/// Any other is a copy of a reference that was broken already.
void record_integers(std::string_view sql, const json::Value* args, MigrationRecord& record);

class SeedReferences {
 public:
  /// Both must outlive this object.
  SeedReferences(const View& view, const MigrationRecord& record) : view_(view), record_(record) {}

  /// Call for a statement that has changed no row. Fails if it has looked for a key that SQLite may
  /// have given to a seed. `version` is the one that this device has reached.
  Result<void> check_lookup(sqlite3* connection, std::string_view sql, const json::Value* args,
                            const FindTable& find, const Version& version) const;
  /// Call before check(), for each table.
  void begin_table(const Definition& table, const FindTable& find);
  /// Fails if `cell`, which the migration gives to a column of that table, is such a reference.
  Result<void> check(sqlite3* connection, const Column& column, BytesView cell);

 private:
  /// Whether no row has ever had this key, but SQLite could have given it to one.
  Result<bool> is_assumed(sqlite3* connection, const Definition& table, int64_t key) const;
  /// Returns the keys of the table's seeds up to `version`, and whether each is shown.
  Result<std::map<int64_t, bool>> seed_keys(sqlite3* connection, const Definition& table,
                                            const Version& version) const;

  const View& view_;
  const MigrationRecord& record_;
  std::string table_;
  std::map<std::string, const Definition*> parents_;  ///< By the child's column, in lower case.
  std::set<std::string> accepted_;                    ///< The ids of parent rows.
};

}  // namespace ptwop::tables
