// Idempotency keys of transactions that fail with an SQL error.
//
// A client may retry while its first attempt is still on the way, for example in the socket of a
// daemon that has stalled. If the retry fails, the first attempt must not commit later. So the
// failure is recorded under the key, and every attempt that finds this record writes nothing.
//
// A client may also repeat a failed request on purpose. Its daemon then runs the request under a
// derived key, but only while that client is waiting, which a delayed attempt's client is not.
#pragma once
#include "sql/common/task.h"

namespace ptwop::sqldb {

/// The fingerprint and the response that are recorded for a failure. No request has this
/// fingerprint, so the record never replays as a success.
inline constexpr std::string_view kFailedRequest = "failed";

/// The error for an attempt whose key has a recorded failure.
Error failed_before();

/// False for the last derived key, which stays usable however often its request fails.
bool records_failure(std::string_view key);

/// Returns an ID that a client's key shares with its derived keys. Empty if `key` is.
std::string key_family(std::string_view key);

/// Passes a client's `task` to `run`, and again with the next derived key as long as it ends with
/// failed_before(). Requires SqlTask::client_left.
void run_attempts(const SqlPorts& ports, SqlTask task, std::function<void(SqlTask)> run);

}  // namespace ptwop::sqldb
