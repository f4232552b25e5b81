// How a turn ends.
#include <algorithm>
#include <cassert>
#include <iterator>

#include "base/log.h"
#include "base/mutant.h"
#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kFailureLogMs = 60'000;
constexpr uint64_t kFailedMs = 50;
constexpr uint64_t kIdleTickMs = 1'000;
constexpr uint64_t kSyncMs = 100;  ///< While lists are fetched syncs wait so long at most.

}  // namespace

uint64_t Engine::turn() {
  Impl& e = *impl_;
  World& world = e.world;
  ++world.stats.turns;
  const uint64_t began_ms = world.now_ms();
  e.upkeep.update_clock();
  if (std::exchange(e.reload_due, false))
    world.turn.broken = fail(Code::corrupt, "the store could not be read");
  e.health.advance(e.touched);
  auto touched = std::exchange(e.touched, {});
  world.held_trusted_ms = world.trusted_clock.now_ms();
  for (const uint32_t number : touched)
    if (Channel* channel = e.channels.at(number)) channel->apply();
  world.held_trusted_ms.reset();
  touched.merge(e.scheduler.run());
  e.in_kubo.prepare();
  e.talks.prepare(e.shown);
  if (PTWOP_MUTANT(publish_first))
    for (const uint32_t number : touched)
      if (Channel* channel = e.channels.at(number)) channel->publish();
  const auto committed = e.commit();
  const bool sync_now = world.turn.durability() == Durability::by_turn_end;
  world.turn.reset();
  if (committed)
    e.conclude(touched, sync_now);
  else
    e.discard(committed.error());

  const uint64_t now = world.now_ms();
  world.stats.turn_ms_max = std::max(world.stats.turn_ms_max, now - began_ms);
  if (!world.turn.replies.empty()) return 0;  // an answer asked for something that is known
  const uint64_t next =
      std::min({now + (e.scheduler.has_work() ? 0 : kIdleTickMs), e.in_kubo.due_ms(),
                e.talks.due_ms(), e.channels.due_ms(), e.waiters.due_ms(), e.followers.due_ms(),
                e.health.due_ms(), e.unsynced_ms ? *e.unsynced_ms + kSyncMs : UINT64_MAX});
  // What is due once more after a failure would fail again at once.
  return committed ? next : std::max(next, now + kFailedMs);
}

bool Engine::has_queued_requests() const { return impl_->scheduler.has_clients(); }

Result<void> Engine::Impl::commit() {
  if (world.turn.broken) return *world.turn.broken;
  for (const auto& effect : std::exchange(world.turn.at_commit, {})) effect();
  if (world.turn.txn.empty()) return {};
  // What came from others is shown at once, and made durable before anything that promises it
  // leaves.
  Changes changes = world.turn.txn.take();
  if (boot_due) std::ranges::move(boot_records(world), std::back_inserter(changes));
  if (PTWOP_MUTANT(place_before_pages)) {
    const auto rest = std::ranges::stable_partition(
        changes, [](const Change& change) { return change.table == Table::meta; });
    PTWOP_CHECK(world.ports.store.commit({changes.begin(), rest.begin()}, false));
    changes.erase(changes.begin(), rest.begin());
  }
  const bool sync = world.turn.durability() == Durability::with_commit;
  auto stored =
      world.ports.store.commit(std::move(changes), sync && !PTWOP_MUTANT(acknowledge_unsynced));
  if (!stored) {
    world.failed_commit = stored.error();
    world.failed_commit_ms = world.now_ms();
    return stored;
  }
  boot_due = false;
  origin = Origin::unchanged;
  if (sync)
    unsynced_ms.reset();
  else if (world.turn.durability() != Durability::none && !unsynced_ms)
    unsynced_ms = world.now_ms();
  return {};
}

// After the commit: show it, make it durable, then answer and send.
void Engine::Impl::conclude(const std::set<uint32_t>& applied, bool sync_now) {
  show_channels();
  for (const uint32_t number : applied)
    if (Channel* channel = channels.at(number)) channel->show();
  unsaid.insert(applied.begin(), applied.end());
  if (unsynced_ms) {
    if (!sync_now && !is_saying_overdue && world.turn.replies.empty() &&
        world.now_ms() < *unsynced_ms + kSyncMs && more_comes(applied)) {
      for (const uint32_t number : applied)
        if (Channel* channel = channels.at(number)) channels.schedule(*channel);
      return;
    }
    if (const auto synced = world.ports.store.sync(); !synced) {
      unsynced_ms = world.now_ms();
      return discard(synced.error());
    }
    unsynced_ms.reset();
  }
  assert(!unsynced_ms);  // Nothing is promised before it is durable.
  std::set<uint32_t> said;
  for (const uint32_t number : std::exchange(unsaid, {})) {
    const Channel* channel = channels.at(number);
    (channel && channel->has_open_job() ? unsaid : said).insert(number);
  }
  is_saying_overdue = !unsaid.empty();
  for (const uint32_t number : std::exchange(left, {})) in_kubo.release(number);
  answer(nullptr);
  talks.publish(said);
  waiters.check(said);
  followers.check(said, world.now_ms());
  for (const uint32_t number : said)
    if (Channel* channel = channels.at(number)) in_kubo.take(*channel);
  in_kubo.send();
  for (const uint32_t number : said)
    if (Channel* channel = channels.at(number);
        channel && channel->apply_deferred() && !PTWOP_MUTANT(placed_unseen))
      touched.insert(number);
  for (const uint32_t number : said)
    if (Channel* channel = channels.at(number); channel && !as_raft(channel))
      if (const types::Type* type = channel->view()->type; type && !type->is_crdt())
        reload_as_raft(*channel);
}

// Of a list that is fetched more is about to come: the disk is asked once for several turns.
bool Engine::Impl::more_comes(const std::set<uint32_t>& applied) const {
  return std::ranges::any_of(applied, [this](uint32_t number) {
    Channel* channel = channels.at(number);
    return channel && channel->bulk().flows();
  });
}

void Engine::Impl::discard(Error error) {
  left.clear();
  in_kubo.cancel();
  ++failures_not_logged;
  if (const uint64_t now = world.now_ms(); now >= failure_log_at_ms) {
    failure_log_at_ms = now + kFailureLogMs;
    log::error("engine", "a commit failed; its changes were discarded",
               {{"why", error.message}, {"times", std::exchange(failures_not_logged, 0)}});
  }
  if (const auto number = std::exchange(world.turn.damaged, {}); number && channels.at(*number)) {
    channels.quarantine(*channels.at(*number), error);
    error =
        fail(Code::overloaded,
             "nothing was written: a channel with damaged data was just quarantined; try again");
  }
  scheduler.abandon(error);
  if (PTWOP_MUTANT(keep_failed_turn)) return answer(&error);
  if (const auto loaded = load(); !loaded) {
    log::error("engine", "the store cannot be read; retrying", {{"why", loaded.error().message}});
    reload_due = true;
  } else {
    // The next channel gets the number of one that was made in this turn.
    for (const auto& done : waiters.take_lost()) done(error);
    for (const auto& done : followers.take_lost()) done(error);
    show_channels();
  }
  scheduler.release_lost();
  answer(PTWOP_MUTANT(acknowledge_failed) ? nullptr : &error);
}

void Engine::Impl::answer(const Error* failed) {
  const auto replies = std::exchange(world.turn.replies, {});
  if (replies.empty()) return;
  world.ports.together([&] {
    for (const auto& reply : replies) reply(failed);
  });
}

}  // namespace ptwop::engine
