// Streams a channel's changes as server-sent events
// (https://html.spec.whatwg.org/multipage/server-sent-events.html). Each page of changes is one
// event, whose id is the position token to resume from.
#include "base/json_text.h"
#include "http/caller.h"
#include "http/params.h"
#include "http/unsupported.h"
#include "rpc/visitors.h"

namespace ptwop::http {
namespace {

/// After this long without a change, a keep-alive comment is sent.
constexpr int64_t kWaitMs = 15'000;
/// Polling pauses while more output than this is unsent.
constexpr size_t kBacklogMax = 256 << 10;

bool is_unready(std::string_view error) {
  const std::string_view data = json::member_text(error, "data");
  const std::string_view kind = json::member_text(data, "kind");
  return kind == R"("starting")" || kind == R"("shutting_down")" ||
         json::member_text(data, "first_sync") == "true";
}

class Events final : public Caller {
 public:
  Events(Peer& peer, const Services& services, Token token, const rpc::Method& method,
         Target target)
      : Caller(peer, services, std::move(token)), method_(method), target_(std::move(target)) {}

  /// The first poll does not wait, so that errors such as an unknown channel are reported at once.
  void start() override {
    const Message& message = peer_.message();
    // A stream has no ETag, so an If-None-Match with a list of tags is always satisfied.
    if (message.count(Field::if_match) || message[Field::if_none_match] == "*")
      if (auto refusal = unsupported_conditions(message)) return peer_.respond(std::move(*refusal));
    // EventSource libraries add parameters of their own: the last event's ID, or a cache breaker.
    std::string last(message["Last-Event-ID"]);
    if (const std::string* id = target_.find("lastEventId"); id && last.empty()) last = *id;
    std::erase_if(target_.query, [this](const auto& item) {
      return item.first != "at" && !takes(method_, item.first);
    });
    auto params = read_params(method_, target_, message);
    if (!params) return peer_.respond(problem(params.error()));
    params_ = std::move(params->call);
    if (!last.empty()) json::set(params_, "since", json::text_value(last));
    if (!params->wait) return poll(0);
    call(*rpc::find_method("channel.wait"), *params->wait,
         [this](const Outcome& reached) { reached.error.empty() ? poll(0) : end(reached.error); });
  }

  void on_room() override {
    if (!full_ || peer_.connection().unsent() > kBacklogMax) return;
    full_ = false;
    poll(kWaitMs);
  }

 private:
  void poll(int64_t wait_ms) {
    json::set(params_, "wait_ms", json::integer_value(wait_ms));
    call(method_, params_, [this](const Outcome& outcome) { send_event(outcome); });
  }

  void end(std::string_view error) {
    if (begun_) return peer_.end_stream();
    peer_.respond(is_unready(error) ? retry_events() : problem_from(error));
  }

  void send_event(const Outcome& outcome) {
    if (!outcome.error.empty()) return end(outcome.error);
    if (!std::exchange(begun_, true)) peer_.begin_stream(kEvents, ":\n\n");
    if (const auto& visitor = token()->visitor) visitor->streams = true;
    std::string_view at = json::member_text(outcome.result, "at");
    at = at.substr(1, at.size() - 2);
    const bool has_changes = json::member_text(outcome.result, "changes") != "[]" ||
                             json::member_text(outcome.result, "anew") == "true";
    std::string event;
    // Send the id even without changes, so that a client that reconnects before the first change
    // misses nothing.
    if (at != at_) event.append("id: ").append(at) += '\n';
    event.append(has_changes ? "data: " : ":").append(has_changes ? outcome.result : "") += "\n\n";
    at_ = at;
    json::set(params_, "since", json::text_value(at_));
    peer_.stream(event);
    peer_.connection().flush();
    full_ = peer_.connection().unsent() > kBacklogMax;
    if (!full_ && peer_.connection().open())
      poll(json::member_text(outcome.result, "more") == "true" ? 0 : kWaitMs);
  }

  const rpc::Method& method_;
  Target target_;
  json::Value params_;
  std::string at_;
  bool begun_ = false;
  bool full_ = false;  ///< Polling is paused until the client has read more output.
};

}  // namespace

Response retry_events() {
  return {
      .type = kEvents, .body = ": the daemon is not ready\n\n", .headers = "Retry-After: 1\r\n"};
}

std::unique_ptr<Exchange> events_exchange(Peer& peer, const Services& services, Token token,
                                          const rpc::Method& method, Target target) {
  return std::make_unique<Events>(peer, services, std::move(token), method, std::move(target));
}

}  // namespace ptwop::http
