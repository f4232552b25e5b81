// The role `relay`: when it may be given, and what the health rules need to know of it.
#pragma once
#include "access/membership.h"
#include "engine/common/channel_results.h"
#include "engine/talk/peer_releases.h"

namespace ptwop::engine {

class Channel;

/// True for the roles that a hub can have, which give no key.
constexpr bool is_keyless(access::Role role) {
  return role == access::Role::relay || role == access::Role::send;
}

/// Checks that the role `relay` may be offered in the channel now, to `grantee` if that is known.
/// Errors: wrong_type in a Raft channel, and outdated if a member or the grantee is known to run a
/// release that lacks the role.
Result<void> may_offer_relay(const access::Membership& membership, const PeerReleases& releases,
                             const std::optional<list::PublicKey>& grantee = {});

/// Sets the facts on hubs and relays.
void add_relay_facts(Channel& channel, const World& world, const PeerReleases& releases,
                     ChannelFacts& to);

}  // namespace ptwop::engine
