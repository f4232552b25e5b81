// One replica's estimate of the group time, by which keys and locks expire. It never reads the wall
// clock.
//
// Invariant: for every data entry in the local log, `now_ms()` is at most the entry's timestamp
// plus the time that has really passed since the leader stamped it. So whichever replica leads
// next, a TTL never ends early. Within that bound the estimate is kept as high as possible.
#pragma once
#include "engine/consensus/group_part.h"
#include "raft/core.h"

namespace ptwop::engine {

class GroupClock : GroupPart {
 public:
  GroupClock(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}

  /// Continues from the stored reading. The time since then counts if it was measured by the same
  /// monotonic clock (Ports::clock_id).
  Result<void> load(const raft::Core& core);
  uint64_t now_ms() const { return time_ms_ + (world_.now_ms() - at_ms_); }
  /// Returns the monotonic time at which the clock reaches `group_ms`. It may be in the past.
  uint64_t when(uint64_t group_ms) const {
    return at_ms_ + (group_ms - std::min(group_ms, time_ms_));
  }

  /// Adjusts the clock to the log. Call whenever the log may have changed, before the next entry is
  /// stamped.
  void follow(const raft::Core& core);

  /// Stores the current reading in the turn's transaction, without asking for a sync.
  void save();
  /// Returns the monotonic time at which to call `save`, so that a reboot delays the expiry at
  /// group time `expiry_ms` only slightly.
  uint64_t save_due_ms(uint64_t expiry_ms) const;

  /// Sends the reading to the other voters: at most once a second unless `force` is set, and not
  /// while the last entry is recent enough to tell them the time.
  void share(const raft::Core& core, bool force);
  /// Adopts another voter's reading if it is later and refers to the same last entry.
  void on_shared(BytesView payload);

 private:
  void set(uint64_t group_ms) {
    time_ms_ = group_ms;
    at_ms_ = world_.now_ms();
  }

  uint64_t time_ms_ = 0;              ///< The group time at `at_ms_`.
  uint64_t at_ms_ = world_.now_ms();  ///< Monotonic time of the last `set` or `save`.
  raft::Point last_;                  ///< The last entry for which the invariant holds.
  uint64_t share_at_ms_ = 0;
};

}  // namespace ptwop::engine
