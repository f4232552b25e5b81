// The commands that ask for confirmation on a terminal.
#pragma once
#include "ctl/command.h"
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

/// Calls gateway.open. On a terminal, asks for confirmation if the daemon wants it because the
/// channel is private, and returns nullopt if the user declines.
std::optional<Result<Answer>> open_channel(Connection& connection, json::Value params);

/// Whether `call` is a revert that must be confirmed with may_revert().
bool asks_first(const Options& options, const Call& call);
/// Shows what would change and asks for confirmation. Returns false if the user declines, and fails
/// if there is no terminal. `params` are the parameters of channel.revert.
Result<bool> may_revert(Connection& connection, const json::Value& params, size_t columns);

}  // namespace ptwop::ctl
