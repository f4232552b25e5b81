// The gateway.* methods, which open channels to HTTP clients without an access token.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/limits.h"
#include "base/phrases.h"
#include "rpc/key_prefixes.h"
#include "rpc/methods/channels.h"

namespace ptwop::rpc {
namespace {

Result<VisitorLimits> visitor_limits_from(const GatewayOpenParams& params) {
  const VisitorLimits out{.record_bytes = static_cast<uint64_t>(params.record_bytes),
                          .author_rate = static_cast<uint64_t>(params.author_rate),
                          .client_rate = static_cast<uint64_t>(params.client_rate),
                          .author_bytes = static_cast<uint64_t>(params.author_bytes),
                          .client_bytes = static_cast<uint64_t>(params.client_bytes),
                          .total_bytes = static_cast<uint64_t>(params.total_bytes),
                          .read_rate = static_cast<uint64_t>(params.read_rate)};
  for (const auto& [name, limit] : kVisitorLimits) {
    const int64_t most = limit == &VisitorLimits::record_bytes ? int64_t{limits::kValueBytesMax}
                                                               : int64_t{kExactInJson};
    PTWOP_CHECK(check_range(name, static_cast<int64_t>(out.*limit), 1, most));
  }
  return out;
}

Result<void> check_can_open(const engine::ChannelView& channel, const Opening& opening) {
  // Reads of `raft` and `sql` channels involve other daemons or run the caller's code.
  const types::Type& type = *channel.type.load();
  const auto refuse = [&](std::string_view rule) {
    return fail(Code::wrong_type, "The channel \"{}\" is of type {}, and {}. Nothing was changed.",
                channel.name, type.name(), rule);
  };
  if (!type.is_crdt()) return refuse("only eventually consistent channels can be opened");
  if (type.is_derived()) return refuse("clients without a token cannot run SQL");
  if (opening.write && !type.is_signed())
    return refuse("only owned channels can be opened for writing");
  if (!opening.prefixes.empty() && !type.has(types::Feature::keys))
    return refuse("has no keys to limit by prefix");
  return {};
}

void write_open_channel(json::Writer& w, const engine::ChannelView& channel,
                        const Opening& opening) {
  render_opened(w, channel);
  opening.write_settings(w);
  const Allowances::Usage usage = opening.allowances->usage(opening.limits);
  w.key("used_bytes").number(usage.bytes).key("exhausted").boolean(usage.exhausted);
}

bool is_in_effect(uint64_t VisitorLimits::*limit, const Opening& opening) {
  return opening.write || limit == &VisitorLimits::read_rate;
}

/// Fails if `next` allows more than `last` only because the request has omitted a setting.
Result<void> check_no_restriction_omitted(const Request& request, const Opening& last,
                                          const Opening& next) {
  std::vector<std::string> omitted;
  if (!last.prefixes.empty() && next.prefixes.empty()) {
    std::string list;
    json::Writer w(list);
    w.array();
    for (const std::string& prefix : last.prefixes) w.string(prefix);
    w.end_array();
    omitted.push_back(shell_quoted("prefixes=" + list));
  }
  for (const auto& [name, limit] : kVisitorLimits)
    if (next.limits.*limit > last.limits.*limit && is_in_effect(limit, next) &&
        !request.has_param(name))
      omitted.push_back(fmt::format("{}={}", name, last.limits.*limit));
  if (omitted.empty()) return {};
  return fail(Code::invalid_params,
              "The channel \"{}\" is already open, with restrictions that this call omits and "
              "would lift. Nothing was changed. To keep them, repeat them: {}. To lift them, first "
              "run: ptwopctl gateway close {}.",
              next.local_name, fmt::join(omitted, " "), shell_quoted(next.local_name));
}

/// Returns the names of the settings by which `next` refuses something that `last` allowed.
std::vector<std::string> withdrawn_settings(const Opening& last, const Opening& next) {
  std::vector<std::string> names;
  if (last.write && !next.write) names.emplace_back("write");
  const auto stays_open = [&](const std::string& prefix) {
    return std::ranges::any_of(next.prefixes,
                               [&](const auto& one) { return prefix.starts_with(one); });
  };
  if (!next.prefixes.empty() &&
      (last.prefixes.empty() || !std::ranges::all_of(last.prefixes, stays_open)))
    names.emplace_back("prefixes");
  for (const auto& [name, limit] : kVisitorLimits)
    if (next.limits.*limit < last.limits.*limit && is_in_effect(limit, last) &&
        is_in_effect(limit, next))
      names.emplace_back(name);
  return names;
}

std::string_view opening_warning(const Backend& backend, const engine::ChannelView& channel,
                                 const Opening& opening) {
  if (!backend.serves_http)
    return "The HTTP server is off, so nobody can reach the channel yet. Start ptwopd with --http "
           "127.0.0.1:8421.";
  if (opening.write && !channel.writable)
    return "Writes will fail until an admin of the channel grants this daemon the role write.";
  return "";
}

/// Saves the openings and responds with `result`. The change is in effect before that, because a
/// backup can occupy the files' thread for long. If saving fails, `opening` ends up closed.
void save_openings(Request& request, OpeningRef opening, std::string result) {
  // A turn of the engine ends the waiting calls of an opening that is gone.
  request.backend.submit([](engine::Engine&) {});
  request.backend.work([&openings = request.backend.openings, opening = std::move(opening),
                        result = std::move(result), later = request.later()] {
    const auto saved = openings.save();
    if (saved) return later.result(result);
    if (opening) openings.close(opening);
    later.fail(fail(saved.error().code,
                    "The change could not be saved: {}. The channel is closed now, but a restart "
                    "restores its earlier state. Try again.",
                    saved.error().message));
  });
}

}  // namespace

Result<void> gateway_open(Request& request, const GatewayOpenParams& params) {
  const auto opening = std::make_shared<Opening>();
  opening->write = params.write;
  if (params.prefixes) {
    PTWOP_TRY(opening->prefixes, prefixes_from(*params.prefixes));
  }
  PTWOP_TRY(opening->limits, visitor_limits_from(params));
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request));
  PTWOP_CHECK(check_can_open(*channel, *opening));
  opening->address = channel->address;
  opening->local_name = channel->name;
  opening->number = channel->number;
  Backend& backend = request.backend;
  const OpeningRef last = backend.openings.find(channel);
  if (last) PTWOP_CHECK(check_no_restriction_omitted(request, *last, *opening));
  if (!channel->is_public && !params.allow_private)
    return Error{
        Code::invalid_params,
        fmt::format("The channel \"{}\" is private, and opening it lets anyone who reaches "
                    "the HTTP server read it. Nothing was changed. To confirm, set "
                    "\"allow_private\", or use `ptwopctl gateway open` with --yes.",
                    channel->name),
        R"("private":true)"};
  backend.openings.open(opening, *backend.clock);
  std::string result;
  json::Writer w(result);
  write_open_channel(w.object(), *channel, *opening);
  if (const auto names = withdrawn_settings(last ? *last : *opening, *opening); !names.empty())
    w.members("withdrawn", names);
  if (const std::string_view warning = opening_warning(backend, *channel, *opening);
      !warning.empty())
    w.key("warning").string(warning);
  w.end_object();
  save_openings(request, opening, std::move(result));
  return {};
}

Result<void> gateway_close(Request& request, const GatewayCloseParams&) {
  PTWOP_TRY(const engine::ChannelRef channel, joined_channel(request));
  const OpeningRef opening = request.backend.openings.find(channel);
  if (opening) request.backend.openings.close(opening);
  // Saves even if the channel was closed already, because an earlier attempt may have failed to.
  save_openings(request, nullptr, json::object_text("was_open", opening != nullptr));
  return {};
}

Result<void> gateway_list(Request& request, const GatewayListParams&) {
  json::Writer w(request.result());
  w.object().key("channels").array();
  for (const auto& [name, channel] : request.backend.directory->all())
    if (const OpeningRef opening = request.backend.openings.find(channel)) {
      write_open_channel(w.object(), *channel, *opening);
      w.end_object();
    }
  w.end_array().end_object();
  return {};
}

Result<void> gateway_describe(Request& request, const GatewayDescribeParams&) {
  PTWOP_TRY(const engine::ChannelRef channel, joined_channel(request));
  const types::Type* type = channel->type.load();
  json::Writer w(request.result());
  w.object().key("address").string(channel->address);
  w.key("type").string_or_null(type ? type->name() : "");
  // The browser client of 0.7.0 uses only the features that are listed here.
  w.key("features").raw(R"(["behind","path","seen_ms"])");
  w.key("now_ms").number(request.backend.clock->wall_ms()).key("open");
  if (const OpeningRef opening = request.backend.openings.find(channel)) {
    opening->write_settings(w.object());
    w.end_object();
  } else {
    w.null();
  }
  w.end_object();
  return {};
}

}  // namespace ptwop::rpc
