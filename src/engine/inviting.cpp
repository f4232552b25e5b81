// The requests with which an admin invites and names members.
#include <fmt/format.h>

#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

access::Ticket ticket_for(const Channel& channel, access::Role role, uint64_t expires_ms, bool once,
                          const access::Secret& seed) {
  return {channel.cid(), channel.record().name, role, expires_ms, once, seed};
}

Error in_channel(const std::string& channel, const Error& error) {
  return fail(error.code, "No invitation was created, because of the channel \"{}\": {}", channel,
              error.message);
}

}  // namespace

void Engine::invite(const std::string& name, const std::string& role_text, uint64_t ttl_ms,
                    bool once, Done<Invited> done) {
  if (impl_->queues(&Engine::invite, name, role_text, ttl_ms, once, done)) return;
  Impl& e = *impl_;
  const auto channel = e.governed(name);
  if (!channel) return e.refuse(done, channel.error());
  const auto role = e.role_to_offer(**channel, role_text);
  if (!role) return e.refuse(done, role.error());
  const access::Ticket ticket =
      ticket_for(**channel, *role, e.world.wall_ms() + ttl_ms, once,
                 access::Secret::drawn(access::kTicketSeedBytes, e.world.ports.entropy));
  const Invited made{access::text_of(ticket), (*channel)->contacts().for_invitation(),
                     access::did_from(ticket.key()), ""};
  open_ticket(name, ticket, "", [made, done](Result<std::string> at) {
    done(at ? Result<Invited>({made.ticket, made.addresses, made.id, *at}) : at.error());
  });
}

Result<access::MachineInvitation> Engine::draft_invitation(const std::vector<ChannelRole>& roles,
                                                           uint64_t ttl_ms) {
  assert(!roles.empty() && roles.size() <= access::kInvitedChannelsMax);
  Impl& e = *impl_;
  const auto seed = access::Secret::drawn(access::kTicketSeedBytes, e.world.ports.entropy);
  const uint64_t expires_ms = e.world.wall_ms() + ttl_ms;
  const bool is_for_hub = std::ranges::count(roles, "relay", &ChannelRole::role) > 0;
  access::MachineInvitation invitation;
  std::set<const Channel*> channels;
  for (const auto& [name, role_text] : roles) {
    const auto channel = e.governed(name);
    if (!channel) return in_channel(name, channel.error());
    const auto role = e.role_to_offer(**channel, role_text);
    if (!role) return in_channel(name, role.error());
    if (!channels.insert(*channel).second)
      return in_channel(name, fail(Code::invalid_params, "it is named twice: give it one role"));
    if (!(*channel)->membership()->readable())
      return in_channel(name, fail(Code::no_read_key, "its key has not arrived yet: try again"));
    // A hub has the role send where it votes, and a voter needs all the data.
    const bool carries = *role != access::Role::send || (is_for_hub && as_raft(*channel));
    invitation.parts.push_back({ticket_for(**channel, *role, expires_ms, true, seed), carries});
    for (std::string& address : (*channel)->contacts().for_invitation())
      if (std::ranges::count(invitation.addresses, address) == 0)
        invitation.addresses.push_back(std::move(address));
  }
  return invitation;
}

void Engine::open_ticket(const std::string& channel_name, const access::Ticket& ticket,
                         const std::string& name, Done<std::string> done) {
  if (impl_->queues(&Engine::open_ticket, channel_name, ticket, name, done)) return;
  Impl& e = *impl_;
  const auto channel = e.governed(channel_name);
  if (!channel) return e.refuse(done, channel.error());
  assert((*channel)->cid() == ticket.channel);
  const access::Membership& membership = *(*channel)->membership();
  const access::InviteOp op{ticket.key(), ticket.once, ticket.role, ticket.expires_ms};
  // The name comes first, so that no replica has the ticket without it.
  if (!name.empty() && !membership.manifest().is_public) {
    const auto naming = access::make_name(membership, {op.key, name}, e.world.ports.entropy);
    if (!naming) return e.refuse(done, naming.error());
    e.touch(**channel).govern({*naming});
  }
  e.govern(**channel, std::vector{access::make_invite(membership, op, e.world.ports.entropy)},
           std::move(done));
}

void Engine::name_member(const std::string& channel_name, const list::PublicKey& id,
                         const std::string& name, Done<std::string> done) {
  if (impl_->queues(&Engine::name_member, channel_name, id, name, done)) return;
  Impl& e = *impl_;
  const auto channel = e.governed(channel_name);
  if (!channel) return e.refuse(done, channel.error());
  const auto op = access::make_name(*(*channel)->membership(), {id, name}, e.world.ports.entropy);
  if (!op) return e.refuse(done, op.error());
  e.govern(**channel, std::vector{*op}, std::move(done));
}

std::vector<std::string> Engine::own_addresses() const {
  const World& world = impl_->world;
  return world.ports.connections ? world.own_contact.addresses : std::vector<std::string>();
}

}  // namespace ptwop::engine
