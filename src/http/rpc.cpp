// POST /rpc: JSON-RPC as on the unix socket. The request body takes the place of one input line.
#include "http/exchange.h"
#include "http/unsupported.h"

namespace ptwop::http {
namespace {

/// A response below this size is sent whole. A larger one is streamed while it is being produced.
constexpr size_t kBufferedBytesMax = 64 << 10;

class Rpc final : public Exchange {
 public:
  Rpc(Peer& peer, const Services& services, Token token)
      : peer_(peer), body_(std::make_shared<Body>(*this, services.rpc)) {
    body_->session.set_token(std::move(token));
  }
  ~Rpc() override { body_->detach(); }

  void start() override {
    if (auto refusal = unsupported_conditions(peer_.message()))
      return peer_.respond(std::move(*refusal));
    if (auto refusal = unsupported_body(peer_.message(), {kJson}))
      return peer_.respond(std::move(*refusal));
    body_->session.start(peer_.message().body);
    advance();
  }
  void on_room() override { advance(); }
  size_t held_bytes() const override { return body_->session.unread(); }

 private:
  /// The connection that the RPC session writes to. Pending calls keep it alive.
  class Body final : public net::Connection {
   public:
    Body(Rpc& owner, const rpc::SessionPart& rpc) : session(*this, rpc), owner_(&owner) {
      session.set_probe(owner.peer_.client_probe());
    }
    void detach() {
      open_ = false;
      owner_ = nullptr;
    }
    // Pending calls keep only this object alive, so hold the HTTP connection while using it.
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
      owner_->advance();
      peer.resume();
    }
    rpc::Session session;

   private:
    Rpc* owner_;
  };

  /// Starts as many of a batch's calls as the session allows, and completes the response once all
  /// have returned.
  void advance() {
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
      peer_.respond({.status = 204});  // The request contained only notifications.
    } else {
      peer_.respond({.type = kJson, .body = std::exchange(out, {})});
    }
  }

  void flush() {
    std::string& out = body_->out();
    if (peer_.connection().unsent() > kBufferedBytesMax) peer_.connection().flush();
    if (done_ || out.empty() || peer_.connection().unsent() > kBufferedBytesMax ||
        (!begun_ && out.size() < kBufferedBytesMax))
      return;
    if (!std::exchange(begun_, true)) peer_.begin_stream(kJson, " ");
    peer_.stream(std::exchange(out, {}));
    peer_.connection().flush();  // Afterwards, unsent() is only what the socket could not take.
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
