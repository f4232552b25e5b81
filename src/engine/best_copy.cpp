// What forcing a group, leaving a channel or rotating the key would destroy.
#include <fmt/format.h>

#include <algorithm>

#include "base/phrases.h"
#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

/// A fetch ends by itself once it makes no progress.
constexpr uint64_t kFetchCopyMsMax = 86'400'000;

/// True if this daemon knows that no other member of a shared channel has some of its nodes. What
/// an absent member received before this start is unknown, so that is assumed to be there.
bool has_only_nodes(const Channel& channel, const World& world) {
  if (channel.only_here() == 0) return false;
  const auto& peers = channel.talk().replicator().peers();
  bool has_others = false, all_reported = true;
  for (const access::Member& member : channel.membership()->members()) {
    if (member.id == world.me.key()) continue;
    const auto peer = peers.find(member.id);
    if (peer != peers.end() && peer->second.left_ms) continue;
    has_others = true;
    all_reported &= peer != peers.end() && !peer->second.clock.empty();
  }
  const auto is_unsent = [&](const auto& item) {
    const ListRecord& list = item.second.record;
    return list.name.writer == world.me.key() && !list.name.control &&
           list.time >> 16 >= world.boot && !channel.peer_has("any", {item.first, list.held});
  };
  return has_others && (all_reported || std::ranges::any_of(channel.lists().all(), is_unsent));
}

/// Returns the local groups that have writes, and other members.
std::vector<Group*> shared_groups(RaftChannel& channel) {
  std::vector<Group*> groups;
  const auto add = [&](Group& group) {
    if (is_better(group.own_copy(), {}) && !group.copies().readers().empty())
      groups.push_back(&group);
  };
  add(channel.group());
  channel.partitions().each(add);
  return groups;
}

Error copy_not_fetched(const list::PublicKey& from) {
  return fail(Code::not_reached,
              "{} has not supplied its copy, so nothing was changed. Check that it is connected "
              "and may read "
              "the channel, and run ptwopctl doctor on its machine.",
              access::did_from(from));
}

}  // namespace

void Engine::Impl::await(const Channel& channel, Waiters::Condition holds, uint64_t timeout_ms,
                         std::function<void()> then) {
  waiters.add(channel, std::move(holds), timeout_ms,
              [this, then = std::move(then)](const Result<bool>&) {
                world.turn.replies.emplace_back([then](const Error*) { then(); });
              });
}

void Engine::Impl::compare_copies(RaftChannel& channel, const std::vector<Group*>& groups,
                                  std::function<void()> then, bool until_equal) {
  std::vector<list::ListId> logs;
  for (Group* group : groups) {
    group->compare_copies();
    if (group->copies().is_comparing()) logs.push_back(group->applied().list);
  }
  if (logs.empty()) return then();
  const auto have_reported = [logs, until_equal](const Channel& now) {
    return std::ranges::none_of(logs, [&](const list::ListId& log) {
      const Group* group = as_raft(&now)->loaded(log);
      return group && group->copies().is_comparing() &&
             !(until_equal && group->copies().has_equal());
    });
  };
  await(channel, have_reported, kCompareMs, std::move(then));
}

void Engine::check_forcing(const GroupRef& of, const std::optional<list::PublicKey>& from,
                           LossDone done) {
  Impl& e = *impl_;
  // A wait may reload the channel, so each step looks the group up again.
  const auto with_group = [&e, of, done](const std::function<void(RaftChannel&, Group&)>& use) {
    e.with_group_to_force(of, [&e, of, done, use](const Result<Group*>& group) {
      group ? use(**e.raft_channel(of.channel), **group) : done(group.error());
    });
  };
  const auto conclude = [=](const CopyStatus& fetched) {
    with_group([=](RaftChannel&, Group& group) {
      const CopyStatus own = group.own_copy();
      // A snapshot lacks the entries that its maker has not applied, so it may still seem worse.
      if (is_better(fetched, own) && !group.has_fetched_copy())
        return done(copy_not_fetched(*from));
      const auto best = group.copies().better_than(own);
      done(best && best == from ? std::nullopt : group.copies().loss_by_forcing(own));
    });
  };
  const auto fetch = [=, &e, done = std::move(done)](RaftChannel& channel, Group& group) {
    const auto theirs = from ? group.copies().of(*from) : CopyStatus();
    if (!theirs) return done(copy_not_fetched(*from));
    if (!is_better(*theirs, group.own_copy())) return conclude({});
    group.fetch_copy(*from);
    const auto has_ended = [log = group.applied().list](const Channel& now) {
      const Group* its = as_raft(&now)->loaded(log);
      return !its || !its->is_fetching_copy();
    };
    e.await(channel, has_ended, kFetchCopyMsMax, [=] { conclude(*theirs); });
  };
  with_group([=, &e](RaftChannel& channel, Group& group) {
    e.compare_copies(channel, {&group}, [=] { with_group(fetch); });
  });
}

void Engine::check_resuming(const std::string& name, LossDone done) {
  Impl& e = *impl_;
  const auto channel = e.raft_channel(name);
  if (!channel || !e.governed(name)) return done(std::optional<Loss>());  // `set_voter` fails
  e.compare_copies(**channel, (*channel)->groups_to_resume(), [&e, name, done = std::move(done)] {
    const auto now = e.raft_channel(name);
    if (!now) return done(now.error());
    for (const Group* group : (*now)->groups_to_resume())
      if (auto loss = group->copies().loss_by_forcing(group->own_copy())) return done(loss);
    done(std::optional<Loss>());
  });
}

void Engine::check_leaving(const std::string& name, LossDone done) {
  Impl& e = *impl_;
  const auto at_risk = [&e, name]() -> Channel* {
    Channel* channel = e.channels.find(name);
    if (!channel || channel->quarantine() || !channel->membership() ||
        channel->membership()->role(e.world.me.key()) == access::Role::none ||
        channel->is_deserted())
      return nullptr;
    if (channel->view()->saved_nodes == channel->view()->nodes) return nullptr;
    return as_raft(channel) ? &e.touch(*channel) : channel;
  };
  const auto conclude = [&e, at_risk, done = std::move(done)] {
    Channel* const channel = at_risk();
    std::optional<Loss> loss;
    if (RaftChannel* raft = as_raft(channel)) {
      for (const Group* group : shared_groups(*raft))
        if (!loss) loss = group->copies().loss_by_leaving(group->voters());
    } else if (channel && has_only_nodes(*channel, e.world)) {
      const std::string& local_name = channel->view()->name;
      loss = {fmt::format("No other member has received all writes of {}.", local_name),
              fmt::format("Let another member catch up, or save them first: ptwopctl channel "
                          "export {} FILE.",
                          shell_quoted(local_name))};
    }
    done(loss);
  };
  Channel* const channel = at_risk();
  if (RaftChannel* raft = as_raft(channel))
    return e.compare_copies(*raft, shared_groups(*raft), conclude, true);
  const auto is_safe = [&e](const Channel& now) { return !has_only_nodes(now, e.world); };
  if (!channel || is_safe(*channel) || !e.world.kubo.connected) return conclude();
  e.await(*channel, is_safe, kCompareMs, conclude);  // A confirmation may be on its way.
}

// The new key cannot vote until a quorum has added it.
std::optional<Loss> Engine::check_rotating() {
  const list::PublicKey& me = impl_->world.me.key();
  for (const auto& [number, channel] : impl_->channels) {
    RaftChannel* const raft = as_raft(channel.get());
    if (!raft || raft->quarantine() || !raft->membership()->may_write(me)) continue;
    const auto groups = raft->probe().groups();
    if (!groups) continue;
    for (const GroupFacts& group : *groups) {
      const std::vector<list::PublicKey>& voters = group.members.voters;
      if (voters.size() != 2 || std::ranges::count(voters, me) == 0) continue;
      const ChannelView& view = *raft->view();
      const std::string other = access::did_from(voters[voters[0] == me ? 1 : 0]);
      const bool is_main = group.partition.empty();
      return Loss{
          fmt::format("This daemon is one of the two voters of {}{}, so its new key would end the "
                      "quorum for good.",
                      is_main ? "" : fmt::format("partition {} of ", group.partition), view.name),
          fmt::format("First add a third voter, or let an admin leave the vote to the other: {}.",
                      is_main ? fmt::format("ptwopctl raft remove {} {}", view.address,
                                            access::did_from(me))
                              : fmt::format(R"(ptwopctl sql place {} {} 'voters=["{}"]')",
                                            view.address, shell_quoted(group.partition), other))};
    }
  }
  return std::nullopt;
}

std::vector<std::string> Engine::rotation_needs_admin() const {
  const list::PublicKey& me = impl_->world.me.key();
  std::vector<std::string> names;
  for (const auto& [number, channel] : impl_->channels) {
    const access::Membership* membership = channel->membership();
    if (membership && membership->role(me) != access::Role::none && !membership->is_creator(me))
      names.push_back(channel->view()->name);
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace ptwop::engine
