// The Engine methods for `raft` and `sql` channels.
#include <algorithm>

#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kPartitionWaitMs = 10'000;  ///< Timeout for locating or fetching a partition.

Error no_partition(const GroupRef& of) {
  return fail(Code::not_found, "there is no partition \"{}\"", of.partition);
}

Result<void> may_vote(const Channel& channel, const GroupRef& of, const list::PublicKey& id) {
  if (!channel.carries())
    return fail(Code::invalid_params,
                "this replica was joined with carry=false, so it takes no part in Raft; change the "
                "voters on another replica");
  if (!of.partition.empty() && !may_hold_partition(*channel.membership(), id))
    return fail(Code::invalid_params,
                "nothing was changed: a partition's voter must be a member that can read and "
                "write; grant it the role write");
  if (channel.membership()->may_write(id)) return {};
  return fail(Code::invalid_params,
              "a voter must be a member with write access; grant it the role write, or the role "
              "send if it must not read the data");
}

Error too_many_voters() {
  return fail(
      Code::invalid_params,
      "a Raft group can have at most {} voters, and three or five are usual; no voter was added",
      limits::kVotersMax);
}

}  // namespace

Result<RaftChannel*> Engine::Impl::raft_channel(const std::string& name, const types::Type* type) {
  PTWOP_TRY(Channel* const channel, with_manifest(channels.find(name), name));
  const std::string& its = channel->membership()->manifest().type;
  if (RaftChannel* raft = as_raft(channel); raft && (!type || type->name() == its)) {
    touch(*raft);
    return raft;
  }
  // The manifest arrived in this turn. The channel gets its group when the turn ends.
  if (const types::Type* found = types::find_type(its);
      found && !found->is_crdt() && (!type || type == found))
    return no_manifest();
  return fail(Code::wrong_type, "the channel is of type {}, not {}", its,
              type ? type->name() : "raft or sql");
}

Result<RaftChannel*> Engine::Impl::writable_raft(const std::string& name, const types::Type* type) {
  PTWOP_TRY(RaftChannel* const channel, raft_channel(name, type));
  PTWOP_CHECK(writable(name, *channel->view()->type.load()));
  return channel;
}

void Engine::Impl::with_group(const GroupRef& of, bool begin, uint64_t timeout_ms,
                              const UseGroup& use, bool looked) {
  const auto channel = raft_channel(of.channel);
  if (!channel) return use(channel.error());
  Group& main = (*channel)->group();
  if (of.partition.empty()) return use(&main);
  const auto group = (*channel)->partitions().find(of.partition);
  if (!group || *group || (looked && !begin)) return use(group);
  const auto again = [=, this](const auto& done) {
    done ? with_group(of, begin, timeout_ms, use, true) : use(done.error());
  };
  if (!begin)  // catch up: another daemon may have created it
    return main.proposals().read(timeout_ms, again);
  // The partition's voters are chosen from the main group's. A replica that has just joined or is
  // behind does not know those yet, so it catches up first.
  if (!looked && !main.is_leader())
    return main.proposals().read(timeout_ms, [=, this](const Result<std::string>& at) {
      const auto now = raft_channel(of.channel);
      if (at || !now || at.error().code != Code::no_majority) return again(at);
      use(not_written((*now)->group().blocker()));
    });
  if ((*channel)->partitions().best_voters().empty())
    return use(no_majority("nothing was written",
                           "no voter may write, so none can hold a new partition; add a member "
                           "with the role write as a voter"));
  // If another daemon creates it first, that placement wins.
  main.proposals().submit((*channel)->partitions().begin_op(of.partition), timeout_ms, again);
}

void Engine::propose(const GroupRef& of, const types::Type* type, Result<Bytes> op,
                     uint64_t timeout_ms, Done<ProposalResult> done) {
  Impl& e = *impl_;
  if (const auto may = e.writable_raft(of.channel, type); !may) return e.refuse(done, may.error());
  if (!op) return e.refuse(done, op.error());
  // Other voters could commit the write, but this daemon could not apply or confirm it.
  if (const auto room = e.world.ports.store.check_writable(); !room)
    return e.refuse(done, room.error());
  ++e.world.stats.writes;
  e.with_group(of, true, timeout_ms,
               [&e, op = std::move(*op), timeout_ms, done](const Result<Group*>& group) mutable {
                 if (!group) return e.refuse(done, group.error());
                 (*group)->proposals().submit(op, timeout_ms, done);
               });
}

void Engine::lock(const std::string& name, std::string lock, std::string request, uint64_t ttl_ms,
                  uint64_t wait_ms, uint64_t timeout_ms, Done<ProposalResult> done,
                  std::function<bool()> left) {
  Impl& e = *impl_;
  const auto channel = e.writable_raft(name);
  if (!channel) return e.refuse(done, channel.error());
  if (lock.size() > limits::kKeyBytesMax)
    return e.refuse(done, fail(Code::too_large, "a lock name must not exceed 1 KiB"));
  if (const auto room = e.world.ports.store.check_writable(); !room)
    return e.refuse(done, room.error());
  (*channel)->group().proposals().lock(
      {std::move(lock), std::move(request), ttl_ms, wait_ms, std::move(left)}, timeout_ms,
      std::move(done));
}

void Engine::request_lease(const GroupRef& of, LeaseRequest wanted) {
  Impl& e = *impl_;
  if (const auto may = e.writable_raft(of.channel); !may)
    return e.refuse(wanted.on_change, may.error());
  if (const auto room = e.world.ports.store.check_writable(); !room)
    return e.refuse(wanted.on_change, room.error());
  e.with_group(of, wanted.creates_partition, wanted.timeout_ms,
               [&e, of, wanted](const Result<Group*>& group) mutable {
                 if (group && *group) return (*group)->leases().request(wanted);
                 e.refuse(wanted.on_change, group ? no_partition(of) : group.error());
               });
}

void Engine::on_lease_released(const GroupRef& of) {
  // Looking up a group makes it take part in this turn.
  if (has_group(of)) impl_->with_group(of, false, 0, [](const Result<Group*>&) {});
}

void Engine::applied(const GroupRef& of, Done<std::string> done) {
  const auto channel = impl_->raft_channel(of.channel);
  if (!channel) return impl_->refuse(done, channel.error());
  if (!of.partition.empty() && !(*channel)->partitions().holds(of.partition))
    return read_barrier(of, kPartitionWaitMs, std::move(done));
  const auto read_position = [this, of](const Done<std::string>& respond) {
    impl_->with_group(of, false, kPartitionWaitMs, [of, respond](const Result<Group*>& group) {
      if (!group) return respond(group.error());
      *group ? respond((*group)->applied().token()) : respond(no_partition(of));
    });
  };
  // If the turn's commit fails, as on a full disk, the position is that of the stored state.
  read_position([this, read_position, done](const Result<std::string>& at) {
    impl_->world.turn.replies.emplace_back(
        [=](const Error* failed) { failed ? read_position(done) : done(at); });
  });
}

void Engine::read_barrier(const GroupRef& of, uint64_t timeout_ms, Done<std::string> done) {
  impl_->with_group(of, false, timeout_ms, [=, this](const Result<Group*>& group) mutable {
    if (!group) return impl_->refuse(done, group.error());
    if (*group) return (*group)->proposals().read(timeout_ms, done);
    applied(of.channel, done);  // no such partition, and the main group has just caught up
  });
}

bool Engine::has_group(const GroupRef& of) {
  const auto channel = impl_->raft_channel(of.channel);
  return !channel || of.partition.empty() || (*channel)->partitions().holds(of.partition);
}

void Engine::forward(const std::string& name, ForwardRequest question,
                     Done<std::optional<ForwardResponse>> done) {
  Impl& e = *impl_;
  const auto channel = question.writes ? e.writable_raft(name) : e.raft_channel(name);
  if (!channel) return e.refuse(done, channel.error());
  if (question.to_leader) {
    const auto group = (*channel)->partitions().find(question.partition);
    if (!group) return e.refuse(done, group.error());
    question.only = (*group ? **group : (*channel)->group()).leader();  // "main" has no placement
    if (!question.only || !e.talks.lane().reaches(*question.only, (*channel)->cid()) ||
        !access::reads((*channel)->membership()->role(*question.only)))
      return e.world.turn.reply(std::move(done), Forwarder::Response());
    return (*channel)->forwarder().ask(std::move(question), {}, done);
  }
  const auto voters = (*channel)->partitions().voters_of(question.partition);
  if (!voters) return e.refuse(done, voters.error());
  if (!voters->empty()) return (*channel)->forwarder().ask(std::move(question), *voters, done);
  // Another daemon may have created the partition. Catch up with the main group and look again.
  const uint64_t timeout_ms = question.timeout_ms, until_ms = e.world.now_ms() + timeout_ms;
  (*channel)->group().proposals().read(timeout_ms, [=, &e](const Result<std::string>& at) mutable {
    const auto now = at ? e.raft_channel(name) : at.error();
    if (!now) return done(now.error());
    const auto found = (*now)->partitions().voters_of(question.partition);
    if (!found || found->empty())
      return done(found ? Result<std::optional<ForwardResponse>>(std::nullopt) : found.error());
    question.timeout_ms = until_ms - std::min(until_ms, e.world.now_ms());
    (*now)->forwarder().ask(std::move(question), *found, done);
  });
}

void Engine::answer(const IncomingRequest& call, const std::optional<Bytes>& answer) {
  RaftChannel* const channel = as_raft(impl_->channels.find(call.channel->cid));
  if (!channel) return;
  impl_->touch(*channel);
  channel->forwarder().answer(call, answer);
}

void Engine::set_voter(const GroupRef& of, const std::string& id, VoterChange how,
                       uint64_t timeout_ms, Done<std::string> done) {
  Impl& e = *impl_;
  const auto key = access::key_from_did(id);
  if (!key) return e.refuse(done, key.error());
  const auto channel = e.raft_channel(of.channel);
  if (!channel) return e.refuse(done, channel.error());
  if (of.partition.empty())
    if (const auto may = e.governed(of.channel); !may) return e.refuse(done, may.error());
  if (const auto may = may_vote(**channel, of, *key); how == VoterChange::add && !may)
    return e.refuse(done, may.error());
  if (how == VoterChange::add && of.partition.empty() && *key == e.world.me.key())
    if (const auto resumed = (*channel)->resume_from_backup(); !resumed)
      return e.refuse(done, resumed.error());
  e.with_group(of, false, timeout_ms, [=, &e, key = *key](const Result<Group*>& group) mutable {
    if (!group || !*group) return e.refuse(done, group ? no_partition(of) : group.error());
    if (how == VoterChange::add && (*group)->voters().size() >= limits::kVotersMax &&
        !(*group)->votes(key))
      return e.refuse(done, too_many_voters());
    (*group)->change(key, how, timeout_ms, done);
  });
}

void Engine::check_group(const GroupRef& of, Done<ChannelHealth> done) {
  const auto channel = impl_->raft_channel(of.channel);
  if (!channel) return impl_->refuse(done, channel.error());
  impl_->health.check((*channel)->view()->number, of.partition, std::move(done));
}

void Engine::group_status(const GroupRef& of, Done<GroupStatus> done) {
  impl_->with_group(of, false, kPartitionWaitMs, [=, this](const Result<Group*>& group) mutable {
    if (!group || !*group) return impl_->refuse(done, group ? no_partition(of) : group.error());
    (*group)->wake();  // a quiesced group does not know which voters are reachable
    impl_->world.turn.reply(done, (*group)->status());
  });
}

void Engine::partitions(const std::string& name, const std::string& after, size_t limit,
                        Done<std::vector<PartitionStatus>> done) {
  const auto channel = impl_->raft_channel(name);
  if (!channel) return impl_->refuse(done, channel.error());
  impl_->world.turn.reply(std::move(done), (*channel)->partitions().status(after, limit));
}

void Engine::begin_partition(const GroupRef& of, const std::vector<std::string>& voters,
                             uint64_t timeout_ms, Done<std::vector<std::string>> done) {
  Impl& e = *impl_;
  const auto channel = e.writable_raft(of.channel);
  if (!channel) return e.refuse(done, channel.error());
  if (voters.size() > limits::kVotersMax) return e.refuse(done, too_many_voters());
  for (const std::string& voter : voters) {
    const auto key = access::key_from_did(voter);
    const auto may = key ? may_vote(**channel, of, *key) : key.error();
    if (!may) return e.refuse(done, may.error());
  }
  e.with_group(of, true, timeout_ms, [=, this, &e](const Result<Group*>& group) mutable {
    const auto now = group ? e.raft_channel(of.channel) : group.error();
    const auto keep =
        now ? (*now)->partitions().keep_op(of.partition, !voters.empty()) : now.error();
    if (!keep) return e.refuse(done, keep.error());
    if (keep->empty()) {
      std::vector<std::string> all = voters;
      if (all.empty())
        for (const list::PublicKey& id : (*now)->partitions().best_voters())
          all.push_back(access::did_from(id));
      return (*group)->proposals().read(timeout_ms, [done, all](const Result<std::string>& at) {
        at ? done(all) : done(at.error());
      });
    }
    (*now)->group().proposals().submit(
        *keep, timeout_ms, [=, this](const Result<ProposalResult>& result) {
          result ? begin_partition(of, voters, timeout_ms, done) : done(result.error());
        });
  });
}

void Engine::end_partition(const GroupRef& of, uint64_t timeout_ms, Done<std::string> done) {
  Impl& e = *impl_;
  const auto channel = e.writable_raft(of.channel);
  if (!channel) return e.refuse(done, channel.error());
  const auto op = (*channel)->partitions().end_op(of.partition);
  if (!op) return e.refuse(done, op.error());
  if (op->empty()) return e.refuse(done, no_partition(of));
  (*channel)->group().proposals().submit(
      *op, timeout_ms, [=, this](const Result<ProposalResult>& result) mutable {
        if (!result) return done(result.error());
        if (result->outcome.held) return done(result->at);
        end_partition(of, timeout_ms, done);  // lost to a concurrent placement change: retry
      });
}

void Engine::Impl::with_group_to_force(const GroupRef& of, const UseGroup& use) {
  with_group(of, false, kPartitionWaitMs, [=, this](const Result<Group*>& group) {
    if (!group || !*group) return use(group ? no_partition(of) : group.error());
    // A partition's only voter needs no admin: it decides everything there anyway.
    const bool own = !of.partition.empty() && (*group)->is_sole_voter() &&
                     channels.find(of.channel)->membership()->may_write(world.me.key());
    if (const auto may = governed(of.channel); !may && !own) return use(may.error());
    use(group);
  });
}

void Engine::force_new_group(const GroupRef& of, Done<std::string> done) {
  Impl& e = *impl_;
  e.with_group_to_force(of, [=, &e](const Result<Group*>& group) mutable {
    if (!group) return e.refuse(done, group.error());
    // One of two voters has everything that was committed, even if that is nothing.
    const bool complete = (*group)->voters().size() == 2 && !(*group)->lost_log();
    if (!of.partition.empty() && (*group)->applied().position.number == 0 && !complete)
      return e.refuse(done,
                      fail(Code::not_found,
                           "this daemon has no copy of the partition; run this on one that has"));
    if (const auto gone = (*group)->force_new_group(); !gone) return e.refuse(done, gone.error());
    e.world.turn.reply(done, (*group)->applied().token());
  });
}

void Engine::dismiss_discarded(const std::string& name, Done<bool> done) {
  const auto channel = impl_->raft_channel(name);
  const auto dismissed = channel ? (*channel)->dismiss_discarded() : channel.error();
  if (!dismissed) return impl_->refuse(done, dismissed.error());
  impl_->world.turn.reply(std::move(done), true);
}

void Engine::note_integrity(const ChannelRef& channel, const Integrity& checked, Done<bool> done) {
  if (!impl_->channels.at(channel->number)) return impl_->refuse(done, no_channel(channel->name));
  Turn& turn = impl_->world.turn;
  Change row = integrity_row(channel->number, checked);
  row.kind == Change::Kind::put ? turn.txn.put(row.table, row.key, std::move(row.value))
                                : turn.txn.erase(row.table, row.key);
  turn.sync_with_commit();
  turn.reply(std::move(done), true);
}

void Engine::discarded_writes(const std::string& name, const std::string& after, size_t limit,
                              Done<DiscardedWrites> done) {
  const auto channel = impl_->raft_channel(name);
  if (!channel) return impl_->refuse(done, channel.error());
  impl_->world.turn.reply(std::move(done),
                          (*channel)->group().transfer().discarded_writes(after, limit));
}

void Engine::resign() {
  impl_->upkeep.save_clock();
  for (const auto& [number, channel] : impl_->channels)
    if (RaftChannel* raft = as_raft(channel.get())) {
      raft->group().resign();
      raft->partitions().each_awake([](Group& its) { its.resign(); });
      impl_->touch(*channel);
    }
}

}  // namespace ptwop::engine
