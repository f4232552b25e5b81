// Tracks which loaded partitions need work, so that a turn does not visit the others. A partition
// is active from the moment something changes its group until a turn has advanced the group and
// sent its messages. After that it waits for its next tick, if it has one.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace ptwop::engine {

class PartitionSchedule {
 public:
  /// Makes the partition active until it has been advanced again.
  void activate(const std::string& name) {
    cancel_tick(name);
    active_[name] = State::changed;
  }
  /// Activates the partitions whose tick is due.
  void activate_due(uint64_t now_ms) {
    while (due_ms() <= now_ms) activate(std::string(ticks_.begin()->second));
  }
  /// Returns a copy of the active names, so the caller may change the schedule while it iterates.
  std::vector<std::string> active() const {
    std::vector<std::string> names;
    names.reserve(active_.size());
    for (const auto& [name, state] : active_) names.push_back(name);
    return names;
  }
  void mark_advanced(const std::string& name) { active_.at(name) = State::advanced; }
  /// Deactivates the partition until `due_ms`, unless it has changed since it was advanced.
  void rest(const std::string& name, uint64_t due_ms) {
    if (active_.at(name) == State::changed) return;
    active_.erase(name);
    if (due_ms == UINT64_MAX) return;
    tick_of_[name] = due_ms;
    ticks_.emplace(due_ms, name);
  }
  void remove(const std::string& name) {
    cancel_tick(name);
    active_.erase(name);
  }
  /// The monotonic time of the earliest tick of an inactive partition.
  uint64_t due_ms() const { return ticks_.empty() ? UINT64_MAX : ticks_.begin()->first; }

 private:
  enum class State : uint8_t { changed, advanced };

  void cancel_tick(const std::string& name) {
    if (const auto tick = tick_of_.extract(name)) ticks_.erase({tick.mapped(), name});
  }

  std::map<std::string, State> active_;
  std::map<std::string, uint64_t> tick_of_;
  std::set<std::pair<uint64_t, std::string>> ticks_;  ///< Earliest first.
};

}  // namespace ptwop::engine
