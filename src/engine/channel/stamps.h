// Timestamps in a channel. An operation may carry an explicit timestamp, a "stamp" (types/lww.h),
// but only in a list whose name has a special prefix. A folder of format 2 has skipped such
// operations, and the prefix lets its migration find them without scanning all lists.
#pragma once
#include <algorithm>
#include <array>
#include <span>

#include "base/mutant.h"
#include "engine/channel/core.h"
#include "types/lww.h"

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
  /// Loads the saved clock, and returns the version of the channel's state, which is stored in the
  /// same row. Returns nullopt if there is no such row, as in format 2.
  Result<std::optional<types::StateVersion>> load() {
    PTWOP_TRY(const auto row, core_.load_row(Meta::stamps));
    if (!row || row->size() < 8) return std::optional<types::StateVersion>();
    stamp_max_ = read_be64(*row);
    return std::optional(static_cast<types::StateVersion>(row->size() == 9 ? row->back() : 0));
  }
  /// The version that `save` records. It is below the current one while a migration is incomplete.
  types::StateVersion state_version() const { return state_version_; }
  void set_state_version(types::StateVersion version) {
    state_version_ = version;
    save();
  }
  /// Also records the version of the state.
  void save() {
    const Bytes row = be64(stamp_max_) + static_cast<char>(state_version_);
    turn_.txn.put(Table::meta, meta_key(Meta::stamps, core_.number), row);
  }

  /// Returns the timestamp for a new local node whose predecessor has the timestamp `last`.
  /// The bits below the millisecond are chosen randomly at each start, so that two copies of a data
  /// folder are unlikely to give two nodes the same timestamp.
  uint64_t next_time(uint64_t last) const {
    const uint64_t wall = world_.wall_ms() << 16 | world_.stamp_tail;
    const uint64_t follow = time_max_ > last ? time_max_ + world_.stamp_tail : 0;
    if (PTWOP_MUTANT(time_by_clock)) return wall;
    return std::max(
        {last + world_.stamp_tail, wall, std::min(follow, wall + (limits::kOwnLeadMs << 16))});
  }
  void note_time(uint64_t time) { time_max_ = std::max(time_max_, time); }
  void note(std::span<const Bytes> ops) {
    uint64_t last = stamp_max_;
    for (const Bytes& op : ops) last = std::max(last, types::read_stamp(op).stamp);
    if (std::exchange(stamp_max_, last) != last) save();
  }
  /// The latest timestamp of any node or operation on this replica.
  uint64_t latest() const { return std::max(time_max_, stamp_max_); }
  uint64_t stamp_max() const { return stamp_max_; }
  uint64_t time_max() const { return time_max_; }
  /// Records that a list is being dropped. It may contain deletions that other replicas still hold.
  void note_compacted(const access::CompactOp& op) {
    forgotten_ = std::max(forgotten_, std::min(op.since_ms << 16, std::max(op.time, stamp_max_)));
  }
  /// Returns a timestamp that new writes must exceed although the state does not show it. It covers
  /// deletions dropped by compaction or, if this daemon cannot read the channel, its own writes.
  uint64_t unseen() const {
    if (membership_->readable()) return PTWOP_MUTANT(below_forgotten) ? 0 : forgotten_;
    uint64_t last = stamp_max_;
    for (const list::ListId& id : lists_.index().of_writer(world_.me.key()))
      if (const ListRecord& list = *lists_.record(id); !list.name.control)
        last = std::max(last, list.time);
    return last;
  }

 private:
  /// Latest timestamp of any stored node. New local nodes follow it.
  uint64_t time_max_ = 0;
  uint64_t stamp_max_ = 0;  ///< Latest explicit stamp of any operation.
  /// Upper bound on the timestamps of deletions dropped by compaction.
  uint64_t forgotten_ = 0;
  types::StateVersion state_version_ = types::StateVersion::current;
};

}  // namespace ptwop::engine
