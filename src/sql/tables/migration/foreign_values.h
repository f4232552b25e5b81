// A migration's statements treat all rows alike, but merged rows hold values of other versions:
// some have been converted by a device that is ahead, and some have missed an earlier conversion.
// This class keeps the migration from deriving other values from those.
#pragma once
#include "sql/tables/versions/version_change.h"
#include "sql/tables/writes/own_schema_change.h"

namespace ptwop::tables {

class ForeignValues {
 public:
  /// All must outlive this object.
  ForeignValues(const View& view, const OwnSchemaChange& schema, VersionChange& version)
      : state_(view.state()), schema_(schema), version_(version), reached_(version.to()) {}

  /// Whether another device has run a step on the table that the migration has not completed.
  bool is_behind(const Definition& table) const;
  /// Call for each row of such a table that a statement updates.
  void note_update(std::string id) { updated_.insert(std::move(id)); }
  /// Call after a statement has copied rows of the table, and may have computed values from them.
  void note_rewrite(const Definition& table) { step_.rewritten.insert(table.prefix); }
  /// Call after each statement that has succeeded.
  void note_statement(std::string_view sql, const sql::Effects& effects);

  /// These put back the values that have already had the running step, so that later statements
  /// see them converted once. The second fails if the step has carried an unconverted value into
  /// another table.
  Result<void> end_statement(sqlite3* connection);
  Result<void> end_step(sqlite3* connection);

  /// Whether the migration may have computed the column from a foreign value of the same row.
  Result<bool> has_foreign_input(const Definition& table, const Column& column,
                                 const RowWrites& row) const;

 private:
  /// Columns that have conversions, each with those that were pending when it was read.
  using Inputs = std::map<ColumnId, Steps>;

  Steps pending_steps(const ColumnId& column) const;
  Inputs inputs_of(std::string_view sql) const;
  Result<void> put_back(sqlite3* connection, const Definition& table, const RowWrites& row);
  Result<void> check_converted(const ColumnId& input, const Definition& target) const;

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  Version reached_;
  std::set<std::string> updated_;  ///< By the running statement.
  struct OpenStep {
    Inputs selected;  ///< The app may have computed any later value from these.
    std::map<std::string, Inputs> written;  ///< By the table's name.
    std::set<std::string> rewritten;
  } step_;
  std::map<ColumnId, Inputs> inputs_;
};

}  // namespace ptwop::tables
