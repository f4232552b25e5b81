#include "engine/talk/topics.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kStepMs = 1'000;
constexpr uint64_t kSoonMs = 100;  ///< After the last change, for one that is used now.
/// So long one that was used stays: longer than it takes until all others have had a turn.
constexpr uint64_t kUsedMs = 5 * 60 * 1000;
/// So long one that was used stays at least: opening and closing costs more than keeping it.
constexpr uint64_t kStayMs = 4'000;
constexpr uint64_t kTurnMs = 8'000;  ///< So long a turn is when most are in use; else it is longer.
constexpr uint64_t kPeriodMs = 16'000;
constexpr uint64_t kOpenedPerS = 4;  ///< By turns.
constexpr unsigned kDoublingsMax = 16;

// So many are left for turns, however many are in use. Not few, since turns come by chance.
size_t for_turns(size_t max) {
  return std::max({size_t{1}, max / 4, std::min<size_t>(max / 2, 8)});
}

}  // namespace

void Topics::add(const ipld::Cid& channel, bool fresh, uint64_t now_ms) {
  const auto [it, is_new] = topics_.try_emplace(channel);
  if (is_new) it->second.hash = read_be64(ipld::sha256(channel.bytes()));
  if (fresh) it->second.used_ms = now_ms;
  stale_ = true;
}

bool Topics::remove(const ipld::Cid& channel) {
  const auto removed = topics_.extract(channel);
  stale_ |= !removed.empty();
  return removed && removed.mapped().open;
}

void Topics::use(const ipld::Cid& channel, uint64_t now_ms) {
  const auto it = topics_.find(channel);
  if (it == topics_.end()) return;
  it->second.used_ms = now_ms;
  stale_ |= !it->second.open && !it->second.spared;
}

void Topics::keep(const ipld::Cid& channel, uint64_t now_ms, uint64_t until_ms) {
  use(channel, now_ms);
  if (const auto it = topics_.find(channel); it != topics_.end()) it->second.kept_ms = until_ms;
}

void Topics::spare(const ipld::Cid& channel, bool spared) {
  if (const auto it = topics_.find(channel); it != topics_.end())
    stale_ |= std::exchange(it->second.spared, spared) != spared;
}

bool Topics::is_spared(const ipld::Cid& channel) const {
  const auto it = topics_.find(channel);
  return it != topics_.end() && it->second.spared;
}

bool Topics::listens(const ipld::Cid& channel) const {
  const auto it = topics_.find(channel);
  return it == topics_.end() || it->second.open;
}

bool Topics::hears(const ipld::Cid& channel, uint64_t now_ms) const {
  const auto it = topics_.find(channel);
  return it == topics_.end() || (it->second.open && now_ms - it->second.since_ms >= kHeardMs);
}

uint64_t Topics::due_ms() const {
  if (!scarce()) return stale_ ? 0 : UINT64_MAX;
  return updated_ms_ + (stale_ ? kSoonMs : kStepMs);
}

// Powers of two of one length: whoever has more channels has their turns at some of the times at
// which others have them.
uint64_t Topics::period_ms(size_t channels, size_t max) {
  uint64_t period = kPeriodMs;
  for (unsigned i = 0; i < kDoublingsMax && (channels * 1000 > period * kOpenedPerS ||
                                             period * for_turns(max) < kTurnMs * channels);
       ++i)
    period *= 2;
  return period;
}

void Topics::choose(uint64_t now_ms, uint64_t wall_ms) {
  if (!scarce()) {
    for (auto& [channel, topic] : topics_) topic.chosen = !topic.spared;
    return;
  }
  const uint64_t period = period_ms(topics_.size(), max_);
  const uint64_t at = PTWOP_MUTANT(turns_stand_still) ? 0 : wall_ms % period;
  const auto used = [&](const Topic& t) { return t.used_ms && now_ms - t.used_ms < kUsedMs; };
  size_t left = max_, left_for_used = max_ - for_turns(max_);
  std::vector<std::pair<uint64_t, Topic*>> in_use, others;
  for (auto& [channel, topic] : topics_) {
    topic.chosen = false;
    if (topic.spared || !used(topic)) continue;
    const bool stays = topic.open && now_ms - topic.since_ms < kStayMs;
    in_use.emplace_back(topic.kept_ms > now_ms ? 0
                        : stays                ? 1
                                               : now_ms - topic.used_ms + 2,
                        &topic);
  }
  // The order is turned round every other period, so that no channel always comes last.
  const uint64_t turned = wall_ms / period % 2 ? UINT64_MAX : 0;
  const auto take = [&left, turned](auto& from, size_t count) {
    count = std::min({count, left, from.size()});
    std::partial_sort(from.begin(), from.begin() + static_cast<ptrdiff_t>(count), from.end(),
                      [turned](const auto& a, const auto& b) {
                        return std::pair(a.first, a.second->hash ^ turned) <
                               std::pair(b.first, b.second->hash ^ turned);
                      });
    for (size_t i = 0; i < count; ++i) from[i].second->chosen = true;
    left -= count;
  };
  take(in_use, left_for_used);
  for (auto& [channel, topic] : topics_) {
    if (topic.chosen || topic.spared) continue;
    const uint64_t apart = (topic.hash % period + period - at) % period;
    others.emplace_back(std::min(apart, period - apart), &topic);
  }
  take(others, left);
}

std::vector<Topics::Change> Topics::update(uint64_t now_ms, uint64_t wall_ms) {
  updated_ms_ = now_ms;
  stale_ = false;
  choose(now_ms, wall_ms);
  std::vector<Change> changes;
  for (const bool open : {false, true})
    for (auto& [channel, topic] : topics_) {
      if (topic.chosen != open || topic.open == open) continue;
      changes.push_back({channel, open, open && topic.since_ms > 0});
      topic.open = open;
      topic.since_ms = now_ms;
    }
  return changes;
}

}  // namespace ptwop::engine
