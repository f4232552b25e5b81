#include "store/reclaimer.h"

#include <algorithm>
#include <chrono>

namespace ptwop::store {
namespace {

/// After a run, pause this many times as long as the run took. Ranges erased during the pause are
/// reclaimed together, which costs little more than reclaiming one of them.
constexpr int kPauseFactor = 10;
constexpr std::chrono::seconds kPauseMax{30};

}  // namespace

void Reclaimer::stop() {
  ask(Request::end);
  thread_.join();
}

void Reclaimer::ask(Request request) {
  const std::lock_guard lock(mutex_);
  request_ = std::max(request_, request);
  wakes_.notify_one();
}

void Reclaimer::run() {
  using Steady = std::chrono::steady_clock;
  std::unique_lock lock(mutex_);
  for (;;) {
    wakes_.wait(lock, [this] { return request_ != Request::idle; });
    if (request_ == Request::end) return;
    request_ = Request::idle;
    lock.unlock();
    const auto began = Steady::now();
    reclaim_();
    const auto rest = std::min<Steady::duration>(kPauseFactor * (Steady::now() - began), kPauseMax);
    lock.lock();
    wakes_.wait_for(lock, rest, [this] { return request_ >= Request::at_once; });
  }
}

}  // namespace ptwop::store
