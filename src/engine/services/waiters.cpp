#include "engine/services/waiters.h"

#include "base/mutant.h"

namespace ptwop::engine {

void Waiters::add(const Channel& channel, std::vector<list::At> tokens, std::string peer,
                  uint64_t timeout_ms, Done<bool> done, std::function<bool()> left) {
  // A token's node is usually in transit already, so delay polling. A peer's confirmation must be
  // requested, so poll at once.
  const uint64_t now = world_.now_ms();
  const uint64_t ask_at = peer.empty() ? now + kAskMs : now;
  waiters_.push_back({channel.view()->number, std::move(tokens), std::move(peer), now + timeout_ms,
                      ask_at, std::move(done), std::move(left)});
}

void Waiters::add(const Channel& channel, Condition holds, uint64_t timeout_ms, Done<bool> done,
                  std::function<bool()> left) {
  add(channel, {}, {}, timeout_ms, std::move(done), std::move(left));
  waiters_.back().holds = std::move(holds);
}

void Waiters::add_background(const Channel& channel, Condition holds, Condition should_ask,
                             Done<bool> done) {
  waiters_.push_back({.channel = channel.view()->number,
                      .deadline_ms = UINT64_MAX,
                      .ask_at_ms = world_.now_ms() + kBackgroundAskMs,
                      .done = std::move(done),
                      .ask_again_ms = kBackgroundAskMs,
                      .holds = std::move(holds),
                      .should_ask = std::move(should_ask)});
}

Result<bool> Waiters::reached(Waiter& waiter) const {
  const Channel* channel = channels_.at(waiter.channel);
  Result<bool> all = channel && (!waiter.holds || waiter.holds(*channel));
  // A token that was reached is not checked again.
  while (all && *all && !waiter.tokens.empty()) {
    const list::At& at = waiter.tokens.back();
    all = channel->reached(at);
    if (all && *all && !waiter.peer.empty() && !PTWOP_MUTANT(wait_for_no_peer))
      all = channel->peer_has(waiter.peer, at);
    if (all && *all) waiter.tokens.pop_back();
  }
  return all;
}

void Waiters::check(const std::set<uint32_t>& changed) {
  const uint64_t now = world_.now_ms();
  for (Waiter& waiter : waiters_) {
    if (waiter.left && waiter.left()) waiter.deadline_ms = now;
    if (!std::exchange(waiter.fresh, false) && !changed.contains(waiter.channel) &&
        now < waiter.deadline_ms && now < waiter.ask_at_ms)
      continue;
    auto all = reached(waiter);
    if (all && !*all && now < waiter.deadline_ms) {
      if (now >= waiter.ask_at_ms && waiter.is_background() &&
          !waiter.should_ask(*channels_.at(waiter.channel)))
        waiter.ask_at_ms = now + kBackgroundAskMs;
      if (now >= waiter.ask_at_ms) {
        waiter.ask_at_ms = now + waiter.ask_again_ms;
        waiter.ask_again_ms = waiter.is_background()
                                  ? std::min(4 * waiter.ask_again_ms, kBackgroundAskMsMax)
                                  : std::min(2 * waiter.ask_again_ms, kAskMsMax);
        Channel& channel = *channels_.at(waiter.channel);
        for (const list::At& at : waiter.tokens) channel.pursue(waiter.peer, at);
        ask_(channel);
      }
      continue;
    }
    if (all && !*all)
      all = fail(Code::not_reached,
                 "the position was not reached in time: it may still arrive; see channel.info "
                 "(missing, peers). Committed writes are not undone");
    std::exchange(waiter.done, nullptr)(std::move(all));
  }
  std::erase_if(waiters_, [](const Waiter& waiter) { return !waiter.done; });
}

std::vector<Done<bool>> Waiters::take_lost() {
  std::vector<Done<bool>> out;
  std::erase_if(waiters_, [&](Waiter& waiter) {
    if (channels_.at(waiter.channel)) return false;
    out.push_back(std::move(waiter.done));
    return true;
  });
  return out;
}

uint64_t Waiters::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const Waiter& waiter : waiters_) due = std::min({due, waiter.deadline_ms, waiter.ask_at_ms});
  return due;
}

}  // namespace ptwop::engine
