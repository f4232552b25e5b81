#include "rpc/dispatcher.h"

#include <algorithm>

#include "base/json_lazy.h"
#include "base/json_text.h"
#include "base/json_value.h"
#include "base/log.h"
#include "rpc/handler.h"
#include "rpc/key_prefixes.h"
#include "rpc/methods/channels.h"
#include "rpc/reply.h"

namespace ptwop::rpc {
namespace {

using json::Kind;

/// The members of a request object; each null when absent.
struct Envelope {
  const json::Value* version = nullptr;
  const json::Value* method = nullptr;
  const json::Value* params = nullptr;
  const json::Value* id = nullptr;
};

/// Returns a folded request without the members that JSON-RPC does not define.
json::Value known_members(const json::Value& request) {
  json::Value out = json::object_value();
  for (const json::Member& member : json::Members(request))
    for (const std::string_view known : {"jsonrpc", "method", "params", "id"})
      if (member.name == known) out.members.push_back(member);
  return out;
}

/// What is wrong with it as a request, or nothing.
std::string_view fault(const Envelope& envelope, bool usable_id) {
  if (!envelope.version || !envelope.version->is(Kind::string) || envelope.version->text != "2.0")
    return "A request must have \"jsonrpc\":\"2.0\".";
  if (!envelope.method || !envelope.method->is(Kind::string))
    return "A request must have a string \"method\".";
  if (envelope.params && !envelope.params->is(Kind::object) && !envelope.params->is(Kind::array))
    return "\"params\" must be an object or a list.";
  if (!usable_id) return "\"id\" must be a string, a number or null.";
  return {};
}

bool is_visitor(const Caller& caller) { return caller.token() && caller.token()->visitor; }

}  // namespace

std::optional<std::string> id_text(const json::Value& request, std::string_view source) {
  const json::Value* id = request.find("id");
  if (!id) return std::nullopt;
  switch (id->kind) {
    case Kind::null:
      return "null";
    case Kind::integer:
    case Kind::real:
    case Kind::out_of_range:
      return id->text;
    case Kind::string:
      break;
    default:
      return std::nullopt;
  }
  // Without a backslash in the whole text, a string's content is its source.
  if (source.find('\\') == std::string_view::npos) return '"' + id->text + '"';
  return std::string(json::member_text(source, "id"));
}

void Dispatcher::refuse(Code code, std::string message, std::string& out) {
  stats_.refuse(code);
  if (const auto times = refusals_.due())
    log::warn("rpc", "refused an invalid request", {{"last", message}, {"times", *times}});
  append_error(out, "null", fail(code, std::move(message)));
}

void Dispatcher::refuse(const json::Value& request, std::string_view source, const Error& error,
                        std::string& out) {
  ++stats_.requests;
  refused(error, id_text(request, source), out);
}

Dispatcher::Outcome Dispatcher::start(const json::Value& request, std::string_view source,
                                      const std::shared_ptr<Caller>& caller, Tag tag,
                                      std::string& out) {
  if (request.is(Kind::object) && json::folded(request))
    return start(known_members(request), source, caller, tag, out);
  ++stats_.requests;
  if (!request.is(Kind::object)) {
    refuse(Code::invalid_request, "A request must be an object.", out);
    return std::nullopt;
  }
  const Envelope envelope{request.find("jsonrpc"), request.find("method"), request.find("params"),
                          request.find("id")};
  const std::optional<std::string> id = envelope.id ? id_text(request, source) : std::nullopt;
  if (const std::string_view wrong = fault(envelope, !envelope.id || id); !wrong.empty()) {
    stats_.refuse(Code::invalid_request);
    append_error(out, id.value_or("null"), fail(Code::invalid_request, std::string(wrong)));
    return std::nullopt;
  }
  if (!id) ++stats_.notifications;
  const Method* method = find_method(envelope.method->text);
  if (method) return run({*method, envelope.params, id, caller, tag, out});
  if (is_visitor(*caller)) return refused(token_required(), id, out);
  return refused(
      fail(Code::method_not_found, "There is no method \"{}\".", shown(envelope.method->text)), id,
      out);
}

Dispatcher::Outcome Dispatcher::start(const Method& method, const json::Value& params,
                                      std::string_view id, const std::shared_ptr<Caller>& caller,
                                      std::string& out) {
  ++stats_.requests;
  return run({method, &params, std::string(id), caller, {}, out});
}

Dispatcher::Outcome Dispatcher::refused(const Error& error, const std::optional<std::string>& id,
                                        std::string& out) {
  stats_.refuse(error.code);
  if (id) append_error(out, *id, error);
  return std::nullopt;
}

Dispatcher::Outcome Dispatcher::run(const Invocation& call) {
  const auto outcome = is_visitor(*call.caller) ? run_for_visitor(call) : run_for_user(call);
  return outcome ? *outcome : refused(outcome.error(), call.id, call.out);
}

Result<Dispatcher::Outcome> Dispatcher::run_for_user(const Invocation& call) {
  const Method& method = call.method;
  if (call.caller->role() < method.role)
    return fail(Code::not_permitted,
                "{} requires the role {}, but this user has the role {}. The daemon's "
                "`clients` setting assigns roles.",
                method.name, role_name(method.role), role_name(call.caller->role()));
  json::Value positional;
  PTWOP_TRY(Bound bound, bind_params(method, call.params, positional));
  if (!(handler_of(method).phases & in_phase(backend_.phase))) return backend_.unready();

  json::Value idempotency_key;
  if (const AccessToken* token = call.caller->token()) {
    PTWOP_CHECK(permitted(method, bound, *token));
    const json::Value* given =
        token->prefixes.empty() ? nullptr : bound_param(method, bound, "request");
    if (auto key = given ? confined_idempotency_key(token->prefixes, given->text) : std::nullopt) {
      idempotency_key = json::text_value(std::move(*key));
      *std::ranges::find(bound, given) = &idempotency_key;
    }
  }
  return invoke(call, bound, nullptr);
}

/// Checks that the channel is open before anything else, so that no error tells a closed channel
/// from a missing one.
Result<Dispatcher::Outcome> Dispatcher::run_for_visitor(const Invocation& call) {
  const std::shared_ptr<Visitor>& visitor = call.caller->token()->visitor;
  ++visitor->calls;
  if (backend_.phase != Phase::ready) {
    visitor->reached = true;
    return backend_.unready();
  }
  const auto refuse = [&](const Error& error) {
    return error.code == Code::not_permitted ? visitor->refuse(error) : error;
  };
  const auto opening = Visit::opening_for(backend_, *visitor, call.method, call.params);
  if (!opening) return refuse(opening.error());
  json::Value positional;
  auto bound = bind_params(call.method, call.params, positional);
  if (!bound) return refuse(bound.error());
  // A name could refer to another channel by the time the engine looks it up.
  const json::Value address = json::text_value((*opening)->address);
  (*bound)[kChannelParam] = &address;
  auto visit = Visit::begin(backend_, visitor_load_, visitor, *opening, call.method, *bound);
  if (!visit) return refuse(visit.error());
  return invoke(call, *bound, *visit);
}

Result<Dispatcher::Outcome> Dispatcher::invoke(const Invocation& call, const Bound& bound,
                                               const std::shared_ptr<Visit>& visit) {
  Request request(backend_, stats_, mailbox_, *first_sync_, call, bound, visit);
  const Result<void> outcome = first_sync_->keep_in_order(request)
                                   ? Result<void>()
                                   : handler_of(call.method).run(request, bound);
  if (!outcome && !request.taken_later() && first_sync_->hold(request, outcome.error()))
    request.take_back();
  if (const auto size = request.taken_later()) {
    ++stats_.in_flight;
    return size;
  }
  if (outcome && call.id)
    call.out += '}';
  else
    request.take_back();
  if (outcome) return Outcome();
  const Error error =
      request.is_in_first_sync() ? during_first_sync(outcome.error()) : outcome.error();
  return visit ? visit->public_error(error) : error;
}

/// A token is worth less than a user of this machine, and may be for some channels only.
Result<void> Dispatcher::permitted(const Method& method, const Bound& bound,
                                   const AccessToken& token) const {
  if (!token.valid(backend_.clock->wall_ms())) return token_removed();
  if (method.local)
    return fail(Code::not_permitted,
                "{} is available on the unix socket only, because it accesses this "
                "machine's files, keys or access settings. Use ptwopctl there.",
                method.name);
  const json::Value* const name = bound_param(method, bound, "channel");
  const bool restricted = !token.channels.empty() || !token.prefixes.empty();
  if ((!token.prefixes.empty() || (name && restricted)) && backend_.phase != Phase::ready)
    return backend_.unready();
  const engine::ChannelRef channel =
      name && restricted ? backend_.directory->find(name->text) : nullptr;
  const bool seen = channel && token.sees(channel->address);
  PTWOP_CHECK(check_prefixes(token.prefixes, method, bound, seen ? channel : nullptr));
  if (token.channels.empty() || method.name == "channel.list" || method.name.starts_with("query."))
    return {};
  if (!name && bound_param(method, bound, "tx")) return {};  // Only sql.begin reveals a `tx`.
  if (std::ranges::find(method.params, "channel", &Param::name) == method.params.end())
    return fail(Code::not_permitted,
                "This token is restricted to specific channels, and {} does not take a channel.",
                method.name);
  if (seen) return {};
  return no_channel(name ? name->text : "");
}

}  // namespace ptwop::rpc
