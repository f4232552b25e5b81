#include "engine/watchers.h"

#include <algorithm>

namespace ptwop::engine {

void Watchers::add(const Channel& channel, list::ClockMap since, std::string prefix,
                   uint64_t until_ms, Done<WatchView> done, std::function<bool()> left) {
  followers_.push_back({channel.view()->number, std::move(since), std::move(prefix), until_ms,
                        std::move(done), std::move(left)});
}

bool Watchers::full() {
  if (followers_.size() >= kMost)
    std::erase_if(followers_, [](const Watcher& one) { return one.left && one.left(); });
  return followers_.size() >= kMost;
}

bool Watchers::ready(Watcher& follower, const Channel& channel, uint64_t now_ms) {
  if (now_ms >= follower.until_ms || (follower.left && follower.left())) return true;
  if (const auto since = std::exchange(follower.since, {})) return channel.differs(*since);
  return std::ranges::any_of(channel.changed_places(), [&](const std::string& place) {
    return place.starts_with(follower.prefix);
  });
}

void Watchers::check(const std::set<uint32_t>& changed, uint64_t now_ms) {
  std::set<uint32_t> followed;
  for (Watcher& follower : followers_) {
    const Channel* channel = channels_.at(follower.channel);
    if (!channel) continue;  // take_lost
    if (ready(follower, *channel, now_ms))
      std::exchange(follower.done, nullptr)(channel->follow());
    else
      followed.insert(follower.channel);
  }
  std::erase_if(followers_, [](const Watcher& follower) { return !follower.done; });
  for (const uint32_t number : changed)
    if (Channel* channel = channels_.at(number)) channel->watch_places(false);
  for (const uint32_t number : followed) channels_.at(number)->watch_places(true);
}

std::vector<Done<WatchView>> Watchers::take_lost() {
  std::vector<Done<WatchView>> out;
  std::erase_if(followers_, [&](Watcher& follower) {
    if (channels_.at(follower.channel)) return false;
    out.push_back(std::move(follower.done));
    return true;
  });
  return out;
}

uint64_t Watchers::due_ms() const {
  uint64_t due = UINT64_MAX;
  for (const Watcher& follower : followers_) due = std::min(due, follower.until_ms);
  return due;
}

}  // namespace ptwop::engine
