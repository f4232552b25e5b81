#include "store/reclaimer.h"

#include <algorithm>
#include <chrono>

namespace ptwop::store {
namespace {

/// Before more space is given back: so many times as long as it took. What was erased meanwhile
/// goes together, for little more than the first of it.
constexpr int kReclaimRests = 10;
constexpr std::chrono::seconds kReclaimRestMax{30};

}  // namespace

void Reclaimer::stop() {
  ask(Wish::end);
  thread_.join();
}

void Reclaimer::ask(Wish wish) {
  const std::lock_guard lock(mutex_);
  wish_ = std::max(wish_, wish);
  wakes_.notify_one();
}

void Reclaimer::run() {
  using Steady = std::chrono::steady_clock;
  std::unique_lock lock(mutex_);
  for (;;) {
    wakes_.wait(lock, [this] { return wish_ != Wish::idle; });
    if (wish_ == Wish::end) return;
    wish_ = Wish::idle;
    lock.unlock();
    const auto began = Steady::now();
    reclaim_();
    const auto rest =
        std::min<Steady::duration>(kReclaimRests * (Steady::now() - began), kReclaimRestMax);
    lock.lock();
    wakes_.wait_for(lock, rest, [this] { return wish_ >= Wish::at_once; });
  }
}

}  // namespace ptwop::store
