#include "engine/watchers.h"

#include <algorithm>

namespace ptwop::engine {

void Watchers::add(const Channel& channel, list::ClockMap since, std::string prefix,
                   uint64_t until_ms, Done<WatchView> done, std::function<bool()> left) {
  watchers_.push_back({channel.view()->number, std::move(since), std::move(prefix), until_ms,
                       channel.view()->nodes, channel.view()->traceless_ms, std::move(done),
                       std::move(left)});
}

bool Watchers::full() {
  if (watchers_.size() >= kWatchersMax)
    std::erase_if(watchers_, [](const Watcher& one) { return one.left && one.left(); });
  return watchers_.size() >= kWatchersMax;
}

bool Watchers::ready(Watcher& watcher, const Channel& channel, uint64_t now_ms) {
  if (now_ms >= watcher.until_ms || (watcher.left && watcher.left())) return true;
  if (watcher.traceless_ms != channel.view()->traceless_ms) return true;
  if (const auto since = std::exchange(watcher.since, {})) return channel.differs(*since);
  if (channel.all_places_changed()) return true;
  if (watcher.nodes != channel.view()->nodes)
    if (const auto retention_ms = channel.retention_ms())
      watcher.until_ms = std::min(watcher.until_ms, now_ms + *retention_ms / 4);
  return std::ranges::any_of(channel.changed_places(), [&](const std::string& place) {
    return place.starts_with(watcher.prefix);
  });
}

void Watchers::check(const std::set<uint32_t>& changed, uint64_t now_ms) {
  std::set<uint32_t> watched;
  for (Watcher& watcher : watchers_) {
    const Channel* channel = channels_.at(watcher.channel);
    if (!channel) continue;  // `take_lost` handles this watcher.
    if (ready(watcher, *channel, now_ms))
      std::exchange(watcher.done, nullptr)(channel->follow());
    else
      watched.insert(watcher.channel);
  }
  std::erase_if(watchers_, [](const Watcher& watcher) { return !watcher.done; });
  for (const uint32_t number : changed)
    if (Channel* channel = channels_.at(number)) channel->watch_places(false);
  for (const uint32_t number : watched) channels_.at(number)->watch_places(true);
}

std::vector<Done<WatchView>> Watchers::take_lost() {
  std::vector<Done<WatchView>> out;
  std::erase_if(watchers_, [&](Watcher& watcher) {
    if (channels_.at(watcher.channel)) return false;
    out.push_back(std::move(watcher.done));
    return true;
  });
  return out;
}

uint64_t Watchers::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const Watcher& watcher : watchers_) due = std::min(due, watcher.until_ms);
  return due;
}

}  // namespace ptwop::engine
