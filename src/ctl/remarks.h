// Notes that ptwopctl prints before certain requests, or after their results.
#pragma once
#include <string>

#include "ctl/command.h"
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Returns a warning or hint about `result`, or "" if none is needed. May send a further request
/// over `connection`.
std::string remark(const Call& call, const json::Value& result, Connection& connection);

/// Names the channels that an identity.rotate would leave without a role for now. Call it before
/// that request. Empty if there are none, and for any other call.
std::string rotation_warning(const Call& call, Connection& connection);

}  // namespace ptwop::ctl
