// Group and Partitions: how far the replicas are, for position tokens and for assessment.h.
#include "engine/consensus/partitions.h"

namespace ptwop::engine {

GroupFacts Group::facts() const {
  const raft::Core& core = *raft_;
  const uint64_t applied = membership_->readable() ? state_machine_.number() : core.committed();
  return {.log = home_.order,
          .members = core.members(),
          .own = ReplicaProgress{core.committed(), applied, core.lost_log()},
          .core = &core,
          .needs_leader = home_.address.empty() || !idle(),
          .outdated = state_machine_.outdated(),
          .is_copy = is_copy(),
          .is_comparing = resumes_by_itself_ || copies_.is_comparing(),
          .loss = awaits_resume() ? copies_.loss_by_forcing(own_copy()) : std::nullopt};
}

GroupStatus Group::status() const {
  if (!raft_ || !membership_) return {};
  GroupFacts known = facts();
  known.needs_leader = true;
  GroupStatus out = assess(core_, known, storage_problem(world_));
  out.group_ms = group_ms();
  const auto has_stream = [this](const raft::Id& id) {
    return core_.reach.lane.reaches(id, record_.cid);
  };
  out.by_topic = out.voters.size() > 1 && std::ranges::none_of(voters(), has_stream);
  const auto discarded = transfer_.discarded_writes("", 1);
  out.discarded_writes = discarded && !discarded->entries.empty();
  return out;
}

std::optional<HealthProblem> Group::blocker() const {
  const GroupStatus now = status();
  return now.blocker() ? std::optional(*now.blocker()) : std::nullopt;
}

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

Result<std::vector<GroupFacts>> Partitions::facts() const {
  std::vector<GroupFacts> out;
  PTWOP_CHECK(types::each_placement(
      main_.state_now(), "", [&](std::string_view name, const types::Placement& placement) {
        out.push_back({.partition = std::string(name),
                       .log = raft_log_id(record_.cid, name, placement.made),
                       .members = {placement.voters, {}}});
        return true;
      }));
  for (GroupFacts& one : out) {
    const auto held = held_.find(one.partition);
    if (held == held_.end()) continue;
    if (const Group* group = held->second.group.get()) {
      GroupFacts loaded = group->facts();
      // The copy of a daemon that does not vote is only kept current while it is in use.
      if (!loaded.needs_leader && !group->votes(world_.me.key()) &&
          std::ranges::count(one.members.voters, world_.me.key()) == 0)
        continue;
      loaded.partition = std::move(one.partition);
      one = std::move(loaded);
    } else if (std::ranges::count(one.members.voters, world_.me.key()) > 0) {
      PTWOP_TRY(const GroupRecord stored, read_group(world_.ports.store, held->second.home.number));
      const uint64_t applied = membership_->readable() ? stored.applied.number : stored.committed;
      one.own = {stored.committed, applied, stored.lost_log};
    }
  }
  return out;
}

}  // namespace ptwop::engine
