#include "http/params.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/json_lazy.h"
#include "base/json_value.h"
#include "base/parsing.h"
#include "http/fields.h"
#include "http/unsupported.h"
#include "rpc/reply.h"

namespace ptwop::http {
namespace {

using rpc::ParamType;

constexpr int64_t kAtWaitMs = 5'000;  ///< How long `?at=` waits without `wait_ms`.

template <class... Args>
Error bad(fmt::format_string<Args...> format, Args&&... args) {
  return fail(Code::invalid_params, fmt::format(format, std::forward<Args>(args)...));
}
Error given_twice(std::string_view name) { return bad("\"{}\" is given twice.", name); }

/// Parses one position token, or a comma-separated list of them.
json::Value tokens_from(std::string_view text) {
  if (text.find(',') == text.npos) return json::text_value(std::string(text));
  json::Value out{.kind = json::Kind::array};
  for (size_t from = 0; from <= text.size();) {
    const size_t end = std::min(text.find(',', from), text.size());
    out.items.push_back(json::text_value(std::string(text.substr(from, end - from))));
    from = end + 1;
  }
  return out;
}

/// Converts a query parameter's text to the type that the method declares.
Result<json::Value> param_from(const rpc::Param& param, const std::string& text) {
  if (param.type == ParamType::integer || param.type == ParamType::moment ||
      param.type == ParamType::span) {
    if (const auto number = parse_integer<int64_t>(text)) return json::integer_value(*number);
    return bad("\"{}\" must be an integer.", param.name);
  }
  if (param.type == ParamType::boolean) {
    if (text == "true" || text == "1" || text.empty()) return json::boolean_value(true);
    if (text == "false" || text == "0") return json::boolean_value(false);
    return bad("\"{}\" must be true or false.", param.name);
  }
  if (param.type == ParamType::string || param.type == ParamType::secret)
    return json::text_value(text);
  if (param.type == ParamType::tokens) return tokens_from(text);
  return bad("\"{}\" can only be passed with POST /rpc.", param.name);
}

Result<json::Value> json_from(const std::string& body) {
  auto value = json::parse_lazy(body);
  if (!value) return bad("Invalid request body: {}", value.error().message);
  return value;
}

/// Converts the body to a text, JSON or bytes value, according to its Content-Type.
Result<json::Value> value_from(const Message& message) {
  const std::string_view type = bare(message[Field::content_type]);
  if (equals_ignore_case(type, kJson)) return json_from(message.body);
  if (equals_ignore_case(type, bare(kText))) {
    if (!valid_utf8(message.body))
      return bad("The body is not valid UTF-8. Send it as application/octet-stream.");
    return json::text_value(message.body);
  }
  return json::bytes_value(message.body);
}

Result<json::Value> params_in_body(const rpc::Method& method, const Message& message) {
  const std::string_view body = method.http.body;
  if (body == "*") {
    PTWOP_TRY(json::Value params, json_from(message.body));
    if (!params.is(json::Kind::object)) return bad("The body must be a JSON object.");
    return params;
  }
  json::Value params = json::object_value();
  params.members.reserve(method.params.size());
  if (body.empty()) return params;
  PTWOP_TRY(json::Value value, body == "patch" ? json_from(message.body) : value_from(message));
  json::set(params, body, std::move(value));
  return params;
}

/// Sets a parameter from the path or a header. The request may repeat it, but not contradict it.
Result<void> set_text(json::Value& params, std::string_view name, std::string_view text) {
  if (const json::Value* given = params.find(name);
      given && !given->is(json::Kind::null) && given->text != text)
    return given_twice(name);
  json::set(params, name, json::text_value(std::string(text)));
  return {};
}

/// The parameters of channel.wait for a read with `?at=`, which may be repeated.
Result<std::optional<json::Value>> wait_params(const Target& target) {
  std::optional<std::string> tokens;
  std::optional<json::Value> limit;
  for (const auto& [name, text] : target.query) {
    if (name == "at") tokens = tokens ? *tokens + ',' + text : text;
    if (name != "wait_ms") continue;
    if (limit) return given_twice(name);
    PTWOP_TRY(limit, param_from({"wait_ms", ParamType::integer, false, "", ""}, text));
    if (limit->integer < 0) return bad("\"wait_ms\" must not be negative.");
  }
  if (!tokens) return std::optional<json::Value>();
  return std::optional(
      json::object_value({{"channel", json::text_value(target.channel.value_or(""))},
                          {"at", tokens_from(*tokens)},
                          {"timeout_ms", limit.value_or(json::integer_value(kAtWaitMs))}}));
}

}  // namespace

bool takes(const rpc::Method& method, std::string_view param) {
  return std::ranges::find(method.params, param, &rpc::Param::name) != method.params.end();
}

std::string_view key_param(const rpc::Method& method) {
  const std::string_view path = method.http.path;
  const size_t from = path.rfind('{') + 1;
  return path.substr(from, path.size() - from - 1);
}

std::optional<Response> unsupported_body(const rpc::Method& method, const Message& message) {
  const std::string_view body = method.http.body;
  if (body.empty()) return std::nullopt;
  if (body == "*") return unsupported_body(message, {kJson});
  if (body == "patch") return unsupported_body(message, {"application/merge-patch+json", kJson});
  return unsupported_body(message, {bare(kText), kJson, kBytes});
}

Result<Params> read_params(const rpc::Method& method, const Target& target,
                           const Message& message) {
  Params out;
  PTWOP_TRY(out.call, params_in_body(method, message));
  json::Value& params = out.call;
  if (target.channel) PTWOP_CHECK(set_text(params, "channel", *target.channel));
  if (target.key) PTWOP_CHECK(set_text(params, key_param(method), *target.key));
  for (const auto& [name, text] : target.query) {
    const auto param = std::ranges::find(method.params, name, &rpc::Param::name);
    if (param == method.params.end()) {
      if (message.reads() && (name == "at" || name == "wait_ms")) continue;
      return bad("Unknown parameter \"{}\". See /openapi.json.", rpc::shown(name));
    }
    if (params.find(name)) return given_twice(name);
    PTWOP_TRY(json::Value value, param_from(*param, text));
    json::set(params, name, std::move(value));
  }
  if (json::member_true(params, "siblings"))
    return bad("This route returns only the value. For \"siblings\", call kv.get with POST /rpc.");
  if (json::member_true(params, "conflicts"))
    return bad(
        "This route returns only the value. For \"conflicts\", call doc.get with POST /rpc.");
  if (const std::string_view key = message["Idempotency-Key"];
      !key.empty() && takes(method, "request"))
    PTWOP_CHECK(set_text(params, "request", key));
  if (message.reads()) {
    PTWOP_TRY(out.wait, wait_params(target));
  }
  return out;
}

}  // namespace ptwop::http
