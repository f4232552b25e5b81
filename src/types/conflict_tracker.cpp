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
  if (count_ > 0 && !PTWOP_MUTANT(revoked_conflict_stays)) due_.find(id)->second.undone.insert(op);
}

Result<void> ConflictTracker::update(State& state, const NodeSource& source,
                                     const ConflictContext& context) {
  for (const auto& [id, due] : std::exchange(due_, {})) {
    PTWOP_TRY(const auto stored, state.get(Space::index, conflicts_key(id)));
    PTWOP_TRY(const DocConflicts before, decode_conflicts(stored.value_or(Bytes())));
    DocConflicts known = before;
    std::erase_if(known.lost, [&undone = due.undone](const DocConflict& one) {
      return undone.contains(one.rank.id);
    });
    PTWOP_TRY(known, search_conflicts(state, source, context, id, due, std::move(known)));
    PTWOP_CHECK(store(state, id, before, std::move(known), context.purged_ms));
  }
  return {};
}

Result<void> ConflictTracker::expire(State& state, std::optional<std::string>& cursor,
                                     uint64_t cutoff_ms, const ConflictContext& context) {
  PTWOP_TRY(const ConflictPage page,
            conflicted_docs(state, {}, std::exchange(cursor, {}), limits::kPageMax));
  for (const auto& [id, before] : page) {
    PTWOP_TRY(const bool is_hidden, has_expired(state, id, context.now_ms));
    DocConflicts after = before;
    std::erase_if(after.lost,
                  [&](const DocConflict& one) { return is_hidden || one.learned_ms < cutoff_ms; });
    PTWOP_CHECK(store(state, id, before, std::move(after), context.purged_ms));
    cursor = id;
  }
  return {};
}

Result<void> ConflictTracker::erase(State& state, std::string_view id,
                                    const DocConflict& conflict) {
  PTWOP_TRY(const DocConflicts before, doc_conflicts(state, id));
  DocConflicts after = before;
  std::erase(after.lost, conflict);
  return store(state, id, before, std::move(after), 0);
}

Result<void> ConflictTracker::store(State& state, std::string_view id, const DocConflicts& before,
                                    DocConflicts after, uint64_t purged_ms) {
  if (PTWOP_MUTANT(purged_conflict_stays)) purged_ms = 0;
  std::erase_if(after.lost, [&](const DocConflict& one) { return one.lost_ms < purged_ms; });
  if (after.deleted_ms < purged_ms) after.deleted.clear();
  const auto write = [&state](BytesView key, Bytes row) {
    return row.empty() ? state.erase(Space::index, key)
                       : state.put(Space::index, key, std::move(row));
  };
  Bytes row = encode(after);
  if (row == encode(before)) return {};
  // Only damage can make the count too small.
  count_ += after.lost.size() - std::min<uint64_t>(count_, before.lost.size());
  PTWOP_CHECK(write(conflicts_key(id), std::move(row)));
  return write(kConflictPrefix, count_ ? be64(count_) : Bytes());
}

}  // namespace ptwop::types
