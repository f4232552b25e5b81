// The schema that a local transaction sees, and the operations for its changes to it.
#pragma once
#include "sql/tables/schema.h"

namespace ptwop::tables {

/// The error for dropping or renaming.
Error cannot_merge();

class SchemaChange {
 public:
  /// `base` is the schema of the database on which the transaction begins.
  explicit SchemaChange(std::shared_ptr<const Schema> base) : base_(std::move(base)) { index(); }

  /// Call before each statement that may change the schema.
  Result<void> remember(sqlite3* connection);
  /// Call after such a statement, with the table that it has dropped, which must have been empty.
  /// If it fails, the change cannot merge, and the caller must undo it.
  Result<void> update(sqlite3* connection, const std::string& dropped);
  /// Call after ROLLBACK TO.
  Result<void> roll_back(sqlite3* connection);

  /// These return null if there is no such table.
  const Definition* named(const std::string& lower_case_name) const;
  const Definition* table_of(std::string_view id) const;

  /// Empty if the schema is the original one.
  const std::vector<Bytes>& ops() const { return ops_; }

 private:
  using Objects = std::map<std::string, SchemaObject>;  ///< By name in lower case.
  /// Makes `objects` the current ones, and derives the operations.
  Result<void> adopt(sqlite3* connection, Objects objects);
  void index();

  const std::shared_ptr<const Schema> base_;
  std::optional<Objects> original_;
  Objects current_;
  std::map<std::string, Definition> described_;  ///< A cache, by SQL text.
  std::map<std::string, const Definition*> by_name_;
  std::map<std::string, const Definition*, std::less<>> changed_;  ///< By prefix. Null if dropped.
  std::vector<Bytes> ops_;
};

}  // namespace ptwop::tables
