// Makes the writers on other daemons wait while this daemon runs a transaction that would otherwise
// lose every conflict, because it is large or the leader is far away. It is an ordinary lock in the
// partition's Raft group, so it expires if its holder dies. The lock is advisory: correctness
// never depends on it.
#pragma once
#include <memory>

#include "base/mutex.h"
#include "sql/common/pages.h"
#include "sql/common/task.h"

namespace ptwop::sqldb {

/// This daemon's side of one partition's lock. Thread-safe.
class AdvisoryLock : public std::enable_shared_from_this<AdvisoryLock> {
 public:
  explicit AdvisoryLock(const SqlPorts& ports) : ports_(ports) {}

  /// Acquires the lock in the background, and keeps it while a copy of the result exists.
  LockClaim claim(const SqlTask& task);
  /// Whether this daemon holds the lock, and the writes that others had in flight have had time to
  /// arrive. Fails if the lock cannot be acquired for a reason other than a timeout.
  Result<bool> held() const {
    const MutexLock lock(mutex_);
    if (failure_) return *failure_;
    return held_ && ports_.clock.mono_ms() >= settled_at_ms_;
  }
  bool is_claimed() const {
    const MutexLock lock(mutex_);
    return !claim_.expired();
  }
  /// Whether another daemon holds the lock in the snapshot `pages`.
  Result<bool> held_by_other(const StoredPages& pages) const;

 private:
  void poll();
  void send(Bytes op) PTWOP_REQUIRES(mutex_);
  void on_outcome(const Result<engine::ProposalResult>& result);

  const SqlPorts& ports_;
  mutable Mutex mutex_;
  engine::GroupRef group_ PTWOP_GUARDED_BY(mutex_){""};
  std::weak_ptr<const void> claim_ PTWOP_GUARDED_BY(mutex_);
  bool polling_ PTWOP_GUARDED_BY(mutex_) = false;
  bool pending_ PTWOP_GUARDED_BY(mutex_) = false;
  bool held_ PTWOP_GUARDED_BY(mutex_) = false;
  uint64_t token_ PTWOP_GUARDED_BY(mutex_) = 0;  ///< The fencing token of the latest acquisition.
  uint64_t settled_at_ms_ PTWOP_GUARDED_BY(mutex_) = 0;
  uint64_t send_at_ms_ PTWOP_GUARDED_BY(mutex_) = 0;
  uint64_t sent_ms_ PTWOP_GUARDED_BY(mutex_) = 0;
  std::optional<Error> failure_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::sqldb
