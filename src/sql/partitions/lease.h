// This daemon's side of a partition's write lease, and the mark in transaction IDs that makes all
// writers request it. README.md explains both. Not thread-safe.
#pragma once
#include "sql/common/open_transaction.h"

namespace ptwop::sqldb {

class Lease {
 public:
  explicit Lease(const SqlPorts& ports) : ports_(ports) {}

  /// Whether a transaction that is based on the transaction `base` must hold the lease.
  static bool is_required(BytesView base);

  using OnChange = std::function<void(uint64_t, const Result<engine::LeaseStatus>&)>;
  /// Requests the lease of the task's partition. `on_change` runs on the engine thread, and must
  /// pass its arguments to update().
  void request(const SqlTask& task, OnChange on_change);
  void update(uint64_t number, const Result<engine::LeaseStatus>& status);
  void release();

  bool is_requested() const { return released_ != nullptr; }
  bool is_waiting() const { return is_requested() && status_.state == State::waiting; }
  /// Whether the request has had no reply for a while.
  bool has_no_leader() const;
  bool is_held() const { return status_.state == State::held; }
  const engine::LeaseStatus& status() const { return status_; }
  /// Call periodically while tasks wait.
  void note_holder();
  /// The daemon that has had the lease whenever this one wanted it, until recently.
  std::optional<LockHolder> other_holder() const;

  /// Lets `task` run under the current request. Other tasks wait for the next one.
  void cover(SqlTask& task) const { task.lease = number_; }
  bool covers(const SqlTask& task) const { return is_requested() && task.lease == number_; }
  bool blocks(const SqlTask& task) const {
    return is_requested() ? is_waiting() || !covers(task) : task.needs_lease();
  }

  /// Whether the lease is held, but a daemon without it may have begun a transaction on `base`.
  bool needs_fence(BytesView base) const;
  /// Writes the mark into the new transaction ID `id`.
  void mark(Bytes& id, BytesView base, bool is_immediate) const;

 private:
  using State = engine::LeaseStatus::State;

  const SqlPorts& ports_;
  engine::GroupRef group_{""};
  uint64_t number_ = 0, changed_ms_ = 0;
  std::shared_ptr<std::atomic<bool>> released_;
  engine::LeaseStatus status_;
  std::string holder_;
  uint64_t holder_since_ms_ = 0, holder_seen_ms_ = 0;
};

}  // namespace ptwop::sqldb
