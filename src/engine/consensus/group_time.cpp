// Group: the group time, and the expiry of keys and locks.
#include <algorithm>

#include "engine/consensus/group.h"

namespace ptwop::engine {

/// Returns the group time: the log's latest timestamp plus the time elapsed since it was seen. It
/// never runs ahead of an earlier leader's clock, so TTLs expire late rather than early.
uint64_t Group::group_ms() const { return time_seen_ms_ + (world_.now_ms() - time_seen_at_ms_); }

/// Returns the monotonic time at which the next TTL expires. A follower wakes a little later, so
/// that it starts an election if the leader failed to propose the expiry.
uint64_t Group::expiry_due_ms() const {
  if (state_machine_.next_expiry_ms() == UINT64_MAX || !membership_ || !membership_->readable())
    return UINT64_MAX;
  const uint64_t due =
      time_seen_at_ms_ +
      (state_machine_.next_expiry_ms() - std::min(state_machine_.next_expiry_ms(), time_seen_ms_));
  return is_leader() ? due : due + kQuiesceAfterMs / 2;
}

/// On a leader that has the read key, proposes the removal of items whose TTL has expired.
void Group::propose_expiry() {
  if (!membership_->readable() || state_machine_.number() < raft_->committed()) return;
  if (state_machine_.next_expiry_ms() == 0) state_machine_.find_next_expiry();
  if (!is_leader() || group_ms() < state_machine_.next_expiry_ms()) return;
  const auto op = types::expire_op(state_now(), group_ms());
  if (!op) return core_.break_turn(op.error());
  if (op->empty()) return state_machine_.find_next_expiry();
  state_machine_.look_again_at(group_ms() + kGroupTickMs);
  proposals_.submit(*op, kResendMs, [](const Result<ProposalResult>&) {});
  proposals_.batch();
  send_to_leader();
}

}  // namespace ptwop::engine
