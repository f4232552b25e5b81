#include "sql/partitions/contention.h"

namespace ptwop::sqldb {
namespace {

/// After a conflict, single-call transactions go to the leader for this long.
constexpr uint64_t kForwardMs = 10'000;
/// Both are below what the leader accepts from one member (engine/consensus/forwarder.cpp).
constexpr size_t kForwardedMax = 32, kForwardedBytesMax = 512 << 10;
/// A transaction that has lost every conflict for this long takes the lock.
constexpr uint64_t kStarvedMs = 500;
/// How long the lock waits for a client to repeat an interactive transaction.
constexpr uint64_t kReservedMs = 2'000;

bool is_forwardable(const SqlTask& task) {
  return task.kind == SqlTask::Kind::exec && !task.local && !task.claim &&
         task.statements.size() <= kForwardedBytesMax;
}

}  // namespace

void Contention::on_conflict(SqlTask& task, bool bulk) {
  const uint64_t now = clock_.mono_ms();
  forward_until_ms_ = now + kForwardMs;
  auto& since_ms = task.kind == SqlTask::Kind::commit ? losing_since_ms_ : task.losing_since_ms;
  if (!since_ms) since_ms = now;
  if (!bulk && task.kind != SqlTask::Kind::migrate && now < *since_ms + kStarvedMs) return;
  task.claim = lock_.claim(task);
  if (task.kind != SqlTask::Kind::commit) return;
  reserved_for_bulk_ = bulk || (reserved_ && reserved_for_bulk_);
  reserved_ = task.claim;
  reserved_until_ms_ = now + kReservedMs;
}

void Contention::on_committed(const SqlTask& task, bool bulk) {
  if (task.kind != SqlTask::Kind::commit) return;
  losing_since_ms_.reset();
  if (bulk || !reserved_for_bulk_) reserved_.reset();
}

bool Contention::try_forward(const SqlTask& task, size_t in_flight) {
  const bool is_contended = forwarded_ > 0 || clock_.mono_ms() < forward_until_ms_;
  if (!is_contended || !is_forwardable(task) || in_flight > forwarded_) return false;
  if (lock_.is_claimed()) return false;  // The leader would wait for our own lock.
  ++forwarded_;
  return true;
}

void Contention::on_forwarded(bool has_response) {
  --forwarded_;
  if (!has_response) forward_until_ms_ = 0;
}

bool Contention::awaits_forwarded(const SqlTask* next) const {
  return forwarded_ >= kForwardedMax || (forwarded_ > 0 && next && !is_forwardable(*next));
}

}  // namespace ptwop::sqldb
