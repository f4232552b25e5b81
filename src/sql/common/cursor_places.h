// Lets more queries stream their results than the daemon can keep suspended, by making them take
// turns. A cursor that has a place is never closed to make room for another.
#pragma once
#include <array>
#include <deque>

#include "base/mutex.h"
#include "sql/common/task.h"

namespace ptwop::sqldb {

/// Thread-safe. Each kind of CursorOwner has its own places.
class CursorPlaces {
 public:
  /// Receives a place, or null if the wait is over without one.
  using Resume = std::function<void(CursorPlace)>;

  explicit CursorPlaces(const SqlPorts& ports) : ports_(ports) {}

  /// Returns null if all places are taken, or if other queries are waiting for one.
  CursorPlace try_take(CursorOwner::Kind kind);
  /// Calls `resume` later, on an unspecified thread. `task` waits only while the queue advances,
  /// so nested or abandoned cursors cannot block it. It keeps half of its time for running.
  void wait(const SqlTask& task, Resume resume);

 private:
  struct Waiter {
    uint64_t patience_ms = 0, until_ms = 0;
    std::function<bool()> abandoned;
    Resume resume;
  };
  struct Queue {
    /// Each place holds one copy, so places need no call to be released.
    std::shared_ptr<const int> counter = std::make_shared<const int>();
    uint64_t advanced_ms = 0;  ///< When the latest place was taken.
    std::deque<Waiter> waiters;
  };

  CursorPlace take_from(Queue& queue) PTWOP_REQUIRES(mutex_);
  void poll();

  const SqlPorts& ports_;
  Mutex mutex_;
  std::array<Queue, CursorOwner::kKinds> queues_ PTWOP_GUARDED_BY(mutex_);
  bool timer_set_ PTWOP_GUARDED_BY(mutex_) = false;
};

}  // namespace ptwop::sqldb
