#include "http/client_address.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>

#include "base/parsing.h"

namespace ptwop::http {
namespace {

constexpr size_t kIpBits = 128, kMappedBits = 96, kClientNetworkBits = 64;
constexpr Ip kMappedIpv4 = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool same_network(const Ip& a, const Ip& b, size_t bits) {
  const size_t whole = bits / 8, rest = bits % 8;
  return std::memcmp(a.data(), b.data(), whole) == 0 &&
         (rest == 0 || (a[whole] ^ b[whole]) >> (8 - rest) == 0);
}

std::optional<Ip> ip_from(const std::string& text) {
  Ip ip = kMappedIpv4;
  if (::inet_pton(AF_INET, text.c_str(), &ip[kMappedBits / 8]) == 1 ||
      ::inet_pton(AF_INET6, text.c_str(), ip.data()) == 1)
    return ip;
  return std::nullopt;
}

/// Parses one element of X-Forwarded-For. Some proxies add the client's port.
std::optional<Ip> hop_from(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  text = text.substr(0, text.find_last_not_of(" \t") + 1);
  if (text.starts_with('['))
    text = text.substr(1, text.find(']') - 1);
  else if (std::ranges::count(text, ':') == 1)
    text = text.substr(0, text.find(':'));
  return ip_from(std::string(text));
}

}  // namespace

std::optional<Ip> peer_ip(int fd) {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  Ip ip = kMappedIpv4;
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return ip;
  if (peer.ss_family == AF_INET)
    std::memcpy(&ip[kMappedBits / 8], &reinterpret_cast<sockaddr_in*>(&peer)->sin_addr, 4);
  else if (peer.ss_family == AF_INET6)
    std::memcpy(ip.data(), &reinterpret_cast<sockaddr_in6*>(&peer)->sin6_addr, ip.size());
  else
    return std::nullopt;
  return ip;
}

Result<TrustedProxies> TrustedProxies::parse(const std::vector<std::string>& entries) {
  TrustedProxies out;
  for (const std::string& entry : entries) {
    if (entry == "unix") {
      out.unix_ = true;
      continue;
    }
    const size_t slash = entry.find('/');
    const size_t implied = entry.find(':') == entry.npos ? kMappedBits : 0;
    const auto ip = ip_from(entry.substr(0, slash));
    const auto bits =
        slash == entry.npos ? kIpBits - implied : parse_integer<size_t>(entry.substr(slash + 1));
    if (!ip || !bits || *bits > kIpBits - implied)
      return fail(Code::invalid_params,
                  "--http-trusted-proxy: {} is not an address. Use the form 127.0.0.1, 10.0.0.0/8, "
                  "::1 or unix",
                  entry);
    out.networks_.push_back({*ip, implied + *bits});
  }
  return out;
}

bool TrustedProxies::contains(const std::optional<Ip>& peer) const {
  if (!peer) return unix_;
  return std::ranges::any_of(networks_, [&](const Network& network) {
    return same_network(*peer, network.ip, network.bits);
  });
}

std::string TrustedProxies::client(std::optional<Ip> peer, std::string_view forwarded_for) const {
  while (!forwarded_for.empty() && contains(peer)) {
    const size_t comma = forwarded_for.rfind(',');
    const auto hop = hop_from(forwarded_for.substr(comma + 1));
    if (!hop) break;
    peer = hop;
    forwarded_for = forwarded_for.substr(0, comma == forwarded_for.npos ? 0 : comma);
  }
  if (!peer) return {};
  if (same_network(*peer, kMappedIpv4, kMappedBits))
    return {peer->begin() + kMappedBits / 8, peer->end()};
  return {peer->begin(), peer->begin() + kClientNetworkBits / 8};
}

}  // namespace ptwop::http
