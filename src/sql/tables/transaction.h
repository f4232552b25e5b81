// Runs a client's transaction on a derived database, and turns it into operations.
#pragma once
#include "sql/sqlite/connection.h"
#include "sql/sqlite/free_memory.h"
#include "sql/tables/conflicts/conflicts_table.h"
#include "sql/tables/migration/migration.h"
#include "sql/tables/versions/app_behind.h"
#include "sql/tables/writes/key_generator.h"
#include "sql/tables/writes/resolutions.h"
#include "sql/tables/writes/row_changes.h"

namespace ptwop::tables {

/// Runs one transaction at a time. Not thread-safe.
class Transaction {
 public:
  /// `capacity` needs a `range_pages` of 0.
  Transaction(const Clock& clock, Entropy& entropy, sql::Capacity capacity);

  struct Options {
    bool splits = false;          ///< Other replicas may see the transaction in parts.
    bool is_migration = false;    ///< Only with `schema=own`.
    bool skips_triggers = false;  ///< Only for a transaction that changes no schema.
    Steps file_version = {};      ///< Of the file that it imports, with `schema=own`.
  };
  /// `view` must be current.
  Result<void> begin(std::shared_ptr<const View> view, const Options& options,
                     const sql::Bounds& bounds);
  /// Like sql::Connection::run. It also refuses statements whose effect cannot be replicated.
  Result<void> run(std::string_view sql, const json::Value* args, const sql::Bounds& bounds,
                   std::string& out);
  /// Ends the transaction. The engine refuses the result with other_version if another member has
  /// changed one of its rows since `begin`: it would overwrite a value that it has not read.
  /// The caller must keep the view until the engine has responded.
  ///
  /// A large migration stays open instead. The caller must store the result, and call this again.
  Result<engine::RowCommit> commit(const sql::Bounds& bounds);
  void rollback();
  /// Makes the next transaction generate the keys of the last one, which the engine has refused.
  /// A client that replays it may already have used them in later statements.
  void repeat_keys() { keys_.repeat(); }

  /// For the client's session. Statements must go through run().
  sql::Connection& connection() { return connection_; }

 private:
  /// The state of the open transaction.
  struct Open {
    Open(std::shared_ptr<const View> its_view, std::unique_ptr<SchemaChange> its_schema,
         bool splits, std::unique_ptr<VersionChange> its_version = nullptr,
         std::string its_weak_name = {})
        : view(std::move(its_view)),
          schema(std::move(its_schema)),
          version(std::move(its_version)),
          weak_name(std::move(its_weak_name)),
          batch(splits),
          rows(*view, *schema, batch, version.get(), weak_name) {}
    const std::shared_ptr<const View> view;
    const std::unique_ptr<SchemaChange> schema;
    OwnSchemaChange* own = nullptr;                ///< `schema`, with `schema=own`.
    const std::unique_ptr<VersionChange> version;  ///< Set with `schema=own`.
    const std::string weak_name;
    OpBatch batch;
    RowChanges rows;  ///< Unused in a migration.
    Resolutions resolutions;
    std::optional<Migration> migration;
    ChangedTables refused;                         ///< None in a migration.
    bool is_checked = false;                       ///< The migration has begun to commit.
    std::string last_sql, rewritten;               ///< A cache for with_generated_keys()...
    std::optional<RowChanges::Assigned> assigned;  ///< ...and the columns that it sets.
  };

  Result<void> set_up(sqlite3* handle);
  /// The body of SQLite's pre-update hook.
  void note_row(sqlite3* handle, int action, const char* name, int64_t old_rowid,
                int64_t new_rowid);
  void on_savepoint(std::string_view action, const std::string& name);
  /// Undoes `work` if it fails.
  Result<void> atomically(const sql::Bounds& bounds, const std::function<Result<void>()>& work);
  Result<void> resolve(const sql::Bounds& bounds);
  Result<void> define(std::string_view sql, const json::Value* args, const sql::Bounds& bounds,
                      std::string& out);
  Result<void> manipulate(std::string_view sql, const json::Value* args, const sql::Bounds& bounds,
                          std::string& out);
  /// Call after each statement of manipulate() and migrate() that has succeeded.
  Result<void> end_statement(std::string_view sql, const sql::Bounds& bounds);
  Result<void> observe_version(sqlite3* handle);
  Result<engine::RowCommit> commit_rows(const sql::Bounds& bounds);
  Result<std::optional<engine::PageUpdate>> update_from(const sql::Changes& changes);

  // The rest is for migrations, and is defined in transaction_migration.cpp.
  Result<void> migrate(std::string_view sql, const json::Value* args, const sql::Bounds& bounds,
                       std::string& out);
  /// Runs `rewritten` for the client's `sql`. See Migration::begin_retry().
  Result<void> run_tolerantly(std::string_view sql, std::string_view rewritten,
                              const json::Value* args, const sql::Bounds& bounds, std::string& out);
  Result<void> run_unchecked(std::string_view sql, const json::Value* args,
                             const sql::Bounds& bounds, std::string& out);
  /// Undoes the statement, and fails with `otherwise`, if Migration::has_displaced_own_row().
  Result<void> run_sparing_own_rows(std::string_view sql, const json::Value* args,
                                    const sql::Bounds& bounds, const Error& otherwise,
                                    std::string& out);
  Result<engine::RowCommit> commit_migration(const sql::Bounds& bounds);

  const Clock& clock_;
  Entropy& entropy_;
  KeyGenerator keys_;
  std::optional<Open> open_;
  ConflictChoices choices_;
  sql::RowMemory row_memory_;
  Result<void> has_memory_;  ///< An error has interrupted the running statement.
  sql::Connection connection_;
  uint64_t cached_version_ = 0;  ///< Of the pages in SQLite's cache, or 0.
};

}  // namespace ptwop::tables
