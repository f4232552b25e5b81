// Base class for HTTP handlers that call RPC methods one at a time and read their JSON results.
#pragma once
#include <functional>

#include "base/json_text.h"
#include "base/json_value.h"
#include "http/exchange.h"
#include "rpc/reply.h"

namespace ptwop::http {

/// An exchange that builds its response from RPC method calls, made with the request's token.
/// Without a token, the calls have the role `read`.
class Caller : public Exchange, protected rpc::Caller {
 public:
  Caller(Peer& peer, const Services& services, Token token) : peer_(peer), services_(services) {
    if (token) set_token(std::move(token));
    set_probe(peer.client_probe());
  }

 protected:
  /// The JSON text of a call's result or of its error. Exactly one of the two is non-empty.
  struct Outcome {
    std::string_view result, error;
  };
  using Then = std::function<void(const Outcome& outcome)>;
  /// Calls `method` and passes its outcome to `then`, possibly before returning. Only one call may
  /// be in progress at a time.
  void call(const rpc::Method& method, const json::Value& params, Then then) {
    then_ = std::move(then);
    std::string response;
    response.reserve(kResponseBytesUsual);
    const std::shared_ptr<rpc::Caller> self(peer_.connection().shared_from_this(), this);
    if (!services_.rpc.dispatcher.start(method, params, kId, self, response))
      on_answer({.text = std::move(response)});
  }

  /// Like call(), but if the method fails, responds with its error instead of calling `then`.
  void request(std::string_view method, const json::Value& params, Then then) {
    call(*rpc::find_method(method), params, [this, then = std::move(then)](const Outcome& outcome) {
      outcome.error.empty() ? then(outcome) : peer_.respond(problem_from(outcome.error));
    });
  }
  /// Returns the channel that the target names, or null if it does not exist or the token has no
  /// access to it.
  engine::ChannelRef find_channel(const Target& target) const {
    const engine::Directory* directory = services_.backend.directory;
    const auto channel = directory && target.channel ? directory->find(*target.channel) : nullptr;
    if (token()->visitor) return services_.backend.openings.find(channel) ? channel : nullptr;
    return channel && token()->sees(channel->address) ? channel : nullptr;
  }

  Peer& peer_;
  const Services& services_;

 private:
  static constexpr std::string_view kId = "0";
  static constexpr size_t kResponseBytesUsual = 512;

  void on_answer(const rpc::Answer& answer) override {
    const std::string& text = answer.text;
    const std::string_view result = rpc::result_in(text, kId);
    const std::string_view error = result.empty() ? json::member_text(text, "error") : "";
    std::exchange(then_, nullptr)({result, error});
  }

  void on_answers_end() override { peer_.resume(); }
  bool left() const override { return !peer_.connection().open(); }
  bool behind() const override { return false; }

  Then then_;
};

/// Builds the response to a write: the result as JSON, and its position token in Ptwop-At.
inline Response write_response(std::string_view result) {
  Response response{.type = kJson, .body = std::string(result)};
  if (const auto at = json::parse(json::member_text(result, "at"));
      at && at->is(json::Kind::string))
    response.headers += "Ptwop-At: " + at->text + "\r\n";
  return response;
}

}  // namespace ptwop::http
