// The in-memory Raft log: all entries after `base()`, the last entry dropped by compaction.
#pragma once
#include <deque>
#include <optional>

#include "raft/entry.h"

namespace ptwop::raft {

class Log {
 public:
  /// `entries` must follow `base` without a gap. `time_ms` is `last_time_ms()` if there are none.
  explicit Log(Point base = {}, uint64_t time_ms = 0, std::vector<Entry> entries = {});

  const Point& base() const { return base_; }
  uint64_t last_index() const { return base_.index + entries_.size(); }
  Point last() const { return entries_.empty() ? base_ : entries_.back().at; }
  /// The timestamp of the entry appended last. A leader must not assign an earlier one. An entry
  /// that replaces truncated ones may be earlier than those.
  uint64_t last_time_ms() const { return time_ms_; }
  size_t bytes() const { return bytes_; }
  /// Returns the term at `index`, or nullopt if `index` is before the base or after the last entry.
  std::optional<uint64_t> term(uint64_t index) const;
  bool has(const Point& point) const { return term(point.index) == point.term; }
  /// Requires base().index < index <= last_index().
  const Entry& at(uint64_t index) const { return entries_[index - base_.index - 1]; }
  /// Returns the highest index <= `index` whose term is <= `term`; used to find where two logs
  /// diverge. The result can be below the base, where terms are unknown.
  uint64_t last_not_after(uint64_t index, uint64_t term) const;

  void append(Entry entry);
  /// Drops all entries after `index`.
  void truncate(uint64_t index);
  /// Drops all entries up to and including `index`, and advances the base.
  void forget(uint64_t index);
  /// Returns entries starting at `index`, up to `bytes_max` in total. The first entry is returned
  /// even if it is larger.
  std::vector<Entry> from(uint64_t index, size_t bytes_max) const;

 private:
  Point base_;
  std::deque<Entry> entries_;
  size_t bytes_ = 0;
  uint64_t time_ms_ = 0;
};

/// Approximate size of an entry in bytes, for memory limits and flow control.
size_t size_of(const Entry& entry);

}  // namespace ptwop::raft
