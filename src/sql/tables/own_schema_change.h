// Follows a transaction's changes to the replica's own schema, and turns them into a new record.
#pragma once
#include "sql/sqlite/savepoints.h"
#include "sql/tables/schema_change.h"

namespace ptwop::tables {

class OwnSchemaChange final : public SchemaChange {
 public:
  /// Only a migration may rename or drop tables and columns, and write to journals.
  OwnSchemaChange(std::shared_ptr<const Schema> schema, bool is_migration)
      : SchemaChange(std::move(schema)), is_migration_(is_migration) {}

  Result<void> prepare(sqlite3* connection, std::string_view sql,
                       const std::string& dropped) override;
  Result<void> update(sqlite3* connection, std::string_view sql,
                      const std::string& dropped) override;
  Result<void> check_header_write() const override;
  Result<void> on_savepoint(sqlite3* connection, std::string_view action,
                            const std::string& name) override;
  Result<void> check_write(const sql::Effects& effects) const override;
  Result<void> finish(sqlite3* connection, OpBatch& batch) override;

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

  const bool is_migration_;
  std::shared_ptr<const NameTracker> names_;  ///< Null while they are those of the base.
  sql::Savepoints savepoints_;
  std::vector<std::shared_ptr<const NameTracker>> saved_names_;  ///< For each open savepoint.
  std::vector<SchemaObject> objects_;
  NamedTables tables_;
  TriedDefinitions tried_;
};

}  // namespace ptwop::tables
