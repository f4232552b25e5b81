// A migration's statements treat all rows alike, but merged rows hold values of other versions:
// some have been converted by a device that is ahead, and some have missed an earlier conversion.
// This class keeps the migration from deriving other values from those.
#pragma once
#include "sql/tables/migration/data_flow.h"

namespace ptwop::tables {

class ForeignValues {
 public:
  /// All must outlive this object.
  ForeignValues(const View& view, const OwnSchemaChange& schema, VersionChange& version,
                const DataFlow& flows)
      : state_(view.state()),
        schema_(schema),
        version_(version),
        flows_(flows),
        reached_(version.to()) {}

  /// Whether another device has run a step on the table that the migration has not completed.
  bool is_behind(const Definition& table) const;
  /// Call for each row of such a table that a statement updates.
  void note_update(std::string id) { updated_.insert(std::move(id)); }
  bool has_updated(const std::string& id) const { return all_updated_.contains(id); }
  /// Call after a statement has copied rows of the table, and may have computed values from them.
  void note_rewrite(const Definition& table) { rewritten_.insert(table.prefix); }

  /// These put back the values that have already had the running step, so that later statements
  /// see them converted once. The second takes the result of DataFlow::end_step(), and fails if the
  /// step has carried an unconverted value into another table.
  Result<void> end_statement(sqlite3* connection);
  Result<void> end_step(sqlite3* connection, const std::vector<Target>& targets);

  /// Whether the migration may have computed the column from a foreign value of the same row.
  Result<bool> has_foreign_input(const Definition& table, const Column& column,
                                 const RowWrites& row) const;

 private:
  Steps pending_steps(const ColumnId& column) const;
  Result<void> put_back(sqlite3* connection, const Definition& table, const RowWrites& row);
  Result<void> check_converted(const ColumnId& input, const Definition& target) const;

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  const DataFlow& flows_;
  Version reached_;
  std::set<std::string> updated_;      ///< By the running statement.
  std::set<std::string> all_updated_;  ///< By those that have ended.
  std::set<std::string> rewritten_;    ///< The prefixes, in the running step.
};

}  // namespace ptwop::tables
