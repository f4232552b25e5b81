// Group: whether this replica has reached a position token.
#include "engine/consensus/group.h"

namespace ptwop::engine {

Result<bool> Group::reached(const list::At& at) const {
  if (at.position.number > state_machine_.number()) return false;
  const raft::Log& log = raft_->log();
  if (at.position.number > log.base().index) {
    if (ipld::Cid::of(log.at(at.position.number).data).tag() == at.position.tag) return true;
    return fail(Code::unreachable, "the Raft log has a different entry at that position");
  }
  PTWOP_TRY(const auto restart, types::last_forced_restart(state_stored()));
  if (restart && at.position.number > restart->last && at.position.number < restart->first)
    return fail(Code::unreachable, "that position was discarded by raft.restore");
  return true;
}

}  // namespace ptwop::engine
