#include "sql/partitions/advisory_lock.h"

#include <algorithm>

#include "sql/partitions/propose.h"

namespace ptwop::sqldb {
namespace {

constexpr std::string_view kLockName = "sqlite_write_lock";
constexpr uint64_t kLockTtlMs = 10'000, kLockRenewMs = 2'000, kLockRetryMs = 250, kLockPollMs = 50;
/// The time allowed for writes that other daemons proposed before they saw the lock. Over a long
/// distance, it is twice the time that the lock took to commit.
constexpr uint64_t kLockSettleMs = 200, kLockSettleMsMax = 1'500;

}  // namespace

LockClaim AdvisoryLock::claim(const SqlTask& task) {
  const MutexLock lock(mutex_);
  LockClaim claim = claim_.lock();
  if (claim) return claim;
  claim_ = claim = std::make_shared<char>();
  group_ = group_of(task.channel, task.partition);
  failure_.reset();
  if (!std::exchange(polling_, true))
    ports_.after(0, [self = shared_from_this()] { self->poll(); });
  return claim;
}

Result<bool> AdvisoryLock::held_by_other(const StoredPages& pages) const {
  PTWOP_TRY(const auto holder, types::find_lock(pages.state(), kLockName));
  const MutexLock lock(mutex_);
  return holder && holder->token != token_;
}

/// Acquires, renews or releases the lock, with one proposal in flight at a time.
void AdvisoryLock::poll() {
  const MutexLock lock(mutex_);
  if (!pending_ && claim_.expired()) {
    polling_ = false;
    send_at_ms_ = 0;
    if (!std::exchange(held_, false)) return;
    // If this fails, the lock expires.
    return propose_cleanup(ports_, group_, types::unlock_op(kLockName, token_));
  }
  if (!pending_ && ports_.clock.mono_ms() >= send_at_ms_)
    send(held_ ? types::renew_op(kLockName, token_, 0)
               : types::lock_op({}, kLockName, kLockTtlMs, true));
  ports_.after(kLockPollMs, [self = shared_from_this()] { self->poll(); });
}

void AdvisoryLock::send(Bytes op) {
  pending_ = true;
  sent_ms_ = ports_.clock.mono_ms();
  ports_.submit(
      [self = shared_from_this(), group = group_, op = std::move(op)](engine::Engine& engine) {
        propose_if_held(
            engine, group, op, kLockTtlMs,
            [self](const Result<engine::ProposalResult>& result) { self->on_outcome(result); });
      });
}

void AdvisoryLock::on_outcome(const Result<engine::ProposalResult>& result) {
  const MutexLock lock(mutex_);
  const uint64_t now = ports_.clock.mono_ms();
  pending_ = false;
  failure_.reset();
  send_at_ms_ = now + kLockRetryMs;
  if (!result) {
    if (!is_timeout(result.error())) failure_ = result.error();
    return;
  }
  if (!held_)
    settled_at_ms_ = now + std::clamp(2 * (now - sent_ms_), kLockSettleMs, kLockSettleMsMax);
  held_ = result->outcome.held;
  if (!held_) return;
  token_ = result->outcome.lock.token;
  send_at_ms_ = now + kLockRenewMs;
}

}  // namespace ptwop::sqldb
