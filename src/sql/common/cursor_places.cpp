#include "sql/common/cursor_places.h"

#include <sqlite3.h>

#include <utility>
#include <vector>

namespace ptwop::sqldb {
namespace {

/// A sorted query holds about 2 MiB of SQLite's heap. The places and the cursors without one must
/// together leave room for running queries.
constexpr long kPlacesMax = 32, kPlacesMaxIfScarce = 4;
constexpr sqlite3_int64 kPlacesScarceBytes = 24 << 20;
constexpr uint64_t kPatienceMsMax = 5'000, kPlacesPollMs = 10;

}  // namespace

CursorPlace CursorPlaces::take_from(Queue& queue) {
  const long taken = queue.counter.use_count() - 1;
  if (taken >= (sqlite3_memory_used() > kPlacesScarceBytes ? kPlacesMaxIfScarce : kPlacesMax))
    return nullptr;
  queue.advanced_ms = ports_.clock.mono_ms();
  return std::make_shared<const std::shared_ptr<const int>>(queue.counter);
}

CursorPlace CursorPlaces::try_take(CursorOwner::Kind kind) {
  const MutexLock lock(mutex_);
  Queue& queue = queues_.at(static_cast<size_t>(kind));
  return queue.waiters.empty() ? take_from(queue) : nullptr;
}

void CursorPlaces::wait(const SqlTask& task, Resume resume) {
  const CursorOwner::Kind kind = task.cursor.value_or(CursorOwner()).kind;
  const uint64_t now_ms = ports_.clock.mono_ms();
  // A daemon may forward only a few requests at a time, and needs them to read its open cursors.
  const uint64_t patience_ms =
      kind == CursorOwner::Kind::daemon ? 0 : std::min(task.busy_ms, kPatienceMsMax);
  const MutexLock lock(mutex_);
  queues_.at(static_cast<size_t>(kind))
      .waiters.push_back(
          {patience_ms, now_ms + task.left_ms(now_ms) / 2, task.abandoned, std::move(resume)});
  if (!std::exchange(timer_set_, true)) ports_.after(kPlacesPollMs, [this] { poll(); });
}

void CursorPlaces::poll() {
  std::vector<std::pair<Resume, CursorPlace>> ready;
  MutexLock lock(mutex_);
  const uint64_t now_ms = ports_.clock.mono_ms();
  timer_set_ = false;
  for (Queue& queue : queues_) {
    for (Waiter& waiter : std::exchange(queue.waiters, {})) {
      CursorPlace place = queue.waiters.empty() ? take_from(queue) : nullptr;
      if (place || now_ms >= std::min(waiter.until_ms, queue.advanced_ms + waiter.patience_ms) ||
          waiter.abandoned())
        ready.emplace_back(std::move(waiter.resume), std::move(place));
      else
        queue.waiters.push_back(std::move(waiter));
    }
    timer_set_ |= !queue.waiters.empty();
  }
  if (timer_set_) ports_.after(kPlacesPollMs, [this] { poll(); });
  lock.unlock();
  for (auto& [resume, place] : ready) resume(std::move(place));
}

}  // namespace ptwop::sqldb
