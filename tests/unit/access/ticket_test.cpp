#include "access/ticket.h"

#include <doctest/doctest.h>

#include "access/identity.h"
#include "support/chance.h"

using namespace ptwop;
using access::Ticket;

namespace {

Ticket ticket() {
  test::Chance chance;
  return {ipld::Cid::of("channel"), "notes", access::Role::write,
          1'800'000'000'000,        true,    access::Secret::drawn(32, chance)};
}

}  // namespace

TEST_CASE("a ticket comes back from its text, and from no other") {
  const Ticket t = ticket();
  const std::string text = access::text_of(t);
  CHECK(text.size() <= access::kTicketTextMax);
  const auto back = access::ticket_from(text);
  REQUIRE(back.ok());
  CHECK(back->channel == t.channel);
  CHECK(back->name == "notes");
  CHECK(back->role == access::Role::write);
  CHECK(back->expires_ms == t.expires_ms);
  CHECK(back->once);
  CHECK(back->seed == t.seed);
  CHECK(back->key() == t.key());
  for (size_t i = 0; i < text.size(); ++i) {
    CHECK_FALSE(access::ticket_from(text.substr(0, i)).ok());
    std::string bent = text;
    bent[i] = bent[i] == 'a' ? 'A' : 'a' == bent[i] ? 'b' : '!';
    CHECK_FALSE(access::ticket_from(bent).ok());
  }
  CHECK_FALSE(access::ticket_from(text + "a").ok());
  CHECK_FALSE(access::ticket_from(std::string(access::kTicketPrefix) + std::string(600, 'b')).ok());
}

TEST_CASE("a proof is one newcomer's, of one ticket, for one channel") {
  const Ticket t = ticket();
  const auto newcomer = std::move(*access::Identity::from_seed(Bytes(32, 'n')));
  const auto other = std::move(*access::Identity::from_seed(Bytes(32, 'o')));
  const access::Claim claim = *access::read_claim(access::make_claim(t, newcomer));
  const access::Claim others = *access::read_claim(access::make_claim(t, other));
  CHECK(access::proves(claim, t.channel));
  CHECK_FALSE(access::proves(claim, ipld::Cid::of("elsewhere")));
  access::Claim bent = claim;
  bent.ticket = other.key();
  CHECK_FALSE(access::proves(bent, t.channel));
  bent = claim;
  bent.proof = others.proof;
  CHECK_FALSE(access::proves(bent, t.channel));
  // Of who has another key now: only where all that the old one wrote is the same.
  const access::Claim moved = *access::read_claim(access::make_claim(t, newcomer, "written"));
  CHECK(access::proves(moved, t.channel, "written"));
  CHECK_FALSE(access::proves(moved, t.channel, "writte"));
  CHECK_FALSE(access::proves(moved, t.channel));
}

TEST_CASE("a claim is in sight of who has the epoch's secret, and nobody claims for another") {
  test::Chance chance;
  const Ticket t = ticket();
  const auto newcomer = std::move(*access::Identity::from_seed(Bytes(32, 'n')));
  const Bytes secret = chance.bytes(32), key = access::public_part(secret);
  const Bytes text = access::make_claim(t, newcomer);
  const auto sealed = access::seal_claim(text, key);
  REQUIRE(sealed);
  CHECK(sealed->find(newcomer.key().view()) == Bytes::npos);
  CHECK(sealed->find(t.key().view()) == Bytes::npos);
  CHECK(*sealed != *access::seal_claim(text, key));
  CHECK(access::open_claim(*sealed, key, secret) == text);
  const Bytes other = chance.bytes(32);
  CHECK_FALSE(access::open_claim(*sealed, access::public_part(other), other));
  for (size_t size = 0; size < sealed->size(); ++size)
    CHECK_FALSE(access::open_claim(sealed->substr(0, size), key, secret));
  CHECK_FALSE(access::seal_claim(text, Bytes(32, '\0')));
  CHECK_FALSE(access::seal_claim(text, key.substr(1)));

  const auto claim = access::read_claim(text);
  REQUIRE(claim.ok());
  CHECK(claim->newcomer == newcomer.key());
  CHECK(claim->ticket == t.key());
  CHECK(access::proves(*claim, t.channel));
  CHECK_FALSE(access::proves(*claim, ipld::Cid::of("elsewhere")));
  // Who has the ticket cannot let in somebody who did not ask.
  const auto other_one = std::move(*access::Identity::from_seed(Bytes(32, 'o')));
  access::Claim forged = *access::read_claim(access::make_claim(t, other_one));
  forged.signature = claim->signature;
  CHECK_FALSE(access::proves(forged, t.channel));
  for (size_t size = 0; size < text.size(); ++size)
    CHECK_FALSE(access::read_claim(text.substr(0, size)).ok());
  CHECK_FALSE(access::read_claim(text + '\0').ok());
}

TEST_CASE("an invitation is a ticket with addresses, which a plain ticket may not have") {
  const Ticket ticket = ::ticket();
  const std::vector<std::string> addresses{"/ip4/203.0.113.7/tcp/4001/p2p/A",
                                           "/ip6/::1/tcp/1/p2p/B"};
  const std::string text = access::invitation_text(ticket, addresses);
  CHECK(access::invitation_from(text)->addresses == addresses);
  CHECK(access::text_of(access::invitation_from(text)->ticket) == access::text_of(ticket));
  CHECK(access::invitation_text(ticket, {}) == access::text_of(ticket));
  CHECK_FALSE(access::ticket_from(text).ok());
  CHECK_FALSE(access::invitation_from(text.substr(0, text.size() - 6)).ok());
  CHECK(access::invitation_text(ticket, std::vector(100, addresses[0])).size() <=
        access::kInvitationTextMax);
}
