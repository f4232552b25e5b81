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
/// The parameter that the last part of the route stands for: "key" in /kv/{channel}/{key}.
std::string_view key_param(const rpc::Method& method);

/// 415 if the method cannot take this body.
std::optional<Answer> unsupported_body(const rpc::Method& method, const Message& message);

struct Params {
  json::Value call;                 ///< For the method.
  std::optional<json::Value> wait;  ///< For channel.wait, which a read with `?at=` calls first.
};
/// Errors: invalid_params, also for a parameter that is unknown or given twice.
Result<Params> read_params(const rpc::Method& method, const Target& target, const Message& message);

}  // namespace ptwop::http
