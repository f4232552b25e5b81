// Routing and authentication: chooses the handler for a request from its target and headers.
#pragma once
#include <functional>
#include <span>
#include <variant>
#include <vector>

#include "http/client_address.h"
#include "http/exchange.h"
#include "http/guard.h"

namespace ptwop::http {

/// A static file of the web page, embedded in the binary at build time.
struct Asset {
  std::string_view name, type, tag;
  std::string_view content, gzipped;  ///< Uncompressed and compressed.
};
/// Returns the page's files and the OpenAPI document (https://spec.openapis.org/oas/v3.1.0), which
/// is generated from the schemas.
std::span<const Asset> assets();

class Connection;

/// State shared by all connections of one HTTP server.
struct ServerState {
  Services services;
  Guard guard;
  TrustedProxies proxies;
  bool warned_of_proxy = false;
  uint64_t events = 0;  ///< Counts connections and requests, to tell which came first.
  size_t connections = 0;
  /// Connections to flush at the end of this event loop iteration.
  std::vector<std::shared_ptr<Connection>> flush_queue;
  size_t held_bytes = 0;  ///< Memory used by all buffered requests and responses.
  std::function<void()> on_memory_exceeded;  ///< Called when `held_bytes` exceeds its limit.
};

/// The sender of a connection's current request.
struct Sender {
  std::optional<Ip> peer;  ///< The connection's other end.
  bool has_token = false;  ///< The request has a valid access token.
  /// Set if the request has no token, and may be for an open channel.
  std::shared_ptr<rpc::Visitor> visitor;
  size_t body_bytes_max = limits::kRequestBytesMax;
};

/// Routes a request once its headers have arrived; the body may still be incomplete. Returns the
/// exchange that handles it, or an immediate response such as an error or a static file.
/// Fills in `sender`, whose `peer` must be set.
std::variant<std::unique_ptr<Exchange>, Response> begin(Peer& peer, ServerState& server,
                                                        Sender& sender);

/// Returns the response that must replace the exchange's, if a visitor asked for nothing that is
/// open.
std::optional<Response> refuse_visitor(const rpc::Visitor& visitor, const Guard& guard,
                                       const Message& message);

}  // namespace ptwop::http
