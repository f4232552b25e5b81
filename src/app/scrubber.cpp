#include "app/scrubber.h"

#include <pthread.h>

#include <algorithm>
#include <condition_variable>

#include "app/system.h"
#include "base/log.h"

namespace ptwop::app {
namespace {

constexpr uint64_t kScrubPauseFactor = 100;
/// No check begins this soon after the start, and no pause within a check is longer.
constexpr uint64_t kScrubDelayMs = 60'000;
/// The wall clock is read this often, because the machine may sleep.
constexpr uint64_t kScrubPollMs = 3'600'000;

/// Returns false if a stop was requested.
bool sleep_unless(const std::stop_token& stop, uint64_t ms) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, std::chrono::milliseconds(ms),
                                         [] { return false; });
  return !stop.stop_requested();
}

}  // namespace

void scrub(const std::stop_token& stop, DiskMonitor& monitor, store::RocksStore& store,
           uint64_t interval_ms, const std::function<void()>& on_damage) {
  ::pthread_setname_np(::pthread_self(), "ptwop-scrubber");
  const SystemClock clock;
  for (uint64_t wait_ms = kScrubDelayMs; sleep_unless(stop, std::min(wait_ms, interval_ms));
       wait_ms = kScrubPollMs) {
    // The difference wraps if the clock was set back, which also starts a check.
    if (clock.wall_ms() - monitor.last_check_ms() < interval_ms) continue;
    uint64_t began_ms = clock.mono_ms();
    const auto checked = monitor.check(store, [&](uint64_t, uint64_t) -> Result<void> {
      const uint64_t pause_ms = kScrubPauseFactor * (clock.mono_ms() - began_ms);
      if (!sleep_unless(stop, std::min({pause_ms, interval_ms, kScrubDelayMs})))
        return fail(Code::shutting_down, "the daemon is stopping");
      began_ms = clock.mono_ms();
      return {};
    });
    if (checked)
      log::info("store", "verified all checksums");
    else if (checked.error().code == Code::corrupt)
      on_damage();
    else if (!stop.stop_requested())
      log::warn("store", "cannot verify the checksums", {{"why", checked.error().message}});
  }
}

}  // namespace ptwop::app
