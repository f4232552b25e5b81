#include "types/conflict_tracker.h"

#include "base/limits.h"
#include "base/mutant.h"
#include "types/document.h"

namespace ptwop::types {

Result<void> ConflictTracker::note_applied(const StateReader& state, std::string_view id,
                                           const Rank& rank) {
  if (count_ == 0) return {};
  if (!due_.contains(id)) {
    PTWOP_TRY(const auto stored, state.get(Space::index, conflicts_key(id)));
    if (!stored) return {};
    note_concurrent(id, rank);
  }
  due_.find(id)->second.applied.insert(rank.id);
  return {};
}

void ConflictTracker::note_concurrent(std::string_view id, const Rank& rank) {
  Rank& from = due_.try_emplace(std::string(id), PendingSearch{rank}).first->second.from;
  from = std::min(from, rank);
}

void ConflictTracker::note_undone(std::string_view id, const OpId& op) {
  note_concurrent(id, {});
  if (!is_empty() && !PTWOP_MUTANT(revoked_conflict_stays)) due_.find(id)->second.undone.insert(op);
}

Result<void> ConflictTracker::update(State& state, const NodeSource& source,
                                     const ConflictContext& context) {
  const ConflictCutoffs cutoffs{PTWOP_MUTANT(purged_conflict_stays) ? 0 : context.purged_ms};
  for (const auto& [id, due] : std::exchange(due_, {})) {
    PTWOP_TRY(const auto stored, state.get(Space::index, conflicts_key(id)));
    PTWOP_TRY(const DocConflicts before, decode_conflicts(stored.value_or(Bytes())));
    DocConflicts known = before;
    if (!due.undone.empty()) PTWOP_CHECK(undo_conflicts(state, id, due.undone, known));
    PTWOP_TRY(FoundConflicts found, search_conflicts(state, source, context, id, due, known));
    for (auto& [by, lost] : found.ended) {
      DocConflicts ended{std::move(lost), known.deleted, known.deleted_ms};
      PTWOP_CHECK(add_ended_conflicts(state, id, by, std::move(ended), cutoffs));
      has_ended_ = true;
    }
    cutoffs.apply_to(found.open);
    PTWOP_CHECK(store(state, id, before, found.open));
  }
  return {};
}

Result<bool> ConflictTracker::expire(State& state, std::optional<Bytes>& cursor,
                                     ConflictCutoffs cutoffs, uint64_t now_ms) {
  if (PTWOP_MUTANT(purged_conflict_stays)) cutoffs.purged_ms = 0;
  if (!cursor || cursor->starts_with(kConflictPrefix)) {
    const BytesView last = cursor ? BytesView(*cursor).substr(kConflictPrefix.size()) : "";
    PTWOP_TRY(const ConflictPage page,
              conflicted_docs(state, {}, std::string(last), limits::kPageMax));
    const uint64_t count_before = count_;
    for (const auto& [id, before] : page) {
      PTWOP_TRY(const bool is_hidden, has_expired(state, id, now_ms));
      DocConflicts after = is_hidden ? DocConflicts() : before;
      cutoffs.apply_to(after);
      PTWOP_CHECK(store(state, id, before, after));
      cursor = conflicts_key(id);
    }
    if (!page.empty()) return count_ < count_before;
    cursor.reset();
  }
  PTWOP_TRY(const bool has_erased, expire_ended_conflicts(state, cursor, cutoffs));
  PTWOP_TRY(has_ended_, has_ended_conflicts(state));
  return has_erased;
}

Result<void> ConflictTracker::erase(State& state, std::string_view id,
                                    const DocConflict& conflict) {
  PTWOP_TRY(const DocConflicts before, doc_conflicts(state, id));
  DocConflicts after = before;
  std::erase(after.lost, conflict);
  return store(state, id, before, after);
}

Result<void> ConflictTracker::store(State& state, std::string_view id, const DocConflicts& before,
                                    const DocConflicts& after) {
  Bytes row = encode(after);
  if (row == encode(before)) return {};
  // Only damage can make the count too small.
  count_ += after.lost.size() - std::min<uint64_t>(count_, before.lost.size());
  PTWOP_CHECK(write_conflict_row(state, conflicts_key(id), std::move(row)));
  return write_conflict_row(state, kConflictPrefix, count_ ? be64(count_) : Bytes());
}

}  // namespace ptwop::types
