// A timer with exponential backoff and jitter.
#pragma once
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <random>
#include <utility>

#include "base/steady_clock.h"

namespace ptwop::kubo {

/// One thing to do later; on the loop's thread. Nothing runs after it is destroyed.
class Retry {
 public:
  Retry(boost::asio::io_context& loop, uint64_t ms_min, uint64_t ms_max)
      : timer_(loop), ms_min_(ms_min), ms_max_(ms_max), next_ms_(ms_min) {}

  /// Runs `what` after the next pause, each twice as long as the one before, less up to half of it
  /// by chance, so that many who lost Kubo at once do not come back at once. Replaces what was to
  /// run.
  void again(std::function<void()> what) {
    static thread_local std::minstd_rand chance{std::random_device{}()};
    const uint64_t pause_ms = std::uniform_int_distribution(next_ms_ / 2, next_ms_)(chance);
    next_ms_ = std::min(next_ms_ * 2, ms_max_);
    after(pause_ms, std::move(what));
  }
  void after(uint64_t ms, std::function<void()> what) {
    timer_.expires_after(std::chrono::milliseconds(ms));
    timer_.async_wait(
        [what = std::move(what), weak = std::weak_ptr(turn_), turn = ++*turn_](auto error) {
          const auto alive = weak.lock();
          if (!error && alive && *alive == turn) what();
        });
  }
  void cancel() {
    ++*turn_;
    timer_.cancel();
  }
  /// The next pause is the shortest again.
  void reset() { next_ms_ = ms_min_; }

 private:
  boost::asio::steady_timer timer_;
  uint64_t ms_min_, ms_max_, next_ms_;
  /// Tells a handler that was already queued when it was replaced.
  std::shared_ptr<uint64_t> turn_ = std::make_shared<uint64_t>(0);
};

}  // namespace ptwop::kubo
