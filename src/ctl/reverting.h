// The confirmation prompt of `channel revert`.
#pragma once
#include <cstddef>

#include "ctl/command.h"
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Whether `call` is a revert that must be confirmed with may_revert().
bool asks_first(const Options& options, const Call& call);
/// Shows what would change and asks for confirmation. Returns false if the user declines, and fails
/// if there is no terminal. `params` are the parameters of channel.revert.
Result<bool> may_revert(Connection& connection, const json::Value& params, size_t columns);

}  // namespace ptwop::ctl
