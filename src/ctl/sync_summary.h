// Shows the daemon's `sync` and `only_here` (channel.info) in `ptwopctl status`.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "base/json_value.h"

namespace ptwop::ctl {

/// Returns "caught up", "behind", "local" or, also if the daemon has not said, "unknown".
std::string_view sync_label(const json::Value& channel);

/// Returns the lines "Sync" and "Only here". `channels` is null if they could not be listed, and
/// `unread` is the number of further channels that were not read.
std::string sync_summary(const std::vector<json::Value>* channels, size_t unread, size_t columns);

}  // namespace ptwop::ctl
