// Keeps the stored conflicts of one channel (doc_conflicts.h) in step with its documents. Applying
// an operation only notes the document; `update` then reads the affected part of its history.
#pragma once
#include <map>

#include "types/conflict_search.h"
#include "types/ended_conflicts.h"

namespace ptwop::types {

class ConflictTracker {
 public:
  Result<void> load(const StateReader& state) {
    PTWOP_TRY(count_, count_conflicts(state));
    PTWOP_TRY(has_ended_, has_ended_conflicts(state));
    return {};
  }
  uint64_t count() const { return count_; }
  /// True if no conflict is stored, neither open nor ended.
  bool is_empty() const { return count_ == 0 && !has_ended_; }

  /// Call when the operation at `rank` is applied. It may end a conflict.
  Result<void> note_applied(const StateReader& state, std::string_view id, const Rank& rank);
  /// Call if the operations from `rank` on may be concurrent.
  void note_concurrent(std::string_view id, const Rank& rank);
  /// Call when a fork or a revocation undoes an operation, but not when compaction erases it.
  void note_undone(std::string_view id, const OpId& op);
  bool is_due() const { return !due_.empty(); }
  /// Call before the commit, and before compaction. No document may await its rebuild.
  Result<void> update(State& state, const NodeSource& source, const ConflictContext& context);

  /// Erases the conflicts that the `cutoffs` cover, and the open ones whose document has expired.
  /// Takes one page at the key `cursor`, which is unset again at the end. Returns true if it has
  /// erased something.
  Result<bool> expire(State& state, std::optional<Bytes>& cursor, ConflictCutoffs cutoffs,
                      uint64_t now_ms);
  Result<void> erase(State& state, std::string_view id, const DocConflict& conflict);

 private:
  Result<void> store(State& state, std::string_view id, const DocConflicts& before,
                     const DocConflicts& after);

  std::map<std::string, PendingSearch, std::less<>> due_;
  uint64_t count_ = 0;
  bool has_ended_ = false;  ///< May stay true until `expire` reaches its end.
};

}  // namespace ptwop::types
