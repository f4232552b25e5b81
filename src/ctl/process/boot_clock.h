// The clock for leases and for the deadlines of commands.
#pragma once
#include <chrono>
#include <ctime>

namespace ptwop::ctl {

using Ms = std::chrono::milliseconds;
inline constexpr Ms kNoDeadline = Ms::max();

/// Time since boot, including suspend. steady_clock stops during suspend, but a lease still
/// expires. So does the timeout of poll(): wait in short steps for a deadline on this clock.
inline Ms boot_time() {
  timespec time{};
  ::clock_gettime(CLOCK_BOOTTIME, &time);
  return std::chrono::seconds(time.tv_sec) +
         std::chrono::duration_cast<Ms>(std::chrono::nanoseconds(time.tv_nsec));
}

}  // namespace ptwop::ctl
