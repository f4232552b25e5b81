// Who waits until tokens are reached here, or by a peer (channel.wait).
#pragma once
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "engine/channels.h"

namespace ptwop::engine {

class Waiters {
 public:
  /// `ask`: has the peers of a channel say what they have.
  Waiters(World& world, Channels& channels, std::function<void(Channel&)> ask)
      : world_(world), channels_(channels), ask_(std::move(ask)) {}

  /// The wait times out early once `left` returns true. `left` may be null.
  void add(const Channel& channel, std::vector<list::At> tokens, std::string peer,
           uint64_t timeout_ms, Done<bool> done, std::function<bool()> left);
  /// Answers those whose tokens are reached, or whose time is over. Looked at are those of these
  /// channels, which changed, and whoever's time has come.
  void check(const std::set<uint32_t>& changed);
  /// Those of a channel that is here no more: they are to be told.
  std::vector<Done<bool>> take_lost();
  /// When `check` has something to do (mono).
  uint64_t due_ms() const;
  size_t count() const { return waiters_.size(); }

 private:
  static constexpr uint64_t kAskMs = 500, kAskMsMax = 4'000;
  struct Waiter {
    uint32_t channel = 0;
    std::vector<list::At> tokens;
    std::string peer;
    uint64_t deadline_ms = 0;
    uint64_t ask_at_ms = 0;  ///< When peers are asked (again) for their clocks…
    Done<bool> done;
    std::function<bool()> left;
    bool fresh = true;               ///< Not looked at yet.
    uint64_t ask_again_ms = kAskMs;  ///< …and how long after that once more.
  };
  Result<bool> reached(Waiter& waiter) const;

  World& world_;
  Channels& channels_;
  std::function<void(Channel&)> ask_;
  std::vector<Waiter> waiters_;
};

}  // namespace ptwop::engine
