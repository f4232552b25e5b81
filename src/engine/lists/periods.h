// The times at which lists end and are swept. They follow from the channel's settings alone, so all
// members agree on them without a message.
// engine/compaction/README.md defines the terms.
#pragma once
#include "access/membership.h"
#include "base/limits.h"

namespace ptwop::engine {

/// `time_ms - span_ms`, or 0 if that would be negative.
inline uint64_t earlier_by(uint64_t time_ms, uint64_t span_ms) {
  return time_ms - std::min(time_ms, span_ms);
}

/// The length of a period. A value must be gone max(2 W, 1 day) after it died. The sweep comes at
/// most W and one period after that, which leaves another period for members that are offline.
inline uint64_t period_ms(const access::Membership& membership) {
  constexpr uint64_t kOneDayMs = 86'400'000;
  const uint64_t window_ms = membership.kept().window_ms();
  return std::max(window_ms, earlier_by(kOneDayMs, window_ms)) / 2;
}

/// The last period boundary up to `time_ms`, or 0 without retention.
inline uint64_t last_boundary_ms(const access::Membership& membership, uint64_t time_ms) {
  if (!membership.kept().forgets()) return 0;
  const uint64_t period = period_ms(membership);
  return earlier_by(time_ms,
                    (time_ms + period - membership.manifest().created_ms % period) % period);
}

/// The time of the last purge up to `time_ms`, or 0.
inline uint64_t last_purge_ms(const access::Membership& membership, uint64_t time_ms) {
  const auto after = membership.purges().upper_bound(time_ms);
  return after == membership.purges().begin() ? 0 : std::prev(after)->first;
}

/// The time from which reads as of the past are exact. Only an earlier write can supersede another.
inline uint64_t history_start_ms(const access::Membership& membership, uint64_t time_ms) {
  const access::KeepOp& kept = membership.kept();
  return std::max(kept.forgets() ? earlier_by(time_ms, kept.window_ms()) : 0,
                  last_purge_ms(membership, time_ms));
}

/// The last period boundary or purge up to `time_ms`, or 0. A list should not continue across it.
inline uint64_t period_start_ms(const access::Membership& membership, uint64_t time_ms) {
  return std::max(last_boundary_ms(membership, time_ms), last_purge_ms(membership, time_ms));
}

/// The last period boundary that is due for a sweep at `time_ms`, or 0 without retention. The
/// minimum wait lets writers whose clocks are behind reach the boundary too.
inline uint64_t due_boundary_ms(const access::Membership& membership, uint64_t time_ms) {
  const uint64_t wait_ms = std::max(membership.kept().window_ms(), 2 * limits::kFutureMs);
  return last_boundary_ms(membership, earlier_by(time_ms, wait_ms));
}

}  // namespace ptwop::engine
