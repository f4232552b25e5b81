#include "kubo/connection_limits.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/asio/ip/network_v4.hpp>
#include <boost/asio/ip/network_v6.hpp>
#include <charconv>
#include <map>

#include "base/json_value.h"

namespace ptwop::kubo {
namespace {

namespace ip = boost::asio::ip;

constexpr int64_t kDefaultHighWater = 96;

struct NetworkLimit {
  bool is_v4;
  unsigned bits;
  size_t connections;
};
/// From go-libp2p's conn_limiter.go for IPv4, and Kubo's rcmgr.go for IPv6. None can be configured.
constexpr auto kNetworkLimits =
    std::to_array<NetworkLimit>({{true, 32, 8}, {false, 56, 16}, {false, 48, 128}});

unsigned bits_of(const ip::address& address) { return address.is_v4() ? 32 : 128; }

/// Returns the IP address with which a multiaddr starts.
std::optional<ip::address> ip_of(std::string_view multiaddr) {
  if (!multiaddr.starts_with("/ip4/") && !multiaddr.starts_with("/ip6/")) return std::nullopt;
  multiaddr.remove_prefix(std::string_view("/ip4/").size());
  boost::system::error_code error;
  const ip::address address = ip::make_address(multiaddr.substr(0, multiaddr.find('/')), error);
  return error ? std::nullopt : std::optional(address);
}

/// Returns the address with all but its first `bits` cleared.
ip::address masked(const ip::address& address, unsigned bits) {
  const auto length = static_cast<unsigned short>(bits);
  if (address.is_v4()) return ip::network_v4(address.to_v4(), length).network();
  return ip::network_v6(address.to_v6(), length).network();
}

}  // namespace

ConnectionLimits ConnectionLimits::parse(std::string_view body) {
  ConnectionLimits limits;
  const auto parsed = json::parse(body);
  if (!parsed || !json::member(*parsed, "Value").is(json::Kind::object)) return limits;
  const json::Value& swarm = json::member(*parsed, "Value");
  const json::Value& manager = json::member(swarm, "ConnMgr");
  const int64_t high_water = json::member_integer(manager, "HighWater", kDefaultHighWater);
  if (json::member_text(manager, "Type") != "none" && high_water > 0)
    limits.high_water_ = high_water;

  const json::Value& resources = json::member(swarm, "ResourceMgr");
  const json::Value& enabled = json::member(resources, "Enabled");
  limits.limits_addresses_ = !enabled.is(json::Kind::boolean) || enabled.boolean;
  for (const json::Value& item : json::member(resources, "Allowlist").items) {
    const std::string_view text = item.text;
    const auto address = ip_of(text);
    // An entry that names a peer does not lift the limit per address.
    if (!address || text.find("/p2p/") != std::string_view::npos) continue;
    unsigned bits = bits_of(*address);
    if (text.find("/ipcidr/") != std::string_view::npos)
      std::from_chars(text.data() + text.rfind('/') + 1, text.data() + text.size(), bits);
    if (bits <= bits_of(*address)) limits.allowlist_.push_back({masked(*address, bits), bits});
  }
  return limits;
}

bool ConnectionLimits::is_allowed(const ip::address& address) const {
  return address.is_loopback() || std::ranges::any_of(allowlist_, [&](const Network& network) {
           return network.address.is_v4() == address.is_v4() &&
                  masked(address, network.bits) == network.address;
         });
}

std::vector<std::string> ConnectionLimits::full_networks(
    const std::vector<SwarmPeer>& peers) const {
  if (!limits_addresses_) return {};
  std::vector<std::string> full;
  for (const NetworkLimit& limit : kNetworkLimits) {
    std::map<ip::address, size_t> counts;
    for (const SwarmPeer& peer : peers) {
      const auto address = ip_of(peer.address);
      if (address && address->is_v4() == limit.is_v4 && !peer.is_relayed && !is_allowed(*address))
        ++counts[masked(*address, limit.bits)];
    }
    for (const auto& [network, count] : counts)
      if (count >= limit.connections)
        full.push_back(fmt::format("/ip{}/{}/ipcidr/{}", limit.is_v4 ? 4 : 6, network.to_string(),
                                   limit.bits));
  }
  return full;
}

}  // namespace ptwop::kubo
