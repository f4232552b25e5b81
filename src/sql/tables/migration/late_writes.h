// Tells what a flow (data_flow.h) has found in its inputs: late writes, which no earlier run of its
// step has read, and writes of other versions.
#pragma once
#include "sql/tables/migration/data_flow.h"
#include "sql/tables/schema/constraints.h"

namespace ptwop::tables {

/// The writes in the inputs of some rows.
struct Findings {
  bool has_rows = false;
  Lateness lateness = Lateness::none;
  bool has_newer = false;  ///< A writer had run the flow's step.
  /// A value is not the one that a single database would have had at that step, or a later version
  /// has deleted the row.
  bool has_foreign = false;

  void add(const Findings& more);
};

/// The ids of the rows from before the migration that a row refers to, by prefix. A table to which
/// it has only NULL references has none.
using Parents = std::map<std::string, std::set<std::string>>;

class LateWrites {
 public:
  /// All must outlive this object, and so must the flows that it is given.
  LateWrites(const View& view, const OwnSchemaChange& schema, VersionChange& version)
      : state_(view.state()), schema_(schema), version_(version) {}

  /// Adds those of a row of `table`, which may be its definition before or after the migration.
  void add_parents(const Definition& table, const Cells& row, Parents& parents);

  Result<Findings> in_row(const RowWrites& row, const Flow& flow);
  /// The same for a row that may be missing.
  Result<Findings> in_row(const std::string& id, const Flow& flow);
  /// Looks at those of `parents` whose table the flow reads.
  Result<Findings> in_parents(const Parents& parents, const Flow& flow);
  /// Looks at the rows that a seed may stem from: its parents, and those that have its key.
  Result<Findings> in_sources(const Definition& table, const std::string& id, const Cells& seed,
                              const Flow& flow);
  /// Looks at all rows of the tables that the flow reads, except at those for which `skips` holds.
  Result<Findings> in_tables(const Flow& flow,
                             const std::function<bool(const std::string& prefix)>& skips = nullptr);
  /// Whether the flow may have carried a foreign value from another table into a row of `prefix`.
  /// Without `parents`, it may be any row.
  Result<bool> has_foreign_source(const Flow& flow, const std::string& prefix,
                                  const Parents& parents = {});

 private:
  Findings in_write(const Provenance& origin, const std::string& cell, const Flow& flow);
  Result<Findings> in_table(const std::string& prefix, const Flow& flow);
  /// Whether a migration that this device has not run has deleted the row.
  Result<bool> is_deleted_ahead(const types::DocRow& row);

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  // Caches:
  std::map<const Definition*, std::vector<Reference>> references_;
  std::map<std::pair<const Flow*, std::string>, Findings> tables_;
};

}  // namespace ptwop::tables
