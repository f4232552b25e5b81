// Group and Partitions: the facts from which their health is judged (assessment.h).
#include "engine/consensus/partitions.h"

namespace ptwop::engine {
namespace {

/// Reads a group's progress from the record that Group::save wrote.
Result<ReplicaProgress> stored_progress(const StoreReader& store, uint32_t number, bool readable) {
  PTWOP_TRY(const GroupRecord group, read_group(store, number));
  return ReplicaProgress{group.committed, readable ? group.applied.number : group.committed,
                         group.lost_log};
}

}  // namespace

GroupFacts Group::facts() const {
  const raft::Core& core = *raft_;
  const uint64_t applied = membership_->readable() ? state_machine_.number() : core.committed();
  return {.log = home_.order,
          .members = core.members(),
          .own = ReplicaProgress{core.committed(), applied, core.lost_log()},
          .core = &core,
          .needs_leader = home_.address.empty() || !idle(),
          .outdated = state_machine_.outdated()};
}

GroupStatus Group::status() const {
  if (!raft_ || !membership_) return {};
  GroupFacts known = facts();
  known.needs_leader = true;
  GroupStatus out = assess(core_, known, storage_problem(world_));
  out.group_ms = group_ms();
  out.by_topic = out.voters.size() > 1 && !has_streams();
  const auto discarded = transfer_.discarded_writes("", 1);
  out.discarded_writes = discarded && !discarded->entries.empty();
  return out;
}

std::optional<HealthProblem> Group::blocker() const {
  const GroupStatus now = status();
  return now.blocker() ? std::optional(*now.blocker()) : std::nullopt;
}

std::string Group::why_not() const { return status().why_not; }

Result<std::vector<GroupFacts>> Partitions::facts() const {
  std::vector<GroupFacts> out;
  PTWOP_CHECK(types::each_placement(
      main_.state_now(), "", [&](std::string_view name, const types::Placement& placement) {
        out.push_back({.partition = std::string(name),
                       .log = home_of(std::string(name), placement.made, 0).order,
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
      PTWOP_TRY(one.own, stored_progress(world_.ports.store, held->second.home.number,
                                         membership_->readable()));
    }
  }
  return out;
}

}  // namespace ptwop::engine
