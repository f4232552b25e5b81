// What a channel keeps in memory for its change feed (services/watchers.h).
#pragma once
#include <algorithm>
#include <memory>
#include <set>
#include <string>

#include "engine/common/channel_results.h"

namespace ptwop::engine {

class FeedState {
 public:
  /// Turns the recording of changed keys on or off. Turning it off clears them.
  void watch(bool on) {
    is_watched_ = on;
    if (on) return;
    changed_keys_.clear();
    all_changed_ = false;
  }
  bool is_watched() const { return is_watched_; }
  /// `key` is named as clients see it. Call only while `is_watched`.
  void note_changed(std::string key) { changed_keys_.insert(std::move(key)); }
  void note_all_changed() { all_changed_ = is_watched_; }
  const std::set<std::string>& changed_keys() const { return changed_keys_; }
  bool all_changed() const { return all_changed_; }

  void note_read(uint64_t wall_ms) { read_ms_ = std::max(read_ms_, wall_ms); }
  /// The highest wall-clock time at which a follower read.
  uint64_t read_ms() const { return read_ms_; }

  /// The erased lists that followers have read past. The time of a side list is 0.
  const std::shared_ptr<const DroppedLists>& dropped() const { return dropped_; }
  void set_dropped(std::shared_ptr<const DroppedLists> lists) { dropped_ = std::move(lists); }

 private:
  bool is_watched_ = false, all_changed_ = false;
  std::set<std::string> changed_keys_;
  uint64_t read_ms_ = 0;
  std::shared_ptr<const DroppedLists> dropped_ = std::make_shared<DroppedLists>();
};

}  // namespace ptwop::engine
