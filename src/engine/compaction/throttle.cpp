#include "engine/compaction/throttle.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr uint64_t kPauseMs = 10, kWorkMsMax = 50;
constexpr int64_t kIdleBudget = 1'024, kBudgetMax = 32'768;
/// Each write adds this many times its own cost to the budget.
constexpr int64_t kCatchUp = 4;
constexpr size_t kBytesPerOp = 256;

int64_t cost_of(size_t ops, size_t bytes) {
  return static_cast<int64_t>(ops + bytes / kBytesPerOp);
}

}  // namespace

bool Throttle::begin() {
  if (!resting_) budget_ += kCatchUp * cost_of(added_.ops, added_.bytes);
  began_ms_ = world_.now_ms();
  if (began_ms_ < due_ms_) return false;
  due_ms_ = began_ms_ + kPauseMs;
  budget_ = std::clamp(budget_, kIdleBudget, kBudgetMax);
  resting_ = false;
  return true;
}

void Throttle::spend(size_t ops, size_t bytes) { budget_ -= cost_of(ops, bytes); }

bool Throttle::has_budget() const {
  return budget_ > 0 && !world_.turn.broken && world_.now_ms() < began_ms_ + kWorkMsMax;
}

void Throttle::rest(uint64_t ms) {
  budget_ = 0;
  resting_ = true;
  due_ms_ = world_.now_ms() + ms;
}

}  // namespace ptwop::engine
