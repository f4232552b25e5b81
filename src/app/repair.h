// Repairs a data folder whose database is closed (engine/repair/README.md).
//
//   REPAIR           a repair is requested or under way; the next start runs it
//   repair/          the new database; complete once it has a file REPORT
//   damaged/<time>/  the old database, and the report
#pragma once
#include "app/config.h"
#include "app/disk_monitor.h"

namespace ptwop::app {

/// Durably requests a repair. See engine::Rebuild for the parameters.
Result<void> request_repair(const store::DataFolder& folder, bool attended,
                            const std::set<uint32_t>& suspects);
bool is_repair_requested(const store::DataFolder& folder);

/// Runs the requested repair, or completes one that was interrupted. Logs its progress, and keeps
/// `monitor` informed of it. A repair that fails leaves the database as it was.
/// It gives up once `ending` returns true, and then stays requested.
rpc::RepairStatus run_repair(const Config& config, const store::DataFolder& folder,
                             const access::Identity& identity, DiskMonitor& monitor,
                             const std::function<bool()>& ending);

/// Returns the folders in which repairs have kept the damaged files.
std::vector<std::string> set_aside_folders(const store::DataFolder& folder);

}  // namespace ptwop::app
