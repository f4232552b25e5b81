// Answers that another thread brings while one that may block waits for them.
#pragma once
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "base/result.h"

namespace ptwop {

/// Who waits ends with the daemon.
inline Error ending() {
  return fail(Code::shutting_down, "The daemon is stopping. Retry after it restarts.");
}

/// So many answers on their way. Kept alive (shared) by those who bring them, since whoever waits
/// may give up.
template <class T>
class Answers {
 public:
  explicit Answers(size_t count) : answers_(count), left_(count) {}

  /// Each once, from any thread.
  void bring(size_t which, Result<T> answer) {
    const std::lock_guard lock(mutex_);
    answers_[which] = std::move(answer);
    if (--left_ == 0) all_here_.notify_one();
  }

  /// Waits until all are here; shutting_down if `is_ending` says so before. Once.
  Result<std::vector<std::optional<Result<T>>>> wait(const std::function<bool()>& is_ending) {
    std::unique_lock lock(mutex_);
    while (!all_here_.wait_for(lock, std::chrono::milliseconds(50), [this] { return left_ == 0; }))
      if (is_ending()) return ending();
    return std::move(answers_);
  }

 private:
  std::mutex mutex_;
  std::condition_variable all_here_;
  std::vector<std::optional<Result<T>>> answers_;
  size_t left_;
};

}  // namespace ptwop
