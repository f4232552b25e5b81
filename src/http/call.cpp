// Handles the REST routes of methods (`x-http` in their schemas).
#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/parsing.h"
#include "http/caller.h"
#include "http/conditions.h"
#include "http/fields.h"
#include "http/params.h"
#include "http/unsupported.h"

namespace ptwop::http {
namespace {

class Call final : public Caller {
 public:
  Call(Peer& peer, const Services& services, Token token, const rpc::Method& method, Target target)
      : Caller(peer, services, std::move(token)), method_(method), target_(std::move(target)) {}

  void start() override {
    const Message& message = peer_.message();
    if (!message.reads())
      if (auto refusal = unsupported_conditions(message)) return peer_.respond(std::move(*refusal));
    if (auto refusal = unsupported_body(method_, message))
      return peer_.respond(std::move(*refusal));
    auto params = read_params(method_, target_, message);
    if (!params) return peer_.respond(problem(params.error()));
    if (!params->wait) return call_method(params->call);
    request("channel.wait", *params->wait,
            [this, later = std::move(params->call)](const Outcome&) { call_method(later); });
  }

 private:
  void call_method(const json::Value& params) {
    channel_ = peer_.message().reads() ? find_channel(target_) : nullptr;
    call(method_, params, [this](const Outcome& outcome) {
      peer_.respond(outcome.error.empty() ? response_from(outcome.result)
                                          : problem_from(outcome.error));
    });
  }

  Response response_from(std::string_view result) const {
    if (!peer_.message().reads()) return write_response(result);
    if (method_.http.value) return value_response(result);
    Response response{.type = kJson, .body = std::string(result), .tag = tag_of(result, {})};
    if (takes(method_, "after"))
      if (const std::string_view next = json::member_text(result, "next"); next.starts_with('"'))
        response.headers += next_link(next.substr(1, next.size() - 2));
    return response;
  }

  /// Builds the ETag: the version, or a hash of the result if there is none, plus the channel
  /// suffix.
  std::string tag_of(std::string_view result, std::string_view version) const {
    std::string tag =
        version.empty() ? hex(BytesView(ipld::sha256(result)).substr(0, 8)) : std::string(version);
    return channel_ ? tag += channel_suffix(channel_->cid) : tag;
  }

  /// Builds the Link header for the next page: the same request with a new `after` parameter.
  std::string next_link(std::string_view next) const {
    std::string_view rest = peer_.message().target();
    const std::string_view target = take_until(rest, '?');
    std::string query;
    while (!rest.empty())
      if (const std::string_view pair = take_until(rest, '&'); !pair.starts_with("after="))
        query.append(pair).append("&");
    return fmt::format("Link: <{}?{}after={}>; rel=\"next\"\r\n", target, query, next);
  }

  /// Builds a response whose body is the bare value: text, bytes or JSON, depending on the value's
  /// type and the Accept header.
  Response value_response(std::string_view result) const {
    const std::string_view value = json::member_text(result, "value");
    const std::string_view own_type = value.starts_with('"')                    ? kText
                                      : value.starts_with(R"({"/":{"bytes":")") ? kBytes
                                                                                : kJson;
    const std::string accept = peer_.message().list(Field::accept);
    const bool as_json =
        prefers(accept, kJson, own_type) || preference(accept, own_type).excluded();
    Response response{.type = as_json ? kJson : own_type,
                      .tag = tag_of(result, json::member_text(result, "version"))};
    if (const std::string* part = target_.find("path"))
      response.tag += '-' + hex(BytesView(ipld::sha256(*part)).substr(0, 4));
    if (as_json) response.tag += "-j";
    if (response.type == kText) {
      response.body = json::characters(value);
    } else if (response.type == kBytes) {
      const std::string_view text = json::member_text(json::member_text(value, "/"), "bytes");
      response.body = from_base64(text.substr(1, text.size() - 2)).value_or("");
    } else {
      response.body = value;
    }
    return response;
  }

  const rpc::Method& method_;
  const Target target_;
  engine::ChannelRef channel_;  ///< The channel being read, for the ETag. Null for a write.
};

}  // namespace

std::unique_ptr<Exchange> call_exchange(Peer& peer, const Services& services, Token token,
                                        const rpc::Method& method, Target target) {
  return std::make_unique<Call>(peer, services, std::move(token), method, std::move(target));
}

}  // namespace ptwop::http
