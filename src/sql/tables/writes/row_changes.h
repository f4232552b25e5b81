// Records the rows that a transaction touches, and turns their net changes into operations.
#pragma once
#include "sql/sqlite/rights.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/conflicts/deleted_rows.h"
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/versions/version_change.h"
#include "sql/tables/writes/schema_change.h"

namespace ptwop::tables {

/// Returns the id of a row that SQLite's pre-update hook reports, before or after its change.
Result<std::string> hooked_row_id(sqlite3* connection, const Definition& table, bool is_new,
                                  int64_t rowid);

class RowChanges {
 public:
  /// All must outlive this object. `version` is null unless the channel has `schema=own`.
  /// `weak_name` is for the transaction's seeds.
  RowChanges(const View& view, const SchemaChange& schema, OpBatch& batch, VersionChange* version,
             std::string weak_name)
      : view_(view),
        schema_(schema),
        batch_(batch),
        version_(version),
        weak_name_(std::move(weak_name)) {}

  /// What a statement that has succeeded did with the columns of the rows that it updated.
  struct Assigned {
    sql::Effects::Columns columns;
    std::set<std::string> incremented = {};  ///< See incremented_columns().
    bool seeds = false;                ///< It is an INSERT that loses to rows that exist elsewhere.
    std::set<std::string> mixed = {};  ///< The members that get a value of another version.
    bool replaces = false;             ///< It is a REPLACE.
    /// If it restores a row: the copy (deleted_rows.h), and whether a step has missed the row.
    Bytes copy = {};
    bool is_doubtful = false;
    bool unhides = false;  ///< It inserts a hidden row again, in order to show it.

    /// `version` is null unless the channel has `schema=own`.
    void restore_from(const Definition& table, Bytes its_copy, VersionChange* version);
    bool operator==(const Assigned&) const = default;
  };

  /// The body of SQLite's pre-update hook.
  void note(sqlite3* connection, int action, const Definition& table, int64_t old_rowid,
            int64_t new_rowid);
  /// Call after each statement. `assigned` is null if it has failed. An error means that a changed
  /// row cannot be replicated, so the transaction must be rolled back.
  Result<void> end_statement(const Assigned* assigned);

  // The choices in ptwop_conflicts are defined in row_changes_choices.cpp.
  /// Ends a conflict in favour of the winner.
  Result<void> keep(const Conflict& conflict);
  /// Writes the lost values of conflicts, and their rows if those were deleted.
  Result<void> restore(sqlite3* connection, std::vector<Conflict> conflicts);
  /// Inserts the deleted row that a broken reference names, and those that it refers to.
  Result<void> restore_parent(sqlite3* connection, const Conflict& conflict);
  /// Inserts a hidden row, with the values that differ in the JSON object `values`.
  Result<void> correct(sqlite3* connection, const Conflict& conflict, std::string_view values);

  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    touches_.resize(savepoints_.apply(action, name, touches_.size()));
    statement_start_ = std::min(statement_start_, touches_.size());
  }

  bool is_empty() const { return touches_.empty(); }
  /// Adds the operations for keep().
  Result<void> add_keeping_ops();
  /// Compares the touched rows of `connection` with their documents, and adds the operations.
  Result<void> add_row_ops(sqlite3* connection);
  /// After those: true if derivation would produce the transaction's pages from its operations.
  bool is_exact() const { return is_exact_; }

 private:
  /// Begins a Touch::id that has a conflict's marker, kSeparator, and the id of its document.
  static constexpr char kKeepId = kSchemaId + 1;
  struct Touch {
    std::string id;
    bool inserts = false;
    bool by_trigger = false;
    bool changes_value = false;  ///< Set for an update, in a channel that has conflicts.
    bool deletes = false;        ///< Unlike a change of its key, this ends the row.
    bool is_hidden = false;      ///< It is from remove_duplicates().
    /// The columns that its statement sets. Null if that statement has failed.
    std::shared_ptr<const Assigned> assigned = nullptr;

    bool sets(const Definition& table, size_t column) const {
      return !assigned || assigned->columns.contains({table.name(), table.columns[column].name});
    }
  };
  using Touches = std::span<const Touch>;
  using Ops = OpBatch::Ops;
  /// A touched row.
  struct Row {
    const std::string& id;
    const Definition* table;  ///< Null if the transaction has dropped it.
    Touches touches;
    Cells key;
    std::optional<Cells> now = {};
    std::optional<Bytes> object = {};  ///< Its document.
    types::DocRow stored = {};
    bool is_replaced = false;  ///< Its operations discard that document.

    /// If it has a document: whether that was hidden, and a statement has removed it all the same.
    bool is_replaced_unseen() const {
      const Touch& first = touches.front();
      return table && table->is_own &&
             (first.is_hidden || (first.inserts && first.assigned && first.assigned->replaces));
    }
    /// Whether it was inserted only in order to show it, so that no user has chosen its values.
    bool is_unhidden() const {
      const auto is_users_insert = [](const Touch& one) {
        return one.inserts && !(one.assigned && one.assigned->unhides);
      };
      return object && std::ranges::none_of(touches, is_users_insert);
    }
  };
  using ColumnValues = std::map<std::string, Bytes>;  ///< Cells, by the name of their column.
  /// `winners` has the values that the statement leaves in the conflict's row.
  Result<void> restore(sqlite3* connection, const Conflict& conflict, const ColumnValues& winners);
  /// Fails if the row is hidden, so that an update would not find it.
  Result<void> check_not_hidden(sqlite3* connection, const Definition& table,
                                const std::string& id);
  /// Like end_statement(), for the statements that carry out a choice in ptwop_conflicts.
  Result<void> end_choice(const Assigned& assigned);
  /// These return the operations for one document.
  Result<Ops> row_ops(Row& row);
  Result<Ops> insert_ops(Row& row);
  /// Deletes or replaces a row, and lists its former values.
  Result<Ops> listed_ops(Row& row);
  Ops replacing_update_ops(const Row& row);
  Ops seed_ops(const Row& row);
  Result<Ops> update_ops(const Row& row, const types::DocConflicts& conflicts);
  /// Whether a statement has removed the row, although another may have inserted it again.
  Result<bool> is_removed(sqlite3* connection, const Touch& deletion) const;
  /// Touches the hidden duplicates of the removed rows, which would otherwise take their place.
  Result<void> remove_duplicates(sqlite3* connection);
  /// Returns the members whose stored values belong to another version of the app
  /// (cell_versions.h), and those for which that holds of the values that a conflict restores.
  Result<std::set<std::string>> foreign_members(const std::string& id);
  Result<std::set<std::string>> foreign_members(const Conflict& conflict, bool is_deleted);
  /// Adds Mark::mixed for the members of `written` that are in `members` or in Assigned::mixed,
  /// and Mark::doubt if the import lists its rows.
  Bytes with_marks(const Row& row, Bytes written, std::set<std::string> members = {});
  /// Adds the operation that ends the doubts of a row which `ops` update.
  Result<void> accept_doubts(const Row& row, Ops& ops);
  /// Whether a statement has set only columns that are in conflict, and has left `column`, which is
  /// one of them, as it was before the transaction.
  static bool repeats_winner(const Row& row, size_t column, const std::vector<bool>& in_conflict);
  /// Fills `kept_` for an updated row, whose cells were `before`.
  void keep_repeated_winners(const Row& row, const Cells& before,
                             const types::DocConflicts& conflicts);

  const View& view_;
  const SchemaChange& schema_;
  OpBatch& batch_;
  VersionChange* const version_;
  const std::string weak_name_;
  const bool is_own_ = schema_.base().own.has_value();
  DeletedRows deleted_{view_, schema_.base()};
  std::vector<Touch> touches_;
  std::vector<std::pair<std::string, std::string>> kept_;  ///< Rows' ids and conflicts' markers.
  /// The former ids of the rows whose key has changed, in tables that have conversions.
  std::map<std::string, std::string> former_ids_;
  size_t statement_start_ = 0;  ///< In `touches_`.
  size_t id_bytes_ = 0;
  std::optional<uint64_t> conflict_count_;  ///< In `view_`. Read on first use.
  sql::Savepoints savepoints_;
  std::optional<Error> failed_;
  bool is_exact_ = true;
};

}  // namespace ptwop::tables
