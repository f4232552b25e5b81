// Verifies all checksums of the data folder at an interval.
#pragma once
#include <stop_token>

#include "app/disk_monitor.h"

namespace ptwop::app {

/// The body of a background thread. Uses about a hundredth of the time while it checks, and ends a
/// check early on `stop`.
void scrub(const std::stop_token& stop, DiskMonitor& monitor, store::RocksStore& store,
           uint64_t interval_ms, const std::function<void()>& on_damage);

}  // namespace ptwop::app
