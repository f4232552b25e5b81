#include "engine/change_feed.h"

#include <algorithm>

#include "base/limits.h"
#include "base/mutant.h"
#include "types/keys.h"

namespace ptwop::engine {
namespace {

constexpr size_t kReadMax = 8 << 20;   ///< Bytes of nodes that are looked through at a time,…
constexpr size_t kNodeBytes = 512;     ///< …each of which counts for so many more.
constexpr uint64_t kClocksMs = 1'000;  ///< So far apart the clocks of two daemons may be.

}  // namespace

bool FeedCursor::lost(const WatchView& now, const ChannelView& channel,
                      uint64_t wall_now_ms) const {
  const auto number_in = [](const list::ClockMap& in, const list::ListId& id) {
    const auto found = in.find(id);
    return found == in.end() ? 0 : found->second.number;
  };
  const auto less = [&](const auto& item) {
    return number_in(now.clock, item.first) < item.second.number;
  };
  const auto again = [&](const auto& item) {
    const uint64_t goal = number_in(ahead, item.first);
    return goal < item.second.number && number_in(now.clock, item.first) > goal;
  };
  const auto missed = [&](const list::ListId& id) {
    const auto until = now.history->forgotten(id);
    return until && *until > number_in(clock, id);
  };
  const auto forgotten = [&](const auto& item) {
    return number_in(clock, item.first) < item.second.number && missed(item.first);
  };
  // Who never heard of a list may have missed what it took away.
  const auto gone = [&](const auto& item) {
    return clock.contains(item.first) ? missed(item.first)
                                      : wall_ms < item.second + limits::kFutureMs;
  };
  const uint64_t traceless_ms = channel.traceless_ms;
  return (wall_ms < traceless_ms && traceless_ms <= wall_now_ms) ||
         ((channel.keep_ms || traceless_ms) &&
          std::max(wall_ms, latest_ms) > wall_now_ms + kClocksMs) ||
         std::ranges::any_of(*now.gone, gone) || std::ranges::any_of(now.clock, forgotten) ||
         (!expired.empty() && (wall_ms > wall_now_ms || latest_ms == 0)) ||
         std::ranges::any_of(ahead, less) || (!ahead.empty() && std::ranges::any_of(clock, again));
}

bool ChangeFeed::full() const {
  return told_.size() >= most_ || bytes_ >= limits::kPageBytesMax ||
         (parts_ && !told_.empty() && parts_->late());
}

/// `by`: whose doing it was; null: somebody who has nothing yet is told what is there.
Result<void> ChangeFeed::tell_place(BytesView row, const std::optional<Bytes>& stored,
                                    const Written* by) {
  PlaceChange change{.place = type_.place_name(row)};
  if (!change.place.starts_with(prefix_) || touched_.contains({Bytes(row)})) return {};
  if (stored) {
    PTWOP_TRY(change.shown, type_.show(*state_, row, *stored, now_ms_));
  }
  if (change.shown) {
    change.writer = change.shown->writer;
    change.time_ms = change.shown->time_ms;
    bytes_ += change.shown->value.size();
  } else if (by) {
    if (by->writer != list::PublicKey{}) change.writer = by->writer;
    change.time_ms = by->time_ms;
  }
  if (!change.shown && !by) return {};
  touched_.insert({Bytes(row)});
  told_.push_back(std::move(change));
  return {};
}

void ChangeFeed::tell_part(const types::Touched& touched) {
  if (!touched_.insert(touched).second) return;
  PlaceChange change{.place = type_.place_name(touched.row)};
  change.part = parts_->read(change.place, touched.part);
  bytes_ += change.part->size();
  told_.push_back(std::move(change));
}

// What was listed already follows what is written: so that comes first.
Result<bool> ChangeFeed::tell(FeedCursor& at) {
  for (const auto& [id, said_ms] : *now_.gone) at.clock.erase(id);
  at.wall_ms = std::min(at.wall_ms, now_ms_);
  at.latest_ms = std::max(at.latest_ms, now_ms_);
  PTWOP_TRY(bool all, tell_written(at));
  if (all && at.listed) {
    PTWOP_TRY(all, list_all(at));
  }
  if (all) {
    PTWOP_TRY(all, tell_expired(at));
  }
  at.ahead = all ? list::ClockMap() : now_.clock;
  return all;
}

Result<bool> ChangeFeed::list_all(FeedCursor& at) {
  const bool by_name = type_.place_name(prefix_) == prefix_;  // else any row may have it
  const auto after = at.listed->empty() ? std::nullopt : std::optional<std::string>(*at.listed);
  const types::KeyRange range = types::page_range(by_name ? prefix_ : "", after, false);
  std::vector<std::pair<Bytes, Bytes>> rows;
  size_t bytes = 0;
  bool more = false;
  PTWOP_CHECK(state_->scan(types::Space::state, range.from, range.until, false,
                           [&](BytesView row, BytesView stored) {
                             more = rows.size() >= most_ || bytes >= limits::kPageBytesMax;
                             if (more) return false;
                             bytes += stored.size();
                             rows.push_back({Bytes(row), Bytes(stored)});
                             return true;
                           }));
  for (const auto& [row, stored] : rows) {
    if (full()) {  // what a document has is not all in its row
      more = true;
      break;
    }
    PTWOP_CHECK(tell_place(row, stored, nullptr));
    at.listed = row;
  }
  if (!more) at.listed.reset();
  return !more;
}

Result<bool> ChangeFeed::tell_written(FeedCursor& at) {
  std::vector<list::ListId> lists;
  if (at.rows) lists.push_back(at.partly);  // that one has to go on
  for (const auto& [id, position] : now_.clock) lists.push_back(id);
  for (const auto& [id, position] : at.clock) lists.push_back(id);
  for (const list::ListId& id : lists) {
    const auto there = now_.clock.find(id);
    const uint64_t target = there == now_.clock.end() ? 0 : there->second.number;
    PTWOP_TRY(const bool all, tell_list(at, id, target));
    if (!all) return false;
  }
  return true;
}

/// Forward, or back where less counts of it than did.
Result<bool> ChangeFeed::tell_list(FeedCursor& at, const list::ListId& list, uint64_t target) {
  uint64_t number = at.clock[list].number;
  // What was told in part, and turned round since, is told again.
  if (at.rows && at.partly == list && (at.back ? target >= number : target <= number)) {
    at.back ? --number : ++number;
    at.rows = 0;
  }
  bool all = true;
  while (all && number != target) {
    all = !full() && read_ < kReadMax;
    if (!all) break;
    const bool back = target < number;
    if (back && PTWOP_MUTANT(taken_back_untold)) break;
    PTWOP_TRY(const auto written, now_.history->node(list, back ? number : number + 1));
    if (!written) at.rows = 0;
    if (!written && back) {  // another replica named it: it is told when it comes
      PTWOP_TRY(const uint64_t last, now_.history->last(list, number));
      number = std::max(target, last);
      continue;
    }
    if (written) {
      read_ += written->bytes + kNodeBytes;
      PTWOP_TRY(all, tell_node(at, list, *written, back));
    }
    if (all) back ? --number : ++number;
  }
  if (number > 0)
    at.clock[list].number = number;
  else
    at.clock.erase(list);
  return all;
}

/// False: there was no room for all of it.
Result<bool> ChangeFeed::tell_node(FeedCursor& at, const list::ListId& list, const Written& written,
                                   bool back) {
  size_t next = at.partly == list ? at.rows : 0;
  if (next > written.touched.size()) next = 0;  // another replica found more in it
  for (; next < written.touched.size() && !full(); ++next) {
    const types::Touched& touched = written.touched[next];
    if (!type_.place_name(touched.row).starts_with(prefix_)) continue;
    if (parts_ && !touched.part.empty()) {
      tell_part(touched);
      continue;
    }
    PTWOP_TRY(const auto stored, state_->get(types::Space::state, touched.row));
    PTWOP_CHECK(tell_place(touched.row, stored, &written));
  }
  const bool all = next == written.touched.size();
  at.partly = all ? list::ListId{} : list;
  at.rows = all ? 0 : next;
  at.back = !all && back;
  return all;
}

Result<bool> ChangeFeed::tell_expired(FeedCursor& at) {
  constexpr size_t kRowsAhead = 1000;
  for (bool more = true; more;) {
    std::vector<std::pair<Bytes, uint64_t>> expired;
    more = false;
    PTWOP_CHECK(types::each_expiry(*state_, at.wall_ms, at.expired, at.latest_ms,
                                   [&](BytesView row, uint64_t at_ms) {
                                     more = expired.size() == kRowsAhead;
                                     if (!more) expired.push_back({Bytes(row), at_ms});
                                     return !more;
                                   }));
    for (auto& [row, at_ms] : expired) {
      if (full()) {
        if (at.wall_ms > now_ms_) at.latest_ms = 0;
        return false;
      }
      PTWOP_TRY(const auto stored, state_->get(types::Space::state, row));
      const Written by{.time_ms = at_ms};
      PTWOP_CHECK(tell_place(row, stored, &by));
      at.wall_ms = at_ms;
      at.expired = std::move(row);
    }
  }
  at.wall_ms = at.latest_ms = now_ms_;
  at.expired.clear();
  return true;
}

Result<uint64_t> ChangeFeed::next_expiry_ms(uint64_t until_ms) const {
  PTWOP_CHECK(types::each_expiry(*state_, now_ms_, {}, until_ms, [&](BytesView, uint64_t at_ms) {
    until_ms = at_ms;
    return false;
  }));
  return until_ms;
}

}  // namespace ptwop::engine
