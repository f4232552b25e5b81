// Engine::sync, and the first sync of a channel that was joined. See README.md.
#include <fmt/format.h>

#include "engine/channel/invitations.h"
#include "engine/channel/relays.h"
#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

/// Once one member has reported what it holds, the others have this long. A member stays silent if
/// it is offline, and also if another has reported the same.
constexpr uint64_t kOthersReportMs = 1'000;
constexpr uint64_t kFirstBarrierMs = 600'000;
/// How long an inviter has to redeem a ticket. The holder cannot tell that it is used or revoked.
constexpr uint64_t kRedemptionMs = 10'000;

bool has_access(const Channel& channel, const World& world) {
  return channel.view()->readable ||
         (channel.membership() && channel.membership()->role(world.me.key()) != access::Role::none);
}

bool is_relay(const Channel& channel, const World& world) {
  return channel.membership() && channel.membership()->role(world.me.key()) == access::Role::relay;
}

/// Tells whether this replica has what the reachable members hold. For a Raft channel it tells only
/// whether a read barrier can find that out.
class SyncCheck {
 public:
  /// The report of `inviter` makes the others unnecessary.
  explicit SyncCheck(const World& world, std::optional<list::PublicKey> inviter = {})
      : world_(&world), inviter_(inviter) {}

  bool operator()(const Channel& channel) {
    const access::Membership* membership = channel.membership();
    const list::PublicKey& me = world_->me.key();
    has_all_reported_data_ = false;
    if (!membership || channel.quarantine() ||
        !(membership->readable() || membership->sends(me) || is_relay(channel, *world_)))
      return false;
    if (as_raft(&channel) && membership->readable()) return true;
    const sync::Replicator& replicator = channel.talk().replicator();
    bool has_source = false;
    for (const auto& [key, peer] : replicator.peers()) {
      if (!peer.has_reported()) continue;
      reported_.insert(key);
      if (peer.is_partial && channel.view()->first_sync) continue;
      has_source |=
          peer.reported_as_member || (membership->manifest().is_public && replicator.wanted() == 0);
    }
    const bool all_reported = std::ranges::all_of(membership->members(), [&](const auto& member) {
      return member.id == me || reported_.contains(member.id);
    });
    if (!has_source)
      return membership->members().size() == 1 && reported_.empty() && membership->is_admin(me) &&
             !channel.view()->first_sync;
    if (!first_report_ms_) first_report_ms_ = world_->now_ms();
    const auto is_void = [&](const list::ListId& id) { return channel.will_never_arrive(id); };
    has_all_reported_data_ = !replicator.lacks_any(is_void) && !channel.has_local_work();
    return has_all_reported_data_ && (all_reported || (inviter_ && reported_.contains(*inviter_)) ||
                                      world_->now_ms() >= *first_report_ms_ + kOthersReportMs);
  }

  /// Whether the last check lacked nothing but the reports of silent members.
  bool has_all_reported_data() const { return has_all_reported_data_; }

 private:
  const World* world_;
  std::optional<list::PublicKey> inviter_;
  std::set<list::PublicKey> reported_;
  std::optional<uint64_t> first_report_ms_;
  bool has_all_reported_data_ = false;
};

Error not_synced(const Channel& channel, const World& world) {
  const uint64_t missing = channel.talk().replicator().missing();
  const std::string why =
      missing > 0             ? fmt::format("{} batches are still missing", missing)
      : !channel.membership() ? "no other replica has been reached"
      : !channel.view()->readable && !is_keyless(channel.membership()->role(world.me.key()))
          ? "no grant or key has arrived; an expired or used invitation brings none"
          : "no member that has all the data has reported what it holds";
  return fail(Code::not_reached,
              "This replica has not caught up with the other members: {}. The sync continues. Wait "
              "longer, or run ptwopctl doctor.",
              why);
}

/// Stores whether a restart continues the channel's first sync.
void store_first_sync(World& world, uint32_t channel, bool continues) {
  if (continues)
    world.turn.txn.put(Table::meta, meta_key(Meta::first_sync, channel), {});
  else
    world.turn.txn.erase(Table::meta, meta_key(Meta::first_sync, channel));
  // Waiters are checked after the commit. A pending reply starts the next turn at once.
  world.turn.replies.emplace_back([](const Error*) {});
}

}  // namespace

void Engine::Impl::begin_first_sync(const Channel& channel) {
  const ChannelRef& view = channel.view();
  view->first_sync = true;
  const auto may_end = [this, check = SyncCheck(world), stored = true](const Channel& now) mutable {
    if (!now.view()->first_sync) return true;
    const bool synced = check(now);
    // A stop ends the wait for silent members: after it, no member may be there to report again.
    const bool continues = !check.has_all_reported_data();
    if (std::exchange(stored, continues) != continues)
      store_first_sync(world, now.view()->number, continues);
    const RaftChannel* raft = as_raft(&now);
    return synced && (!raft || raft->group().leader());
  };
  const auto should_ask = [this](const Channel& now) {
    const sync::Replicator& replicator = now.talk().replicator();
    return (now.view()->readable || now.view()->writable || is_relay(now, world)) &&
           !replicator.peers().empty() && !replicator.lacks_any();
  };
  waiters.add_background(channel, may_end, should_ask, [this, view](const Result<bool>& reached) {
    if (!reached || !view->first_sync) return;
    finish_sync(view, kFirstBarrierMs, [this, view](const Result<bool>& ended) {
      const Channel* still = channels.at(view->number);
      if (!ended && ended.error().code == Code::no_majority && still && view->first_sync)
        begin_first_sync(*still);
    });
  });
}

void Engine::Impl::end_first_sync(ChannelView& channel) {
  if (channel.first_sync.exchange(false))
    world.turn.txn.erase(Table::meta, meta_key(Meta::first_sync, channel.number));
}

/// Continues in the next turn, because a waiter's callback must not use the engine.
void Engine::Impl::finish_sync(const ChannelRef& view, uint64_t timeout_ms,
                               const Done<bool>& done) {
  const auto finish = [this, view, done](const Result<std::string>& at) {
    if (!at) return done(at.error());
    end_first_sync(*view);
    world.turn.reply(done, true);
  };
  world.turn.replies.emplace_back([=, this](const Error*) {
    RaftChannel* raft = view->readable ? as_raft(channels.at(view->number)) : nullptr;
    if (!raft) return finish(std::string());
    touch(*raft);
    raft->group().proposals().read(timeout_ms, finish);
  });
}

void Engine::sync(const std::string& name, uint64_t timeout_ms, Done<bool> done,
                  std::function<bool()> left, std::optional<list::PublicKey> inviter) {
  if (impl_->queues(&Engine::sync, name, timeout_ms, done, left, inviter)) return;
  Impl& e = *impl_;
  Channel* channel = e.channels.find(name);
  if (const auto ok = usable(channel, name); !ok) return e.refuse(done, ok.error());
  e.talks.ask(*channel);
  const uint64_t until_ms = e.world.now_ms() + timeout_ms;
  const uint64_t grant_due_ms = inviter ? e.world.now_ms() + kRedemptionMs : UINT64_MAX;
  const auto is_refused = [&e, grant_due_ms](const Channel& now) {
    return e.world.now_ms() >= grant_due_ms && !has_access(now, e.world);
  };
  const auto may_end = [is_refused, check = SyncCheck(e.world, inviter)](
                           const Channel& now) mutable { return check(now) || is_refused(now); };
  e.waiters.add(
      *channel, may_end, timeout_ms,
      [&e, view = channel->view(), until_ms, is_refused, done](const Result<bool>& reached) {
        const Channel* still = e.channels.at(view->number);
        if (!reached || is_refused(*still))
          return done(still ? not_synced(*still, e.world) : reached.error());
        e.finish_sync(view, until_ms - std::min(until_ms, e.world.now_ms()), done);
      },
      std::move(left));
}

void Engine::confirm_sync_state(const std::string& name, std::function<void()> then) {
  Impl& e = *impl_;
  RaftChannel* const raft = as_raft(e.channels.find(name));
  if (!raft || raft->quarantine()) return then();
  e.touch(*raft);
  raft->group().confirm_commit();
  const auto is_decided = [](const Channel& now) {
    const Group& group = as_raft(&now)->group();
    return !group.is_confirming_commit() || !group.is_sure_of_commit();
  };
  if (is_decided(*raft)) return then();
  e.await(*raft, is_decided, kHealthWaitMs, std::move(then));
}

std::optional<list::PublicKey> Engine::inviter_to_await(const std::string& name,
                                                        const std::vector<list::At>& tokens) {
  const Channel* channel = impl_->channels.find(name);
  if (!channel || !channel->view()->first_sync || !channel->membership() || as_raft(channel))
    return std::nullopt;
  const access::Ticket* ticket = channel->unredeemed_ticket();
  if (!has_access(*channel, impl_->world) && (!ticket || has_lapsed(*ticket, impl_->world)))
    return std::nullopt;
  for (const list::At& at : tokens)
    if (const ListRecord* list = channel->lists().record(at.list);
        list && list->name.control && list->name.writer != identity().key())
      return list->name.writer;
  return std::nullopt;
}

}  // namespace ptwop::engine
