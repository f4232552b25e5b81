// Decides when a group's keys and locks expire, and keeps the clock that this depends on saved.
#pragma once
#include "engine/consensus/group_clock.h"
#include "engine/consensus/proposals.h"
#include "engine/consensus/state_machine.h"

namespace ptwop::engine {

class Expiry : GroupPart {
 public:
  Expiry(ChannelCore& core, GroupLocation& home, StateMachine& state_machine, GroupClock& clock)
      : GroupPart(core, home), state_machine_(state_machine), clock_(clock) {}

  /// True if a key or lock may have a TTL. A replica without the read key cannot tell, and relies
  /// on the other voters.
  bool is_pending() const {
    return state_machine_.next_expiry_ms() != UINT64_MAX && membership_ && membership_->readable();
  }
  /// Returns the monotonic time at which the next TTL expires. A follower wakes a little later, so
  /// that it starts an election if the leader failed to propose the expiry.
  uint64_t due_ms(bool is_leader) const {
    if (!is_pending()) return UINT64_MAX;
    const uint64_t due = clock_.when(state_machine_.next_expiry_ms());
    return is_leader ? due : due + kQuiesceAfterMs / 2;
  }
  uint64_t clock_due_ms() const {
    return is_pending() ? clock_.save_due_ms(state_machine_.next_expiry_ms()) : UINT64_MAX;
  }
  /// Saves the clock periodically while a TTL is pending. This does not wake a quiesced group.
  void save_clock_if_due(bool quiesced) {
    if (world_.now_ms() < clock_due_ms()) return;
    if (quiesced) state_machine_.find_next_expiry();  // the expiring item may have been deleted
    if (is_pending()) clock_.save();
  }
  /// True if `resume` would allow the next batch.
  bool can_resume(bool is_leader) const {
    return backlog_at_ && (!is_leader || state_machine_.number() >= *backlog_at_);
  }
  /// Call once per turn. Allows the next batch of overdue items once the last one is applied.
  void resume(bool is_leader) {
    if (!can_resume(is_leader)) return;
    backlog_at_.reset();
    state_machine_.find_next_expiry();
  }
  /// On a leader that has the read key, proposes the removal of items whose TTL has expired: one
  /// batch per tick or, during a backlog, per round trip. `send` appends the proposals to the log.
  void propose(const raft::Core& raft, Proposals& proposals, const std::function<void()>& send) {
    if (!membership_->readable() || state_machine_.number() < raft.committed()) return;
    if (state_machine_.next_expiry_ms() == 0) state_machine_.find_next_expiry();
    if (!raft.is_leader() || backlog_at_ || clock_.now_ms() < state_machine_.next_expiry_ms())
      return;
    auto batch = types::expiry_batch(state_now(), clock_.now_ms());
    if (!batch) return core_.break_turn(batch.error());
    if (batch->ops.empty()) return state_machine_.find_next_expiry();
    state_machine_.look_again_at(clock_.now_ms() + kGroupTickMs);
    for (Bytes& op : batch->ops)
      proposals.submit(std::move(op), kResendMs, [](const Result<ProposalResult>&) {});
    proposals.batch();
    const uint64_t before = raft.log().last_index();
    send();
    if (batch->more && raft.log().last_index() > before) backlog_at_ = raft.log().last_index();
  }

 private:
  StateMachine& state_machine_;
  GroupClock& clock_;
  /// Leader only: the log index of a proposed expiry that leaves more items overdue.
  std::optional<uint64_t> backlog_at_;
};

}  // namespace ptwop::engine
