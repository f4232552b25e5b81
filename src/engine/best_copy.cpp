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

/// True if the channel has ever had another member, or has a known mirror. In a channel without
/// either, leaving is the way to delete it.
bool was_shared(const Channel& channel, const list::PublicKey& me) {
  const access::Membership* membership = channel.membership();
  return membership &&
         (!membership->is_creator(me) || membership->has_had_other_members() ||
          (membership->manifest().is_public && !channel.talk().replicator().peers().empty()));
}

Loss loss_of_last_copy(const ChannelInfo& info) {
  const ChannelView& view = *info.channel;
  const bool can_export = !view.has(types::Feature::consensus) && info.damaged.empty();
  const std::string save =
      can_export ? fmt::format("ptwopctl channel export {} FILE", shell_quoted(view.name))
                 : "ptwopctl backup TO";
  const char* const why = view.revoked       ? "a revoked daemon gets no confirmations"
                          : info.is_deserted ? "all other members have left the channel"
                                             : "no other member has confirmed one";
  const char* const first_choice =
      view.revoked || info.is_deserted ? "Save" : "Let another member catch up, or save";
  return {fmt::format("This may be the last copy of {} of {}, because {}.",
                      counted(info.only_here, "batch"), view.name, why),
          fmt::format("{} the data before you force it: {}.", first_choice, save)};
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

/// Returns the groups that have stopped voting because the data folder is a copy.
std::vector<Group*> copied_groups(RaftChannel& channel) {
  std::vector<Group*> groups;
  const auto add = [&](Group& group) {
    if (group.is_copy() && group.votes_here()) groups.push_back(&group);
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

void Engine::confirm_move(const std::string& name, uint64_t timeout_ms, Done<bool> done) {
  Impl& e = *impl_;
  const auto channel = e.raft_channel(name);
  if (!channel) return e.refuse(done, channel.error());
  const auto confirm = [&e, name, timeout_ms, done = std::move(done)] {
    const auto now = e.raft_channel(name);
    if (!now) return done(now.error());
    if (const auto room = e.world.ports.store.check_writable(); !room) return done(room.error());
    const std::vector<Group*> groups = copied_groups(**now);
    if (groups.empty()) return done(false);
    // Nobody can be ahead of an only voter that was moved. One of several voters may well be
    // behind.
    for (const Group* group : groups)
      if (group->is_sole_voter() && group->copies().better_than(group->own_copy()))
        if (const auto loss = group->copies().loss_by_forcing(group->own_copy()))
          return done(fail(Code::would_lose_data,
                           "The data folder is an older copy, so nothing was changed. {} {}",
                           loss->cause, loss->remedy));
    std::vector<list::ListId> logs;
    for (Group* group : groups) {
      group->confirm_move(timeout_ms);
      logs.push_back(group->applied().list);
    }
    const auto have_leaders = [logs](const Channel& its) {
      return std::ranges::all_of(logs, [&](const list::ListId& log) {
        const Group* group = as_raft(&its)->loaded(log);
        return !group || group->leader();
      });
    };
    e.await(**now, have_leaders, timeout_ms, [&e, name, have_leaders, done] {
      const Channel* const last = e.channels.find(name);
      if (!as_raft(last) || have_leaders(*last)) return done(true);
      done(fail(Code::no_majority,
                "The move is confirmed on this daemon, but {} has no leader yet. Start its other "
                "voters, and run the same command on one of them.",
                name));
    });
  };
  std::vector<Group*> alone = copied_groups(**channel);
  std::erase_if(alone, [](const Group* group) { return !group->is_sole_voter(); });
  e.compare_copies(**channel, alone, confirm);
}

void Engine::check_leaving(const std::string& name, LossDone done) {
  Impl& e = *impl_;
  const auto shared = [&e, name]() -> Channel* {
    Channel* channel = e.channels.find(name);
    if (!channel || !was_shared(*channel, e.world.me.key())) return nullptr;
    if (as_raft(channel)) return &e.touch(*channel);
    e.seize(*channel).apply();  // Writes that were requested earlier count too.
    return channel;
  };
  // Only a replica with a role gets the other members' reports.
  const auto comparable = [&e](Channel* channel) -> RaftChannel* {
    RaftChannel* const raft = as_raft(channel);
    return raft && !raft->quarantine() &&
                   raft->membership()->role(e.world.me.key()) != access::Role::none
               ? raft
               : nullptr;
  };
  const auto conclude = [&e, shared, comparable, done = std::move(done)] {
    Channel* const channel = shared();
    std::optional<Loss> loss;
    if (RaftChannel* raft = comparable(channel))
      for (const Group* group : shared_groups(*raft))
        if (!loss) loss = group->copies().loss_by_leaving(group->voters());
    if (channel && !loss)
      if (const ChannelInfo info = e.info_of(*channel, ShownLists::cut_off); info.only_here > 0)
        loss = loss_of_last_copy(info);
    done(loss);
  };
  const auto await_confirmation = [&e, shared, conclude] {
    const Channel* const channel = shared();
    const auto is_confirmed = [](const Channel& now) { return now.only_here() == 0; };
    if (!channel || is_confirmed(*channel) || channel->quarantine() || !e.world.kubo.connected)
      return conclude();
    e.await(*channel, is_confirmed, kCompareMs, conclude);
  };
  RaftChannel* const raft = comparable(shared());
  if (!raft) return await_confirmation();
  e.compare_copies(*raft, shared_groups(*raft), await_confirmation, true);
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
