// The token.* methods, which manage access tokens for the HTTP server.
#include <fmt/format.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "rpc/key_prefixes.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/work.h"

namespace ptwop::rpc {
namespace {

Result<ClientRole> role_of_token(std::string_view name) {
  if (const auto role = role_from(name)) return *role;
  return fail(Code::invalid_params, "\"role\" must be read, write or admin.");
}

/// Resolves a non-empty list of channel names or addresses to the addresses that a token stores.
Result<std::vector<std::string>> addresses(const Request& request, const json::Value& channels) {
  std::vector<std::string> out;
  for (const json::Value& channel : json::Items(channels)) {
    if (!channel.is(json::Kind::string))
      return fail(Code::invalid_params, "\"channels\" must be a list of names or addresses.");
    PTWOP_CHECK(check_channel(channel.text));
    const engine::ChannelRef known = request.backend.directory->find(channel.text);
    if (!known) return no_channel(channel.text);
    if (std::ranges::find(out, known->address) == out.end()) out.push_back(known->address);
  }
  if (out.empty())
    return fail(Code::invalid_params,
                "\"channels\" must not be empty. Omit it to allow all channels.");
  return out;
}

}  // namespace

Result<void> token_add(Request& request, const TokenAddParams& params) {
  AccessToken token{.name = std::string(params.name)};
  PTWOP_CHECK(check_name(token.name));
  PTWOP_TRY(token.role, role_of_token(params.role));
  if (params.channels) {
    PTWOP_TRY(token.channels, addresses(request, *params.channels));
  }
  if (params.ttl_ms) {
    if (*params.ttl_ms < 1) return fail(Code::invalid_params, "\"ttl_ms\" must be at least 1.");
    token.expires_ms = request.backend.clock->wall_ms() + static_cast<uint64_t>(*params.ttl_ms);
  }
  if (params.prefixes) {
    PTWOP_TRY(token.prefixes, prefixes_from(*params.prefixes));
  }
  return run_job(request, [token](Backend& backend) -> Result<std::string> {
    PTWOP_TRY(const std::string secret, backend.tokens.add(token));
    return json::object_text("token", secret);
  });
}

Result<void> token_link(Request& request, const TokenLinkParams& params) {
  constexpr uint64_t kLinkTtlMs = 60'000;
  if (request.backend.http.empty())
    return fail(
        Code::not_found,
        "The HTTP server is not enabled: start ptwopd with --http 127.0.0.1:8421, and try again.");
  PTWOP_TRY(const ClientRole role, role_of_token(params.role));
  const uint64_t now = request.backend.clock->wall_ms();
  // Several links can be requested in one millisecond, and their names must differ.
  const std::string unique = fmt::format("{} {}", now, request.stats.requests);
  PTWOP_TRY(const std::string secret,
            request.backend.tokens.add(
                {.name = fmt::format("page {}", ipld::Cid::of(unique).text().substr(50)),
                 .role = role,
                 .expires_ms = now + kLinkTtlMs,
                 .kind = AccessToken::Kind::link}));
  request.result() += json::object_text("url", request.backend.http + "/#once=" + secret);
  return {};
}

Result<void> token_list(Request& request, const TokenListParams&) {
  json::Writer w(request.result());
  w.object().key("tokens").array();
  for (const AccessToken& token : request.backend.tokens.all()) {
    w.object().key("name").string(token.name).key("role").string(role_name(token.role));
    w.members("channels", json::or_null(token.channels));
    if (!token.prefixes.empty()) w.members("prefixes", token.prefixes);
    w.members("expires_ms", json::or_null(token.expires_ms)).end_object();
  }
  w.end_array().end_object();
  return {};
}

Result<void> token_remove(Request& request, const TokenRemoveParams& params) {
  request.backend.work(
      [&tokens = request.backend.tokens, name = std::string(params.name), later = request.later()] {
        later.answer(tokens.remove(name), R"({"removed":true})");
      });
  return {};
}

}  // namespace ptwop::rpc
