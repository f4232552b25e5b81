// The findings of `ptwopctl doctor` about retention and compaction.
#pragma once
#include <vector>

#include "ctl/checks.h"

namespace ptwop::ctl {

/// Adds the findings for `channel`, a result of channel.info: lists that have to stay, late writes,
/// and members with older daemons.
void add_retention_findings(const json::Value& channel, int64_t now_ms, std::vector<Finding>& out);

}  // namespace ptwop::ctl
