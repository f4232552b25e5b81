// A ForEach that shares the calls between the calling thread and one thread for each other core.
#pragma once
#include <algorithm>
#include <atomic>
#include <deque>
#include <latch>
#include <memory>

#include "app/worker.h"
#include "base/for_each.h"

namespace ptwop::app {

class ParallelLoop {
 public:
  explicit ParallelLoop(unsigned cores = std::thread::hardware_concurrency()) {
    while (helpers_.size() + 1 < std::min(cores, kCoresMax))
      helpers_.emplace_back("ptwop-verify", nullptr);
  }

  /// The caller never waits for a thread to become free: it makes the remaining calls itself.
  void operator()(size_t count, const IndexedWork& work) {
    if (count < 2) return for_each_in_order(count, work);
    const auto loop = std::make_shared<Loop>(count, work);
    for (size_t helper = 0; helper < std::min(count - 1, helpers_.size()); ++helper)
      helpers_[helper].run([loop] { loop->take_part(); });
    loop->take_part();
    loop->wait();
  }

 private:
  static constexpr unsigned kCoresMax = 8;

  /// A helper that starts late finds no index left, and so never uses `work` after it is gone.
  struct Loop {
    Loop(size_t count, const IndexedWork& work)
        : count_(count), work_(work), unfinished_(static_cast<ptrdiff_t>(count)) {}

    void take_part() {
      for (size_t index = next_++; index < count_; index = next_++) {
        work_(index);
        unfinished_.count_down();
      }
    }
    void wait() const { unfinished_.wait(); }

   private:
    const size_t count_;
    const IndexedWork& work_;
    std::atomic<size_t> next_ = 0;
    std::latch unfinished_;
  };

  std::deque<Worker> helpers_;
};

}  // namespace ptwop::app
