// Errors as values. One table (error.cpp) drives the JSON-RPC code, the HTTP status and the CLI's
// exit code. rpc-schema/errors.json describes the same ones to users; a test compares the two.
#pragma once
#include <string>
#include <string_view>

namespace ptwop {

/// Every way in which a call can fail. The number is the JSON-RPC error code
/// (manual/errors.md): negative ones are the protocol's, positive ones the domain's; none is
/// ever reused.
enum class Code : int {
  parse_error = -32700,
  invalid_request = -32600,
  method_not_found = -32601,
  invalid_params = -32602,
  internal = -32603,
  shutting_down = -32000,
  timed_out = -32001,
  starting = -32002,
  not_permitted = -32003,
  overloaded = -32004,
  rate_limited = -32005,
  no_channel = 101,
  not_found = 102,
  wrong_type = 103,
  exists = 104,
  too_large = 105,
  overflow = 106,
  forgotten = 107,
  future_time = 108,
  kubo_offline = 201,
  kubo_refused = 202,
  no_manifest = 301,
  not_reached = 302,
  unreachable = 303,
  outdated = 304,
  no_read_key = 401,
  no_write_role = 402,
  not_admin = 403,
  not_author = 404,
  blocked = 405,
  app_behind = 406,
  disk_full = 501,
  corrupt = 502,
  would_lose_data = 503,
  not_erased = 504,
  no_majority = 601,
  outcome_unknown = 602,
  other_version = 603,
  lock_held = 604,
  not_holder = 605,
};

struct Error {
  Code code = Code::internal;
  std::string
      message;  ///< One sentence for a person: what happened, what was kept, what to do next.
  std::string data;  ///< More members of the answer's `error.data`, as JSON, or empty.
};

/// One row of the error table.
struct ErrorRow {
  Code code;
  std::string_view kind;  ///< Stable word shown as `error.data.kind`.
  bool retryable;         ///< The same call may succeed later without any change by the caller.
  int http_status;
  int exit_code;  ///< What ptwopctl exits with.
};

const ErrorRow& error_row(Code code);

/// All rows, in the table's order: for schemas, help and tests.
struct ErrorTable {
  const ErrorRow* begin() const;
  const ErrorRow* end() const;
};

}  // namespace ptwop
