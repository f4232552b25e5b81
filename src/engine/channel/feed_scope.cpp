#include "engine/channel/feed_scope.h"

#include <algorithm>
#include <cassert>
#include <ranges>
#include <set>

#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// The lists whose numbers differ, with those of `clock`.
list::ClockMap differences_from(const list::ClockMap& base, const list::ClockMap& clock) {
  list::ClockMap out;
  for (const list::ClockMap* one : {&base, &clock})
    for (const auto& [id, position] : *one)
      if (number_in(base, id) != number_in(clock, id)) out[id] = {number_in(clock, id)};
  return out;
}

}  // namespace

Result<FeedScope> FeedScope::open(WatchView view, uint32_t channel) {
  FeedScope scope(std::move(view), channel);
  if (scope.view_.is_partial) scope.view_.dropped = scope.dropped_;
  if (!scope.view_.generation) return scope;
  PTWOP_TRY(const bool is_stored, scope.read_older());
  if (!is_stored) PTWOP_CHECK(scope.complete());
  return scope;
}

Result<void> FeedScope::complete() {
  if (!std::exchange(view_.is_partial, false)) return {};
  view_.dropped = all_dropped_;
  PTWOP_TRY(const auto lists, read_lists(*view_.history->store(), channel_));
  for (const auto& [id, list] : lists)
    if (const list::Position position = feed_position(list);
        position.number && !all_dropped_->contains(id))
      view_.clock[id] = position;
  return {};
}

Result<void> FeedScope::include(const list::ListId& id) {
  if (current_.contains(id)) return {};
  list::Position position;
  if (const auto shown = view_.clock.find(id); shown != view_.clock.end()) {
    position = shown->second;
  } else {
    PTWOP_TRY(const auto list, read_list_record(*view_.history->store(), channel_, id));
    if (list) position = feed_position(*list);
  }
  current_[id] = oldest_[id] = position;
  if (const auto dropped = all_dropped_->find(id); dropped != all_dropped_->end())
    dropped_->insert(*dropped);
  else if (position.number)
    view_.clock[id] = position;
  return {};
}

Result<bool> FeedScope::read_older() {
  PTWOP_TRY(FeedGeneration stored, read_feed_generation(*view_.history->store(), channel_,
                                                        view_.generation - generations_.size()));
  Generation older{std::move(stored)};
  uint64_t tag_sum_after = older.tag_sum;
  for (const auto& [id, before] : older.before) {
    PTWOP_CHECK(include(id));
    older.after[id] = oldest_[id];
    tag_sum_after += oldest_[id].tag - before.tag;
  }
  if (older.before.empty() ||
      (!generations_.empty() && tag_sum_after != generations_.back().tag_sum))
    return false;
  for (const auto& [id, before] : older.before) oldest_[id] = before;
  generations_.push_back(std::move(older));
  return true;
}

Result<bool> FeedScope::read_back_to(const RelativeClock& clock) {
  PTWOP_TRY(const FeedGeneration named,
            read_feed_generation(*view_.history->store(), channel_, clock.generation));
  if (generations_.empty() || clock.generation > view_.generation || named.before.empty() ||
      named.tag_sum != clock.tag_sum)
    return false;
  while (generations_.back().number > clock.generation) {
    PTWOP_TRY(const bool is_stored, read_older());
    if (!is_stored) return false;
  }
  for (const auto& [id, position] : clock.differences) PTWOP_CHECK(include(id));
  return true;
}

Result<void> FeedScope::read_unread(const list::ClockMap& clock) {
  const auto is_unread = [&](const auto& one) {
    return number_in(clock, one.first) < one.second.number && !all_dropped_->contains(one.first);
  };
  for (bool has_more = !generations_.empty();
       has_more && std::ranges::any_of(generations_.back().after, is_unread);) {
    PTWOP_TRY(has_more, read_older());
  }
  return {};
}

Result<bool> FeedScope::resume(FeedCursor& at) {
  const auto relative = std::exchange(at.relative, {});
  if (!relative || !at.awaited.positions.empty()) PTWOP_CHECK(complete());
  if (relative) {
    PTWOP_TRY(const bool has_clock, read_back_to(relative->clock));
    PTWOP_TRY(const bool has_ahead, relative->ahead ? read_back_to(*relative->ahead) : true);
    if (!has_clock || !has_ahead) return false;
    at.clock = expand(relative->clock);
    at.ahead = relative->ahead ? expand(*relative->ahead) : list::ClockMap();
    at.tag_sum = relative->tag_sum;
    for (const auto& [id, position] : at.ahead.empty() ? at.clock : at.ahead)
      at.tag_sum += position.tag;
    // The client has read all dropped lists that have not changed since.
    at.gone_digest = digest_of_gone(*view_.dropped, current_);
  } else {
    PTWOP_CHECK(read_unread(at.clock));
  }
  if (generations_.empty()) return true;
  for (const auto& [id, position] : clock_at(generations_.back().number))
    view_.order.push_back({id, position});
  for (const Generation& generation : generations_ | std::views::reverse)
    for (const auto& [id, position] : generation.after) view_.order.push_back({id, position});
  return true;
}

list::ClockMap FeedScope::clock_at(uint64_t generation) const {
  list::ClockMap clock = view_.clock;
  overlay(clock, current_);
  for (const Generation& one : generations_)
    if (one.number >= generation) overlay(clock, one.before);
  return clock;
}

list::ClockMap FeedScope::expand(const RelativeClock& clock) const {
  list::ClockMap out = clock_at(clock.generation);
  overlay(out, clock.differences);
  return out;
}

RelativeClock FeedScope::shorten(list::ClockMap clock) const {
  // A cursor stops naming a dropped list once it has read all of it.
  for (const auto& [id, dropped_ms] : *dropped_) clock.try_emplace(id, current_.at(id));
  list::ClockMap differing = differences_from(clock_at(UINT64_MAX), clock);
  const Generation* closest = nullptr;
  size_t fewest = SIZE_MAX;
  for (const Generation& generation : generations_) {
    for (const auto& [id, before] : generation.before)
      if (before.number == number_in(clock, id))
        differing.erase(id);
      else
        differing.try_emplace(id);
    if (differing.size() >= fewest) continue;
    fewest = differing.size();
    closest = &generation;
  }
  assert(closest);
  return {closest->number, closest->tag_sum, differences_from(clock_at(closest->number), clock)};
}

Result<void> FeedScope::set_relative(FeedCursor& at) const {
  if (generations_.empty()) return {};
  RelativePositions out{.clock = shorten(at.clock), .is_only_form = view_.is_partial};
  if (!at.ahead.empty()) out.ahead = shorten(at.ahead);
  for (const auto& [id, position] : (out.ahead ? *out.ahead : out.clock).differences) {
    PTWOP_TRY(const auto tag, tag_at(view_, id, position.number));
    out.tag_sum += tag.value_or(0);
  }
  at.relative = std::move(out);
  return {};
}

}  // namespace ptwop::engine
