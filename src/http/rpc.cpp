// JSON-RPC as on the unix socket, with the body as the line.
#include "http/exchange.h"
#include "http/unsupported.h"

namespace ptwop::http {
namespace {

/// So much is one piece; what is more goes out while the rest is made.
constexpr size_t kWhole = 64 << 10;

class Rpc final : public Exchange {
 public:
  Rpc(Peer& peer, const Services& services, Token token)
      : peer_(peer), body_(std::make_shared<Body>(*this, services.rpc)) {
    body_->session.set_token(std::move(token));
  }
  ~Rpc() override { body_->let_go(); }

  void start() override {
    if (auto refusal = unsupported_conditions(peer_.message()))
      return peer_.answer(std::move(*refusal));
    if (auto refusal = unsupported_body(peer_.message(), {kJson}))
      return peer_.answer(std::move(*refusal));
    body_->session.start(peer_.message().body);
    go_on();
  }
  void on_room() override { go_on(); }
  size_t held_bytes() const override { return body_->session.unread(); }

 private:
  /// What the session takes for its connection. Answers under way keep it.
  class Body final : public net::Connection {
   public:
    Body(Rpc& owner, const rpc::SessionPart& rpc) : session(*this, rpc), owner_(&owner) {}
    void let_go() {
      open_ = false;
      owner_ = nullptr;
    }
    // Answers that come later keep this, and not the connection.
    void flush() override {
      if (!owner_) return;
      const auto held = owner_->peer_.connection().shared_from_this();
      owner_->flush();
    }
    void finish() override { open_ = false; }
    void on_room() override {
      if (!owner_) return;
      Peer& peer = owner_->peer_;
      const auto held = peer.connection().shared_from_this();
      owner_->go_on();
      peer.resume();
    }
    rpc::Session session;

   private:
    Rpc* owner_;
  };

  /// Starts what may be started of a batch, and ends where all is answered.
  void go_on() {
    if (done_) return;
    if (!peer_.connection().open()) return void(done_ = true);
    body_->session.ready();
    flush();
    if (!body_->session.idle()) return;
    done_ = true;
    std::string& out = body_->out();
    if (begun_) {
      peer_.stream(std::exchange(out, {}));
      peer_.end_stream();
    } else if (out.empty()) {
      peer_.answer({.status = 204});  // notifications alone
    } else {
      peer_.answer({.type = kJson, .body = std::exchange(out, {})});
    }
  }

  void flush() {
    std::string& out = body_->out();
    if (peer_.connection().unsent() > kWhole) peer_.connection().flush();
    if (done_ || out.empty() || peer_.connection().unsent() > kWhole ||
        (!begun_ && out.size() < kWhole))
      return;
    if (!std::exchange(begun_, true)) peer_.begin_stream(kJson, " ");
    peer_.stream(std::exchange(out, {}));
    peer_.connection().flush();  // what stays unsent is what there was no room for
  }

  Peer& peer_;
  std::shared_ptr<Body> body_;
  bool begun_ = false, done_ = false;
};

}  // namespace

std::unique_ptr<Exchange> rpc_exchange(Peer& peer, const Services& services, Token token) {
  return std::make_unique<Rpc>(peer, services, std::move(token));
}

}  // namespace ptwop::http
