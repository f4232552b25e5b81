// Tells what a flow (data_flow.h) has found in its inputs: late writes, which no earlier run of its
// step has read, and writes of newer versions.
#pragma once
#include "sql/tables/migration/data_flow.h"

namespace ptwop::tables {

/// The writes in the inputs of some rows.
struct Findings {
  bool has_rows = false;
  Lateness lateness = Lateness::none;
  bool has_newer = false;  ///< A writer had run the flow's step.

  void add(const Findings& more) {
    has_rows |= more.has_rows;
    lateness = std::max(lateness, more.lateness);
    has_newer |= more.has_newer;
  }
};

class LateWrites {
 public:
  /// All must outlive this object, and so must the flows that it is given.
  LateWrites(const View& view, const OwnSchemaChange& schema, VersionChange& version)
      : state_(view.state()), schema_(schema), version_(version) {}

  Result<Findings> in_row(const RowWrites& row, const Flow& flow);
  /// Looks at all rows of the tables that the flow reads, except for those with these prefixes.
  Result<Findings> in_tables(const Flow& flow, const std::set<std::string>& skipped = {});

 private:
  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  std::map<std::pair<const Flow*, std::string>, Findings> tables_;  ///< A cache.
};

}  // namespace ptwop::tables
