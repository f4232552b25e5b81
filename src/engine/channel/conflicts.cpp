#include "engine/channel/conflicts.h"

#include "engine/channel/applier.h"
#include "engine/lists/periods.h"

namespace ptwop::engine {

types::ConflictContext Conflicts::context() const {
  const auto saw_compaction = [this](const list::ClockMap& seen, const types::OpId& op) {
    return membership_->any_compaction(op.list, [&](const auto& one) {
      const auto control = seen.find(one.at.list);
      return one.op.number >= op.number && control != seen.end() &&
             control->second.number >= one.at.position.number;
    });
  };
  return {.now_ms = world_.trusted_ms(),
          .since_ms = core_.view->since_ms,
          .purged_ms = last_purge_ms(*membership_, world_.trusted_ms()),
          .marks_additions = core_.is_derived(),
          .saw_compaction = saw_compaction};
}

Result<void> Conflicts::load() {
  if (!core_.type() || !core_.type()->lists_conflicts()) return {};
  return tracker_.load(applier_.state());
}

uint64_t Conflicts::due_ms() const {
  if (tracker_.is_empty()) return UINT64_MAX;
  const bool has_purge = last_purge_ms(*membership_, world_.trusted_ms()) > purged_ms_;
  return cursor_ || has_purge ? 0 : next_sweep_ms_;
}

Result<void> Conflicts::advance() {
  if (turn_.broken) return {};
  if (tracker_.is_due()) {
    ChannelState state = applier_.state();
    PTWOP_CHECK(tracker_.update(state, *applier_.make_source(nullptr), context()));
  }
  if (tracker_.is_empty()) cursor_.reset();
  return due_ms() <= world_.now_ms() ? sweep() : Result<void>();
}

// An open conflict does not expire, unless the channel must keep no overwritten value at all.
Result<void> Conflicts::sweep() {
  constexpr uint64_t kConflictSweepMs = 3'600'000;
  const types::ConflictContext now = context();
  if (std::exchange(purged_ms_, now.purged_ms) < now.purged_ms) cursor_.reset();
  ChannelState state = applier_.state();
  const bool keeps_no_history = membership_->kept().history_ms == 0;
  const uint64_t cutoff_ms = due_boundary_ms(*membership_, now.now_ms);
  const types::ConflictCutoffs cutoffs{.purged_ms = now.purged_ms,
                                       .learned_ms = keeps_no_history ? cutoff_ms : 0,
                                       .ended_ms = cutoff_ms};
  PTWOP_TRY(const bool has_erased, tracker_.expire(state, cursor_, cutoffs, now.now_ms));
  has_erased_ |= has_erased;
  if (cursor_ && !tracker_.is_empty()) return {};
  next_sweep_ms_ = world_.now_ms() + kConflictSweepMs;
  if (std::exchange(has_erased_, false))
    for (const BytesView rows : {types::kConflictPrefix, types::kEndedConflictPrefix})
      world_.reclaim(Table::index, channel_prefix(core_.number).append(rows));
  return {};
}

}  // namespace ptwop::engine
