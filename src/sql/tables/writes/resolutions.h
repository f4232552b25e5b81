// The choices in ptwop_conflicts that change no row of the transaction's pages. They become
// operations at its commit.
#pragma once
#include <cassert>

#include "sql/sqlite/savepoints.h"
#include "sql/tables/conflicts/conflicts.h"
#include "sql/tables/conflicts/duplicates.h"
#include "sql/tables/versions/version_change.h"

namespace ptwop::tables {

class Resolutions {
 public:
  /// Takes a duplicate to merge, or an unconverted value, row or table to accept as it is.
  void add(const Conflict& conflict) { chosen_.push_back(conflict); }
  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    chosen_.resize(savepoints_.apply(action, name, chosen_.size()));
  }
  bool empty() const { return chosen_.empty(); }

  /// Call before the operations for the transaction's rows are added, which then prevail. `name` is
  /// a weak_name().
  Result<void> add_ops(const View& view, const Schema& schema, VersionChange& version,
                       sqlite3* connection, const std::string& name, OpBatch& batch) const {
    Merges merges;
    for (const Conflict& conflict : chosen_) {
      if (conflict.kind == "unique") merges[conflict.id] = conflict.rival;
      if (conflict.whole_table)
        PTWOP_CHECK(accept(view, version.log(), *conflict.whole_table, batch));
      else if (conflict.kind == "unconverted")
        PTWOP_CHECK(accept(view, schema, version.doubts(), conflict, batch));
    }
    if (merges.empty()) return {};
    return add_merge_ops(view, schema, version.cells(), connection, merges, name, batch);
  }

 private:
  static Result<void> accept(const View& view, const VersionLog& log, const StepTable& table,
                             OpBatch& batch) {
    std::set<RunId> runs;
    for (const Run* const run : log.runs_of(table.first)) runs.insert(run->id);
    PTWOP_TRY(ListPositions writes, list_positions(view));
    return batch.add({log.listed_tables().accepting_op(table, std::move(runs), std::move(writes))});
  }
  /// A value that has missed a conversion is written again, which gives it this device's version.
  static Result<void> accept(const View& view, const Schema& schema, Doubts& doubts,
                             const Conflict& conflict, OpBatch& batch) {
    PTWOP_TRY(const auto row, RowWrites::read(view.state(), conflict.id));
    assert(row);  // The conflict was found in the same view.
    PTWOP_TRY(Bytes patch, doubts.accepting_patch(*row));
    if (!conflict.is_doubt) {
      const Column& column = *schema.table_of(conflict.id)->column_named(conflict.column);
      patch = types::apply_paths(patch, {{types::member_path({}, column.member), conflict.value}});
    }
    return batch.add({batch.patch_op(conflict.id, patch, row->stored.upon())});
  }

  std::vector<Conflict> chosen_;
  sql::Savepoints savepoints_;
};

}  // namespace ptwop::tables
