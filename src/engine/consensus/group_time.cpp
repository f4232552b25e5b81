// Group: the expiry of keys and locks, and the upkeep of the clock that it depends on.
#include <algorithm>

#include "engine/consensus/group.h"

namespace ptwop::engine {

/// True if a key or lock may have a TTL. A replica without the read key cannot tell, and relies on
/// the other voters.
bool Group::awaits_expiry() const {
  return state_machine_.next_expiry_ms() != UINT64_MAX && membership_ && membership_->readable();
}

/// Returns the monotonic time at which the next TTL expires. A follower wakes a little later, so
/// that it starts an election if the leader failed to propose the expiry.
uint64_t Group::expiry_due_ms() const {
  if (!awaits_expiry()) return UINT64_MAX;
  const uint64_t due = clock_.when(state_machine_.next_expiry_ms());
  return is_leader() ? due : due + kQuiesceAfterMs / 2;
}

uint64_t Group::clock_due_ms() const {
  return awaits_expiry() ? clock_.save_due_ms(state_machine_.next_expiry_ms()) : UINT64_MAX;
}

/// Saves the clock periodically while a TTL is pending. This does not wake a quiesced group.
void Group::save_clock_if_due() {
  if (!raft_ || world_.now_ms() < clock_due_ms()) return;
  if (quiesced_) state_machine_.find_next_expiry();  // the expiring item may have been deleted
  if (awaits_expiry()) clock_.save();
}

void Group::on_time(const list::PublicKey& from, BytesView payload) {
  if (!raft_ || !raft_->votes(from) || !core_.is_member(from)) return;
  clock_.follow(*raft_);  // an entry stamped in this turn makes the sender's reading obsolete
  clock_.on_shared(payload);
}

bool Group::expiry_continues() const {
  return expiry_backlog_at_ && (!is_leader() || state_machine_.number() >= *expiry_backlog_at_);
}

/// Call once per turn. Allows the next batch of overdue items once the last one is applied.
void Group::continue_expiry() {
  if (!expiry_continues()) return;
  expiry_backlog_at_.reset();
  state_machine_.find_next_expiry();
}

/// On a leader that has the read key, proposes the removal of items whose TTL has expired. It
/// proposes one batch per tick or, while there is a backlog, one per round trip.
void Group::propose_expiry() {
  if (!membership_->readable() || state_machine_.number() < raft_->committed()) return;
  if (state_machine_.next_expiry_ms() == 0) state_machine_.find_next_expiry();
  if (!is_leader() || expiry_backlog_at_ || group_ms() < state_machine_.next_expiry_ms()) return;
  auto batch = types::expiry_batch(state_now(), group_ms());
  if (!batch) return core_.break_turn(batch.error());
  if (batch->ops.empty()) return state_machine_.find_next_expiry();
  state_machine_.look_again_at(group_ms() + kGroupTickMs);
  for (Bytes& op : batch->ops)
    proposals_.submit(std::move(op), kResendMs, [](const Result<ProposalResult>&) {});
  proposals_.batch();
  const uint64_t before = raft_->log().last_index();
  send_to_leader();
  if (batch->more && raft_->log().last_index() > before)
    expiry_backlog_at_ = raft_->log().last_index();
}

}  // namespace ptwop::engine
