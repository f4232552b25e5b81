// Queries that wait for the request for their next page. They hold snapshots, which keep the store
// from freeing overwritten data, so their number and their idle time are limited.
#pragma once
#include <map>
#include <utility>

#include "base/mutex.h"
#include "sql/common/task.h"

namespace ptwop::sqldb {

/// Thread-safe.
template <class Key, class Query>
class SuspendedQueries {
 public:
  /// A query closes after `idle_ms`, which is checked every `sweep_ms`.
  SuspendedQueries(const SqlPorts& ports, uint64_t idle_ms, uint64_t sweep_ms)
      : ports_(ports), idle_ms_(idle_ms), sweep_ms_(sweep_ms) {}

  /// First closes the oldest queries of `group`, until it has fewer than `limit()`.
  void add(Key key, std::unique_ptr<Query> query, const std::function<size_t()>& limit,
           size_t group = 0) {
    const MutexLock lock(mutex_);
    while (close_oldest_if_full(group, limit())) continue;
    open_[std::move(key)] = {std::move(query), group, ports_.clock.mono_ms() + idle_ms_, ++added_};
    if (!std::exchange(timer_set_, true)) ports_.after(sweep_ms_, [this] { close_expired(); });
  }

  /// Removes the query and returns it, or null if it is not open.
  std::unique_ptr<Query> take(const Key& key) {
    const MutexLock lock(mutex_);
    auto found = open_.extract(key);
    return found.empty() ? nullptr : std::move(found.mapped().query);
  }

  void clear() {
    const MutexLock lock(mutex_);
    open_.clear();
  }

 private:
  struct Entry {
    std::unique_ptr<Query> query;
    size_t group = 0;
    uint64_t expires_ms = 0;  ///< On the monotonic clock.
    uint64_t sequence = 0;
  };

  bool close_oldest_if_full(size_t group, size_t limit) PTWOP_REQUIRES(mutex_) {
    size_t count = 0;
    auto oldest = open_.end();
    for (auto at = open_.begin(); at != open_.end(); ++at) {
      if (at->second.group != group) continue;
      if (count++ == 0 || at->second.sequence < oldest->second.sequence) oldest = at;
    }
    if (count >= limit) open_.erase(oldest);
    return count >= limit;
  }

  void close_expired() {
    const MutexLock lock(mutex_);
    const uint64_t now = ports_.clock.mono_ms();
    std::erase_if(open_, [now](const auto& item) { return now >= item.second.expires_ms; });
    timer_set_ = !open_.empty();
    if (timer_set_) ports_.after(sweep_ms_, [this] { close_expired(); });
  }

  const SqlPorts& ports_;
  const uint64_t idle_ms_, sweep_ms_;
  Mutex mutex_;
  std::map<Key, Entry> open_ PTWOP_GUARDED_BY(mutex_);
  uint64_t added_ PTWOP_GUARDED_BY(mutex_) = 0;
  bool timer_set_ PTWOP_GUARDED_BY(mutex_) = false;
};

}  // namespace ptwop::sqldb
