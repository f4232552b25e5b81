// Records the rows that a transaction touches, and turns their net changes into operations.
#pragma once
#include "sql/sqlite/rights.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/conflicts.h"
#include "sql/tables/schema_change.h"
#include "sql/tables/view.h"

namespace ptwop::tables {

class RowChanges {
 public:
  /// Both must outlive this object. With `splits`, the operations may take several nodes.
  RowChanges(const View& view, const SchemaChange& schema, bool splits)
      : view_(view), schema_(schema), splits_(splits) {}

  /// What a statement that has succeeded did with the columns of the rows that it updated.
  struct Assigned {
    sql::Effects::Columns columns;
    std::set<std::string> incremented = {};  ///< See incremented_columns().
    bool operator==(const Assigned&) const = default;
  };

  /// The body of SQLite's pre-update hook.
  void note(sqlite3* connection, int action, const char* table, int64_t old_rowid,
            int64_t new_rowid);
  /// Call after each statement. `assigned` is null if it has failed. An error means that a changed
  /// row cannot be replicated, so the transaction must be rolled back.
  Result<void> end_statement(const Assigned* assigned);
  /// Ends a conflict in favour of the winner.
  Result<void> keep(const Conflict& conflict);
  /// Writes the lost value of a conflict, and its row if that was deleted.
  Result<void> restore(sqlite3* connection, const Conflict& conflict);

  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    touches_.resize(savepoints_.apply(action, name, touches_.size()));
    statement_start_ = std::min(statement_start_, touches_.size());
  }

  /// Compares the touched rows of `connection` with their documents, and returns the operations,
  /// including those of the schema. Fails with too_large if they exceed a limit.
  Result<engine::RowCommit> take_ops(sqlite3* connection);
  /// After take_ops(): true if some of them write schema documents.
  bool changes_schema() const { return changes_schema_; }

 private:
  struct Touch {
    std::string id;
    bool inserts = false;
    /// The columns that its statement sets. Null if that statement has failed.
    std::shared_ptr<const Assigned> assigned = nullptr;
  };
  using Touches = std::span<const Touch>;
  using Ops = std::vector<Bytes>;
  /// These return the operations for one document.
  Result<Ops> schema_ops(const std::string& id) const;
  Result<Ops> row_ops(const Definition* table, Touches touches, const Cells& key,
                      const std::optional<Cells>& now);
  Ops update_ops(const Definition& table, Touches touches, const Cells& before, const Cells& now,
                 const types::DocConflicts& conflicts, uint64_t upon);
  /// Adds operations that must share a node.
  Result<void> add(Ops ops);
  Error too_large(std::string_view limit) const;

  const View& view_;
  const SchemaChange& schema_;
  const bool splits_;
  std::vector<Touch> touches_;
  size_t statement_start_ = 0;  ///< In `touches_`.
  size_t id_bytes_ = 0;
  sql::Savepoints savepoints_;
  std::optional<Error> failed_;
  engine::RowCommit commit_;
  /// The size of the operations and of their patched paths (types::kPatchKeyBytesMax).
  struct Size {
    size_t bytes = 0, key_bytes = 0;
  } row_size_, node_size_;
  size_t all_bytes_ = 0;
  bool changes_schema_ = false;
};

}  // namespace ptwop::tables
