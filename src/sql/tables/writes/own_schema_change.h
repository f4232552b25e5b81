// Follows a transaction's changes to the replica's own schema, and turns them into a new record.
#pragma once
#include "sql/sqlite/rights.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/writes/full_text_writes.h"
#include "sql/tables/writes/schema_change.h"

namespace ptwop::tables {

class OwnSchemaChange final : public SchemaChange {
 public:
  /// Only a migration may rename or drop tables and columns, or both change rows and record a
  /// version.
  OwnSchemaChange(std::shared_ptr<const Schema> schema, bool is_migration)
      : SchemaChange(std::move(schema)), is_migration_(is_migration) {}

  Result<void> prepare(sqlite3* connection, std::string_view sql,
                       const std::string& dropped) override;
  Result<void> update(sqlite3* connection, std::string_view sql,
                      const std::string& dropped) override;
  Result<void> on_savepoint(sqlite3* connection, std::string_view action,
                            const std::string& name) override;
  Result<void> finish(sqlite3* connection, OpBatch& batch) override;

  /// Call after any statement that the others do not cover. `changes_rows` tells whether the
  /// transaction has changed a replicated row so far, and `is_like_exact` is case_sensitive_like.
  /// Returns true if the caller must then call read_settings(). If it fails, the caller must roll
  /// the transaction back.
  Result<bool> note_write(std::string_view sql, const sql::Effects& effects, bool changes_rows,
                          bool is_like_exact);
  /// Makes the record follow a write to a journal, the header, sqlite_sequence or FTS5's settings.
  Result<void> read_settings(sqlite3* connection);
  const std::vector<FullText>& full_texts() const {
    return names_ ? full_texts_ : base().own->full_texts;
  }
  FullTextWrites& full_text_writes() { return full_text_writes_; }
  MigrationHistory& history() { return history_; }
  const Journals& journals() const { return history_.journals; }

  /// Changes the names, and describes the database's tables again.
  Result<void> edit(
      sqlite3* connection, const std::function<void(NameTracker&)>& change = [](NameTracker&) {});
  /// These require a call of edit().
  const NameTracker& names() const { return *names_; }
  const NamedTables& tables() const { return tables_; }

 private:
  /// True for the lower-case name of a table or view of the schema, or a shadow table of FTS5.
  bool has_object(const std::string& name) const;
  Result<void> check_objects(std::vector<SchemaObject>& objects) const;
  Result<void> check_ordinary_write(const sql::Effects& effects) const;

  const bool is_migration_;
  bool has_written_version_ = false;
  bool has_written_sequence_ = false;  ///< In the last statement.
  FullTextWrites full_text_writes_;
  MigrationHistory history_ = base().own->history;
  std::shared_ptr<const NameTracker> names_;  ///< Null while they are those of the base.
  sql::Savepoints savepoints_;
  std::vector<std::shared_ptr<const NameTracker>> saved_names_;  ///< For each open savepoint.
  std::vector<SchemaObject> objects_;
  NamedTables tables_;
  std::vector<FullText> full_texts_;
  TriedDefinitions tried_;
};

}  // namespace ptwop::tables
