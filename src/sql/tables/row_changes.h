// Records the rows that a transaction touches, and turns their net changes into operations.
#pragma once
#include "sql/sqlite/rights.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/schema_change.h"
#include "sql/tables/view.h"

namespace ptwop::tables {

class RowChanges {
 public:
  /// Both must outlive this object.
  RowChanges(const View& view, const SchemaChange& schema) : view_(view), schema_(schema) {}

  /// The body of SQLite's pre-update hook.
  void note(sqlite3* connection, int action, const char* table, int64_t old_rowid,
            int64_t new_rowid);
  /// Call after each statement. `assigned` is null if it has failed. An error means that a changed
  /// row cannot be replicated, so the transaction must be rolled back.
  Result<void> end_statement(const sql::Effects::Columns* assigned);

  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    touches_.resize(savepoints_.apply(action, name, touches_.size()));
    statement_start_ = std::min(statement_start_, touches_.size());
  }

  /// Compares the touched rows of `connection` with their documents, and appends the operations.
  /// Fails with too_large if they do not fit into one node.
  Result<void> append_ops(sqlite3* connection, std::vector<Bytes>& ops);

 private:
  struct Touch {
    std::string id;
    bool inserts = false;
    /// The columns that its statement sets. Null if that statement has failed.
    std::shared_ptr<const sql::Effects::Columns> assigned = nullptr;
  };
  Result<void> append_row(const Definition& table, std::span<const Touch> touches, const Cells& key,
                          const std::optional<Cells>& now, std::vector<Bytes>& ops);
  /// Returns the members of the row that have conflicts.
  Result<std::set<std::string>> conflicted(const std::string& id);

  const View& view_;
  const SchemaChange& schema_;
  std::vector<Touch> touches_;
  size_t statement_start_ = 0;  ///< In `touches_`.
  size_t id_bytes_ = 0, patch_key_bytes_ = 0;
  sql::Savepoints savepoints_;
  std::optional<Error> failed_;
  std::unique_ptr<types::NodeSource> source_;
};

}  // namespace ptwop::tables
