#include "engine/consensus/expiry.h"

namespace ptwop::engine {

bool Expiry::is_pending() const {
  return state_machine_.next_expiry_ms() != UINT64_MAX && membership_ && membership_->readable();
}

uint64_t Expiry::due_ms(bool is_leader) const {
  if (!is_pending()) return UINT64_MAX;
  const uint64_t due = clock_.when(state_machine_.next_expiry_ms());
  return is_leader ? due : due + kQuiesceAfterMs / 2;
}

uint64_t Expiry::clock_due_ms() const {
  return is_pending() ? clock_.save_due_ms(state_machine_.next_expiry_ms()) : UINT64_MAX;
}

void Expiry::save_clock_if_due(bool quiesced) {
  if (world_.now_ms() < clock_due_ms()) return;
  if (quiesced) state_machine_.find_next_expiry();  // the expiring item may have been deleted
  if (is_pending()) clock_.save();
}

bool Expiry::can_resume(bool is_leader) const {
  return backlog_at_ && (!is_leader || state_machine_.number() >= *backlog_at_);
}

void Expiry::resume(bool is_leader) {
  if (!can_resume(is_leader)) return;
  backlog_at_.reset();
  state_machine_.find_next_expiry();
}

void Expiry::propose(const raft::Core& raft, Proposals& proposals,
                     const std::function<void()>& send) {
  if (!membership_->readable() || state_machine_.number() < raft.committed()) return;
  if (state_machine_.next_expiry_ms() == 0) state_machine_.find_next_expiry();
  if (!raft.is_leader() || backlog_at_ || clock_.now_ms() < state_machine_.next_expiry_ms()) return;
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

}  // namespace ptwop::engine
