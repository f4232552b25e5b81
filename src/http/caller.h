// Base class for HTTP handlers that call RPC methods one at a time and read their JSON results.
#pragma once
#include <functional>

#include "base/json_value.h"
#include "http/exchange.h"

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
  void call(const rpc::Method& method, const json::Value& params, Then then);
  /// Like call(), but if the method fails, responds with its error instead of calling `then`.
  void request(std::string_view method, const json::Value& params, Then then);
  /// Returns the channel that the target names, or null if it does not exist or the token has no
  /// access to it.
  engine::ChannelRef find_channel(const Target& target) const;

  Peer& peer_;
  const Services& services_;

 private:
  void on_answer(const rpc::Answer& answer) override;
  void on_answers_end() override { peer_.resume(); }
  bool left() const override { return !peer_.connection().open(); }
  bool behind() const override { return false; }

  Then then_;
};

/// Builds the response to a write: the result as JSON, and its position token in Ptwop-At.
Response write_response(std::string_view result);

}  // namespace ptwop::http
