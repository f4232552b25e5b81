// Group and Partitions: their share of the facts that common/sync_state.h judges.
#include <algorithm>

#include "engine/consensus/partitions.h"
#include "types/version_jump.h"

namespace ptwop::engine {
namespace {

/// Returns the batches that a state stands for if its log indices have jumped: at least one.
uint64_t batches_in(const types::StateReader& state) {
  const auto writes = types::count_writes(state);
  return std::max<uint64_t>(writes ? *writes : 0, 1);
}

/// Returns the number of entries after the index `from`, up to the index `to`. A forced group skips
/// indices (types/version_jump.h), and starts its log after them in a later era. So the difference
/// is no count if it reaches back before such a log. The writes in `state` count instead.
uint64_t count_entries(const raft::Log& log, const types::StateReader& state, uint64_t from,
                       uint64_t to) {
  if (from >= to) return 0;
  const raft::Point base = log.base();
  if (from >= base.index || base.term < raft::Core::era_after(0, 0)) return to - from;
  return std::min(to - from, std::max(batches_in(state), to - std::min(to, base.index)));
}

}  // namespace

uint64_t Group::unapplied() const {
  if (!raft_ || !membership_) return 0;
  const uint64_t committed = raft_->committed();
  const uint64_t here = membership_->readable() ? state_machine_.number() : committed;
  uint64_t ahead = has_leader_commit() ? leader_commit_ - std::min(leader_commit_, committed) : 0;
  // The leader's indices may have jumped. The snapshot that this replica needs counts as one batch.
  if (raft_->outdated()) ahead = std::min<uint64_t>(ahead, 1);
  return count_entries(raft_->log(), state_now(), here, committed) + ahead;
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

void Group::confirm_commit() {
  // By then, Raft's own timeouts have shown a replica without a quorum that it has no leader.
  constexpr uint64_t kConfirmMs = 30'000;
  const uint64_t now = world_.now_ms();
  if (!membership_ || !membership_->readable() || !knows_commit() || is_confirming_commit() ||
      now < contact_ms_ + kQuiesceAfterMs || (is_leader() && voters().size() == 1))
    return;
  const auto since_ms = std::make_shared<const uint64_t>(now);
  confirming_since_ms_ = since_ms;
  proposals().read(kConfirmMs, [since_ms](const Result<std::string>&) {});
}

bool Group::is_sure_of_commit() const {
  const auto since_ms = confirming_since_ms_.lock();
  return knows_commit() && !(since_ms && world_.now_ms() >= *since_ms + kHealthWaitMs);
}

void Group::note_progress(const raft::Message& message) {
  using Kind = raft::Message::Kind;
  const bool is_replication = message.kind == Kind::append || message.kind == Kind::append_response;
  if (is_replication) contact_ms_ = world_.now_ms();
  if (message.lost_log)
    on_left(message.from);
  else if (is_replication || message.kind == Kind::redirect)
    without_log_.erase(message.from);
}

uint64_t Group::only_here() const {
  if (!raft_) return 0;
  const auto entries_after = [this](uint64_t index) {
    return count_entries(raft_->log(), state_now(), index, raft_->log().last_index());
  };
  if (is_leader()) {
    uint64_t there = 0;
    for (const auto& [id, peer] : raft_->peers())
      if (core_.keeps_copy(id)) there = std::max(there, peer.match);
    return entries_after(there);
  }
  const auto keeps_log = [this](const raft::Id& id) {
    return core_.keeps_copy(id) && !without_log_.contains(id);
  };
  if (raft_->leader() && keeps_log(*raft_->leader())) return 0;
  // A quorum has each committed entry. It includes a voter that keeps its log, unless the other
  // voters are a quorum by themselves.
  const auto keepers = static_cast<size_t>(std::ranges::count_if(voters(), keeps_log));
  return 2 * (voters().size() - keepers) > voters().size() ? entries_after(0) : 0;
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
  const auto entries_of = [this](const Held& idle) {
    const StateView state(world_.ports.store, idle.home.state);
    const auto restart = types::last_forced_restart(state);
    return restart && !*restart ? idle.applied.number : batches_in(state);
  };
  const auto add_idle = [&](std::string_view name, const types::Placement& placement) {
    if (const auto held = held_.find(std::string(name));
        held != held_.end() && !held->second.group && placement.voters.size() == 1 &&
        lists_me(placement))
      to.only_here += entries_of(held->second);
    return true;
  };
  if (!types::each_placement(main_.state_now(), "", add_idle)) to.checked = false;
}

}  // namespace ptwop::engine
