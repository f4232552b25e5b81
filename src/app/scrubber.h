// A background thread that verifies all checksums of the data folder at an interval.
#pragma once
#include <condition_variable>
#include <thread>

#include "app/disk_monitor.h"

namespace ptwop::app {

/// Uses about a hundredth of the time while it checks. The destructor ends a check early.
class Scrubber {
 public:
  /// `on_damage` is called on the scrubber's thread.
  Scrubber(DiskMonitor& monitor, store::RocksStore& store, uint64_t interval_ms,
           std::function<void()> on_damage)
      : monitor_(monitor),
        store_(store),
        interval_ms_(interval_ms),
        on_damage_(std::move(on_damage)) {}

 private:
  void run(const std::stop_token& stop);

  DiskMonitor& monitor_;
  store::RocksStore& store_;
  const uint64_t interval_ms_;
  const std::function<void()> on_damage_;
  /// Declared last: it uses the other members.
  std::jthread thread_{[this](const std::stop_token& stop) { run(stop); }};
};

}  // namespace ptwop::app
