#include "access/machine_invitation.h"

#include <algorithm>
#include <cassert>
#include <set>

#include "base/multiaddr.h"
#include "ipld/dag_cbor.h"
#include "ipld/multibase.h"

namespace ptwop::access {
namespace {

constexpr std::string_view kReachablePrefix = "ptwop-at:", kWhiteSpace = " \t\r\n";
constexpr size_t kCheckBytes = 4;

std::string text_with_check(const MachineInvitation& invitation, BytesView check) {
  assert(!invitation.parts.empty() && invitation.parts.size() <= kInvitedChannelsMax);
  const Ticket& first = invitation.parts.front().ticket;
  ipld::CborWriter w;
  w.map(5).key("seed").bytes(first.seed).key("check").bytes(check);
  w.key("expires").unsigned_integer(first.expires_ms);
  w.key("version").unsigned_integer(1).key("channels").array(invitation.parts.size());
  for (const auto& [ticket, carries] : invitation.parts) {
    assert(ticket.once && BytesView(ticket.seed) == BytesView(first.seed));
    w.array(4).bytes(ticket.channel.bytes()).text(ticket.name).text(role_name(ticket.role));
    w.boolean(carries);
  }
  return with_addresses(std::string(kMachineInvitationPrefix) + "b" + ipld::to_base32(w.out()),
                        invitation.addresses, kMachineInvitationTextMax);
}

std::optional<MachineInvitation> read_parts(BytesView bytes) {
  ipld::CborReader r(bytes);
  r.map(5);
  Ticket ticket;
  ticket.once = true;
  ticket.seed = Secret::copy_of(r.expect_key("seed").bytes(kTicketSeedBytes));
  r.expect_key("check").bytes(kCheckBytes);
  ticket.expires_ms = r.expect_key("expires").unsigned_integer();
  if (r.expect_key("version").unsigned_integer() != 1) r.fail();
  MachineInvitation invitation;
  std::set<ipld::Cid> channels;
  for (size_t left = r.expect_key("channels").array_up_to(kInvitedChannelsMax); r.ok() && left > 0;
       --left) {
    r.array(4);
    ticket.channel = list::read_cid(r);
    ticket.name = std::string(r.text());
    ticket.role = role_from(r.text()).value_or(Role::none);
    const bool carries = r.boolean();
    if (ticket.role == Role::none || (!carries && ticket.role != Role::send) ||
        !channels.insert(ticket.channel).second)
      r.fail();
    invitation.parts.push_back({ticket, carries});
  }
  if (!r.finish("invitation") || invitation.parts.empty()) return std::nullopt;
  return invitation;
}

}  // namespace

std::string text_of(const MachineInvitation& invitation) {
  const Bytes hash = ipld::sha256(text_with_check(invitation, Bytes(kCheckBytes, '\0')));
  return text_with_check(invitation, hash.substr(0, kCheckBytes));
}

bool is_machine_invitation(std::string_view text) {
  const size_t start = std::min(text.find_first_not_of(kWhiteSpace), text.size());
  return text.substr(start).starts_with(kMachineInvitationPrefix);
}

Result<MachineInvitation> machine_invitation_from(std::string_view given) {
  const auto refused = fail(Code::invalid_params,
                            "the invitation is incomplete or has a wrong character, so nothing was "
                            "joined: copy it again");
  if (!is_machine_invitation(given) || given.size() > kMachineInvitationTextMax) return refused;
  std::string text(given);
  std::erase_if(text, [](char c) { return kWhiteSpace.find(c) != std::string_view::npos; });
  const std::string_view head = std::string_view(text).substr(0, text.find('@'));
  const auto bytes = ipld::from_multibase(head.substr(kMachineInvitationPrefix.size()));
  auto invitation = bytes ? read_parts(*bytes) : std::nullopt;
  auto addresses = addresses_in(text, kMachineInvitationTextMax);
  if (!invitation || !addresses) return refused;
  invitation->addresses = std::move(*addresses);
  if (text_of(*invitation) != text) return refused;
  return std::move(*invitation);
}

std::string text_of(const ReachableAt& reachable) {
  return with_addresses(std::string(kReachablePrefix) + did_from(reachable.invitation),
                        reachable.addresses, kInvitationTextMax);
}

Result<ReachableAt> reachable_at_from(std::string_view text) {
  const auto refused = fail(Code::invalid_params,
                            "this is not the reachable_at that channel join has printed on the "
                            "other machine: check that it was copied completely");
  if (!text.starts_with(kReachablePrefix)) return refused;
  const auto key = key_from_did(text.substr(0, text.find('@')).substr(kReachablePrefix.size()));
  auto addresses = addresses_in(text, kInvitationTextMax);
  if (!key || !addresses || addresses->empty()) return refused;
  // An address that is cut short names another peer.
  const auto count = std::ranges::count(*addresses, peer_of(addresses->front()), peer_of);
  if (count != std::ssize(*addresses)) return refused;
  return ReachableAt{*key, std::move(*addresses)};
}

}  // namespace ptwop::access
