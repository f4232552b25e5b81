// The optional HTTP server. Listens on TCP, or on a unix socket for a local reverse proxy.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "rpc/server.h"

namespace ptwop::http {

inline constexpr size_t kConnectionsMax = 4096;

struct Settings {
  std::string address;  ///< 127.0.0.1:PORT, [::1]:PORT or unix:/path. Empty disables the server.
  std::vector<std::string> hosts;            ///< Additional accepted values of the Host header.
  std::vector<std::string> origins;          ///< Origins allowed to make cross-origin requests.
  std::vector<std::string> trusted_proxies;  ///< As TrustedProxies::parse reads them.
  bool behind_proxy = false;  ///< A TLS proxy is in front, so a non-loopback address is allowed.
};
/// Validates the settings. Errors: invalid_params, with a message for the operator.
Result<void> check(const Settings& settings);

/// Accepts HTTP connections and enforces their limits. Use on the event loop thread only.
class Server {
 public:
  /// `rpc` and `backend` must outlive the server.
  Server(boost::asio::io_context& loop, rpc::Server& rpc, rpc::Backend& backend, Settings settings,
         size_t connections_max);
  ~Server();  ///< Closes the listener and all connections.
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Starts listening. Errors: exists (the address is in use), invalid_params, internal.
  Result<void> open();
  /// Stops accepting connections. Existing ones stay open.
  void stop_listening();

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace ptwop::http
