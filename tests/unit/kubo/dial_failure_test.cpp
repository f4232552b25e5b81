#include "kubo/dial_failure.h"

#include <doctest/doctest.h>

TEST_CASE("a hub's private address does not explain why its public one fails") {
  using Cause = ptwop::engine::DialFailure::Cause;
  const std::string inside = "/ip4/10.0.0.5/tcp/4001/p2p/A";
  const std::string error =
      "all dials failed?  * [/ip4/10.0.0.5/tcp/4001] gater disallows connection to peer?  * "
      "[/ip4/203.0.113.7/tcp/4001] ";
  CHECK(ptwop::kubo::read_dial_failure(error, {inside})->cause == Cause::filtered);
  for (const char* outside :
       {"/ip4/203.0.113.7/tcp/4001/p2p/A", "/dns4/hub.example.org/tcp/4001/p2p/A"}) {
    const auto read = [&](const char* result) {
      return ptwop::kubo::read_dial_failure(error + result, {outside, inside});
    };
    CHECK(read("i/o timeout")->cause == Cause::unreachable);
    CHECK(read("expected A, but remote key matches B")->other_peer == "B");
    CHECK(read("expected A, but remote key matches B;reboot")->other_peer.empty());
  }
}

TEST_CASE("a connection that the other Kubo turns away is told from a failed handshake") {
  using Cause = ptwop::engine::DialFailure::Cause;
  const auto cause = [](const std::string& location, const std::string& result) {
    const std::string error = "all dials failed?  * [" + location + "] " + result;
    return ptwop::kubo::read_dial_failure(error, {location + "/p2p/A"})->cause;
  };
  const std::string tcp = "/ip4/203.0.113.7/tcp/4001";
  const std::string handshake = "failed to negotiate security protocol: ";
  for (const char* result : {"EOF", "read: connection reset by peer", "write: broken pipe"})
    CHECK(cause(tcp, handshake + result) == Cause::closed);
  CHECK(cause(tcp, handshake + "incoming message was too large") == Cause::handshake);
  CHECK(cause(tcp, "connect: connection refused") == Cause::unreachable);
  CHECK(cause(tcp + "/ws", "unexpected EOF") == Cause::unreachable);
  CHECK(cause("/ip4/203.0.113.7/udp/4001/quic-v1", "CONNECTION_REFUSED (remote)") ==
        Cause::refused);
}

TEST_CASE("a dial that our own Kubo held back explains nothing") {
  const std::string error =
      "all dials failed?  * [/ip4/10.0.0.5/tcp/4001] i/o timeout?  * "
      "[/ip4/203.0.113.7/udp/4001/quic-v1] rate limit exceeded?  * "
      "[/ip4/203.0.113.7/tcp/4001] rate limit exceeded";
  for (const char* hub : {"/ip4/203.0.113.7/tcp/4001/p2p/A", "/dns4/hub.example/tcp/4001/p2p/A"})
    CHECK_FALSE(ptwop::kubo::read_dial_failure(error, {hub, "/ip4/10.0.0.5/tcp/4001/p2p/A"}));
}
