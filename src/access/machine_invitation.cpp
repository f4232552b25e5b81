#include "access/machine_invitation.h"

#include <cassert>
#include <set>

#include "ipld/dag_cbor.h"
#include "ipld/multibase.h"

namespace ptwop::access {
namespace {

constexpr std::string_view kReachablePrefix = "ptwop-at:";

std::string text_without_addresses(const MachineInvitation& invitation) {
  assert(!invitation.parts.empty() && invitation.parts.size() <= kInvitedChannelsMax);
  const Ticket& first = invitation.parts.front().ticket;
  ipld::CborWriter w;
  w.map(4).key("seed").bytes(first.seed).key("expires").unsigned_integer(first.expires_ms);
  w.key("version").unsigned_integer(1).key("channels").array(invitation.parts.size());
  for (const auto& [ticket, carries] : invitation.parts) {
    assert(ticket.once && BytesView(ticket.seed) == BytesView(first.seed));
    w.array(4).bytes(ticket.channel.bytes()).text(ticket.name).text(role_name(ticket.role));
    w.boolean(carries);
  }
  return std::string(kMachineInvitationPrefix) + "b" + ipld::to_base32(w.out());
}

std::optional<MachineInvitation> read_parts(BytesView bytes) {
  ipld::CborReader r(bytes);
  r.map(4);
  Ticket ticket;
  ticket.once = true;
  ticket.seed = Secret::copy_of(r.expect_key("seed").bytes(kTicketSeedBytes));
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
  return with_addresses(text_without_addresses(invitation), invitation.addresses,
                        kMachineInvitationTextMax);
}

Result<MachineInvitation> machine_invitation_from(std::string_view text) {
  const auto refused =
      fail(Code::invalid_params, "invalid invitation: check that it was copied completely");
  if (!text.starts_with(kMachineInvitationPrefix) || text.size() > kMachineInvitationTextMax)
    return refused;
  const std::string_view head = text.substr(0, text.find('@'));
  const auto bytes = ipld::from_multibase(head.substr(kMachineInvitationPrefix.size()));
  auto invitation = bytes ? read_parts(*bytes) : std::nullopt;
  if (!invitation || text_without_addresses(*invitation) != head) return refused;
  PTWOP_TRY(invitation->addresses, addresses_in(text, kMachineInvitationTextMax));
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
  return ReachableAt{*key, std::move(*addresses)};
}

}  // namespace ptwop::access
