// Collects the rows that a migration lists as doubtful (doubts.h). It only adds marks to them.
#pragma once
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/migration/late_writes.h"
#include "sql/tables/migration/rules.h"

namespace ptwop::tables {

class ListedRows {
 public:
  /// All must outlive this object.
  ListedRows(const View& view, VersionChange& version, const DataFlow& flows, LateWrites& late)
      : view_(view), version_(version), flows_(flows), late_(late) {}

  /// Call when the migration has computed another value than the stored one, which stays.
  Result<void> note_kept(const RowWrites& row, const Target& column, const Provenance& origin,
                         Standing standing);
  /// Call before it overwrites a value.
  Result<void> note_overwritten(const RowWrites& row, const Column& column,
                                const Provenance& origin);
  void add(const std::string& id, Reason reason, const std::string& member = {}) {
    marks_.try_emplace(id, reason, member);
  }

  bool empty() const { return marks_.empty(); }
  /// Call after the operations that create the rows.
  Result<void> add_ops(OpBatch& batch);

 private:
  const View& view_;
  VersionChange& version_;
  const DataFlow& flows_;
  LateWrites& late_;
  std::map<std::string, std::pair<Reason, std::string>> marks_;  ///< By id.
};

}  // namespace ptwop::tables
