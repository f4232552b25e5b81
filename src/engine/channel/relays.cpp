#include "engine/channel/relays.h"

#include <algorithm>

#include "engine/channel/channel.h"

namespace ptwop::engine {
namespace {

bool lacks_relays(const PeerReleases& releases, const list::PublicKey& id) {
  const auto release = releases.of(id);
  return release && *release < sync::kFirstWithRelays;
}

}  // namespace

Result<void> may_offer_relay(const access::Membership& membership, const PeerReleases& releases,
                             const std::optional<list::PublicKey>& grantee) {
  if (const types::Type* type = types::find_type(membership.manifest().type);
      type && !type->is_crdt())
    return fail(Code::wrong_type,
                "raft and sql channels have no role relay, because a hub votes there, and a voter "
                "that leads can write. Nothing was changed. Give the hub the role send");
  std::vector<access::Member> concerned = membership.members();
  if (grantee) concerned.push_back({*grantee});
  for (const access::Member& member : concerned)
    if (lacks_relays(releases, member.id))
      return fail(Code::outdated,
                  "the member {} runs ptwopd {}, which does not know the role relay, and would not "
                  "sync with such a hub. Nothing was changed. Upgrade that member first",
                  access::did_from(member.id), releases.of(member.id)->text());
  return {};
}

void add_relay_facts(Channel& channel, const World& world, const PeerReleases& releases,
                     ChannelFacts& to) {
  const access::Membership* membership = channel.membership();
  if (!membership) return;
  const list::PublicKey& me = world.me.key();
  for (const access::Member& member : membership->members())
    if (lacks_relays(releases, member.id)) to.before_relays.push_back(access::did_from(member.id));
  for (const auto& [key, peer] : channel.talk().replicator().peers())
    if (peer.is_carrier() && membership->role(key) == access::Role::send &&
        channel.last_write_ms(key) == 0)
      to.idle_senders.push_back(access::did_from(key));
  if (membership->revoked(me))
    for (const access::MemberEvent& event : membership->history())
      if (event.id == me && event.role != access::Role::none)
        to.former_role = access::role_name(event.role);
  to.has_relay_ticket = std::ranges::any_of(membership->invites(), [&](const access::Invite* one) {
    return one->op.role == access::Role::relay && one->op.expires_ms >= world.wall_ms() &&
           !(one->op.once && membership->used(one->op.key));
  });
}

}  // namespace ptwop::engine
