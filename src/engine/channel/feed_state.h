// What a channel keeps in memory for its change feed (services/watchers.h).
#pragma once
#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "engine/common/channel_results.h"

namespace ptwop::engine {

class FeedState {
 public:
  struct Changes {
    std::set<std::string> keys;  ///< Named as clients see them.
    bool all = false;            ///< Any key may have changed.
    list::ClockMap before;       ///< The earlier positions of the lists that moved.
  };

  /// Turns the recording of changes on or off.
  void watch(bool on) { is_watched_ = on; }
  bool is_watched() const { return is_watched_; }
  /// Call only while `is_watched`.
  void note_changed(std::string key) { changes_.keys.insert(std::move(key)); }
  void note_all_changed() { changes_.all = is_watched_; }
  void note_moved(const list::ListId& list, const list::Position& from) {
    if (is_watched_) changes_.before.try_emplace(list, from);
  }
  Changes take_changes() { return std::exchange(changes_, {}); }

  void note_read(uint64_t wall_ms) { read_ms_ = std::max(read_ms_, wall_ms); }
  /// The highest wall-clock time at which a follower read.
  uint64_t read_ms() const { return read_ms_; }

  /// The erased lists that followers have read past. The time of a side list is 0.
  const std::shared_ptr<const DroppedLists>& dropped() const { return dropped_; }
  void set_dropped(std::shared_ptr<const DroppedLists> lists) { dropped_ = std::move(lists); }

  /// The open generation of the journal (feed_journal.h), or 0.
  uint64_t generation() const { return generation_; }
  void set_generation(uint64_t number) { generation_ = number; }

 private:
  bool is_watched_ = false;
  Changes changes_;
  uint64_t read_ms_ = 0, generation_ = 0;
  std::shared_ptr<const DroppedLists> dropped_ = std::make_shared<DroppedLists>();
};

}  // namespace ptwop::engine
