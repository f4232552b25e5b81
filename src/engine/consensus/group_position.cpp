// Group: which replicas have reached a position token.
#include "engine/consensus/group.h"

namespace ptwop::engine {

Result<bool> Group::reached(const list::At& at) const {
  if (at.position == state_machine_.position()) return true;
  // A member with the role `send` stores entries without ever applying them.
  const bool stores_only = membership_ && !membership_->readable() &&
                           membership_->role(world_.me.key()) == access::Role::send;
  if (at.position.number > (stores_only ? raft_->committed() : state_machine_.number()))
    return false;
  const raft::Log& log = raft_->log();
  if (at.position.number > log.base().index) {
    // No-op entries and membership changes carry no data, and have the tag 0.
    const Bytes& data = log.at(at.position.number).data;
    if (at.position.tag == (data.empty() ? 0 : ipld::Cid::of(data).tag())) return true;
    return fail(Code::unreachable, "the Raft log has a different entry at that position");
  }
  PTWOP_TRY(const auto restart, types::last_forced_restart(state_stored()));
  if (restart && at.position.number > restart->last && at.position.number < restart->first)
    return fail(Code::unreachable, "that position was discarded by raft.restore");
  return true;
}

std::vector<list::PublicKey> Group::others_with(uint64_t index) const {
  std::vector<list::PublicKey> out;
  // The leader of a later era may lack entries that were committed in ours.
  if (!is_leader() && raft_->leader() && !raft_->outdated()) out.push_back(*raft_->leader());
  for (const auto& [id, peer] : raft_->peers())
    if (peer.match >= index) out.push_back(id);
  return out;
}

}  // namespace ptwop::engine
