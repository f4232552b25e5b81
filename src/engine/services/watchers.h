// Pending `channel.changes` requests, each waiting for a channel to change.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "engine/services/channels.h"

namespace ptwop::engine {

class Watchers {
 public:
  explicit Watchers(Channels& channels) : channels_(channels) {}

  /// The maximum number of waiting requests.
  static constexpr size_t kWatchersMax = 4096;
  bool full();
  /// Adds a request. It completes at the first check if the channel has changed since `since`.
  /// Otherwise it completes when a key that starts with `prefix` changes, when the state is
  /// replaced, when followers are reset, at the monotonic time `until_ms`, or once `left` returns
  /// true. It also completes before compaction can drop nodes that did not concern it, so that
  /// the caller can move its cursor past them.
  void add(const Channel& channel, list::ClockMap since, std::string prefix, uint64_t until_ms,
           Done<WatchView> done, std::function<bool()> left);
  /// Completes the requests that are ready. Call it once the turn's changes are durable.
  void check(const std::set<uint32_t>& changed, uint64_t now_ms);
  /// Removes the requests whose channel no longer exists. The caller must fail the returned
  /// callbacks.
  std::vector<Done<WatchView>> take_lost();
  uint64_t due_ms() const { return watchers_.empty() ? UINT64_MAX : due_ms_; }

 private:
  struct Watcher {
    std::optional<list::ClockMap> since;  ///< Cleared after the first check.
    std::string prefix;
    uint64_t until_ms = 0;
    uint64_t nodes = 0, traceless_ms = 0;  ///< From the ChannelView, when the request was added.
    Done<WatchView> done;
    /// Returns true once the client has stopped waiting. May be null.
    std::function<bool()> left;
  };
  static bool ready(Watcher& watcher, const Channel& channel, uint64_t now_ms);
  void check_channel(uint32_t number, bool changed, uint64_t now_ms);

  Channels& channels_;
  std::multimap<uint32_t, Watcher> watchers_;  ///< By channel number.
  std::set<uint32_t> added_;      ///< Channels with a request that has not been checked yet.
  uint64_t due_ms_ = UINT64_MAX;  ///< No request ends before this time.
  /// From this time on, the next check also visits the channels that have not changed.
  uint64_t sweep_at_ms_ = 0;
};

}  // namespace ptwop::engine
