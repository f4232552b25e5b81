// The events that put compaction at risk, for worlds in which a channel has retention.
#pragma once
#include "plan.h"

namespace ptwop::sim {

/// Adds wrong clocks, rollbacks of admins, purges, frequent restarts and the passing of days to a
/// plan. `admins` lists, for each channel, the replicas that are admins at some time.
void add_retention_events(Plan& plan, const std::vector<std::vector<size_t>>& admins);

}  // namespace ptwop::sim
