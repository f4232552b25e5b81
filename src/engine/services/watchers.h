// Pending `channel.changes` requests, each waiting for a channel to change.
#pragma once
#include <algorithm>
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

  bool full() {
    if (watchers_.size() >= kWatchersMax)
      std::erase_if(watchers_,
                    [](const auto& item) { return item.second.left && item.second.left(); });
    return watchers_.size() >= kWatchersMax;
  }

  /// Adds a request. It completes at the first check if the channel has changed since `since`.
  /// Otherwise it completes when a key that starts with `prefix` changes, when the state is
  /// replaced, when followers are reset, at the monotonic time `until_ms`, or once `left` returns
  /// true. It also completes before compaction can drop nodes that did not concern it, so that
  /// the caller can move its cursor past them.
  void add(const Channel& channel, list::ClockMap since, std::string prefix, uint64_t until_ms,
           Done<WatchView> done, std::function<bool()> left) {
    const ChannelView& view = *channel.view();
    watchers_.emplace(view.number,
                      Watcher{std::move(since), std::move(prefix), until_ms, view.nodes,
                              view.traceless_ms, std::move(done), std::move(left)});
    added_.insert(view.number);
    due_ms_ = std::min(due_ms_, until_ms);
  }

  /// Completes the requests that are ready. Call it once the turn's changes are durable.
  void check(const std::set<uint32_t>& changed, uint64_t now_ms) {
    std::set<uint32_t> numbers = std::exchange(added_, {});
    numbers.insert(changed.begin(), changed.end());
    if (now_ms >= std::min(due_ms_, sweep_at_ms_)) {
      sweep_at_ms_ = now_ms + kWatcherSweepMs;
      due_ms_ = UINT64_MAX;
      for (const auto& [number, watcher] : watchers_) numbers.insert(number);
    }
    for (const uint32_t number : numbers) check_channel(number, changed.contains(number), now_ms);
  }

  /// Removes the requests whose channel no longer exists. The caller must fail the returned
  /// callbacks.
  std::vector<Done<WatchView>> take_lost() {
    sweep_at_ms_ = 0;  // the other channels may have been reloaded, and must be watched again
    std::vector<Done<WatchView>> out;
    std::erase_if(watchers_, [&](auto& item) {
      if (channels_.at(item.first)) return false;
      out.push_back(std::move(item.second.done));
      return true;
    });
    return out;
  }

  uint64_t due_ms() const { return watchers_.empty() ? UINT64_MAX : due_ms_; }

 private:
  /// How often a busy engine looks for clients that have stopped waiting on unchanged channels.
  static constexpr uint64_t kWatcherSweepMs = 100;

  struct Watcher {
    std::optional<list::ClockMap> since;  ///< Cleared after the first check.
    std::string prefix;
    uint64_t until_ms = 0;
    uint64_t nodes = 0, traceless_ms = 0;  ///< From the ChannelView, when the request was added.
    Done<WatchView> done;
    /// Returns true once the client has stopped waiting. May be null.
    std::function<bool()> left;
  };

  static bool ready(Watcher& watcher, const Channel& channel, uint64_t now_ms) {
    if (now_ms >= watcher.until_ms || (watcher.left && watcher.left())) return true;
    if (watcher.traceless_ms != channel.view()->traceless_ms) return true;
    if (const auto since = std::exchange(watcher.since, {})) return channel.differs(*since);
    if (channel.feed().all_changed()) return true;
    if (watcher.nodes != channel.view()->nodes)
      if (const auto retention_ms = channel.retention_ms())
        watcher.until_ms = std::min(watcher.until_ms, now_ms + *retention_ms / 4);
    return std::ranges::any_of(channel.feed().changed_keys(), [&](const std::string& place) {
      return place.starts_with(watcher.prefix);
    });
  }

  void check_channel(uint32_t number, bool changed, uint64_t now_ms) {
    Channel* const channel = channels_.at(number);
    if (!channel) return;  // `take_lost` handles its watchers.
    if (channel->has_open_job()) return;
    for (auto [at, end] = watchers_.equal_range(number); at != end;) {
      if (ready(at->second, *channel, now_ms)) {
        watchers_.extract(at++).mapped().done(channel->follow());
      } else {
        due_ms_ = std::min(due_ms_, at->second.until_ms);
        ++at;
      }
    }
    if (changed) channel->feed().watch(false);
    if (watchers_.contains(number)) channel->feed().watch(true);
  }

  Channels& channels_;
  std::multimap<uint32_t, Watcher> watchers_;  ///< By channel number.
  std::set<uint32_t> added_;      ///< Channels with a request that has not been checked yet.
  uint64_t due_ms_ = UINT64_MAX;  ///< No request ends before this time.
  /// From this time on, the next check also visits the channels that have not changed.
  uint64_t sweep_at_ms_ = 0;
};

}  // namespace ptwop::engine
