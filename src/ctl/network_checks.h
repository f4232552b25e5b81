// The findings of `ptwopctl doctor` about connections to other members.
#pragma once
#include <vector>

#include "ctl/checks.h"

namespace ptwop::ctl {

/// Adds the findings that concern all channels: Kubo's known vulnerabilities, and relays.
void add_network_findings(const Facts& facts, std::vector<Finding>& out);
/// Adds the findings for `channel`, a result of channel.info: silent replicas and missing data.
void add_peer_findings(const Facts& facts, const json::Value& channel, const json::Value& members,
                       std::vector<Finding>& out);
/// True if replicas of `channel` are known, and all have been silent for long enough to report it.
bool has_only_silent_peers(const json::Value& channel, int64_t now_ms);

}  // namespace ptwop::ctl
