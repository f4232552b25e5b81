// Pending `channel.wait` requests. Each waits until this replica, and optionally a peer, has
// reached a set of position tokens.
#pragma once
#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "engine/services/channels.h"

namespace ptwop::engine {

class Waiters {
 public:
  /// `ask` requests the version vectors of a channel's peers.
  Waiters(World& world, Channels& channels, std::function<void(Channel&)> ask)
      : world_(world), channels_(channels), ask_(std::move(ask)) {}

  /// The wait times out early once `left` returns true. `left` may be null.
  void add(const Channel& channel, std::vector<list::At> tokens, std::string peer,
           uint64_t timeout_ms, Done<bool> done, std::function<bool()> left);
  /// Waits until `holds` returns true, instead of for tokens.
  using Condition = std::function<bool(const Channel&)>;
  void add(const Channel& channel, Condition holds, uint64_t timeout_ms, Done<bool> done,
           std::function<bool()> left = nullptr);
  /// The same for the daemon itself: the wait has no end, and asks the peers rarely, while
  /// `should_ask`.
  void add_background(const Channel& channel, Condition holds, Condition should_ask,
                      Done<bool> done);
  /// Completes the requests whose tokens are reached or whose timeout has expired. Checks only
  /// requests that are new, are due, or belong to a channel in `changed`.
  void check(const std::set<uint32_t>& changed);
  /// Removes the requests whose channel no longer exists. The caller must fail the returned
  /// callbacks.
  std::vector<Done<bool>> take_lost();
  /// Monotonic time at which `check` next has work.
  uint64_t due_ms() const;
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
  Result<bool> reached(Waiter& waiter) const;

  World& world_;
  Channels& channels_;
  std::function<void(Channel&)> ask_;
  std::vector<Waiter> waiters_;
};

}  // namespace ptwop::engine
