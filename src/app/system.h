// This machine's clock and randomness.
#pragma once
#include <sodium.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <string>

#include "app/worker.h"
#include "base/boot_id.h"
#include "base/clock.h"

namespace ptwop::app {

class SystemClock final : public Clock {
 public:
  uint64_t wall_ms() const override { return corrected(machine_ms()); }
  void note_passed(uint64_t wall_ms) const override {
    if (wall_ms >= kYear2025Ms && wall_ms > estimate_ms()) mono_start_ms_ = wall_ms - mono_ms();
  }
  void note_heard(uint64_t wall_ms) const override {
    if (wall_ms < kYear2025Ms) return;
    if (wall_ms > estimate_ms() || wall_ms + kDelayMs < estimate_ms())
      mono_start_ms_ = wall_ms - mono_ms();
    has_heard_ = true;
  }
  bool is_guess() const override { return !has_heard_ && machine_ms() < kYear2025Ms; }
  uint64_t estimated_lead_ms() const override {
    const uint64_t now_ms = machine_ms();
    return corrected(now_ms) - now_ms;
  }
  uint64_t mono_ms() const override { return steady_ms(); }

  /// Identifies the monotonic clock (engine::Ports::clock_id) by the kernel's boot id and the
  /// clock's offset in this time namespace. Empty if the boot id is not available.
  static std::string id() {
    const std::string boot = boot_id();
    std::string offset;
    std::getline(std::ifstream("/proc/self/timens_offsets"), offset);  // "monotonic SEC NSEC"
    return boot.empty() ? boot : boot + offset;
  }

 private:
  static constexpr uint64_t kYear2025Ms = 1'735'689'600'000;  ///< Before the first release.
  static constexpr uint64_t kDelayMs = 60'000;  ///< A report may be this old when it arrives.

  static uint64_t machine_ms() {
    using namespace std::chrono;
    return static_cast<uint64_t>(
        duration_cast<milliseconds>(system_clock::now().time_since_epoch()).count());
  }
  uint64_t estimate_ms() const { return mono_start_ms_ + mono_ms(); }
  uint64_t corrected(uint64_t now_ms) const {
    return now_ms < kYear2025Ms && estimate_ms() >= kYear2025Ms ? estimate_ms() : now_ms;
  }

  /// The estimated Unix time at which `mono_ms` was 0. Only the engine's thread writes it.
  mutable std::atomic<uint64_t> mono_start_ms_{0};
  mutable std::atomic<bool> has_heard_{false};
};

class SystemEntropy final : public Entropy {
 public:
  void fill(unsigned char* out, size_t size) override { randombytes_buf(out, size); }
};

}  // namespace ptwop::app
