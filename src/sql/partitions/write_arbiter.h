// Decides when and where this daemon's transactions on a partition run while other daemons write to
// it too. Its means are the leader's write lease, forwarding to the leader, and the AdvisoryLock.
// README.md explains when each applies. Not thread-safe, except where noted.
#pragma once
#include "sql/common/open_transaction.h"
#include "sql/partitions/advisory_lock.h"

namespace ptwop::sqldb {

class WriteArbiter {
 public:
  explicit WriteArbiter(const SqlPorts& ports) : ports_(ports) {}

  /// Call periodically while tasks wait or the lock is reserved.
  void on_timer();
  /// Arranges that the next attempt at `task` runs on the leader or under the lock.
  void on_conflict(SqlTask& task, bool bulk);
  void on_committed(const SqlTask& task, bool bulk);

  // The lease.
  /// Whether a transaction that is based on the transaction `base` must hold the lease.
  static bool requires_lease(BytesView base);
  using OnChange = std::function<void(uint64_t, const Result<engine::LeaseStatus>&)>;
  /// Requests the lease of the task's partition. `on_change` runs on the engine thread, and must
  /// pass its arguments to update_lease().
  void request_lease(const SqlTask& task, OnChange on_change);
  void update_lease(uint64_t number, const Result<engine::LeaseStatus>& status);
  void release_lease();
  const engine::LeaseStatus& lease() const { return lease_; }
  bool awaits_lease() const { return is_requested() && lease_.state == State::waiting; }
  /// Whether the request has had no reply for a while.
  bool has_no_leader() const;
  /// The daemon that has had the lease whenever this one wanted it, until recently.
  std::optional<LockHolder> other_holder() const;
  /// Lets `task` run under the current request. Other tasks wait for the next one.
  void cover(SqlTask& task) const { task.lease = number_; }
  bool covers(const SqlTask& task) const { return is_requested() && task.lease == number_; }
  bool blocks(const SqlTask& task) const {
    return is_requested() ? awaits_lease() || !covers(task) : task.needs_lease();
  }
  /// Whether the lease is held, but a daemon without it may have begun a transaction on `base`.
  bool needs_fence(BytesView base) const;
  /// Writes the mark into the new transaction ID `id`.
  void mark(Bytes& id, BytesView base, bool is_immediate) const;

  // Forwarding.
  /// True if `task` goes to the leader; then call `on_forwarded`. `in_flight` includes such tasks.
  bool try_forward(const SqlTask& task, size_t in_flight);
  void on_forwarded(bool has_response) {
    --forwarded_;
    if (!has_response) forward_until_ms_ = 0;
  }
  /// Whether `next`, which may be null, must wait for forwarded tasks, so that all commit in order.
  bool awaits_forwarded(const SqlTask* next) const;

  // The lock.
  /// Gives `task` a claim on the lock. Thread-safe.
  void claim_lock(SqlTask& task) const { task.claim = lock_->claim(task); }
  /// Whether the lock allows `task` to start on the snapshot `pages`. Thread-safe.
  Result<bool> may_start(const SqlTask& task, const StoredPages& pages) const;
  /// Null while the lease is held: waiting for the lock then could deadlock two daemons.
  std::shared_ptr<const AdvisoryLock> lock_to_await() const { return is_held() ? nullptr : lock_; }
  /// The lock, while it is kept for a client that is about to repeat an interactive transaction.
  const LockClaim& reserved() const { return reserved_; }

 private:
  using State = engine::LeaseStatus::State;
  bool is_requested() const { return released_ != nullptr; }
  bool is_held() const { return lease_.state == State::held; }

  const SqlPorts& ports_;

  engine::GroupRef group_{""};
  uint64_t number_ = 0, changed_ms_ = 0;  ///< Of the latest request for the lease.
  std::shared_ptr<std::atomic<bool>> released_;
  engine::LeaseStatus lease_;
  std::string holder_;
  uint64_t holder_since_ms_ = 0, holder_seen_ms_ = 0;

  uint64_t forward_until_ms_ = 0;
  size_t forwarded_ = 0;  ///< Tasks that the leader is running.

  const std::shared_ptr<AdvisoryLock> lock_ = std::make_shared<AdvisoryLock>(ports_);
  LockClaim reserved_;
  bool reserved_for_bulk_ = false;
  uint64_t reserved_until_ms_ = 0;
  /// Since when all interactive transactions have lost their conflicts.
  std::optional<uint64_t> losing_since_ms_;
};

}  // namespace ptwop::sqldb
