// Finds the network address of the client behind a request, for the limits of open channels.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace ptwop::http {

/// An IPv6 address. IPv4 addresses are mapped (::ffff:a.b.c.d).
using Ip = std::array<uint8_t, 16>;

/// Returns the address of a connected socket's other end, or nullopt for a unix socket.
std::optional<Ip> peer_ip(int fd);

/// The reverse proxies whose X-Forwarded-For header is believed.
class TrustedProxies {
 public:
  /// Each entry is an address, a network such as 10.0.0.0/8, or "unix" for every client of a unix
  /// socket. Error: invalid_params, with a message for the operator.
  static Result<TrustedProxies> parse(const std::vector<std::string>& entries);

  bool contains(const std::optional<Ip>& peer) const;
  /// Returns an opaque name for the client: the nearest hop that is not a trusted proxy. Whatever
  /// that hop claims about earlier ones is ignored. An IPv6 client is named by its /64 network.
  std::string client(std::optional<Ip> peer, std::string_view forwarded_for) const;

 private:
  struct Network {
    Ip ip;
    size_t bits;
  };
  std::vector<Network> networks_;
  bool unix_ = false;
};

}  // namespace ptwop::http
