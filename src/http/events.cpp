// Server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html): one for each
// page of changes, whose id is where the next one goes on.
#include "base/json_text.h"
#include "http/caller.h"
#include "http/params.h"
#include "http/unsupported.h"

namespace ptwop::http {
namespace {

constexpr int64_t kWaitMs = 15'000;         ///< After this a comment keeps the connection alive.
constexpr size_t kBehindBytes = 256 << 10;  ///< So much may wait for a client that reads slowly.

class Events final : public Caller {
 public:
  Events(Peer& peer, const Services& services, Token token, const rpc::Method& method,
         Target target)
      : Caller(peer, services, std::move(token)), method_(method), target_(std::move(target)) {}

  /// The first answer comes at once: it says whether there is anything to follow.
  void start() override {
    const Message& message = peer_.message();
    // A stream has no ETag, so an If-None-Match that lists tags holds.
    if (message.count(Field::if_match) || message[Field::if_none_match] == "*")
      if (auto refusal = unsupported_conditions(message)) return peer_.answer(std::move(*refusal));
    auto params = read_params(method_, target_, message);
    if (!params) return peer_.answer(problem(params.error()));
    params_ = std::move(params->call);
    if (const std::string_view last = message["Last-Event-ID"]; !last.empty())
      json::set(params_, "since", json::text_value(std::string(last)));
    if (!params->wait) return ask(0);
    wait(*params->wait, [this] { ask(0); });
  }

  void on_room() override {
    if (!full_ || peer_.connection().unsent() > kBehindBytes) return;
    full_ = false;
    ask(kWaitMs);
  }

 private:
  void ask(int64_t wait_ms) {
    json::set(params_, "wait_ms", json::integer_value(wait_ms));
    call(method_, params_, [this](const Outcome& outcome) { tell(outcome); });
  }

  void tell(const Outcome& outcome) {
    if (!outcome.error.empty())
      return begun_ ? peer_.end_stream() : peer_.answer(problem_from(outcome.error));
    if (!std::exchange(begun_, true)) peer_.begin_stream(kEvents, ":\n\n");
    std::string_view at = json::member_text(outcome.result, "at");
    at = at.substr(1, at.size() - 2);
    const bool news = json::member_text(outcome.result, "changes") != "[]" ||
                      json::member_text(outcome.result, "anew") == "true";
    std::string event;
    // Also without news: who reconnects before the first one has missed nothing either.
    if (at != at_) event.append("id: ").append(at) += '\n';
    event.append(news ? "data: " : ":").append(news ? outcome.result : "") += "\n\n";
    at_ = at;
    json::set(params_, "since", json::text_value(at_));
    peer_.stream(event);
    peer_.connection().flush();
    full_ = peer_.connection().unsent() > kBehindBytes;
    if (!full_ && peer_.connection().open())
      ask(json::member_text(outcome.result, "more") == "true" ? 0 : kWaitMs);
  }

  const rpc::Method& method_;
  const Target target_;
  json::Value params_;
  std::string at_;
  bool begun_ = false;
  bool full_ = false;  ///< It goes on when there is room.
};

}  // namespace

std::unique_ptr<Exchange> events_exchange(Peer& peer, const Services& services, Token token,
                                          const rpc::Method& method, Target target) {
  return std::make_unique<Events>(peer, services, std::move(token), method, std::move(target));
}

}  // namespace ptwop::http
