// Follows a transaction's writes to FTS5 tables. Derivation rebuilds those tables (full_text.h), so
// the transaction is refused where that would undo what it has done.
#pragma once
#include "sql/sqlite/rights.h"
#include "sql/tables/schema/schema.h"

namespace ptwop::tables {

class FullTextWrites {
 public:
  using Indexes = std::span<const FullText>;

  /// Call after each statement. `is_like_exact` is the connection's case_sensitive_like. Returns
  /// whether the statement has changed a setting, such as the rank function.
  Result<bool> note_statement(Indexes indexes, std::string_view sql, const sql::Effects& effects,
                              bool is_like_exact);
  /// Call from SQLite's pre-update hook, for a table that is not replicated.
  void note_row(std::string_view table, int64_t rowid, bool is_deleted);
  /// Call when a migration changes or deletes a row of `source`. It may fire no trigger for that.
  void note_stale_row(Indexes indexes, const Definition& source, int64_t rowid);
  /// Call after each change of the schema. `before` are the indexes on which the transaction began.
  void note_schema(Indexes indexes, Indexes before);

  /// Call before the commit. Returns the new MigrationHistory::lost_triggers.
  Result<MigrationHistory::Names> check(sqlite3* connection, Indexes indexes, Indexes before,
                                        bool is_migration);
  /// Whether the pages may hold an index that derivation would not produce.
  bool has_changed_index() const { return has_changed_index_; }

 private:
  std::map<std::string, std::set<int64_t>> rowids_;  ///< By FullText::row_table().
  std::set<std::string> dropped_;  ///< The indexes that the transaction has dropped at some point.
  bool has_changed_index_ = false;
  bool has_written_directly_ = false;  ///< Without a trigger.
};

}  // namespace ptwop::tables
