// A transaction that upgrades the replica's own schema. The app's statements run on pages that are
// then discarded. Only the new schema, and the changes that backfill.h finds, are committed.
#pragma once
#include "sql/tables/migration/backfill.h"
#include "sql/tables/migration/migration_statements.h"
#include "sql/tables/writes/own_schema_change.h"

namespace ptwop::tables {

class Migration {
 public:
  /// All must outlive this object.
  Migration(const View& view, OwnSchemaChange& schema, VersionChange& version,
            std::string weak_name)
      : view_(view),
        schema_(schema),
        version_(version),
        weak_name_(std::move(weak_name)),
        references_(view),
        flows_(schema, version),
        foreign_(view, schema, version, flows_),
        late_(view, schema, version),
        conversions_(view, schema, version, flows_, foreign_, late_),
        listed_(view, schema, version, flows_, late_),
        seeds_(view, schema, version, flows_, late_, listed_),
        backfill_(view, schema, weak_name_,
                  {flows_, foreign_, log_, references_, conversions_, seeds_, listed_}) {}

  /// Removes the rows that break NOT NULL or CHECK, because a rebuild would fail on them.
  Result<void> begin(sqlite3* connection);

  /// Call before each of the app's statements.
  void begin_statement(std::string_view sql, const json::Value* args);
  /// Call these before and after each statement other than CREATE, ALTER and DROP. The first
  /// returns the statement to run instead. `effects` is null if the statement has failed.
  std::string rewrite(sqlite3* connection, std::string_view sql);
  Result<void> end_statement(sqlite3* connection, std::string_view sql, const json::Value* args,
                             const sql::Effects* effects);
  /// Call if the statement has failed as `rewritten`, and then run it again as the result says.
  /// After Retry::replacing, the caller must undo the statement if has_displaced_own_row(), because
  /// SQLite would fail too. After Retry::unchecked, end_statement() puts converted values back.
  Result<Retry> begin_retry(sqlite3* connection, std::string_view sql, std::string_view rewritten,
                            const sql::Effects& effects);
  /// Whether the rewritten statement can replace a row of an old table by way of UNIQUE.
  bool may_replace_own_seed() const { return statement_.may_replace; }
  /// False for a repeated statement that has met other rows too, because it has succeeded
  /// elsewhere.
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
  /// Call with the result of VersionChange::observe().
  Result<void> note_steps(sqlite3* connection, const Steps& added);
  /// Call after CREATE, ALTER and DROP.
  Result<void> end_definition(sqlite3* connection, std::string_view sql,
                              const sql::Effects& effects);
  /// Call before a table is dropped.
  void note_drop(const std::string& name) {
    if (const Definition* const table = schema_.named(lower(name))) dropped_.insert(table->prefix);
  }
  /// The body of SQLite's pre-update hook.
  void note(sqlite3* connection, int action, const Definition& table, int64_t rowid);
  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    log_.truncate(savepoints_.apply(action, name, log_.size()));
  }

  /// Fails if the migration has done what other devices could not repeat.
  Result<void> check(sqlite3* connection);
  /// After check(), adds some operations, as Backfill::add_ops() does. A reader adds none, and gets
  /// them from the first writer that upgrades.
  Result<bool> add_ops(sqlite3* connection, OpBatch& batch, std::vector<std::string>& overwritten);

 private:
  Result<void> remove_violations(sqlite3* connection);
  Result<void> restore_not_null(sqlite3* connection);
  Result<bool> has_several_writers(const Definition& table) const;
  /// Returns the table to which the statement may add UNIQUE, by an index or a copy, or null.
  const Definition* indexed_table(std::string_view sql) const;
  /// Calls NameTracker for a statement that copies a table or a column.
  Result<void> track_copies(sqlite3* connection, std::string_view sql, const json::Value* args,
                            std::optional<CopyStatement> copy);
  void note_dropped_columns();
  bool is_own_row(const std::string& id) const;
  Result<void> check_key_change(const Definition& old);
  Result<void> check_defaults(sqlite3* connection, const Definition& table, const Definition& old);

  const View& view_;
  OwnSchemaChange& schema_;
  VersionChange& version_;
  const std::string weak_name_;
  SeedLog log_;
  sql::Savepoints savepoints_;
  SeedReferences references_;
  DataFlow flows_;
  ForeignValues foreign_;
  LateWrites late_;
  Conversions conversions_;
  ListedRows listed_;
  Seeds seeds_;
  Backfill backfill_;
  /// By prefix: how many of a table's rows must remain, and whether it may have changed.
  std::map<std::string, int64_t> rows_;
  std::set<std::string> written_, dropped_;
  std::set<std::string> unseen_;  ///< The ids of the rows that are hidden, or break a constraint.
  std::set<std::pair<std::string, std::string>> absent_;  ///< Old columns that it has lacked.
  /// The sources of plain copies. Unset once the migration has written rows in another way.
  std::optional<std::set<std::string>> plainly_copied_{std::in_place};
  bool is_muted_ = false;              ///< The running statement only moves old rows.
  std::optional<CopyStatement> copy_;  ///< Of the running statement.
  bool replaces_ = false;              ///< The running statement inserts into an old table.
  struct Statement {
    size_t seeds_before = 0;
    bool is_repeated = false;  ///< With Retry::replacing.
    bool ignores = false;      ///< See Insert.
    bool may_replace = false, has_displaced_own_row = false, has_displaced_other_row = false;
    /// The rows that it has deleted since it last inserted one, by the depth of triggers.
    std::map<int, std::vector<std::string>> deleted = {};
  } statement_;
};

}  // namespace ptwop::tables
