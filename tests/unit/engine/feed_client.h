// Keeps a copy of channel "c" from its change feed, as a client of `channel.changes` does.
#pragma once
#include <doctest/doctest.h>

#include "engine/channel/feed_scope.h"
#include "replicas.h"

namespace ptwop::test {

struct FeedClient {
  explicit FeedClient(Replica& its_replica, std::string its_prefix = {})
      : replica(its_replica), prefix(std::move(its_prefix)) {
    poll();
    reported = resets = 0;
  }

  engine::WatchView view() {
    std::optional<engine::WatchView> now;
    replica->follow("c", {}, {}, 0, [&](auto followed) { now = std::move(*followed); });
    while (!now) replica->turn();
    return *now;
  }

  /// Reads one page. Returns true if no more changes remain.
  bool read(engine::WatchView now, size_t page_size = 100) {
    const engine::ChannelRef channel = replica->directory().find("c");
    const uint64_t wall_ms = replica.clock().wall_ms();
    check = now.check;
    auto scope = engine::FeedScope::open(std::move(now), channel->number);
    REQUIRE(scope.ok());
    if (!has_cursor || !*scope->resume(at) || at.lost(scope->view(), *channel, wall_ms)) {
      at = engine::FeedCursor::nothing(scope->view(), wall_ms);
      copy.clear();
      ++resets;
    }
    has_cursor = true;
    engine::ChangeFeed feed(*channel, scope->view(), nullptr, prefix, page_size, wall_ms);
    const bool all = *feed.tell(at);
    reported += feed.told().size();
    for (const engine::PlaceChange& change : feed.told())
      if (change.shown)
        copy[change.place] = change.shown->value;
      else
        copy.erase(change.place);
    REQUIRE(scope->set_relative(at).ok());
    if (!at.relative) return all;
    // A short cursor holds nothing else.
    at.clock = at.ahead = {};
    at.tag_sum = at.gone_digest = 0;
    named_max = std::max(named_max, at.relative->clock.differences.size());
    return all;
  }
  void poll() {
    for (const engine::WatchView now = view(); !read(now);) {
    }
  }

  bool is_correct() {
    poll();
    return copy == FeedClient(replica, prefix).copy;
  }

  Replica& replica;
  const std::string prefix;
  engine::FeedCursor at;
  bool has_cursor = false;
  uint64_t check = 0;  ///< Of the last view.
  std::map<std::string, Bytes> copy;
  size_t resets = 0, reported = 0;
  size_t named_max = 0;  ///< The most lists that a short cursor has named.
};

}  // namespace ptwop::test
