// The confirmation prompt of `gateway open`.
#pragma once
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Calls gateway.open. On a terminal, asks for confirmation if the daemon wants it because the
/// channel is private, and returns nullopt if the user declines.
std::optional<Result<Answer>> open_channel(Connection& connection, json::Value params);

}  // namespace ptwop::ctl
