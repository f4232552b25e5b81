// The confirmation prompts of `channel leave`.
#pragma once
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Asks for confirmation if the channel has data that no other replica is known to have. Returns
/// false if the user declines. Without a terminal, returns true without asking. `params` are the
/// parameters of channel.leave.
bool may_leave(Connection& connection, const json::Value& params);

/// Calls channel.leave. On a terminal, asks first if this daemon cannot remove itself from the
/// voters, and returns nullopt if the user declines.
std::optional<Result<Answer>> leave(Connection& connection, const json::Value& params);

}  // namespace ptwop::ctl
