// A background thread that reclaims the disk space of erased data while commits and reads continue.
#pragma once
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <thread>

#include "base/mutex.h"

namespace ptwop::store {

class Reclaimer {
 public:
  explicit Reclaimer(std::function<void()> reclaim) : reclaim_(std::move(reclaim)) {}

  /// Waits for the current run, if any, and joins the thread.
  void stop() {
    ask(Request::end);
    thread_.join();
  }

  /// Requests another run, after the pause that follows the previous one.
  void wake() { ask(Request::due); }
  void wake_at_once() { ask(Request::at_once); }

 private:
  /// After a run, pause this many times as long as the run took. Ranges erased during the pause are
  /// reclaimed together, which costs little more than reclaiming one of them.
  static constexpr int kPauseFactor = 10;
  static constexpr std::chrono::seconds kPauseMax{30};

  enum class Request : uint8_t { idle, due, at_once, end };

  void ask(Request request) {
    const MutexLock lock(mutex_);
    request_ = std::max(request_, request);
    wakes_.notify_one();
  }

  void run() {
    using Steady = std::chrono::steady_clock;
    MutexLock lock(mutex_);
    for (;;) {
      lock.wait(wakes_, [this]() PTWOP_REQUIRES(mutex_) { return request_ != Request::idle; });
      if (request_ == Request::end) return;
      request_ = Request::idle;
      lock.unlock();
      const auto began = Steady::now();
      reclaim_();
      const auto rest =
          std::min<Steady::duration>(kPauseFactor * (Steady::now() - began), kPauseMax);
      lock.lock();
      lock.wait_for(wakes_, rest,
                    [this]() PTWOP_REQUIRES(mutex_) { return request_ >= Request::at_once; });
    }
  }

  const std::function<void()> reclaim_;
  Mutex mutex_;
  std::condition_variable wakes_;
  Request request_ PTWOP_GUARDED_BY(mutex_) = Request::idle;
  std::thread thread_{[this] { run(); }};  ///< Declared last: it uses the other members.
};

}  // namespace ptwop::store
