// The choices in ptwop_conflicts that change no row of the transaction's pages. They become
// operations at its commit.
#pragma once
#include "sql/sqlite/savepoints.h"
#include "sql/tables/conflicts/conflicts.h"
#include "sql/tables/conflicts/duplicates.h"
#include "sql/tables/documents/row_writes.h"

namespace ptwop::tables {

class Resolutions {
 public:
  /// Takes a duplicate to merge, or an unconverted value to accept as it is.
  void add(const Conflict& conflict) { chosen_.push_back(conflict); }
  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    chosen_.resize(savepoints_.apply(action, name, chosen_.size()));
  }
  bool empty() const { return chosen_.empty(); }

  /// Call before the operations for the transaction's rows are added, which then prevail. `name` is
  /// a weak_name().
  Result<void> add_ops(const View& view, const Schema& schema, CellVersions& versions,
                       sqlite3* connection, const std::string& name, OpBatch& batch) const {
    Merges merges;
    for (const Conflict& conflict : chosen_) {
      if (conflict.kind == "unique") merges[conflict.id] = conflict.rival;
      if (conflict.kind != "unconverted") continue;
      PTWOP_TRY(const auto row, types::Document::row(view.state(), conflict.id));
      const Column& column = *schema.table_of(conflict.id)->column_named(conflict.column);
      const Bytes patch = ipld::CborWriter().map(1).key(column.member).raw(conflict.value).take();
      PTWOP_CHECK(batch.add({batch.patch_op(conflict.id, patch, row->upon())}));
    }
    return merges.empty() ? Result<void>()
                          : add_merge_ops(view, schema, versions, connection, merges, name, batch);
  }

 private:
  std::vector<Conflict> chosen_;
  sql::Savepoints savepoints_;
};

}  // namespace ptwop::tables
