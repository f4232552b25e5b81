// What the Kubo client has observed about its connections. The health rules explain it.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "ipld/cid.h"

namespace ptwop::engine {

/// The last attempt to connect to a member's Kubo.
struct DialFailure {
  enum class Cause : uint8_t {
    other_peer,
    filtered,
    refused,    ///< The other Kubo has refused a QUIC connection.
    closed,     ///< It has closed a TCP connection during the handshake, which gives no reason.
    handshake,  ///< The handshake has failed in another way.
    no_transport,
    unreachable,
  };
  Cause cause = Cause::unreachable;
  std::string address;     ///< With the expected peer ID.
  std::string other_peer;  ///< The ID that responded instead.
};

struct Connectivity {
  std::set<ipld::Cid> connected;  ///< Channels with a connection to a member's Kubo.
  std::map<ipld::Cid, std::vector<DialFailure>> failures;
  std::map<std::string, bool> forbidden_calls;  ///< Whether replication needs each of them.
  std::optional<uint64_t> high_water;           ///< Kubo closes connections once it has more.
  std::vector<std::string> full_networks;       ///< Kubo accepts no more connections from these.
  bool other_loopback = false;  ///< Kubo's ports for streams cannot be reached from here.
};

}  // namespace ptwop::engine
