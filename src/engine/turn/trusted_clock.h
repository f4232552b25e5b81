// The wall-clock time that is safe to erase data by. Use it for every decision that cannot be
// undone; hiding and stamping data use the plain wall clock. Design: engine/README.md.
#pragma once
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/clock.h"

namespace ptwop::engine {

/// Keeps a *confirmed time*, which advances with uptime only. The wall clock is trusted unless it
/// is more than a day ahead of that, whether by one step, by several, or by downtime. Such a *jump*
/// lasts until another member's clock agrees, or until the wall clock has stayed at or beyond the
/// new time for `trust_after_ms` of uptime.
class TrustedClock {
 public:
  struct Jump {
    uint64_t ahead_ms = 0;  ///< The wall clock minus the confirmed time.
    uint64_t left_ms = 0;   ///< The uptime until the next confirmation.
  };

  /// With `trust_after_ms` 0, the wall clock is always trusted.
  TrustedClock(const Clock& clock, uint64_t trust_after_ms);

  /// Continues from the result of `save` in an earlier run. If `saved` is not such a result, starts
  /// with `fallback_ms` as the confirmed time.
  void load(BytesView saved, uint64_t fallback_ms);
  Bytes save();
  /// Counts uptime and observes the wall clock. Call it at least every few seconds. Returns true if
  /// it is time to call `save`.
  bool update();
  /// Confirms the wall clock if it agrees with `wall_ms`, the current time of another member.
  void on_member_clock(uint64_t wall_ms);

  /// The wall clock, or the confirmed time during a jump. Never later than the wall clock.
  uint64_t now_ms() const;
  /// The later of the wall clock and the confirmed time. A lifetime that starts at this time is not
  /// cut short when a clock that was behind is corrected.
  uint64_t latest_ms() const;
  std::optional<Jump> jump() const;
  /// True during a jump, until uptime has confirmed a part of it. A machine that is mostly switched
  /// off is always in a jump, but not in a new one.
  bool in_new_jump() const { return jump() && !partly_confirmed_; }

 private:
  uint64_t confirmed_now_ms() const { return confirmed_ms_ + (clock_.mono_ms() - updated_ms_); }
  /// Sets the confirmed time, and starts the wait for the confirmation of `wall_ms`.
  void confirm(uint64_t time_ms, uint64_t wall_ms);

  const Clock& clock_;
  const uint64_t trust_after_ms_;
  const uint64_t started_ms_ = clock_.mono_ms();
  uint64_t updated_ms_ = started_ms_, saved_ms_ = started_ms_;  ///< Monotonic times.
  bool saved_in_jump_ = false;

  // The saved state, as of `updated_ms_`.
  uint64_t confirmed_ms_ = 0;
  uint64_t candidate_ms_ = 0;  ///< The time to be confirmed next. Advances with uptime too.
  uint64_t waited_ms_ = 0;     ///< Uptime with the wall clock at or beyond the candidate.
  uint64_t behind_ms_ = 0;     ///< Uptime since the wall clock fell more than a day behind.
  bool partly_confirmed_ = false;
};

}  // namespace ptwop::engine
