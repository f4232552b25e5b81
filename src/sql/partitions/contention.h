// Keeps other daemons' writes from starving this one's. A daemon that is far from the leader loses
// every conflict, because its view of the partition is always older. Not thread-safe.
#pragma once
#include "sql/partitions/write_lock.h"

namespace ptwop::sqldb {

class Contention {
 public:
  Contention(const Clock& clock, WriteLock& lock) : clock_(clock), lock_(lock) {}

  /// Arranges that the next attempt at `task` runs on the leader or under the lock.
  void on_conflict(SqlTask& task, bool bulk);
  void on_committed(const SqlTask& task, bool bulk);

  /// The lock, while it is kept for a client that is about to repeat an interactive transaction.
  const LockClaim& reserved() const { return reserved_; }
  void expire_reservation() {
    if (clock_.mono_ms() >= reserved_until_ms_) reserved_.reset();
  }

  /// True if `task` goes to the leader; then call `on_forwarded`. `in_flight` includes such tasks.
  bool try_forward(const SqlTask& task, size_t in_flight);
  void on_forwarded(bool has_response);
  /// Whether `next`, which may be null, must wait for forwarded tasks, so that all commit in order.
  bool awaits_forwarded(const SqlTask* next) const;

 private:
  const Clock& clock_;
  WriteLock& lock_;
  LockClaim reserved_;
  bool reserved_for_bulk_ = false;
  uint64_t reserved_until_ms_ = 0, forward_until_ms_ = 0;
  /// Since when all interactive transactions have lost their conflicts.
  std::optional<uint64_t> losing_since_ms_;
  size_t forwarded_ = 0;  ///< Tasks that the leader is running.
};

}  // namespace ptwop::sqldb
