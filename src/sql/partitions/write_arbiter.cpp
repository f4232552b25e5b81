#include "sql/partitions/write_arbiter.h"

#include "engine/engine.h"

namespace ptwop::sqldb {
namespace {

/// A marked ID starts with kMark, the number of further transactions that need the lease, and the
/// lease's generation. A random ID that looks like one only costs a request for the lease.
constexpr std::string_view kMark = "WL";
constexpr size_t kRemainingAt = 2, kGenerationAt = 3;
constexpr uint8_t kMarkedTransactions = 100;

uint8_t remaining_in(BytesView id) {
  return id.starts_with(kMark) ? static_cast<uint8_t>(id[kRemainingAt]) : uint8_t{0};
}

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

bool WriteArbiter::requires_lease(BytesView base) { return remaining_in(base) > 0; }

bool WriteArbiter::needs_fence(BytesView base) const {
  return is_held() &&
         (!requires_lease(base) || static_cast<uint8_t>(base[kGenerationAt]) != lease_.generation);
}

void WriteArbiter::mark(Bytes& id, BytesView base, bool is_immediate) const {
  if (!is_held() || (!is_immediate && !requires_lease(base))) return;
  kMark.copy(id.data(), kMark.size());
  id[kRemainingAt] = static_cast<char>(is_immediate ? kMarkedTransactions : remaining_in(base) - 1);
  id[kGenerationAt] = static_cast<char>(lease_.generation);
}

void WriteArbiter::request_lease(const SqlTask& task, OnChange on_change) {
  group_ = group_of(task.channel, task.partition);
  changed_ms_ = ports_.clock.mono_ms();
  released_ = std::make_shared<std::atomic<bool>>(false);
  auto report = std::bind_front(std::move(on_change), ++number_);
  engine::LeaseRequest wanted{.released = released_,
                              .on_change = std::move(report),
                              .creates_partition = task.is_immediate,
                              .timeout_ms = task.wait_left_ms(ports_.clock.mono_ms())};
  ports_.submit([group = group_, wanted = std::move(wanted)](engine::Engine& engine) {
    engine.request_lease(group, wanted);
  });
}

void WriteArbiter::update_lease(uint64_t number, const Result<engine::LeaseStatus>& status) {
  if (!is_requested() || number != number_) return;
  if (!status && status.error().code == Code::starting)
    return release_lease();  // to request it again
  // After any other error the task runs without the lease, and its proposal reports the cause.
  lease_ = status ? *status : engine::LeaseStatus{.state = State::unavailable};
  changed_ms_ = ports_.clock.mono_ms();
  if (!awaits_lease()) holder_.clear();
}

void WriteArbiter::on_timer() {
  if (ports_.clock.mono_ms() >= reserved_until_ms_) reserved_.reset();
  if (!awaits_lease() || lease_.holder.empty()) return;
  if (!other_holder() || holder_ != lease_.holder) holder_since_ms_ = ports_.clock.mono_ms();
  holder_ = lease_.holder;
  holder_seen_ms_ = ports_.clock.mono_ms();
}

std::optional<LockHolder> WriteArbiter::other_holder() const {
  constexpr uint64_t kRecentMs = 30'000;
  if (holder_.empty() || ports_.clock.mono_ms() > holder_seen_ms_ + kRecentMs) return std::nullopt;
  return LockHolder{"", holder_, holder_seen_ms_ - holder_since_ms_};
}

bool WriteArbiter::has_no_leader() const {
  constexpr uint64_t kReplyMs = 500;
  return awaits_lease() && lease_.holder.empty() &&
         ports_.clock.mono_ms() >= changed_ms_ + kReplyMs;
}

void WriteArbiter::release_lease() {
  if (!is_requested()) return;
  *std::exchange(released_, nullptr) = true;
  lease_ = {};
  ports_.submit([group = group_](engine::Engine& engine) { engine.on_lease_released(group); });
}

void WriteArbiter::on_conflict(SqlTask& task, bool bulk) {
  const uint64_t now = ports_.clock.mono_ms();
  forward_until_ms_ = now + kForwardMs;
  auto& since_ms = task.kind == SqlTask::Kind::commit ? losing_since_ms_ : task.losing_since_ms;
  if (!since_ms) since_ms = now;
  if (!bulk && task.kind != SqlTask::Kind::migrate && now < *since_ms + kStarvedMs) return;
  claim_lock(task);
  if (task.kind != SqlTask::Kind::commit) return;
  reserved_for_bulk_ = bulk || (reserved_ && reserved_for_bulk_);
  reserved_ = task.claim;
  reserved_until_ms_ = now + kReservedMs;
}

void WriteArbiter::on_committed(const SqlTask& task, bool bulk) {
  if (task.kind != SqlTask::Kind::commit) return;
  losing_since_ms_.reset();
  if (bulk || !reserved_for_bulk_) reserved_.reset();
}

bool WriteArbiter::try_forward(const SqlTask& task, size_t in_flight) {
  const bool is_contended = forwarded_ > 0 || ports_.clock.mono_ms() < forward_until_ms_;
  if (!is_contended || is_requested() || !is_forwardable(task) || in_flight > forwarded_)
    return false;
  if (lock_->is_claimed()) return false;  // The leader would wait for our own lock.
  ++forwarded_;
  return true;
}

bool WriteArbiter::awaits_forwarded(const SqlTask* next) const {
  return forwarded_ >= kForwardedMax || (forwarded_ > 0 && next && !is_forwardable(*next));
}

Result<bool> WriteArbiter::may_start(const SqlTask& task, const StoredPages& pages) const {
  if (task.claim) return lock_->held();
  if (task.partition.starts_with(types::kSqlReserved)) return true;
  PTWOP_TRY(const bool locked, lock_->held_by_other(pages));
  return !locked;
}

}  // namespace ptwop::sqldb
