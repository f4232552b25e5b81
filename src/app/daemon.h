// Everything wired together: the only place that constructs.
#pragma once
#include "access/identity.h"
#include "app/config.h"
#include "app/disk_monitor.h"

namespace ptwop::app {

/// Serves until it is asked to stop. Returns the exit code.
int serve(Config config);

/// One run of the daemon. Returns the exit code, or nothing if another is to follow for a repair.
std::optional<int> run_daemon(Config& config, const store::DataFolder& folder, DiskMonitor& disk,
                              access::Identity identity);

}  // namespace ptwop::app
