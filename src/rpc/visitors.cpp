#include "rpc/visitors.h"

#include <fmt/format.h>

#include "base/json_lazy.h"
#include "base/log.h"
#include "rpc/key_prefixes.h"

namespace ptwop::rpc {
namespace {

/// Calls of one kind in progress. Waiting calls may take a quarter of the engine's watchers.
constexpr size_t kVisitsMax = 1024, kVisitsPerClientMax = 256;
constexpr uint64_t kVisitRetryMs = 1'000;

constexpr std::string_view kRelayMethod = "owned.relay";

Error needs_token(std::string_view what) {
  return fail(Code::not_permitted,
              "This channel is open, but {} needs an access token. Send one as Authorization: "
              "Bearer TOKEN.",
              what);
}

/// Every method that takes a channel takes it first.
std::string channel_named_in(const json::Value& params) {
  for (const json::Value& first : json::Items(params)) return first.text;
  const json::Value* channel = params.find("channel");
  return channel ? channel->text : "";
}

Result<void> check_open_params(const Method& method, const Bound& bound) {
  for (size_t i = 0; i < method.params.size(); ++i) {
    const std::string_view name = method.params[i].name;
    const bool given = bound[i] && (!bound[i]->is(json::Kind::boolean) || bound[i]->boolean);
    if (given && !method.params[i].open)
      return needs_token(fmt::format("the parameter \"{}\"", name));
  }
  return {};
}

/// Looks only at the start of a record in base64url: a CBOR array of four items, and its first one.
bool is_deletion(std::string_view record) {
  return from_base64url(record.substr(0, 8)).value_or("").starts_with("\204\143del");
}

}  // namespace

Error token_required() {
  return fail(Code::not_permitted,
              "A valid access token is required. Send it as Authorization: Bearer TOKEN. To create "
              "one, run ptwopctl token add NAME --role read.");
}

Result<void> VisitorLoad::enter(Kind kind, const std::string& client) {
  const MutexLock lock(mutex_);
  Calls& calls = calls_[static_cast<size_t>(kind)];
  if (calls.total == kVisitsMax)
    return rate_limited("This gateway is busy, so the request was not carried out.", kVisitRetryMs);
  size_t& own = calls.by_client[client];
  // A client's writes are bounded by `client_rate`, which the operator can raise.
  if (own == kVisitsPerClientMax && kind != Kind::write)
    return rate_limited("This client address has too many requests in progress.", kVisitRetryMs);
  ++own;
  ++calls.total;
  return {};
}

Result<OpeningRef> Visit::opening_for(const Backend& backend, Visitor& visitor,
                                      const Method& method, const json::Value* params) {
  const OpeningRef opening =
      params ? backend.openings.find(backend.directory->find(channel_named_in(*params))) : nullptr;
  if (!opening) return token_required();
  visitor.reached = true;
  if (method.name == "channel.wait") return needs_token("waiting for a position (?at=)");
  if (method.name == kRelayMethod && !opening->write)
    return needs_token("a write to this read-only gateway");
  if (!method.open) return needs_token(method.name);
  return opening;
}

Result<std::shared_ptr<Visit>> Visit::begin(Backend& backend, std::shared_ptr<VisitorLoad> load,
                                            std::shared_ptr<Visitor> visitor, OpeningRef opening,
                                            const Method& method, const Bound& bound) {
  PTWOP_CHECK(check_open_params(method, bound));
  const auto visit = std::make_shared<Visit>(backend, std::move(visitor), std::move(opening));
  if (method.name == kRelayMethod) {
    visit->kind_ = VisitorLoad::Kind::write;
    PTWOP_CHECK(visit->check_record(bound_param(method, bound, "record")->text));
  } else if (const json::Value* wait = bound_param(method, bound, "wait_ms");
             wait && wait->integer > 0) {
    visit->kind_ = VisitorLoad::Kind::wait;
  }
  PTWOP_CHECK(check_prefixes(visit->opening_->prefixes, method, bound, nullptr));
  if (visit->kind_ != VisitorLoad::Kind::write && !visit->visitor_->streams)
    PTWOP_CHECK(visit->opening_->allowances->read(visit->opening_->limits, visit->client()));
  PTWOP_CHECK(load->enter(visit->kind_, visit->visitor_->client));
  visit->load_ = std::move(load);
  return visit;
}

Result<void> Visit::check_record(std::string_view text) {
  Allowances& allowances = *opening_->allowances;
  PTWOP_CHECK(allowances.attempt(opening_->limits, visitor_->client));
  const size_t digits = without_padding(text).size();
  cost_ = {.client = visitor_->client, .bytes = digits * 3 / 4, .deletes = is_deletion(text)};
  if (cost_.bytes <= opening_->limits.record_bytes) {
    PTWOP_TRY(const std::string key, key_of_record(text));
    cost_.author = key.substr(0, key.find('/'));
  }
  return allowances.check(opening_->limits, cost_);
}

Result<void> Visit::spend(bool has_value) const {
  if (ended()) return token_required();
  Allowances::Cost cost = cost_;
  cost.deletes &= has_value;
  PTWOP_TRY(const bool must_save, opening_->allowances->spend(opening_->limits, cost));
  if (must_save)
    backend_.work([&openings = backend_.openings] {
      if (const auto saved = openings.save(); !saved)
        log::warn("rpc", "cannot save the daily totals of open channels",
                  {{"why", saved.error().message}});
    });
  return {};
}

Error Visit::public_error(Error error) const {
  const Opening::State state = opening_->state;
  if (state == Opening::State::replaced)
    return fail(Code::overloaded, "The gateway's settings have changed. Send the request again.");
  if (state == Opening::State::closed || error.code == Code::no_channel) {
    ++visitor_->refused;
    return token_required();
  }
  if (error.code == Code::internal || error.code == Code::corrupt || error.code == Code::disk_full)
    return fail(error.code, "This gateway has a storage problem. Use another one, or try later.");
  return error;
}

}  // namespace ptwop::rpc
