// For methods that span channels: runs one engine request per channel, and collects the results.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "rpc/methods/channels.h"

namespace ptwop::rpc {

/// Calls `start(item, done)` for each item, on the engine's thread, which must be the caller's.
/// Once each `done` has been called, runs `then(engine, results)` there, with the results in the
/// order of the items.
template <class T, class Item, class Start, class Then>
void gather(Backend& backend, const std::vector<Item>& items, const Start& start, Then then) {
  struct Progress {
    std::vector<std::optional<Result<T>>> results;
    size_t open = 0;
  };
  const auto progress = std::make_shared<Progress>();
  progress->results.resize(items.size());
  progress->open = items.size() + 1;
  const auto count_down = [&backend, progress, then] {
    if (--progress->open > 0) return;
    backend.submit([progress, then](engine::Engine& engine) {
      std::vector<Result<T>> results;
      results.reserve(progress->results.size());
      for (auto& result : progress->results)
        if (result) results.push_back(std::move(*result));
      then(engine, results);
    });
  };
  for (size_t i = 0; i < items.size(); ++i)
    start(items[i], engine::Done<T>([progress, count_down, i](Result<T> result) {
            progress->results[i].emplace(std::move(result));
            count_down();
          }));
  count_down();
}

struct ChannelMembers {
  engine::ChannelRef channel;
  engine::Members members;
};
struct AllMembers {
  std::vector<ChannelMembers> channels;  ///< In the order of their names.
  /// The channels that have no manifest yet, or are quarantined.
  std::vector<std::string> unknown;
};

/// Runs `then(engine, all)` on the engine's thread with the members of every channel. Any thread
/// may call it.
void with_all_members(Backend& backend,
                      std::function<void(engine::Engine&, const AllMembers&)> then);

}  // namespace ptwop::rpc
