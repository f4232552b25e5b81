#include "engine/services/watchers.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

/// How often a busy engine looks for clients that have stopped waiting.
constexpr uint64_t kWatcherSweepMs = 100;
/// A channel records its changes for this long after its last request.
constexpr uint64_t kUnwatchedMs = 10'000;
constexpr size_t kRecentKeysBytesMax = 1 << 20, kRecentKeyOverhead = 80;

}  // namespace

void Watchers::RecentKeys::restart(uint64_t check) {
  checks_.clear();
  bytes_ = 0;
  start_ = check;
}

void Watchers::RecentKeys::add(std::set<std::string> keys, uint64_t check) {
  while (!keys.empty()) {
    const auto [added, is_new] =
        checks_.insert_or_assign(std::move(keys.extract(keys.begin()).value()), check);
    if (is_new) bytes_ += added->first.size() + kRecentKeyOverhead;
    if (bytes_ > kRecentKeysBytesMax) return restart(check);
  }
}

bool Watchers::RecentKeys::may_have_changed(const std::string& prefix, uint64_t since_check) const {
  if (since_check < start_) return true;
  for (auto at = checks_.lower_bound(prefix); at != checks_.end() && at->first.starts_with(prefix);
       ++at)
    if (at->second > since_check) return true;
  return false;
}

// If the last prefix that sorts before the key does not match, any that does is shared by both.
void Watchers::OfChannel::take_matching(std::string_view key, std::vector<Watcher>& to) {
  for (auto after = waiting.upper_bound(key); after != waiting.begin();
       after = waiting.upper_bound(key)) {
    const auto last = std::prev(after);
    if (key.starts_with(last->first))
      to.push_back(std::move(waiting.extract(last).mapped()));
    else
      key = {key.begin(), std::ranges::mismatch(key, last->first).in1};
  }
}

void Watchers::OfChannel::take_ended(bool all, uint64_t now_ms, std::vector<Watcher>& to) {
  due_ms = UINT64_MAX;
  for (auto next = waiting.begin(); next != waiting.end();) {
    const auto one = next++;
    if (all || now_ms >= one->second.until_ms || one->second.has_left())
      to.push_back(std::move(waiting.extract(one).mapped()));
    else
      due_ms = std::min(due_ms, one->second.until_ms);
  }
}

bool Watchers::full() {
  if (count_ < kWatchersMax) return false;
  for (auto& [number, own] : by_channel_) {
    count_ -= std::erase_if(own.added, [](const Watcher& one) { return one.has_left(); });
    count_ -= std::erase_if(own.waiting, [](const auto& one) { return one.second.has_left(); });
  }
  return count_ >= kWatchersMax;
}

void Watchers::add(const Channel& channel, WatchStart since, std::string prefix, uint64_t until_ms,
                   Done<WatchView> done, std::function<bool()> left) {
  const ChannelView& view = *channel.view();
  by_channel_[view.number].added.push_back({std::move(since), std::move(prefix), until_ms,
                                            view.traceless_ms, std::move(done), std::move(left)});
  added_.insert(view.number);
  due_ms_ = std::min(due_ms_, until_ms);
  ++count_;
}

void Watchers::check(const std::set<uint32_t>& changed, uint64_t now_ms) {
  std::set<uint32_t> numbers = std::exchange(added_, {});
  numbers.insert(changed.begin(), changed.end());
  const bool sweeps = now_ms >= sweep_at_ms_;
  if (sweeps) sweep_at_ms_ = now_ms + kWatcherSweepMs;
  if (sweeps || now_ms >= due_ms_) {
    due_ms_ = UINT64_MAX;
    for (const auto& [number, own] : by_channel_) numbers.insert(number);
  }
  for (const uint32_t number : numbers) check_channel(number, sweeps, now_ms);
  if (count_ == 0) due_ms_ = UINT64_MAX;
}

std::vector<Done<WatchView>> Watchers::take_lost() {
  sweep_at_ms_ = 0;  // The other channels may have been reloaded, and must be watched again.
  std::vector<Done<WatchView>> out;
  for (auto next = by_channel_.begin(); next != by_channel_.end();) {
    const auto own = next++;
    if (channels_.at(own->first)) continue;
    for (Watcher& one : own->second.added) out.push_back(std::move(one.done));
    for (auto& [prefix, one] : own->second.waiting) out.push_back(std::move(one.done));
    by_channel_.erase(own);
  }
  count_ -= out.size();
  return out;
}

// Judges new requests by the earlier checks. The changes of this one then apply to all alike.
void Watchers::check_added(OfChannel& own, const Channel& channel, uint64_t now_ms,
                           std::vector<Watcher>& ready) {
  for (Watcher& one : std::exchange(own.added, {})) {
    const WatchStart since = std::move(one.since);
    one.may_skip = since.check && !own.recent.may_have_changed(one.prefix, since.check);
    if (now_ms >= one.until_ms || one.has_left() ||
        one.traceless_ms != channel.view()->traceless_ms ||
        (since.check ? !one.may_skip : channel.differs(since.clock))) {
      ready.push_back(std::move(one));
      continue;
    }
    own.due_ms = std::min(own.due_ms, one.until_ms);
    std::string prefix = std::move(one.prefix);
    own.waiting.emplace(std::move(prefix), std::move(one));
  }
}

void Watchers::check_channel(uint32_t number, bool sweeps, uint64_t now_ms) {
  const auto found = by_channel_.find(number);
  Channel* const channel = channels_.at(number);
  if (found == by_channel_.end() || !channel || channel->has_open_job()) return;
  OfChannel& own = found->second;
  const ChannelView& view = *channel->view();
  FeedState& feed = channel->feed();
  FeedState::Changes changes = feed.take_changes();
  const uint64_t check = ++checks_;
  if (!own.added.empty() || !own.waiting.empty()) own.used_ms = now_ms;

  std::vector<Watcher> ready;
  if (!feed.is_watched()) {  // It is new here, or was reloaded and may have lost changes.
    own.recent.restart(check);
    own.take_ended(true, now_ms, ready);
    for (Watcher& one : ready) one.may_skip = false;
    own.nodes = view.nodes;
    feed.watch(true);
  }
  if (std::exchange(own.traceless_ms, view.traceless_ms) != view.traceless_ms)
    own.take_ended(true, now_ms, ready);
  if (std::exchange(own.nodes, view.nodes) != view.nodes) own.grown_check = check;
  const bool has_skipped =
      own.grown_check == check || std::ranges::any_of(own.added, [&](const Watcher& one) {
        return one.since.check && one.since.check < own.grown_check;
      });
  check_added(own, *channel, now_ms, ready);
  for (const std::string& key : changes.keys) own.take_matching(key, ready);
  if (const bool all = changes.all || now_ms >= own.wake_all_ms;
      all || sweeps || now_ms >= own.due_ms)
    own.take_ended(all, now_ms, ready);
  own.recent.add(std::move(changes.keys), check);
  if (changes.all) own.recent.restart(check);

  if (own.waiting.empty())
    own.wake_all_ms = own.due_ms = UINT64_MAX;
  else if (const auto retention_ms = channel->retention_ms(); retention_ms && has_skipped)
    own.wake_all_ms = std::min(own.wake_all_ms, now_ms + *retention_ms / 4);
  due_ms_ = std::min({due_ms_, own.due_ms, own.wake_all_ms});
  if (now_ms >= own.used_ms + kUnwatchedMs) {
    feed.watch(false);
    by_channel_.erase(found);
  }

  count_ -= ready.size();
  for (const Watcher& one : ready) {
    WatchView now = channel->follow();
    now.check = check;
    if (one.may_skip) now.skipped_until = changes.before;
    one.done(std::move(now));
  }
}

}  // namespace ptwop::engine
