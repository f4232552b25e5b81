#include "rpc/methods/invitation.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/ticket.h"
#include "base/multiaddr.h"
#include "base/parsing.h"
#include "base/phrases.h"
#include "net/interfaces.h"
#include "rpc/health/rules.h"
#include "rpc/reply.h"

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

Result<void> check_role(std::string_view role) {
  if (access::role_from(role)) return {};
  return fail(Code::invalid_params,
              "There is no role \"{}\": use read, write, send, relay or admin.", shown(role));
}

Result<void> check_ticket_ttl(int64_t ttl_ms) {
  constexpr int64_t kTicketTtlMsMax = int64_t{10} * 366 * 24 * 3600 * 1000;
  if (ttl_ms >= 1 && ttl_ms <= kTicketTtlMsMax) return {};
  return fail(Code::invalid_params, "\"ttl_ms\" must be from 1 ms to ten years.");
}

Result<void> check_member_name(std::string_view name) {
  if (access::is_member_name(name)) return {};
  return fail(Code::invalid_params,
              "A member's name must be 1 to 64 bytes, have no control characters, and not start "
              "with \"/\" or \"did:\". Nothing was changed.");
}

std::vector<std::string> with_machine_addresses(const std::vector<std::string>& addresses,
                                                const KuboSnapshot& kubo) {
  std::vector<std::string> own, hubs, found;
  for (const std::string& address : addresses)
    (peer_of(address) == kubo.peer_id ? own : hubs).push_back(address);
  if (!has_only_loopback(own)) return addresses;
  for (const std::string& address : own)
    if (const auto port = loopback_tcp_port(address))
      for (const std::string& host : net::addresses_of_listener(*port))
        found.push_back(fmt::format("/ip4/{}/tcp/{}/p2p/{}", host, *port, kubo.peer_id));
  if (found.empty()) return addresses;
  found = best_addresses(std::move(found));
  found.insert(found.end(), hubs.begin(), hubs.end());
  return found;
}

std::string invitation_warning(const std::vector<std::string>& addresses,
                               const KuboSnapshot& kubo) {
  const bool has_addresses = !addresses.empty();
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
  if (has_only_loopback(addresses))
    return "The invitation has only loopback addresses, so no other machine can connect with it. "
           "Check that the network is up, and that Kubo's Addresses.Swarm is not limited to "
           "loopback. Then create a new invitation. Kubo may need a minute to notice a network.";
  return "";
}

std::string expiry_warning(engine::Engine& engine, const engine::ChannelView& channel,
                           uint64_t now_ms) {
  const auto facts = engine.inspect(channel.name, engine::ShownLists::cut_off);
  if (!facts || !health::has_expired_ticket(facts->info, now_ms)) return "";
  return fmt::format(
      "The invitation expired at {}, by this machine's clock. The channel is joined, but unless "
      "this daemon has been granted the role {}, it needs a new invitation.",
      utc_time(facts->info.ticket_expires_ms), facts->info.ticket_role);
}

}  // namespace ptwop::rpc
