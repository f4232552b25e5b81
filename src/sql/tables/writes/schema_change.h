// The schema that a local transaction sees, and its changes to it.
#pragma once
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/schema/generated_keys.h"
#include "sql/tables/schema/row.h"
#include "sql/tables/schema/schema.h"

namespace ptwop::tables {

class SchemaChange {
 public:
  /// `base` is the schema of the database on which the transaction begins.
  explicit SchemaChange(std::shared_ptr<const Schema> base) : base_(std::move(base)) { use({}); }
  virtual ~SchemaChange() = default;

  /// Call these before and after each CREATE, ALTER and DROP, with the table that it drops. If one
  /// fails, the change cannot merge, and the caller must undo it.
  virtual Result<void> prepare(sqlite3* connection, std::string_view sql,
                               const std::string& dropped) = 0;
  virtual Result<void> update(sqlite3* connection, std::string_view sql,
                              const std::string& dropped) = 0;
  /// Call before a PRAGMA that writes to the database's header.
  virtual Result<void> check_header_write() const { return {}; }
  /// Call after SAVEPOINT, RELEASE and ROLLBACK TO. If it fails, the caller must roll the
  /// transaction back. See sql::Savepoints::apply().
  virtual Result<void> on_savepoint(sqlite3* connection, std::string_view action,
                                    const std::string& name) = 0;
  /// Adds the changes to the commit.
  virtual Result<void> finish(sqlite3* connection, OpBatch& batch) = 0;

  const Schema& base() const { return *base_; }
  /// May also be true if the tables are as they were.
  bool has_changed() const { return !changed_.empty(); }
  /// These return null if there is no such table.
  const Definition* named(const std::string& lower_case_name) const {
    return value_at(by_name_, lower_case_name);
  }
  const Definition* table_of(std::string_view id) const {
    const auto found = changed_.find(prefix_of(id));
    return found == changed_.end() ? base_->table_of(id) : found->second;
  }
  FindTable finder() const { return std::bind_front(&SchemaChange::named, this); }

 protected:
  using Changed = std::map<std::string, const Definition*, std::less<>>;  ///< Null if dropped.
  /// Sets the tables that differ from the base, by prefix.
  void use(Changed changed) {
    changed_ = std::move(changed);
    by_name_.clear();
    for (const auto& [prefix, table] : base_->tables)
      if (!changed_.contains(prefix)) by_name_[lower(table.name())] = &table;
    for (const auto& [prefix, table] : changed_)
      if (table) by_name_[lower(table->name())] = table;
  }

 private:
  const std::shared_ptr<const Schema> base_;
  std::map<std::string, const Definition*> by_name_;
  Changed changed_;
};

/// Begins a change to a schema that all members share.
std::unique_ptr<SchemaChange> shared_schema_change(std::shared_ptr<const Schema> base);

}  // namespace ptwop::tables
