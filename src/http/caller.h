// Methods called one after the other, each with its answer's text.
#pragma once
#include <functional>

#include "base/json_value.h"
#include "http/exchange.h"

namespace ptwop::http {

/// An exchange that stands on the answers of methods.
class Caller : public Exchange, protected rpc::Caller {
 public:
  Caller(Peer& peer, const Services& services, Token token) : peer_(peer), services_(services) {
    set_token(std::move(token));
  }

 protected:
  /// The result, or the error's text: exactly one of them has something.
  struct Outcome {
    std::string_view result, error;
  };
  using Then = std::function<void(const Outcome& outcome)>;
  /// `then` may be called before this returns.
  void call(const rpc::Method& method, const json::Value& params, Then then);
  /// Calls channel.wait with these parameters, and `then` once it succeeds. Answers its errors.
  void wait(const json::Value& params, std::function<void()> then);
  /// The channel that the target names. Null if it does not exist or the token may not see it.
  engine::ChannelRef find_channel(const Target& target) const;

  Peer& peer_;
  const Services& services_;

 private:
  void on_answer(uint64_t tag, rpc::AnswerSize size, std::string text) override;
  void on_answers_end() override { peer_.resume(); }
  bool left() const override { return !peer_.connection().open(); }
  bool behind() const override { return false; }

  Then then_;
};

/// The response to a write: its result as JSON, and its position token in Ptwop-At.
Answer write_answer(std::string_view result);

}  // namespace ptwop::http
