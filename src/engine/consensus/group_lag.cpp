// Group and Partitions: their share of the facts that common/sync_state.h judges.
#include <algorithm>

#include "engine/consensus/partitions.h"

namespace ptwop::engine {

uint64_t Group::unapplied() const {
  if (!raft_ || !membership_) return 0;
  const uint64_t here = membership_->readable() ? state_machine_.number() : raft_->committed();
  const uint64_t known = std::max(raft_->committed(), has_leader_commit() ? leader_commit_ : 0);
  return known - std::min(known, here);
}

bool Group::has_leader_commit() const {
  return raft_->has_leader() && !is_leader() && leader_commit_term_ == raft_->persistent().term;
}

bool Group::knows_commit() const {
  if (!raft_ || raft_->outdated() || transfer_.receiving()) return false;
  // A new leader knows the commit index once an entry of its own term is committed.
  return is_leader() ? raft_->log().term(raft_->committed()) == raft_->persistent().term
                     : has_leader_commit();
}

void Partitions::add_sync_facts(ChannelInfo& to) const {
  for (const std::string& name : awake_) {
    const Group& group = *held_.at(name).group;
    if (!group.votes(world_.me.key())) continue;  // Other copies are updated only when used.
    to.unapplied += group.unapplied();
    if (group.lost_log() && !group.knows_commit()) to.checked = false;
  }
  if (held_.size() == awake_.size()) return;
  // `only_here` covers the loaded groups. A sole voter has the only copy of an idle one, too.
  const auto add_idle = [&](std::string_view name, const types::Placement& placement) {
    if (const auto held = held_.find(std::string(name));
        held != held_.end() && !held->second.group && placement.voters.size() == 1 &&
        lists_me(placement))
      to.only_here += held->second.applied.number;
    return true;
  };
  if (!types::each_placement(main_.state_now(), "", add_idle)) to.checked = false;
}

}  // namespace ptwop::engine
