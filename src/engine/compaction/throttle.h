// Limits the compaction work in one turn. The work grows with the writes, so that compaction keeps
// up with them, but a turn never spends long on it.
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
    began_ms_ = world_.now_ms();
    if (began_ms_ < due_ms_) return false;
    due_ms_ = began_ms_ + kPauseMs;
    budget_ = std::clamp(budget_, kIdleBudget, kBudgetMax);
    resting_ = false;
    return true;
  }
  /// Accounts for work on this many operations and bytes.
  void spend(size_t ops, size_t bytes) { budget_ -= cost_of(ops, bytes); }
  /// True if this turn may do more.
  bool has_budget() const {
    return budget_ > 0 && !world_.turn.broken && world_.now_ms() < began_ms_ + kWorkMsMax;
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
  static constexpr uint64_t kPauseMs = 10, kWorkMsMax = 50;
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
  uint64_t began_ms_ = 0, due_ms_ = 0;
  bool resting_ = true;
};

}  // namespace ptwop::engine
