#include "sql/partitions/lease.h"

#include "engine/engine.h"
#include "sql/common/pages.h"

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

}  // namespace

bool Lease::is_required(BytesView base) { return remaining_in(base) > 0; }

bool Lease::needs_fence(BytesView base) const {
  return is_held() &&
         (!is_required(base) || static_cast<uint8_t>(base[kGenerationAt]) != status_.generation);
}

void Lease::mark(Bytes& id, BytesView base, bool is_immediate) const {
  if (!is_held() || (!is_immediate && !is_required(base))) return;
  kMark.copy(id.data(), kMark.size());
  id[kRemainingAt] = static_cast<char>(is_immediate ? kMarkedTransactions : remaining_in(base) - 1);
  id[kGenerationAt] = static_cast<char>(status_.generation);
}

void Lease::request(const SqlTask& task, OnChange on_change) {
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

void Lease::update(uint64_t number, const Result<engine::LeaseStatus>& status) {
  if (!is_requested() || number != number_) return;
  if (!status && status.error().code == Code::starting) return release();  // to request it again
  // After any other error the task runs without the lease, and its proposal reports the cause.
  status_ = status ? *status : engine::LeaseStatus{.state = State::unavailable};
  changed_ms_ = ports_.clock.mono_ms();
  if (!is_waiting()) holder_.clear();
}

void Lease::note_holder() {
  if (!is_waiting() || status_.holder.empty()) return;
  if (!other_holder() || holder_ != status_.holder) holder_since_ms_ = ports_.clock.mono_ms();
  holder_ = status_.holder;
  holder_seen_ms_ = ports_.clock.mono_ms();
}

std::optional<LockHolder> Lease::other_holder() const {
  constexpr uint64_t kRecentMs = 30'000;
  if (holder_.empty() || ports_.clock.mono_ms() > holder_seen_ms_ + kRecentMs) return std::nullopt;
  return LockHolder{"", holder_, holder_seen_ms_ - holder_since_ms_};
}

bool Lease::has_no_leader() const {
  constexpr uint64_t kReplyMs = 500;
  return is_waiting() && status_.holder.empty() && ports_.clock.mono_ms() >= changed_ms_ + kReplyMs;
}

void Lease::release() {
  if (!is_requested()) return;
  *std::exchange(released_, nullptr) = true;
  status_ = {};
  ports_.submit([group = group_](engine::Engine& engine) { engine.on_lease_released(group); });
}

}  // namespace ptwop::sqldb
