// The text that goes to and comes from Kubo's RPC API. Pure; everything that comes in is checked.
// Source of the formats: https://docs.ipfs.tech/reference/kubo/rpc/ and a Kubo 0.43.0.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/multiaddr.h"
#include "base/result.h"
#include "engine/common/ports.h"

namespace ptwop::kubo {

inline constexpr size_t kBlockBytesMax = 2 << 20;  ///< Kubo exchanges none that is larger.
inline constexpr size_t kLineBytesMax = 2 << 20;   ///< Pubsub's 1 MiB in base64, with room.
inline constexpr size_t kErrorBytesMax = 300;

/// Multibase `u`: base64url without padding.
std::string multibase(BytesView bytes);
Result<Bytes> from_multibase(std::string_view text);

/// What Kubo says of itself. Errors here and below: kubo_refused.
Result<std::string> parse_version(std::string_view body);
Result<std::string> parse_peer_id(std::string_view body);
/// Returns the best of the addresses in the response to `id`.
std::vector<std::string> parse_own_addresses(std::string_view body, std::string_view peer_id);
/// Versions are compared by their first two numbers: "0.43.1-dev" is at least 0.43. False when
/// unreadable.
bool version_at_least(std::string_view version, unsigned major, unsigned minor);

/// Foreign text made fit for a log line: bounded, printable ASCII.
std::string printable(std::string_view text, size_t bytes_max = kErrorBytesMax);
/// The sentence in an error answer, made fit for a log line; the HTTP status where there is none.
std::string error_text(int status, std::string_view body, size_t bytes_max = kErrorBytesMax);

/// block/put's answer names exactly these CIDs, in order.
Result<void> check_stored(std::string_view body, const std::vector<engine::Block>& blocks);

struct PubsubMessage {
  std::string from;  ///< Peer id as text.
  Bytes data;
};
/// One line of pubsub/sub.
Result<PubsubMessage> parse_message(std::string_view line);

/// One line of p2p/ls: what comes in over libp2p under this name goes to `target` (`listen` is then
/// "/p2p/<own id>"), or what comes in at `listen` goes to the peer `target`.
struct Listener {
  std::string protocol, listen, target;
};
/// p2p/ls. Those that make no sense are left out.
Result<std::vector<Listener>> parse_listeners(std::string_view body);

struct SwarmPeer {
  std::string peer;          ///< Id as text.
  std::string address;       ///< With "/p2p/<id>".
  bool streams = false;      ///< It takes p2p streams (known with identify=true only).
  bool is_relayed = false;   ///< This connection goes through a relay.
  bool is_outbound = false;  ///< Our Kubo opened it (known with direction=true only).
};
/// swarm/peers. Those that make no sense are left out.
Result<std::vector<SwarmPeer>> parse_swarm_peers(std::string_view body);

/// Returns the total of received bytes in the response to stats/bw.
std::optional<uint64_t> parse_received_bytes(std::string_view body);

/// One entry of swarm/peering/ls. Its addresses lack the peer ID.
struct Peering {
  std::string peer;
  std::vector<std::string> addresses;
};
Result<std::vector<Peering>> parse_peerings(std::string_view body);

/// The calls with which a Kubo of this version announces that it has a block, and finds who has it.
/// `routing/*` came with 0.14 in the place of `dht/*`, and `provide/once` with 0.42 in the place of
/// `routing/provide`, which is to go.
struct RoutingCalls {
  std::string provide, find;
};
RoutingCalls routing_calls(std::string_view version);

/// routing/findprovs: the ids of those who have the block. It tells of everybody who is asked on
/// the way, too.
std::vector<std::string> parse_providers(std::string_view body);
/// The older announcing calls may begin well and tell of an error among their events.
Result<void> check_provided(std::string_view body);

/// "/ip4/127.0.0.1/tcp/<port>" and back; 0 for anything else.
uint16_t loopback_port(std::string_view address);
std::string loopback_address(uint16_t port);

/// Cuts a stream into lines of bounded length.
class LineSplitter {
 public:
  explicit LineSplitter(size_t bytes_max) : bytes_max_(bytes_max) {}
  /// Gives every complete line (without its end, never empty) to `take`, which returns false to
  /// stop early. False when a line is too long; the stream is of no use any more then.
  bool feed(BytesView data, const std::function<bool(std::string_view line)>& take);

 private:
  size_t bytes_max_;
  std::string rest_;
};

}  // namespace ptwop::kubo
