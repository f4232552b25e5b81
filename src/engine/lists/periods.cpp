#include "engine/lists/periods.h"

#include "base/limits.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kDayMs = 86'400'000;

uint64_t boundary_ms(const access::Membership& membership, uint64_t time_ms) {
  if (!membership.kept().forgets()) return 0;
  const uint64_t period = period_ms(membership);
  return earlier_by(time_ms,
                    (time_ms + period - membership.manifest().created_ms % period) % period);
}

}  // namespace

// A value must be gone max(2 W, 1 day) after it died. The sweep comes at most W and one period
// after that, which leaves another period for members that are offline.
uint64_t period_ms(const access::Membership& membership) {
  const uint64_t window_ms = membership.kept().window_ms();
  return std::max(window_ms, earlier_by(kDayMs, window_ms)) / 2;
}

uint64_t last_purge_ms(const access::Membership& membership, uint64_t time_ms) {
  const auto after = membership.purges().upper_bound(time_ms);
  return after == membership.purges().begin() ? 0 : std::prev(after)->first;
}

uint64_t period_start_ms(const access::Membership& membership, uint64_t time_ms) {
  return std::max(boundary_ms(membership, time_ms), last_purge_ms(membership, time_ms));
}

// The minimum wait lets writers whose clocks are behind reach the boundary too.
uint64_t due_boundary_ms(const access::Membership& membership, uint64_t time_ms) {
  const uint64_t wait_ms = std::max(membership.kept().window_ms(), 2 * limits::kFutureMs);
  return boundary_ms(membership, earlier_by(time_ms, wait_ms));
}

}  // namespace ptwop::engine
