#include "net/interfaces.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <span>

#include "base/files.h"

namespace ptwop::net {
namespace {

constexpr size_t kInterfacesMax = 64;

/// Tries to bind 127.0.0.2, which conflicts with a listener on 0.0.0.0 but not with one on
/// 127.0.0.1. With SO_REUSEADDR, a successful attempt does not keep a program from the port.
bool has_wildcard_listener(int socket, uint16_t port) {
  const int on = 1;
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
  return ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
         ::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
         errno == EADDRINUSE;
}

}  // namespace

std::vector<std::string> addresses_of_listener(uint16_t port) {
  const files::Fd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket || !has_wildcard_listener(socket.get(), port)) return {};
  // getifaddrs needs a netlink socket, which the systemd service may not open.
  std::array<ifreq, kInterfacesMax> interfaces{};
  ifconf list{};
  list.ifc_len = sizeof interfaces;
  list.ifc_req = interfaces.data();
  if (::ioctl(socket.get(), SIOCGIFCONF, &list) != 0) return {};
  std::vector<std::string> addresses;
  for (ifreq& one : std::span(interfaces).first(list.ifc_len / sizeof(ifreq))) {
    sockaddr_in address{};
    std::memcpy(&address, &one.ifr_addr, sizeof address);  // The flags overwrite it.
    std::array<char, INET_ADDRSTRLEN> text{};
    if (::ioctl(socket.get(), SIOCGIFFLAGS, &one) == 0 &&
        (one.ifr_flags & (IFF_RUNNING | IFF_LOOPBACK)) == IFF_RUNNING &&
        ::inet_ntop(AF_INET, &address.sin_addr, text.data(), text.size()))
      addresses.emplace_back(text.data());
  }
  return addresses;
}

}  // namespace ptwop::net
