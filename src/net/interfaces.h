// The addresses at which other machines can reach a program on this one.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace ptwop::net {

/// Returns this machine's IPv4 addresses if a program listens on the TCP port on all interfaces.
/// Omits loopback, interfaces without a link, and all beyond the first 64. Sends no packet.
std::vector<std::string> addresses_of_listener(uint16_t port);

}  // namespace ptwop::net
