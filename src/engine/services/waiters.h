// Pending `channel.wait` requests. Each waits until this replica, and optionally a peer, has
// reached a set of position tokens.
#pragma once
#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "engine/services/channels.h"

namespace ptwop::engine {

class Waiters {
 public:
  using Condition = std::function<bool(const Channel&)>;

  /// `ask` requests the version vectors of a channel's peers.
  Waiters(World& world, Channels& channels, std::function<void(Channel&)> ask)
      : world_(world), channels_(channels), ask_(std::move(ask)) {}

  /// The wait times out early once `left` returns true. `left` may be null.
  void add(const Channel& channel, std::vector<list::At> tokens, std::string peer,
           uint64_t timeout_ms, Done<bool> done, std::function<bool()> left) {
    // A token's node is usually in transit already, so delay polling. A peer's confirmation must be
    // requested, so poll at once.
    const uint64_t now = world_.now_ms();
    const uint64_t ask_at = peer.empty() ? now + kAskMs : now;
    waiters_.push_back({channel.view()->number, std::move(tokens), std::move(peer),
                        now + timeout_ms, ask_at, std::move(done), std::move(left)});
  }

  /// Waits until `holds` returns true, instead of for tokens.
  void add(const Channel& channel, Condition holds, uint64_t timeout_ms, Done<bool> done,
           std::function<bool()> left = nullptr) {
    add(channel, {}, {}, timeout_ms, std::move(done), std::move(left));
    waiters_.back().holds = std::move(holds);
  }

  /// The same for the daemon itself: the wait has no end, and asks the peers rarely, while
  /// `should_ask`.
  void add_background(const Channel& channel, Condition holds, Condition should_ask,
                      Done<bool> done) {
    waiters_.push_back({.channel = channel.view()->number,
                        .deadline_ms = UINT64_MAX,
                        .ask_at_ms = world_.now_ms() + kBackgroundAskMs,
                        .done = std::move(done),
                        .ask_again_ms = kBackgroundAskMs,
                        .holds = std::move(holds),
                        .should_ask = std::move(should_ask)});
  }

  /// Completes the requests whose tokens are reached or whose timeout has expired. Checks only
  /// requests that are new, are due, or belong to a channel in `changed`.
  void check(const std::set<uint32_t>& changed) {
    const uint64_t now = world_.now_ms();
    for (Waiter& waiter : waiters_) {
      if (waiter.left && waiter.left()) waiter.deadline_ms = now;
      if (const Channel* its = channels_.at(waiter.channel); its && its->has_open_job()) continue;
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

  /// Removes the requests whose channel no longer exists. The caller must fail the returned
  /// callbacks.
  std::vector<Done<bool>> take_lost() {
    std::vector<Done<bool>> out;
    std::erase_if(waiters_, [&](Waiter& waiter) {
      if (channels_.at(waiter.channel)) return false;
      out.push_back(std::move(waiter.done));
      return true;
    });
    return out;
  }

  /// Monotonic time at which `check` next has work.
  uint64_t due_ms() const {
    uint64_t due = UINT64_MAX;
    for (const Waiter& waiter : waiters_)
      due = std::min({due, waiter.deadline_ms, waiter.ask_at_ms});
    return due;
  }

  size_t count() const {
    return static_cast<size_t>(std::ranges::count(waiters_, false, &Waiter::is_background));
  }

 private:
  static constexpr uint64_t kAskMs = 500, kAskMsMax = 4'000;
  static constexpr uint64_t kBackgroundAskMs = 2'000, kBackgroundAskMsMax = 1'800'000;
  struct Waiter {
    uint32_t channel = 0;
    std::vector<list::At> tokens;
    std::string peer;
    uint64_t deadline_ms = 0;
    uint64_t ask_at_ms = 0;  ///< When to poll peers next for their version vectors.
    Done<bool> done;
    std::function<bool()> left;
    bool fresh = true;               ///< True until the first check.
    uint64_t ask_again_ms = kAskMs;  ///< Backoff before the poll after that.
    Condition holds = nullptr;
    Condition should_ask = nullptr;  ///< Set for a wait in the background.
    bool is_background() const { return should_ask != nullptr; }
  };

  Result<bool> reached(Waiter& waiter) const {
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

  World& world_;
  Channels& channels_;
  std::function<void(Channel&)> ask_;
  std::vector<Waiter> waiters_;
};

}  // namespace ptwop::engine
