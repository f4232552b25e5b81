// The times at which lists end and are swept. They follow from the channel's settings alone, so all
// members agree on them without a message.
// engine/compaction/README.md defines the terms.
#pragma once
#include "access/membership.h"

namespace ptwop::engine {

/// The length of a period.
uint64_t period_ms(const access::Membership& membership);
/// The time of the last purge up to `time_ms`, or 0.
uint64_t last_purge_ms(const access::Membership& membership, uint64_t time_ms);
/// The last period boundary or purge up to `time_ms`, or 0. A list should not continue across it.
uint64_t period_start_ms(const access::Membership& membership, uint64_t time_ms);
/// The last period boundary that is due for a sweep at `time_ms`, or 0 without retention.
uint64_t due_boundary_ms(const access::Membership& membership, uint64_t time_ms);

/// `time_ms - span_ms`, or 0 if that would be negative.
inline uint64_t earlier_by(uint64_t time_ms, uint64_t span_ms) {
  return time_ms - std::min(time_ms, span_ms);
}

}  // namespace ptwop::engine
