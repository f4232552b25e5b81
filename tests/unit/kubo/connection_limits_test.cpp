#include "kubo/connection_limits.h"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace ptwop::kubo {
namespace {

ConnectionLimits limits_of(std::string_view swarm) {
  return ConnectionLimits::parse(fmt::format(R"({{"Key": "Swarm", "Value": {}}})", swarm));
}

/// Returns the full networks when `count` peers are at `host`, in which {} is the peer's number.
std::string full_with(const ConnectionLimits& limits, size_t count, std::string_view host) {
  std::vector<SwarmPeer> peers(count);
  for (size_t i = 0; i < count; ++i)
    peers[i].address = fmt::format(fmt::runtime(host), i) + "/tcp/4001/p2p/12D3";
  return fmt::to_string(fmt::join(limits.full_networks(peers), " "));
}

TEST_CASE("connection limits: the high water mark has a default, unless nothing is trimmed") {
  CHECK(limits_of(R"({"ConnMgr": {}})").high_water() == 96);
  CHECK(limits_of(R"({"ConnMgr": {"HighWater": 2000}})").high_water() == 2000);
  CHECK_FALSE(limits_of(R"({"ConnMgr": {"Type": "none"}})").high_water());
  CHECK_FALSE(limits_of("[]").high_water());
  CHECK_FALSE(ConnectionLimits::parse("Forbidden").high_water());
}

TEST_CASE("connection limits: 8 connections fill an IPv4 address, 16 an IPv6 /56, and 128 a /48") {
  const ConnectionLimits limits = limits_of("{}");
  CHECK(full_with(limits, 7, "/ip4/203.0.113.7").empty());
  CHECK(full_with(limits, 8, "/ip4/203.0.113.7") == "/ip4/203.0.113.7/ipcidr/32");
  CHECK(full_with(limits, 8, "/ip4/203.0.113.{}").empty());
  CHECK(full_with(limits, 15, "/ip6/2001:db8:0:10{:x}::1").empty());
  CHECK(full_with(limits, 16, "/ip6/2001:db8:0:10{:x}::1") == "/ip6/2001:db8:0:100::/ipcidr/56");
  CHECK(full_with(limits, 127, "/ip6/2001:db8:0:{:x}00::1").empty());
  CHECK(full_with(limits, 128, "/ip6/2001:db8:0:{:x}00::1") == "/ip6/2001:db8::/ipcidr/48");
  CHECK(full_with(limits, 8, "/ip4/127.0.0.1").empty());
  CHECK(full_with(limits, 8, "/ip4/nonsense").empty());
}

TEST_CASE("connection limits: the allowlist and a disabled resource manager lift the limit") {
  const auto is_lifted_by = [](std::string_view entry) {
    const auto limits =
        limits_of(fmt::format(R"({{"ResourceMgr": {{"Allowlist": [{}]}}}})", entry));
    return full_with(limits, 8, "/ip4/203.0.113.7").empty();
  };
  for (const char* entry :
       {R"("/ip4/203.0.113.7")", R"("/ip4/203.0.113.1/ipcidr/24")", R"("/ip4/0.0.0.0/ipcidr/0")"})
    CHECK_MESSAGE(is_lifted_by(entry), entry);
  for (const char* entry : {R"("/ip4/203.0.113.8")", R"("/ip6/::/ipcidr/0")", "7",
                            R"("/ip4/203.0.113.7/ipcidr/33")", R"("/ip4/203.0.113.7/p2p/12D3")"})
    CHECK_MESSAGE(!is_lifted_by(entry), entry);
  CHECK(full_with(limits_of(R"({"ResourceMgr": {"Enabled": false}})"), 8, "/ip4/203.0.113.7")
            .empty());
}

}  // namespace
}  // namespace ptwop::kubo
