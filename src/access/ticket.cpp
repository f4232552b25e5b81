#include "access/ticket.h"

#include <sodium.h>

#include <ranges>
#include <utility>

#include "base/multiaddr.h"
#include "ipld/dag_cbor.h"
#include "ipld/multibase.h"

namespace ptwop::access {
namespace {

constexpr std::string_view kKind = "ticket", kClaimKind = "claim";

Bytes statement(const ipld::Cid& channel, const PublicKey& about, BytesView written = {}) {
  return (Bytes(channel.bytes()) += about.view()) += written;
}

}  // namespace

std::string text_of(const Ticket& ticket) {
  ipld::CborWriter w;
  w.map(8).key("kind").text(kKind).key("name").text(ticket.name);
  w.key("once").boolean(ticket.once).key("role").text(role_name(ticket.role));
  w.key("seed").bytes(ticket.seed).key("channel").bytes(ticket.channel.bytes());
  w.key("expires").unsigned_integer(ticket.expires_ms).key("version").unsigned_integer(1);
  return std::string(kTicketPrefix) + "b" + ipld::to_base32(w.out());
}

Result<Ticket> ticket_from(std::string_view text) {
  const auto refused =
      fail(Code::invalid_params, "invalid ticket: check that it was copied completely");
  if (!text.starts_with(kTicketPrefix) || text.size() > kTicketTextMax) return refused;
  const auto bytes = ipld::from_multibase(text.substr(kTicketPrefix.size()));
  if (!bytes) return refused;
  Ticket ticket;
  ipld::CborReader r(*bytes);
  r.map(8);
  if (r.expect_key("kind").text() != kKind) r.fail();
  ticket.name = std::string(r.expect_key("name").text());
  ticket.once = r.expect_key("once").boolean();
  const auto role = role_from(r.expect_key("role").text());
  ticket.seed = Secret::copy_of(r.expect_key("seed").bytes(kTicketSeedBytes));
  ticket.channel = list::read_cid(r.expect_key("channel"));
  ticket.expires_ms = r.expect_key("expires").unsigned_integer();
  if (r.expect_key("version").unsigned_integer() != 1) r.fail();
  if (!r.finish("ticket") || !role) return refused;
  ticket.role = *role;
  if (text_of(ticket) != text) return refused;
  return ticket;
}

std::string with_addresses(std::string text, const std::vector<std::string>& addresses,
                           size_t size_max) {
  char separator = '@';
  for (const std::string& address : addresses | std::views::take(kListedAddressesMax))
    if (text.size() + 1 + address.size() <= size_max)
      text += std::exchange(separator, ',') + address;
  return text;
}

Result<std::vector<std::string>> addresses_in(std::string_view text, size_t size_max) {
  const size_t at = text.find('@');
  if (at == std::string_view::npos) return std::vector<std::string>();
  auto addresses = split_addresses(text.substr(at + 1));
  if (!addresses || text.size() > size_max)
    return fail(Code::invalid_params,
                "invalid addresses after the @: check that the text was copied completely");
  return addresses;
}

std::string invitation_text(const Ticket& ticket, const std::vector<std::string>& addresses) {
  return with_addresses(text_of(ticket), addresses, kInvitationTextMax);
}

Result<Invitation> invitation_from(std::string_view text) {
  PTWOP_TRY(Ticket ticket, ticket_from(text.substr(0, text.find('@'))));
  PTWOP_TRY(auto addresses, addresses_in(text, kInvitationTextMax));
  return Invitation{std::move(ticket), std::move(addresses)};
}

Bytes make_claim(const Ticket& ticket, const Identity& newcomer, BytesView written) {
  const Identity shown = std::move(*Identity::from_seed(ticket.seed));
  const Bytes proof = statement(ticket.channel, newcomer.key(), written);
  ipld::CborWriter w;
  w.map(4).key("id").bytes(newcomer.key().view());
  w.key("proof").bytes(shown.sign(kKind, proof).view()).key("ticket").bytes(shown.key().view());
  w.key("signature");
  w.bytes(newcomer.sign(kClaimKind, statement(ticket.channel, shown.key())).view());
  return w.take();
}

Result<Claim> read_claim(BytesView bytes) {
  ipld::CborReader r(bytes);
  Claim claim;
  r.map(4);
  claim.newcomer = list::read_octets<PublicKey>(r.expect_key("id"));
  claim.proof = list::read_octets<Signature>(r.expect_key("proof"));
  claim.ticket = list::read_octets<PublicKey>(r.expect_key("ticket"));
  claim.signature = list::read_octets<Signature>(r.expect_key("signature"));
  PTWOP_CHECK(r.finish("claim"));
  return claim;
}

bool proves(const Claim& claim, const ipld::Cid& channel, BytesView written) {
  return verify(claim.ticket, kKind, statement(channel, claim.newcomer, written), claim.proof) &&
         verify(claim.newcomer, kClaimKind, statement(channel, claim.ticket), claim.signature);
}

std::optional<Bytes> seal_claim(BytesView claim, BytesView epoch_key) {
  Bytes out(crypto_box_SEALBYTES + claim.size(), '\0');
  if (epoch_key.size() != crypto_box_PUBLICKEYBYTES ||
      crypto_box_seal(u8(out), u8(claim), claim.size(), u8(epoch_key)) != 0)
    return std::nullopt;
  return out;
}

std::optional<Bytes> open_claim(BytesView sealed, BytesView epoch_key, BytesView epoch_secret) {
  if (sealed.size() < crypto_box_SEALBYTES) return std::nullopt;
  Bytes out(sealed.size() - crypto_box_SEALBYTES, '\0');
  if (crypto_box_seal_open(u8(out), u8(sealed), sealed.size(), u8(epoch_key), u8(epoch_secret)) !=
      0)
    return std::nullopt;
  return out;
}

}  // namespace ptwop::access
