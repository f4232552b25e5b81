#include "engine/services/watchers.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

/// How often a busy engine looks for clients that have stopped waiting on unchanged channels.
constexpr uint64_t kWatcherSweepMs = 100;

}  // namespace

void Watchers::add(const Channel& channel, list::ClockMap since, std::string prefix,
                   uint64_t until_ms, Done<WatchView> done, std::function<bool()> left) {
  const ChannelView& view = *channel.view();
  watchers_.emplace(view.number, Watcher{std::move(since), std::move(prefix), until_ms, view.nodes,
                                         view.traceless_ms, std::move(done), std::move(left)});
  added_.insert(view.number);
  due_ms_ = std::min(due_ms_, until_ms);
}

bool Watchers::full() {
  if (watchers_.size() >= kWatchersMax)
    std::erase_if(watchers_,
                  [](const auto& item) { return item.second.left && item.second.left(); });
  return watchers_.size() >= kWatchersMax;
}

bool Watchers::ready(Watcher& watcher, const Channel& channel, uint64_t now_ms) {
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

void Watchers::check(const std::set<uint32_t>& changed, uint64_t now_ms) {
  std::set<uint32_t> numbers = std::exchange(added_, {});
  numbers.insert(changed.begin(), changed.end());
  if (now_ms >= std::min(due_ms_, sweep_at_ms_)) {
    sweep_at_ms_ = now_ms + kWatcherSweepMs;
    due_ms_ = UINT64_MAX;
    for (const auto& [number, watcher] : watchers_) numbers.insert(number);
  }
  for (const uint32_t number : numbers) check_channel(number, changed.contains(number), now_ms);
}

void Watchers::check_channel(uint32_t number, bool changed, uint64_t now_ms) {
  Channel* const channel = channels_.at(number);
  if (!channel) return;  // `take_lost` handles its watchers.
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

std::vector<Done<WatchView>> Watchers::take_lost() {
  sweep_at_ms_ = 0;  // the other channels may have been reloaded, and must be watched again
  std::vector<Done<WatchView>> out;
  std::erase_if(watchers_, [&](auto& item) {
    if (channels_.at(item.first)) return false;
    out.push_back(std::move(item.second.done));
    return true;
  });
  return out;
}

}  // namespace ptwop::engine
