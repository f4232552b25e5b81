#include "store/gaps.h"

#include <algorithm>

namespace ptwop::store {

Gaps::Map::iterator Gaps::first_ending_after(Map& map, BytesView key) {
  const auto next = map.upper_bound(key);
  return next != map.begin() && std::prev(next)->second.until > key ? std::prev(next) : next;
}

std::optional<Gap> Gaps::find(engine::Table table, const Gap& range, bool reverse, uint64_t epoch) {
  if (range.from >= range.until) return std::nullopt;
  const MutexLock lock(mutex_);
  Map& map = of(table);
  auto first = first_ending_after(map, range.from), last = map.lower_bound(range.until);
  while (first != last) {
    auto& [from, entry] = reverse ? *--last : *first++;
    if (entry.epoch > epoch || entry.gone_ms > range.gone_ms) continue;
    entry.used = ++uses_;
    return Gap{from, entry.until, entry.gone_ms};
  }
  return std::nullopt;
}

void Gaps::cut(Map& map, BytesView from, BytesView until) {
  for (auto at = first_ending_after(map, from); at != map.end() && at->first < until;) {
    auto old = map.extract(at++);
    Entry low = old.mapped(), &high = old.mapped();
    if (old.key() < from && low.keeps != Keeps::high) {
      low.until = from;
      low.keeps = Keeps::low;
      map.emplace(std::move(old.key()), std::move(low));
    }
    if (until < high.until && high.keeps != Keeps::low) {
      high.keeps = Keeps::high;
      map.emplace(until, std::move(high));
    }
  }
}

void Gaps::begin_write(const engine::Changes& changes) {
  const MutexLock lock(mutex_);
  writing_ = &changes;
  if (watch_) track(changes);
  Bytes after;
  for (const engine::Change& change : changes)
    if (change.kind == engine::Change::Kind::put && !of(change.table).empty())
      cut(of(change.table), change.key, after.assign(change.key) += '\0');
}

void Gaps::track(const engine::Changes& changes) {
  auto& [table, range, written] = *watch_;
  for (const engine::Change& change : changes) {
    if (change.kind != engine::Change::Kind::put || change.table != table ||
        change.key < range.from || change.key >= range.until)
      continue;
    if (!written) written = Gap{change.key, change.key};
    if (change.key < written->from) written->from = change.key;
    if (change.key >= written->until) written->until = change.key + '\0';
  }
}

bool Gaps::watch(engine::Table table, const Gap& range) {
  const MutexLock lock(mutex_);
  if (watch_) return false;
  watch_ = Watch{table, range};
  if (writing_) track(*writing_);
  return true;
}

void Gaps::add_watched(const std::vector<Gap>& found) {
  const MutexLock lock(mutex_);
  Map& map = of(watch_->table);
  ++epoch_;
  for (const Gap& gap : found) {
    cut(map, gap.from, gap.until);
    map.emplace(gap.from, Entry{gap.until, gap.gone_ms, epoch_, ++uses_});
  }
  if (watch_->written) cut(map, watch_->written->from, watch_->written->until);
  watch_.reset();
  const auto last_use = [](const Map::value_type& gap) { return gap.second.used; };
  while (map.size() > kPerTableMax) map.erase(std::ranges::min_element(map, {}, last_use));
}

}  // namespace ptwop::store
