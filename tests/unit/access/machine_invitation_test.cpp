#include "access/machine_invitation.h"

#include <doctest/doctest.h>

using namespace ptwop;

namespace {

const std::string kHubAddress = "/ip4/203.0.113.7/tcp/4001/p2p/" + std::string(52, 'A');

access::MachineInvitation invitation_to(size_t channels) {
  access::MachineInvitation invitation;
  const auto seed = access::Secret::copy_of(Bytes(32, 's'));
  for (size_t i = 0; i < channels; ++i) {
    const bool is_sensor = i % 2 == 0;
    invitation.parts.push_back(
        {{ipld::Cid::of(std::to_string(i)), std::string(64, 'n'),
          is_sensor ? access::Role::send : access::Role::relay, 1'800'000'000'000, true, seed},
         !is_sensor});
  }
  return invitation;
}

}  // namespace

TEST_CASE("the largest invitation keeps its tickets and addresses") {
  access::MachineInvitation made = invitation_to(access::kInvitedChannelsMax);
  made.addresses.assign(16, kHubAddress);
  const auto read = access::machine_invitation_from(access::text_of(made));
  REQUIRE(read.ok());
  CHECK(read->addresses == made.addresses);
  REQUIRE(read->parts.size() == made.parts.size());
  for (size_t i = 0; i < made.parts.size(); ++i) {
    CHECK(access::text_of(read->parts[i].ticket) == access::text_of(made.parts[i].ticket));
    CHECK(read->parts[i].carries == made.parts[i].carries);
  }
  made.addresses.assign(100, kHubAddress);
  CHECK(access::machine_invitation_from(access::text_of(made))->addresses.size() == 16);
}

TEST_CASE("an invitation that is cut short, mistyped or contradicts itself is refused") {
  access::MachineInvitation made = invitation_to(2);
  made.addresses = {kHubAddress};
  const std::string text = access::text_of(made);
  for (size_t at = 0; at < text.size(); ++at) {
    CHECK_FALSE(access::machine_invitation_from(text.substr(0, at)).ok());
    std::string mistyped = text;
    mistyped[at] = text[at] == 'a' ? 'b' : 'a';
    CHECK_FALSE(access::machine_invitation_from(mistyped).ok());
  }
  CHECK(access::machine_invitation_from(" " + text.substr(0, 72) + "\r\n" + text.substr(72)).ok());
  CHECK_FALSE(access::machine_invitation_from(text + "a").ok());
  CHECK_FALSE(access::machine_invitation_from(text + "@/ip4/203.0.113.7").ok());
  SUBCASE("a relay that stores nothing") { made.parts[1].carries = false; }
  SUBCASE("one channel twice") { made.parts[1].ticket.channel = made.parts[0].ticket.channel; }
  CHECK_FALSE(access::machine_invitation_from(access::text_of(made)).ok());
}

TEST_CASE("reachable_at names the invitation, and needs an address") {
  const access::PublicKey key = invitation_to(1).key();
  const auto read = access::reachable_at_from(text_of(access::ReachableAt{key, {kHubAddress}}));
  REQUIRE(read.ok());
  CHECK(read->invitation == key);
  CHECK(read->addresses == std::vector{kHubAddress});
  CHECK_FALSE(access::reachable_at_from(text_of(access::ReachableAt{key, {}})).ok());
  CHECK_FALSE(access::reachable_at_from("ptwop-at:@" + kHubAddress).ok());
  CHECK_FALSE(access::reachable_at_from(kHubAddress).ok());
  const std::string text = text_of(access::ReachableAt{key, {kHubAddress, kHubAddress}});
  CHECK_FALSE(access::reachable_at_from(text.substr(0, text.size() - 1)).ok());
}
