// Notes that ptwopctl prints after certain results.
#pragma once
#include <string>

#include "ctl/command.h"
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Returns a warning or hint about `result`, or "" if none is needed. May send a further request
/// over `connection`.
std::string remark(const Call& call, const json::Value& result, Connection& connection);

}  // namespace ptwop::ctl
