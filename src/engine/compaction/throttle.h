// Paces compaction and index builds. The work grows with the writes, so that it keeps up with them.
// The turn's budget limits how much of it one job does.
#pragma once
#include <algorithm>

#include "engine/channel/applier.h"

namespace ptwop::engine {

class Throttle {
 public:
  Throttle(const World& world, const Applier& applier) : world_(world), added_(applier.added()) {}

  /// Call once per turn while there is work. Returns true if this turn may do some.
  bool begin() {
    if (!resting_) budget_ += kCatchUp * cost_of(added_.ops, added_.bytes);
    const uint64_t now_ms = world_.now_ms();
    if (now_ms < due_ms_ || world_.budget.is_spent(world_.budget.share())) return false;
    due_ms_ = now_ms + kPauseMs;
    share_.reset();
    budget_ = std::clamp(budget_, kIdleBudget, kBudgetMax);
    resting_ = false;
    return true;
  }
  /// Accounts for work on this many operations and bytes.
  void spend(size_t ops, size_t bytes) {
    budget_ -= cost_of(ops, bytes);
    // It begins only now, so that each job makes progress however long its preparation takes.
    if (!share_) share_ = world_.budget.share(kShares);
  }
  /// True if this turn may do more.
  bool has_budget() const {
    return budget_ > 0 && !world_.turn.broken && !(share_ && world_.budget.is_spent(*share_));
  }
  /// There is nothing to do for this long.
  void rest(uint64_t ms) {
    budget_ = 0;
    resting_ = true;
    due_ms_ = world_.now_ms() + ms;
  }
  void wake() { due_ms_ = 0; }
  uint64_t due_ms() const { return due_ms_; }  ///< Monotonic time.

 private:
  static constexpr uint64_t kPauseMs = 10;
  static constexpr uint64_t kShares = 2;  ///< As many as a job has for writes.
  static constexpr int64_t kIdleBudget = 1'024, kBudgetMax = 32'768;
  /// Each write adds this many times its own cost to the budget.
  static constexpr int64_t kCatchUp = 4;
  static constexpr size_t kBytesPerOp = 256;

  static int64_t cost_of(size_t ops, size_t bytes) {
    return static_cast<int64_t>(ops + bytes / kBytesPerOp);
  }

  const World& world_;
  const Applier::Added& added_;
  int64_t budget_ = 0;  ///< In operations. Negative after a large node.
  uint64_t due_ms_ = 0;
  std::optional<Share> share_;
  bool resting_ = true;
};

}  // namespace ptwop::engine
