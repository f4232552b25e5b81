// The part of Replicator that decides when to send a clock, and what the clock names.
#include <algorithm>
#include <cassert>
#include <ranges>
#include <utility>

#include "base/mutant.h"
#include "sync/replicator.h"

namespace ptwop::sync {
namespace {

constexpr uint64_t kQuietMinMs = 5'000, kQuietMaxMs = 15'000;
constexpr size_t kWholeMax = 8;        ///< Lists; more are told by a digest.
constexpr size_t kRootsBytesMax = 128 << 10;
/// The longest interval, in multiples of the shortest: for a daemon with many channels, while nodes
/// are missing here or everywhere else, and otherwise.
constexpr uint64_t kSharedFactorMax = 60, kMissingFactorMax = 4, kQuietFactorMax = 120;
constexpr unsigned kQuietRoundsMax = 5;  ///< After so many, the interval has stopped growing.
constexpr size_t kSuppressedMax = 128;
constexpr uint64_t kSpreadPerPeerMs = 40, kSpreadMsMax = 3'000;

// A newcomer is spared a request for each: as many as there is room for.
void add_roots(ClockMessage& clock, const Replicator::RootOf& root_of) {
  size_t bytes = 0;
  for (const ClockEntry& entry : clock.entries) {
    if (clock.roots.size() == kRootsMax) break;
    if (!entry.root) continue;
    Bytes root = root_of(entry.at.list);
    if (bytes + root.size() > kRootsBytesMax || ipld::Cid::of(root) != entry.root) continue;
    bytes += root.size();
    clock.roots.push_back(std::move(root));
  }
}

/// Asserts what receivers rely on. The values within a `Held` come from stored data, which may be
/// damaged, so they are only compared.
void assert_sendable(const ClockMessage& clock, const Holdings& holdings) {
  assert(clock.entries.size() <= kClockEntriesMax && clock.roots.size() <= kRootsMax);
  std::set<list::ListId> named;
  for (const ClockEntry& entry : clock.entries) {
    // A peer takes an entry as a receipt for the nodes up to its position.
    [[maybe_unused]] const auto held = holdings.find(entry.at.list);
    assert(held != holdings.end());
    assert(entry.at.position == held->second.position && entry.cut == held->second.cut);
    named.insert(entry.at.list);
  }
  assert(named.size() == clock.entries.size());
  // Without a digest, a list that is not named is taken to be missing.
  assert(clock.digest || named.size() == holdings.size());
}

}  // namespace

// The first clock after a start is never omitted, because it tells an admin what this member is.
void Replicator::rest() {
  if (clock_sent_ms_ == 0 || ask_ || !wanted_.empty()) return;
  change_scheduled_ = false;
  quiet_ = std::max(quiet_, kQuietRoundsMax);
  clock_at_ms_ = clock_sent_ms_ + kQuietFactorMax * jitter_.between(kQuietMinMs, kQuietMaxMs);
}

std::vector<list::PublicKey> Replicator::deaf(uint64_t now_ms) const {
  std::vector<list::PublicKey> out;
  for (const auto& [key, peer] : peers_)
    if (now_ms < peer.deaf_until_ms) out.push_back(key);
  return out;
}

std::vector<list::ListId> Replicator::announced_lists() const {
  std::vector<list::ListId> lists = carries_ ? std::vector<list::ListId>() : control_lists();
  if (carries_)
    std::ranges::copy(holdings_ | std::views::keys, std::back_inserter(lists));
  else
    std::ranges::copy_if(offered_, std::back_inserter(lists),
                         [this](const list::ListId& list) { return holdings_.contains(list); });
  return lists;
}

// Few lists are named all; of many, those that changed, and those in whose part somebody differs.
void Replicator::fill(ClockMessage& clock, uint64_t now_ms, const RootOf& root_of) {
  const auto add = [&clock](const auto& item) { clock.entries.push_back(entry_of(item)); };
  const bool for_newcomer = std::exchange(newcomer_, false);
  changed_.merge(std::exchange(tell_lists_, {}));
  if (holdings_.size() <= kWholeMax || !carries_) {
    if (!carries_) clock.digest = kOwnListsOnly;
    for (const list::ListId& list : announced_lists())
      if (clock.entries.size() < kClockEntriesMax) add(*holdings_.find(list));
    if (for_newcomer) add_roots(clock, root_of);
    tell_.clear();
    changed_.clear();
    assert_sendable(clock, holdings_);
    return;
  }
  clock.digest = digest();
  while (!tell_.empty()) {
    const size_t part = *tell_.begin();
    std::vector<Holdings::value_type> items;
    for (auto it = begin_of_part(holdings_, part);
         it != holdings_.end() && part_of(it->first) == part; ++it)
      if (!is_erased(it->second)) items.push_back(*it);  // A peer learns of it from its `compact`.
    if (!clock.entries.empty() && clock.entries.size() + items.size() > kClockEntriesMax) break;
    for (const auto& item : items) {
      if (clock.entries.size() == kClockEntriesMax) break;
      add(item);
      changed_.erase(item.first);
    }
    tell_.erase(part);
  }
  for (const list::ListId& list : changed_)
    if (const auto it = holdings_.find(list);
        it != holdings_.end() && clock.entries.size() < kClockEntriesMax)
      add(*it);
  changed_.clear();
  if (!tell_.empty()) clock_within(now_ms, kClockGapMs);
  assert_sendable(clock, holdings_);
}

// The limit lets every member be heard now and then, at a total cost of half a clock per round.
bool Replicator::is_covered(ClockOrigin origin) {
  if (origin.by_stream || duties_.relays || (duties_.is_admin && !origin.from_admin)) return false;
  if (confirmations_due_ > 0 && --confirmations_due_ > 0) return false;
  return !ask_ && !lacks_any() && suppressed_ < std::min(2 * peers_.size(), kSuppressedMax);
}

uint64_t Replicator::spread_ms() const {
  if (duties_.is_admin || duties_.relays || peers_.size() <= 4) return 0;
  return std::min(kSpreadPerPeerMs * peers_.size(), kSpreadMsMax);
}

bool Replicator::is_last_write_confirmed() const {
  const auto mine = written_ ? holdings_.find(*written_) : holdings_.end();
  return mine == holdings_.end() || mine->second.cut || is_erased(mine->second) ||
         std::ranges::any_of(peers_, [&](const auto& peer) {
           return peer_has(peer.first, {mine->first, mine->second.position});
         });
}

// What was lost is missed soon after something happened, so the interval grows while nothing does.
// It grows with the number of channels too, because they share one budget.
uint64_t Replicator::quiet_ms() {
  const unsigned round = quiet_++;
  uint64_t factor = std::min(std::clamp<uint64_t>(channels_ / kChannelsFree, 1, kSharedFactorMax),
                             uint64_t{1} << std::min(round, holdings_.empty() ? 3u : 6u));
  if (backs_off() && round > 0) {
    const bool lacks = holdings_.empty() || lacks_any() || !is_last_write_confirmed();
    const uint64_t grown = uint64_t{1} << 2 * (std::min(round, kQuietRoundsMax) - 1);
    factor = std::max(factor, std::min(grown, lacks ? kMissingFactorMax : kQuietFactorMax));
  }
  return factor * jitter_.between(kQuietMinMs, kQuietMaxMs);
}

// During writes and repairs, most clocks are outdated when they arrive, and so are the replies. A
// large group that sent them promptly would congest its topic.
bool Replicator::is_crowded(uint64_t now_ms) const {
  return peers_.size() > kSmallGroup && now_ms < busy_ms_ + kTellAgainMs;
}

void Replicator::reply_with_clock(uint64_t now_ms, uint64_t low_ms, uint64_t high_ms) {
  if (is_crowded(now_ms))
    clock_in_window(now_ms, 0);
  else
    clock_within(now_ms, jitter_.between(low_ms, high_ms + spread_ms()));
}

// `apart`: from the last one.
void Replicator::clock_within(uint64_t now_ms, uint64_t delay_ms, bool apart) {
  const uint64_t at =
      std::max(now_ms + delay_ms, clock_sent_ms_ && apart ? clock_sent_ms_ + kClockGapMs : 0);
  if (clock_at_ms_ == 0 || at < clock_at_ms_) clock_at_ms_ = at;
}

}  // namespace ptwop::sync
