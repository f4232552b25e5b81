// A transaction that upgrades the replica's own schema. The app's statements run on pages that are
// then discarded. Only the new schema, and the changes that backfill.h finds, are committed.
#pragma once
#include "sql/tables/migration/backfill.h"
#include "sql/tables/migration/foreign_values.h"

namespace ptwop::tables {

class Migration {
 public:
  /// All must outlive this object.
  Migration(const View& view, OwnSchemaChange& schema, VersionChange& version,
            std::string weak_name)
      : view_(view), schema_(schema), version_(version), weak_name_(std::move(weak_name)) {}

  /// Removes the rows that break NOT NULL or CHECK, because a rebuild would fail on them.
  Result<void> begin(sqlite3* connection);

  /// Call before each of the app's statements.
  void begin_statement() { statement_ = {record_.size()}; }
  /// Call these before and after each statement other than CREATE, ALTER and DROP. The first
  /// returns the statement to run instead. The second returns false if the statement has failed
  /// and left no change.
  std::string rewrite(sqlite3* connection, std::string_view sql);
  Result<bool> end_statement(sqlite3* connection, std::string_view sql, const json::Value* args,
                             const sql::Effects& effects, bool has_succeeded);
  /// Call if the statement has failed as `rewritten`, and then run it again as the result says.
  /// After Retry::replacing, the caller must undo the statement if has_displaced_own_row(), because
  /// SQLite would fail too. After Retry::unchecked, end_statement() puts converted values back.
  Result<Retry> begin_retry(sqlite3* connection, std::string_view sql, std::string_view rewritten,
                            const sql::Effects& effects);
  /// Whether the rewritten statement can replace a row of an old table by way of UNIQUE.
  bool may_replace_own_seed() const { return statement_.may_replace; }
  /// False for a repeated statement that has met other rows too: it has succeeded elsewhere.
  bool has_displaced_own_row() const {
    return statement_.has_displaced_own_row &&
           !(statement_.is_repeated && statement_.has_displaced_other_row);
  }
  /// Carries out Retry::without_duplicates. Derivation then hides the duplicates.
  Result<void> skip_duplicates(sqlite3* connection, std::string_view sql, const json::Value* args);
  /// Call when the app sets `user_version`.
  Result<void> end_step(sqlite3* connection) {
    return schema_.edit(connection, &NameTracker::end_step);
  }
  /// Call if VersionChange::observe() has returned any steps.
  Result<void> end_recorded_step(sqlite3* connection, const Steps& added);
  /// Call after CREATE, ALTER and DROP. `dropped` is the prefix of the table that it has dropped.
  Result<void> end_definition(sqlite3* connection, std::string_view sql,
                              const sql::Effects& effects, const std::string& dropped);
  /// The body of SQLite's pre-update hook.
  void note(sqlite3* connection, int action, const Definition& table, int64_t rowid);
  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    record_.on_savepoint(action, name);
  }

  /// Fails if the migration has done what other devices could not repeat.
  Result<void> check(sqlite3* connection);
  /// After check(), adds some operations, as Backfill::add_ops() does. A reader adds none, and gets
  /// them from the first writer that upgrades.
  Result<bool> add_ops(sqlite3* connection, OpBatch& batch, std::vector<std::string>& overwritten) {
    return view_.channel()->writable ? backfill_->add_ops(connection, batch, overwritten) : false;
  }

 private:
  Result<void> remove_violations(sqlite3* connection);
  Result<void> restore_not_null(sqlite3* connection);
  Result<bool> has_several_writers(const Definition& table) const;
  /// Returns the table to which the statement may add UNIQUE, by an index or a copy, or null.
  const Definition* indexed_table(std::string_view sql) const;
  /// Calls NameTracker for a statement that copies a table or a column.
  Result<void> track_copies(sqlite3* connection, std::string_view sql, const json::Value* args,
                            std::optional<CopyStatement> copy);
  bool is_own_row(const std::string& id) const;
  /// Takes a row that an insertion has displaced.
  void note_displaced(const std::string& id);
  Result<void> check_trailing_copies();
  Result<void> check_table(sqlite3* connection, const Definition& table, const Definition* old);
  Result<void> check_key_change(const Definition& old);
  Result<void> check_defaults(sqlite3* connection, const Definition& table, const Definition& old);

  const View& view_;
  OwnSchemaChange& schema_;
  VersionChange& version_;
  const std::string weak_name_;
  MigrationRecord record_{schema_, version_.to()};
  ForeignValues foreign_{view_, schema_, version_.cells(), record_};
  std::optional<Backfill> backfill_;     ///< Set by check().
  std::map<std::string, int64_t> rows_;  ///< By prefix: how many rows a table had at the start.
  std::set<std::string> unseen_;  ///< The ids of the rows that are hidden, or break a constraint.
  /// The running one.
  struct Statement {
    size_t record_size = 0;  ///< Before it.
    std::optional<CopyStatement> copy = {};
    bool is_muted = false;  ///< It only moves old rows.
    bool fills_old_table = false;
    bool ignores = false, replaces = false;  ///< As the app has written it. See Insert.
    bool may_replace = false;
    bool is_repeated = false;  ///< With Retry::replacing.
    bool has_changed_row = false, has_displaced_own_row = false, has_displaced_other_row = false;
    /// The rows that it has deleted since it last inserted one, by the depth of triggers.
    std::map<int, std::vector<std::string>> deleted = {};
    std::set<std::string> updated = {};    ///< For ForeignValues::put_back().
    std::set<std::string> rewritten = {};  ///< See RecordedStatement.
  } statement_;
};

}  // namespace ptwop::tables
