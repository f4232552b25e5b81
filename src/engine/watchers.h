// Who waits for a channel to change (channel.changes).
#pragma once
#include <set>
#include <string>
#include <vector>

#include "engine/channels.h"

namespace ptwop::engine {

class Watchers {
 public:
  explicit Watchers(Channels& channels) : channels_(channels) {}

  /// Beyond this nobody else may wait.
  static constexpr size_t kMost = 4096;
  bool full();
  /// `since`: answered at once where the channel is another one by now; else when a place changes
  /// whose name starts with `prefix`, at `until_ms` (mono), or once `left` returns true.
  void add(const Channel& channel, list::ClockMap since, std::string prefix, uint64_t until_ms,
           Done<WatchView> done, std::function<bool()> left);
  /// After what changed is durable.
  void check(const std::set<uint32_t>& changed, uint64_t now_ms);
  /// Those of a channel that is here no more: they are to be told.
  std::vector<Done<WatchView>> take_lost();
  uint64_t due_ms() const;
  size_t count() const { return followers_.size(); }

 private:
  struct Watcher {
    uint32_t channel = 0;
    std::optional<list::ClockMap> since;  ///< Until it was looked at once.
    std::string prefix;
    uint64_t until_ms = 0;
    Done<WatchView> done;
    std::function<bool()> left;  ///< It is not awaited any more; may be null.
  };
  static bool ready(Watcher& follower, const Channel& channel, uint64_t now_ms);

  Channels& channels_;
  std::vector<Watcher> followers_;
};

}  // namespace ptwop::engine
