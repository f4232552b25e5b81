// The move of a reference (duplicates.h) is an ordinary write, so it can meet a user's concurrent
// edit. The user's edit must win, and the move is no loss. These functions repair such conflicts.
#pragma once
#include "sql/tables/documents/op_batch.h"
#include "types/doc_conflicts.h"

namespace ptwop::tables {

struct MoveRepairs {
  std::vector<std::string> kept;  ///< The markers of the conflicts to end.
  /// The values to write again, as a patch. Empty if there are none.
  Bytes restored;
  uint64_t upon = 0;
  bool empty() const { return kept.empty() && restored.empty(); }
};

Result<MoveRepairs> find_move_repairs(const types::StateReader& state, const std::string& id,
                                      const types::DocConflicts& conflicts);
Result<void> add_move_repairs(const types::StateReader& state, const std::string& id,
                              OpBatch& batch);

}  // namespace ptwop::tables
