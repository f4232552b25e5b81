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
  bool is_pending() const;
  /// Returns the monotonic time at which the next TTL expires. A follower wakes a little later, so
  /// that it starts an election if the leader failed to propose the expiry.
  uint64_t due_ms(bool is_leader) const;
  uint64_t clock_due_ms() const;
  /// Saves the clock periodically while a TTL is pending. This does not wake a quiesced group.
  void save_clock_if_due(bool quiesced);
  /// True if `resume` would allow the next batch.
  bool can_resume(bool is_leader) const;
  /// Call once per turn. Allows the next batch of overdue items once the last one is applied.
  void resume(bool is_leader);
  /// On a leader that has the read key, proposes the removal of items whose TTL has expired: one
  /// batch per tick or, during a backlog, per round trip. `send` appends the proposals to the log.
  void propose(const raft::Core& raft, Proposals& proposals, const std::function<void()>& send);

 private:
  StateMachine& state_machine_;
  GroupClock& clock_;
  /// Leader only: the log index of a proposed expiry that leaves more items overdue.
  std::optional<uint64_t> backlog_at_;
};

}  // namespace ptwop::engine
