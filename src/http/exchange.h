// One request under way, as its connection sees it.
#pragma once
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "http/message.h"
#include "net/connection.h"
#include "rpc/backend.h"
#include "rpc/session.h"

namespace ptwop::http {

/// What an exchange needs of its connection.
class Peer {
 public:
  virtual ~Peer() = default;
  virtual net::Connection& connection() = 0;
  virtual const Message& message() const = 0;
  /// The whole answer; or, of one that is made bit by bit, its headers, some of it, and the end.
  virtual void answer(Answer answer) = 0;
  /// `filler`: text without meaning that may be sent between any two parts.
  virtual void begin_stream(std::string_view type, std::string_view filler) = 0;
  virtual void stream(std::string_view part) = 0;
  virtual void end_stream() = 0;
  /// Something was answered outside of a call from the connection: it goes on.
  virtual void resume() = 0;
};

/// Lives until its answer is given and nothing of it is under way any more.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual void start() = 0;
  virtual void on_room() {}  ///< More may be sent than before.
  /// Bytes of answers that are made, and not handed on yet.
  virtual size_t held_bytes() const { return 0; }
};

/// What all requests to a door share.
struct Services {
  rpc::SessionPart rpc;
  rpc::Backend& backend;
};

/// Who asks, as the dispatcher knows it: a part of the connection, which lives as long.
using Token = std::shared_ptr<const rpc::AccessToken>;

/// POST /rpc
std::unique_ptr<Exchange> rpc_exchange(Peer& peer, const Services& services, Token token);
/// One of the routes that methods have.
std::unique_ptr<Exchange> call_exchange(Peer& peer, const Services& services, Token token,
                                        const rpc::Method& method, Target target);
/// Whether the request needs `conditional_write_exchange` instead.
bool is_conditional_write(const rpc::Method& method, const Message& message);
std::unique_ptr<Exchange> conditional_write_exchange(Peer& peer, const Services& services,
                                                     Token token, const rpc::Method& method,
                                                     Target target);
/// GET /changes/CHANNEL as server-sent events.
std::unique_ptr<Exchange> events_exchange(Peer& peer, const Services& services, Token token,
                                          const rpc::Method& method, Target target);
/// GET /metrics
std::unique_ptr<Exchange> metrics_exchange(Peer& peer, const Services& services, Token token);

}  // namespace ptwop::http
