// The parameters of a method, read from the path, the query string, the headers and the body.
#pragma once
#include <optional>
#include <string_view>

#include "base/json.h"
#include "base/result.h"
#include "http/message.h"
#include "rpc/method.h"

namespace ptwop::http {

bool takes(const rpc::Method& method, std::string_view param);
/// Returns the name of the route's last path parameter: "key" for /kv/{channel}/{key}.
std::string_view key_param(const rpc::Method& method);

/// Returns a 415 response if the method does not accept the body's media type or charset.
std::optional<Response> unsupported_body(const rpc::Method& method, const Message& message);

struct Params {
  json::Value call;  ///< The method's parameters.
  /// Parameters for channel.wait, which a read with `?at=` calls first.
  std::optional<json::Value> wait;
};
/// Collects the parameters from the request. Errors: invalid_params, also for an unknown or
/// repeated parameter.
Result<Params> read_params(const rpc::Method& method, const Target& target, const Message& message);

}  // namespace ptwop::http
