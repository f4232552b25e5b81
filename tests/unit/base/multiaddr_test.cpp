#include "base/multiaddr.h"

#include <doctest/doctest.h>

using namespace ptwop;

TEST_CASE("the addresses worth passing on are few, and the widest come first") {
  const std::vector<std::string> all{"/ip4/127.0.0.1/tcp/4001/p2p/A",
                                     "/ip4/192.168.1.2/udp/4001/quic-v1/p2p/A",
                                     "/ip4/192.168.1.2/tcp/4001/p2p/A",
                                     "/ip4/203.0.113.7/tcp/4001/p2p/R/p2p-circuit/p2p/A",
                                     "/ip4/203.0.113.8/udp/4001/webrtc-direct/certhash/u/p2p/A",
                                     "/ip6/2001:db8::1/tcp/4001/p2p/A"};
  CHECK(best_addresses(all) == std::vector{all[5], all[2], all[1]});
  CHECK(best_addresses({all[0], all[2], all[3]}) == std::vector{all[2], all[3]});
  CHECK(best_addresses({all[0]}) == std::vector{all[0]});
}

TEST_CASE("only IP and DNS addresses that name their peer are accepted") {
  CHECK(split_addresses("/dns4/hub.example.org/tcp/4001/p2p/A,/ip6/::1/tcp/1/p2p/B")->size() == 2);
  for (const char* text : {"", "/ip4/203.0.113.7/tcp/4001", "/ip4/203.0.113.7/tcp/4001/p2p/A,",
                           "/unix/run/socket/p2p/A", "/ip4/203.0.113.7&arg=x/p2p/A", "/p2p/A"}) {
    CAPTURE(text);
    CHECK_FALSE(split_addresses(text).ok());
  }
}

TEST_CASE("container bridges do not push out the LAN address") {
  std::vector<std::string> all{"/ip4/192.168.1.10/tcp/4001/p2p/A"};
  for (int bridge = 17; bridge < 30; ++bridge)
    all.push_back("/ip4/172." + std::to_string(bridge) + ".0.1/tcp/4001/p2p/A");
  CHECK(best_addresses(all).front() == all.front());
  CHECK(best_addresses(all).size() <= kPeerAddressesMax);
}

TEST_CASE("another host keeps the ports, and drops relayed addresses") {
  const std::vector<std::string> own{"/ip4/10.0.0.5/udp/4002/quic-v1/p2p/A",
                                     "/ip4/10.0.0.5/tcp/4001/p2p/A", "/ip6/fd00::5/tcp/4001/p2p/A",
                                     "/ip4/192.0.2.1/tcp/9/p2p/R/p2p-circuit/p2p/A"};
  CHECK(*at_host(own, "hub.example.org") ==
        std::vector<std::string>{"/dns/hub.example.org/tcp/4001/p2p/A",
                                 "/dns/hub.example.org/udp/4002/quic-v1/p2p/A"});
  CHECK(at_host(own, "203.0.113.7")->front() == "/ip4/203.0.113.7/tcp/4001/p2p/A");
  CHECK(at_host(own, "2001:db8::7")->front() == "/ip6/2001:db8::7/tcp/4001/p2p/A");
  for (const char* host : {"", "hub:4001", "https://hub", "203.0.113", "a/tcp/22", "a b", "a..b"})
    CHECK_FALSE(at_host(own, host).ok());
}
