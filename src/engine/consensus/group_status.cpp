// Group: what it reports about its health.
#include <fmt/format.h>

#include "access/identity.h"
#include "engine/consensus/group.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kAwayMs = 5'000;

std::vector<GroupStatus::Voter> voter_states(const ChannelCore& channel, const raft::Core& core) {
  std::vector<GroupStatus::Voter> out;
  const auto add = [&](const raft::Id& id, bool learners) {
    const auto peer = core.peers().find(id);
    GroupStatus::Voter voter{access::did_from(id), learners ? "catching up" : "follower", {}};
    if (const auto heard = channel.heard.find(id); heard != channel.heard.end())
      voter.last_seen_ms = heard->second;
    if (id == channel.world.me.key()) voter.last_seen_ms = channel.world.wall_ms();
    // A leader tracks each peer's silence. Without a leader, all voters were polled recently, so
    // the time last seen is reliable.
    const bool silent =
        peer != core.peers().end()
            ? peer->second.silent_ticks > raft::Core::kElectionTicks
            : !core.leader() && voter.last_seen_ms.value_or(0) + kAwayMs < channel.world.wall_ms();
    if (core.leader() == id)
      voter.state = "leader";
    else if (silent && !learners)
      voter.state = "away";
    out.push_back(std::move(voter));
  };
  for (const raft::Id& id : core.members().voters) add(id, false);
  for (const raft::Id& id : core.members().learners) add(id, true);
  return out;
}

}  // namespace

GroupStatus Group::status() const {
  GroupStatus out;
  if (!raft_) return out;
  const raft::Core& core = *raft_;
  if (core.leader()) out.leader = access::did_from(*core.leader());
  out.term = core.persistent().term;
  out.committed = core.committed();
  out.applied = state_machine_.number();
  out.voters = voter_states(core_, core);
  out.why_not = why_not();
  out.outdated = state_machine_.outdated();
  out.by_topic = out.voters.size() > 1 && !has_streams();
  const auto discarded = transfer_.discarded_writes("", 1);
  out.discarded_writes = discarded && !discarded->entries.empty();
  return out;
}

/// Returns why the group is unavailable, as "cause; advice", or "" if a leader is known. The web
/// page shows only the cause, and recognizes a restored replica by the word "backup".
std::string Group::why_not() const {
  const raft::Core& core = *raft_;
  if (state_machine_.outdated()) return StateMachine::kOutdated;
  if (core.leader()) return "";
  if (core.lost_log() && core.members().voters == std::vector{world_.me.key()})
    return "this copy is from a backup and may be missing later writes; connect it to the other "
           "members or, if none of them has later writes, run raft.add with this daemon's own id";
  if (core.members().voters.empty())
    return "no quorum is reachable (no voter has responded yet); check that the voters are "
           "running and connected";
  return fmt::format(
      "no quorum is reachable ({} of {} voters needed); check that the voters are running and "
      "connected, and use raft.restore only if a majority is permanently lost",
      core.members().voters.size() / 2 + 1, core.members().voters.size());
}

}  // namespace ptwop::engine
