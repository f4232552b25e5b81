#include "base/multiaddr.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "base/parsing.h"

namespace ptwop {
namespace {

constexpr size_t kPeerIdBytesMax = 128, kAddressBytesMax = 512;
constexpr size_t kPerScopeMax = kPeerAddressesMax / 2;
constexpr std::string_view kPeerPart = "/p2p/";

bool consists_of(std::string_view text, std::string_view punctuation) {
  return std::ranges::all_of(text, [&](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           punctuation.find(c) != std::string_view::npos;
  });
}

/// Returns the text between the slashes `index` and `index + 1`.
std::string_view part_at(std::string_view address, size_t index) {
  for (size_t passed = 0; passed <= index; ++passed) take_until(address, '/');
  return take_until(address, '/');
}

bool has_part(std::string_view address, std::string_view name) {
  return address.find("/" + std::string(name) + "/") != std::string_view::npos;
}

/// Returns "ip4", "ip6" or "dns", or an empty string if `host` is none of these.
std::string_view protocol_of_host(const std::string& host) {
  constexpr size_t kDnsNameBytesMax = 253;
  std::array<uint8_t, 16> ip{};
  if (::inet_pton(AF_INET, host.c_str(), ip.data()) == 1) return "ip4";
  if (::inet_pton(AF_INET6, host.c_str(), ip.data()) == 1) return "ip6";
  // A mistyped IPv4 address must not pass for a name.
  const bool is_name = host.size() <= kDnsNameBytesMax && consists_of(host, ".-_") &&
                       host.find_first_not_of("0123456789.") != std::string::npos &&
                       !host.starts_with('.') && host.find("..") == std::string::npos;
  return is_name ? "dns" : "";
}

}  // namespace

bool is_peer_id(std::string_view text) {
  return !text.empty() && text.size() <= kPeerIdBytesMax && consists_of(text, "");
}

bool is_address_of(std::string_view address, std::string_view peer) {
  return address.size() <= kAddressBytesMax && address.starts_with('/') && is_peer_id(peer) &&
         address.size() > peer.size() + kPeerPart.size() &&
         address.ends_with(std::string(kPeerPart).append(peer)) && consists_of(address, "/.:_-");
}

std::string_view peer_of(std::string_view address) {
  constexpr std::array<std::string_view, 6> kHosts = {"ip4",  "ip6",  "dns",
                                                      "dns4", "dns6", "dnsaddr"};
  const std::string_view peer = address.substr(address.rfind('/') + 1);
  const bool dialable = std::ranges::count(kHosts, part_at(address, 0)) > 0;
  return dialable && is_address_of(address, peer) ? peer : std::string_view();
}

std::string_view location_of(std::string_view address) {
  return address.substr(0, address.rfind(kPeerPart));
}

bool is_plain_tcp(std::string_view address) {
  return part_at(address, 2) == "tcp" && part_at(address, 4) == "p2p";
}

AddressScope scope_of(std::string_view address) {
  if (has_part(address, "p2p-circuit")) return AddressScope::relayed;
  const std::string host(part_at(address, 1));
  if (host == "localhost" || host == "::1") return AddressScope::loopback;
  std::array<uint8_t, 16> ip{};
  bool is_private = false;
  if (::inet_pton(AF_INET, host.c_str(), ip.data()) == 1) {
    if (ip[0] == 127) return AddressScope::loopback;
    // RFC 1918, RFC 6598 (carrier-grade NAT) and RFC 3927 (link-local).
    is_private = ip[0] == 10 || (ip[0] == 172 && ip[1] >> 4 == 1) ||
                 (ip[0] == 192 && ip[1] == 168) || (ip[0] == 100 && ip[1] >> 6 == 1) ||
                 (ip[0] == 169 && ip[1] == 254);
  } else if (::inet_pton(AF_INET6, host.c_str(), ip.data()) == 1) {
    is_private = ip[0] >= 0xfc;  // Unique local, link-local and multicast.
  }
  return is_private ? AddressScope::private_network : AddressScope::global;
}

std::vector<std::string> best_addresses(std::vector<std::string> addresses) {
  // Transports for browsers name a certificate that expires within weeks.
  std::erase_if(addresses, [](const std::string& address) {
    return peer_of(address).empty() || has_part(address, "certhash");
  });
  // Plain TCP comes first, so that each network interface gets a place before any gets two.
  // A machine usually has the first address of its container bridges, and a later one on its LAN.
  std::ranges::sort(addresses, {}, [](const std::string& address) {
    return std::tuple(scope_of(address), part_at(address, 2) != "tcp", part_at(address, 4) != "p2p",
                      part_at(address, 1).ends_with(".1"), std::string_view(address));
  });
  std::vector<std::string> best;
  std::map<AddressScope, size_t> taken;
  for (std::string& address : addresses) {
    const AddressScope scope = scope_of(address);
    // A relay lets two Kubos attempt a direct connection through their NATs.
    const bool useless = (scope == AddressScope::loopback && taken.size() > taken.count(scope)) ||
                         (scope == AddressScope::relayed &&
                          (taken.contains(AddressScope::global) || taken.contains(scope)));
    if (useless || (!best.empty() && best.back() == address)) continue;
    const bool is_interface = scope == AddressScope::private_network && is_plain_tcp(address);
    if (++taken[scope] <= kPerScopeMax || (is_interface && best.size() + 1 < kPeerAddressesMax))
      best.push_back(std::move(address));
  }
  return best;
}

Result<std::vector<std::string>> at_host(const std::vector<std::string>& addresses,
                                         std::string_view host) {
  const std::string_view protocol = protocol_of_host(std::string(host));
  if (protocol.empty())
    return fail(Code::invalid_params,
                "\"host\" must be a DNS name or an IP address, without a port, such as "
                "hub.example.org or 203.0.113.7. Nothing was changed.");
  std::vector<std::string> moved;
  for (std::string_view rest : addresses) {
    if (scope_of(rest) == AddressScope::relayed) continue;
    for (int slashes = 0; slashes < 3; ++slashes) take_until(rest, '/');
    moved.push_back(fmt::format("/{}/{}/{}", protocol, host, rest));
  }
  return best_addresses(std::move(moved));
}

Result<std::vector<std::string>> split_addresses(std::string_view text) {
  std::vector<std::string> addresses;
  for (size_t from = 0; from <= text.size();) {
    const size_t end = std::min(text.find(',', from), text.size());
    addresses.emplace_back(text.substr(from, end - from));
    if (peer_of(addresses.back()).empty() || addresses.size() > kListedAddressesMax)
      return fail(Code::invalid_params,
                  "expected up to 16 comma-separated addresses such as "
                  "/ip4/203.0.113.7/tcp/4001/p2p/12D3KooW…; run `ipfs id` on the other machine");
    from = end + 1;
  }
  return addresses;
}

}  // namespace ptwop
