// This machine's clock and randomness.
#pragma once
#include <sodium.h>

#include <chrono>
#include <fstream>
#include <string>

#include "app/worker.h"
#include "base/boot_id.h"
#include "base/clock.h"

namespace ptwop::app {

class SystemClock final : public Clock {
 public:
  uint64_t wall_ms() const override {
    using namespace std::chrono;
    return static_cast<uint64_t>(
        duration_cast<milliseconds>(system_clock::now().time_since_epoch()).count());
  }
  uint64_t mono_ms() const override { return app::mono_ms(); }

  /// Identifies the monotonic clock (engine::Ports::clock_id) by the kernel's boot id and the
  /// clock's offset in this time namespace. Empty if the boot id is not available.
  static std::string id() {
    const std::string boot = boot_id();
    std::string offset;
    std::getline(std::ifstream("/proc/self/timens_offsets"), offset);  // "monotonic SEC NSEC"
    return boot.empty() ? boot : boot + offset;
  }
};

class SystemEntropy final : public Entropy {
 public:
  void fill(unsigned char* out, size_t size) override { randombytes_buf(out, size); }
};

}  // namespace ptwop::app
