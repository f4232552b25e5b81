// The in-memory Raft log: all entries after `base()`, the last entry dropped by compaction.
#pragma once
#include <algorithm>
#include <deque>
#include <optional>

#include "raft/entry.h"

namespace ptwop::raft {

/// Approximate size of an entry in bytes, for memory limits and flow control.
inline size_t size_of(const Entry& entry) {
  constexpr size_t kHeadBytes = 32;
  return kHeadBytes + entry.data.size() +
         (entry.members.voters.size() + entry.members.learners.size()) * Id::kSize;
}

class Log {
 public:
  /// `entries` must follow `base` without a gap. `time_ms` is `last_time_ms()` if there are none.
  explicit Log(Point base = {}, uint64_t time_ms = 0, std::vector<Entry> entries = {})
      : base_(base), time_ms_(time_ms) {
    if (base.index == 0) base_fingerprint_.emplace();
    for (Entry& entry : entries) append(std::move(entry));
  }

  const Point& base() const { return base_; }
  uint64_t last_index() const { return base_.index + entries_.size(); }
  Point last() const { return entries_.empty() ? base_ : entries_.back().entry.at; }
  /// The timestamp of the entry appended last. A leader must not assign an earlier one. An entry
  /// that replaces truncated ones may be earlier than those.
  uint64_t last_time_ms() const { return time_ms_; }
  size_t bytes() const { return bytes_; }
  /// Returns the term at `index`, or nullopt if `index` is before the base or after the last entry.
  std::optional<uint64_t> term(uint64_t index) const {
    if (index == base_.index) return base_.term;
    if (index < base_.index || index > last_index()) return std::nullopt;
    return at(index).at.term;
  }
  bool has(const Point& point) const { return term(point.index) == point.term; }
  /// Requires base().index < index <= last_index().
  const Entry& at(uint64_t index) const { return entries_[index - base_.index - 1].entry; }
  /// Returns the hash of the last entry up to `index` that is not a no-op. Returns nullopt outside
  /// the log, or if that entry is covered by a base whose fingerprint is unknown.
  std::optional<Fingerprint> fingerprint(uint64_t index) const;
  /// A log that starts from a snapshot learns this from the leader.
  void set_base_fingerprint(const Fingerprint& known) { base_fingerprint_ = known; }
  /// Returns the highest index <= `index` whose term is <= `term`; used to find where two logs
  /// diverge. The result can be below the base, where terms are unknown.
  uint64_t last_not_after(uint64_t index, uint64_t term) const {
    index = std::min(index, last_index());
    while (index > base_.index && at(index).at.term > term) --index;
    return index == base_.index && base_.term > term ? index - 1 : index;
  }

  void append(Entry entry) {
    bytes_ += size_of(entry);
    time_ms_ = entry.time_ms;
    entries_.push_back({std::move(entry), {}});
  }
  /// Drops all entries after `index`.
  void truncate(uint64_t index) {
    while (last_index() > index && !entries_.empty()) {
      bytes_ -= size_of(entries_.back().entry);
      entries_.pop_back();
    }
  }
  /// Drops all entries up to and including `index`, and advances the base.
  void forget(uint64_t index);
  /// Returns entries starting at `index`, up to `bytes_max` in total. The first entry is returned
  /// even if it is larger.
  std::vector<Entry> from(uint64_t index, size_t bytes_max) const {
    std::vector<Entry> out;
    size_t bytes = 0;
    for (; index > base_.index && index <= last_index(); ++index) {
      const Entry& entry = at(index);
      bytes += size_of(entry);
      if (!out.empty() && bytes > bytes_max) break;
      out.push_back(entry);
    }
    return out;
  }

 private:
  struct Slot {
    Entry entry;
    mutable std::optional<Fingerprint> fingerprint;  ///< Computed on first use.
  };

  Point base_;
  std::optional<Fingerprint> base_fingerprint_;
  std::deque<Slot> entries_;
  size_t bytes_ = 0;
  uint64_t time_ms_ = 0;
};

}  // namespace ptwop::raft
