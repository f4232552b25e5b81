// Prepares a `tables` channel for a purge. A purge erases only what a write has replaced. Two kinds
// of removed value are still part of their documents: weak values that have lost, and the values in
// dropped columns and tables.
#pragma once
#include <set>

#include "sql/tables/documents/op_batch.h"
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

class PurgeScan {
 public:
  /// Without `replaces_dropped`, it only finds the dropped columns and tables that have values.
  explicit PurgeScan(bool replaces_dropped) : replaces_dropped_(replaces_dropped) {}

  /// Scans the next rows, and adds the writes that replace their removed values.
  Result<void> advance(const View& view, OpBatch& batch);
  bool is_done() const { return !from_; }
  /// Those that had values, as "table" or "table.column".
  const std::set<std::string>& dropped() const { return dropped_; }

 private:
  Result<void> scan_row(const Schema& schema, std::string_view id, const types::DocRow& row,
                        BytesView object, OpBatch& batch);

  const bool replaces_dropped_;
  std::optional<Bytes> from_ = Bytes(1, kSchemaId + 1);
  std::set<std::string> dropped_;
};

}  // namespace ptwop::tables
