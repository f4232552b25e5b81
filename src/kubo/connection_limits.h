// Kubo's limits on its connections, which matter to a hub with many members.
#pragma once
#include <boost/asio/ip/address.hpp>
#include <optional>
#include <string>
#include <vector>

#include "kubo/wire.h"

namespace ptwop::kubo {

class ConnectionLimits {
 public:
  /// Reads the response to `config?arg=Swarm`. Returns limits that never apply if it is unusable.
  static ConnectionLimits parse(std::string_view body);

  /// Kubo closes connections once it has more than this many.
  std::optional<uint64_t> high_water() const { return high_water_; }
  /// Returns the networks, as multiaddrs, from which Kubo accepts no connection besides `peers`.
  std::vector<std::string> full_networks(const std::vector<SwarmPeer>& peers) const;

 private:
  struct Network {
    boost::asio::ip::address address;
    unsigned bits = 0;
  };
  bool is_allowed(const boost::asio::ip::address& address) const;

  std::optional<uint64_t> high_water_;
  bool limits_addresses_ = false;
  std::vector<Network> allowlist_;
};

}  // namespace ptwop::kubo
