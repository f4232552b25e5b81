#include "http/server.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/steady_timer.hpp>
#include <unordered_set>

#include "base/limits.h"
#include "base/log.h"
#include "base/parsing.h"
#include "http/connection.h"
#include "net/tcp.h"
#include "net/unix_server.h"

namespace ptwop::http {
namespace {

constexpr auto kTimeoutCheckInterval = std::chrono::seconds(1);
constexpr std::string_view kUnix = "unix:";
constexpr std::string_view kHostLetters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:[]";

struct Address {
  std::string ip;  ///< Empty if `path` names a unix socket.
  uint16_t port = 0;
  std::string path;
};

Result<Address> address_from(const std::string& text) {
  if (text.starts_with(kUnix)) return Address{.path = text.substr(kUnix.size())};
  const size_t colon = text.rfind(':');
  Address out{.ip = text.substr(0, colon)};
  if (out.ip.starts_with('[') && out.ip.ends_with(']'))
    out.ip = out.ip.substr(1, out.ip.size() - 2);
  boost::system::error_code error;
  boost::asio::ip::make_address(out.ip, error);
  const auto port = parse_integer<uint16_t>(text.substr(colon + 1));
  if (error || colon == text.npos || !port)
    return fail(Code::invalid_params,
                "--http: the address must be 127.0.0.1:PORT, [::1]:PORT or unix:/path/to/socket");
  out.port = *port;
  return out;
}

}  // namespace

Result<void> check(const Settings& settings) {
  if (settings.address.empty()) return {};
  PTWOP_TRY(const Address address, address_from(settings.address));
  for (const std::string& origin : settings.origins)
    if (!origin.starts_with("http://") && !origin.starts_with("https://"))
      return fail(
          Code::invalid_params,
          "--http-origin: {} is not an origin. Use the form https://example.org, without a path",
          origin);
  for (const std::string& host : settings.hosts)
    if (host.find_first_not_of(kHostLetters) != host.npos)
      return fail(Code::invalid_params,
                  "--http-host: {} is not a host name. Use the form db.example.org", host);
  PTWOP_CHECK(TrustedProxies::parse(settings.trusted_proxies));
  if (address.ip.empty() || settings.behind_proxy ||
      boost::asio::ip::make_address(address.ip).is_loopback())
    return {};
  return fail(Code::invalid_params,
              "--http: {} is reachable from other machines, and the HTTP server does not support "
              "TLS, so tokens and data would be sent unencrypted. Listen on 127.0.0.1 behind a TLS "
              "proxy, or pass --http-behind-proxy if such a proxy already protects {}.",
              address.ip, address.ip);
}

struct Server::Impl : std::enable_shared_from_this<Impl> {
  Impl(boost::asio::io_context& io, rpc::Server& rpc, rpc::Backend& rpc_backend,
       Settings server_settings, size_t limit)
      : loop(io),
        settings(std::move(server_settings)),
        connections_max(limit),
        backend(rpc_backend),
        state(std::make_shared<ServerState>(ServerState{.services = {rpc.part(), rpc_backend}})),
        timer(io),
        tcp(io, [this](int fd) { accept(fd); }),
        socket(io, [this](int fd, const net::Peer&) { accept(fd); }) {
    state->services.rpc.waiting_sessions_max = limit - limit / 8;
  }

  void accept(int fd) {
    if (connections.size() >= connections_max && !evict()) return net::close_fd(fd);
    auto connection = std::make_shared<Connection>(loop, fd, state);
    Connection* key = connection.get();
    connections.insert(connection);
    state->connections = connections.size();
    // A weak pointer, because a connection with a pending call may outlive the server.
    connection->on_close = [weak = weak_from_this(), key] {
      const auto self = weak.lock();
      if (!self) return;
      std::erase_if(self->connections, [key](const auto& held) { return held.get() == key; });
      self->state->connections = self->connections.size();
    };
    connection->start();
    if (connections.size() == 1) schedule_timeout_check();
  }

  /// Closes the oldest connection without a token, so that such connections cannot lock token
  /// holders out. Spares busy ones unless they are the majority. Returns false if there is none.
  bool evict() {
    std::array<std::shared_ptr<Connection>, 2> oldest;  // idle, busy
    size_t busy = 0;
    for (const auto& connection : connections) {
      if (connection->has_token()) continue;
      busy += connection->busy() ? 1 : 0;
      auto& found = oldest[connection->busy() ? 1 : 0];
      if (!found || connection->last_event() < found->last_event()) found = connection;
    }
    const auto& victim = oldest[!oldest[0] || busy > connections_max / 2 ? 1 : 0];
    if (victim) victim->close();
    return victim != nullptr;
  }

  /// Closes the connections that use the most memory until the total is within the limit, first
  /// those without a token. Clients that read their responses promptly use little.
  void shed_connections() {
    while (state->held_bytes > limits::kUnreadTotalBytesMax && !connections.empty()) {
      const auto largest = *std::ranges::max_element(connections, {}, [](const auto& connection) {
        const size_t bytes = connection->held_bytes();
        return std::pair(bytes > 0 && !connection->has_token(), bytes);
      });
      largest->close();
    }
  }

  void schedule_timeout_check() {
    timer.expires_after(kTimeoutCheckInterval);
    timer.async_wait([weak = weak_from_this()](boost::system::error_code cancelled) {
      const auto self = weak.lock();
      if (cancelled || !self || self->connections.empty()) return;
      const uint64_t now = self->backend.clock->mono_ms();
      for (const auto& connection : self->all()) connection->check_timeouts(now);
      self->schedule_timeout_check();
    });
  }

  void stop_listening() {
    tcp.close();
    socket.close();
  }
  void close() {
    stop_listening();
    for (const auto& connection : all()) connection->close();
  }

  /// Returns a copy, because connections remove themselves from the set when they close.
  std::vector<std::shared_ptr<Connection>> all() const {
    return {connections.begin(), connections.end()};
  }

  boost::asio::io_context& loop;
  const Settings settings;
  const size_t connections_max;
  rpc::Backend& backend;
  const std::shared_ptr<ServerState> state;
  boost::asio::steady_timer timer;
  std::unordered_set<std::shared_ptr<Connection>> connections;
  net::TcpListener tcp;
  net::UnixServer socket;
};

Server::Server(boost::asio::io_context& loop, rpc::Server& rpc, rpc::Backend& backend,
               Settings settings, size_t connections_max)
    : impl_(std::make_shared<Impl>(loop, rpc, backend, std::move(settings), connections_max)) {}
Server::~Server() { impl_->close(); }

Result<void> Server::open() {
  const Settings& settings = impl_->settings;
  PTWOP_TRY(const Address address, address_from(settings.address));
  impl_->state->on_memory_exceeded = [weak = impl_->weak_from_this()] {
    if (const auto impl = weak.lock()) impl->shed_connections();
  };
  Guard& guard = impl_->state->guard;
  PTWOP_TRY(impl_->state->proxies, TrustedProxies::parse(settings.trusted_proxies));
  guard.origins = settings.origins;
  for (const std::string& host : settings.hosts) guard.hosts.push_back(host_name(host));
  if (address.ip.empty()) {
    PTWOP_CHECK(impl_->socket.listen(address.path));
  } else {
    PTWOP_CHECK(impl_->tcp.listen(address.ip, address.port));
    guard.hosts.insert(guard.hosts.end(),
                       {"localhost", "127.0.0.1", "[::1]", host_name(settings.address)});
  }
  const size_t port = settings.address.rfind(':') + 1;
  const std::string bound =
      address.ip.empty() ? settings.address
                         : settings.address.substr(0, port) + std::to_string(impl_->tcp.port());
  if (!address.ip.empty())
    impl_->backend.http =
        settings.hosts.empty() ? "http://" + bound : "https://" + settings.hosts.front();
  impl_->backend.serves_http = true;
  log::info("http", "listening", {{"address", bound}});
  return {};
}

void Server::stop_listening() { impl_->stop_listening(); }

}  // namespace ptwop::http
