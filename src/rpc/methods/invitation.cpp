#include "rpc/methods/invitation.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/ticket.h"
#include "base/multiaddr.h"
#include "base/parsing.h"
#include "net/interfaces.h"

namespace ptwop::rpc {
namespace {

bool has_only_loopback(const std::vector<std::string>& addresses) {
  return std::ranges::all_of(addresses, [](const std::string& address) {
    return scope_of(address) == AddressScope::loopback;
  });
}

/// Returns the port of a plain TCP address on 127.0.0.1, or nothing for any other address.
std::optional<uint16_t> loopback_tcp_port(std::string_view address) {
  constexpr std::string_view kStart = "/ip4/127.0.0.1/tcp/";
  if (!address.starts_with(kStart)) return std::nullopt;
  return parse_integer<uint16_t>(location_of(address).substr(kStart.size()));
}

}  // namespace

std::string with_machine_addresses(const std::string& invitation, const KuboSnapshot& kubo) {
  const auto read = access::invitation_from(invitation);
  if (!read) return invitation;
  std::vector<std::string> own, hubs, found;
  for (const std::string& address : read->addresses)
    (peer_of(address) == kubo.peer_id ? own : hubs).push_back(address);
  if (!has_only_loopback(own)) return invitation;
  for (const std::string& address : own)
    if (const auto port = loopback_tcp_port(address))
      for (const std::string& host : net::addresses_of_listener(*port))
        found.push_back(fmt::format("/ip4/{}/tcp/{}/p2p/{}", host, *port, kubo.peer_id));
  if (found.empty()) return invitation;
  std::vector<std::string> addresses = best_addresses(std::move(found));
  addresses.insert(addresses.end(), hubs.begin(), hubs.end());
  return access::invitation_text(read->ticket, addresses);
}

std::string invitation_warning(const std::string& invitation, const KuboSnapshot& kubo) {
  const auto read = access::invitation_from(invitation);
  const bool has_addresses = read && !read->addresses.empty();
  if (!kubo.connected)
    return fmt::format(
        "{}, so {}, and this daemon cannot admit a newcomer yet. {}, then create a new "
        "invitation{}.",
        kubo.is_used ? "Kubo is unreachable" : "This daemon runs with --kubo none",
        has_addresses ? "the invitation has only previously known addresses"
                      : "the invitation has no address",
        kubo.is_used ? "Run ptwopctl doctor to get Kubo running" : "Restart it with Kubo",
        has_addresses ? " if this one does not connect" : "");
  if (!has_addresses)
    return "The invitation has no address, because Kubo reports none or ptwopd runs with "
           "--no-connect. If the newcomer does not find this machine, connect the two Kubo nodes "
           "with ipfs swarm connect.";
  if (has_only_loopback(read->addresses))
    return "The invitation has only loopback addresses, so no other machine can connect with it. "
           "Check that the network is up, and that Kubo's Addresses.Swarm is not limited to "
           "loopback. Then create a new invitation. Kubo may need a minute to notice a network.";
  return "";
}

}  // namespace ptwop::rpc
