// Notes that ptwopctl prints before certain requests, or after their results.
#pragma once
#include <string>

#include "ctl/command.h"
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Returns a warning or hint about `result`, or "" if none is needed. May send a further request
/// over `connection`.
std::string remark(const Call& call, const json::Value& result, Connection& connection);

/// Returns why a successful response still fails the command, or "" if it does not. `rows` is
/// rows_wanted() of the request.
std::string shortfall(std::string_view method, int64_t rows, const json::Value& result);

/// Names the partitions that a stale query has left out, or returns "" if there are none.
std::string omitted_partitions(const json::Value& result);

/// Prints why a request failed, and what to do. Returns the exit code.
int report_request_failure(const Options& options, const Call& call, const Result<Answer>& answer);

/// Names the channels that an identity.rotate would leave without a role for now. Call it before
/// that request. Empty if there are none, and for any other call.
std::string rotation_warning(const Call& call, Connection& connection);

}  // namespace ptwop::ctl
