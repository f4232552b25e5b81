// Group: recovery from a backup, and from the loss of the quorum.
#include <algorithm>

#include "engine/consensus/group.h"

namespace ptwop::engine {

void Group::begin_anew() {
  if (!raft_) return;
  const raft::Core& core = *raft_;
  const auto may_vote = [this](const access::Member& member) {
    return member.id != world_.me.key() && member.role != access::Role::read;
  };
  const bool others = core.members().voters.size() > 1 ||
                      (membership_ && std::ranges::any_of(membership_->members(), may_vote));
  raft_.emplace(raft::Config{.me = world_.me.key(),
                             .persistent = core.persistent(),
                             .members = core.members(),
                             .applied = core.committed(),
                             .log = core.log(),
                             .seed = read_be64(world_.ports.entropy.bytes(8)),
                             .lost_log = others});
  if (!others) raft_->campaign();
  save();
}

Result<void> Group::force_new_group() {
  ChannelState state = state_now();
  PTWOP_TRY(const uint64_t version, types::last_write_version(state));
  const uint64_t last = state_machine_.number();
  raft_->commit_all();  // clients may have seen the uncommitted entries succeed
  persist(raft_->take());
  apply();
  if (!membership_->readable() || state_machine_.number() < raft_->committed()) {
    const Error error =
        fail(Code::no_read_key,
             "this replica cannot read all log entries yet, so nothing was changed; "
             "retry once it has the channel's keys");
    core_.break_turn(error);  // roll back the changes above
    return error;
  }
  state_machine_.set({state_machine_.number() + types::kRestartGap, state_machine_.position().tag});
  const uint64_t term = raft_->next_era(read_be64(world_.ports.entropy.bytes(8)));
  PTWOP_CHECK(types::record_forced_restart(state, {version, last, state_machine_.number(), term}));
  restore({.at = {term, state_machine_.number()},
           .tag = state_machine_.position().tag,
           .time_ms = group_ms(),
           .members = {{world_.me.key()}, {}},
           .chunks = {}});
  restored_ = false;
  raft_->campaign();
  (void)raft_->change(raft_->members(), group_ms());  // log the voters for future followers
  announce_at_ms_ = follow_at_ms_ = 0;
  return {};
}

}  // namespace ptwop::engine
