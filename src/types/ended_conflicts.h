// Keeps the conflicts that a write has ended, because a fork or a revocation may undo that write.
// A replay could not find them again if compaction has erased their values. Rows of Space::index:
//   e, the escaped id, the OpId of that write → DocConflicts
// Like the rows of open conflicts, they differ between replicas.
#pragma once
#include <set>

#include "types/doc_conflicts.h"

namespace ptwop::types {

inline constexpr BytesView kEndedConflictPrefix = "e";

/// True for the keys of Space::index that belong to open or ended conflicts.
inline bool is_conflict_key(BytesView key) {
  return key.starts_with(kConflictPrefix) || key.starts_with(kEndedConflictPrefix);
}

/// Says which conflicts, open or ended, must be erased.
struct ConflictCutoffs {
  uint64_t purged_ms = 0;   ///< Those that a purge at this time covers.
  uint64_t learned_ms = 0;  ///< Those that this replica learned of earlier.
  uint64_t ended_ms = 0;    ///< Those that an earlier write has ended.

  void apply_to(DocConflicts& conflicts) const;
};

Result<bool> has_ended_conflicts(const StateReader& state);
/// Adds to the conflicts that the operation `by` has ended.
Result<void> add_ended_conflicts(State& state, std::string_view id, const OpId& by,
                                 DocConflicts ended, const ConflictCutoffs& cutoffs);
/// Moves the conflicts that the `undone` operations have ended into `open`. Drops the open and the
/// ended conflicts whose own value is undone.
Result<void> undo_conflicts(State& state, std::string_view id, const std::set<OpId>& undone,
                            DocConflicts& open);
/// Takes one page of rows from the key `cursor` on, and unsets it at the end. Returns true if it
/// has erased something.
Result<bool> expire_ended_conflicts(State& state, std::optional<Bytes>& cursor,
                                    const ConflictCutoffs& cutoffs);

}  // namespace ptwop::types
