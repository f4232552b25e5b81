// The confirmation prompts of the commands that end a membership.
#pragma once
#include "ctl/connection.h"

namespace ptwop::ctl {

enum class Consent : uint8_t { not_asked, given, declined };
/// Asks for confirmation if the channel has data that no other replica is known to have, unless
/// there is no terminal. `params` are the parameters of channel.leave.
Consent ask_to_leave(Connection& connection, const json::Value& params);

/// True for channel.leave, channel.revoke and identity.rotate.
bool ends_membership(std::string_view method);
/// Calls one of those. On a terminal, asks first if the daemon would return a warning, and returns
/// nullopt if the user declines.
std::optional<Result<Answer>> end_membership(Connection& connection, const std::string& method,
                                             const json::Value& params);

}  // namespace ptwop::ctl
