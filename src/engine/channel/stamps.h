// Timestamps in a channel. An operation may carry an explicit timestamp, a "stamp" (types/lww.h),
// but only in a list whose name has a special prefix. Older versions skip such operations, and the
// prefix lets an upgraded daemon find them without scanning all lists.
#pragma once
#include <algorithm>
#include <array>
#include <span>

#include "engine/channel/core.h"

namespace ptwop::engine {

/// Prefix of the incarnation of a list that may carry stamps. The other bytes are random.
inline constexpr std::array<uint8_t, 2> kStampedList = {0x57, 0x1a};

inline bool may_carry_stamps(const list::Incarnation& incarnation) {
  return std::ranges::equal(kStampedList, std::span(incarnation.raw).first(kStampedList.size()));
}

/// True if `op` can be parsed and, if it has a stamp, its list is allowed to carry stamps.
inline bool is_sound(const types::CrdtType& type, const Bytes& op,
                     const list::Incarnation& incarnation) {
  const auto read = type.read(op);
  return read && (!read->stamp || may_carry_stamps(incarnation));
}

/// The channel's hybrid logical clock. Tracks the latest timestamps of stored nodes and operations.
class Stamps : ChannelReader {
 public:
  explicit Stamps(const ChannelCore& core) : ChannelReader(core) {}
  /// Loads the saved clock. Returns false if the store was written by a version without stamps.
  Result<bool> load();
  /// The version of the state at `load`. Unless it is the current one, CrdtType::upgrade must run.
  types::StateVersion version() const { return version_; }
  void save();

  /// Returns the timestamp for a new local node whose predecessor has the timestamp `last`.
  uint64_t next_time(uint64_t last) const;
  void note_time(uint64_t time) { time_max_ = std::max(time_max_, time); }
  void note(std::span<const Bytes> ops);
  /// The latest timestamp of any node or operation on this replica.
  uint64_t latest() const { return std::max(time_max_, stamp_max_); }
  uint64_t stamp_max() const { return stamp_max_; }
  uint64_t time_max() const { return time_max_; }
  /// Records that a list is being dropped. It may contain deletions that other replicas still hold.
  void note_compacted(const access::CompactOp& op);
  /// Returns a timestamp that new writes must exceed although the state does not show it. It covers
  /// deletions dropped by compaction or, if this daemon cannot read the channel, its own writes.
  uint64_t unseen() const;

 private:
  /// Latest timestamp of any stored node. New local nodes follow it.
  uint64_t time_max_ = 0;
  uint64_t stamp_max_ = 0;  ///< Latest explicit stamp of any operation.
  /// Upper bound on the timestamps of deletions dropped by compaction.
  uint64_t forgotten_ = 0;
  types::StateVersion version_ = types::StateVersion::current;
};

}  // namespace ptwop::engine
