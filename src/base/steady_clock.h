// The machine's monotonic clock. Code that runs under the simulator uses Clock (clock.h) instead.
#pragma once
#include <chrono>
#include <cstdint>

namespace ptwop {

/// CLOCK_MONOTONIC in milliseconds.
inline uint64_t steady_ms() {
  using namespace std::chrono;
  return static_cast<uint64_t>(
      duration_cast<milliseconds>(steady_clock::now().time_since_epoch()).count());
}

}  // namespace ptwop
