// Makes sure that other machines can use an invitation, or explains why they cannot.
#pragma once
#include <string>

#include "rpc/backend.h"

namespace ptwop::rpc {

/// Replaces Kubo's addresses in the invitation with this machine's, if Kubo has reported only
/// loopback but listens on all interfaces. go-libp2p caches the interfaces for a minute, so it
/// reports a network that has just come up late.
std::string with_machine_addresses(const std::string& invitation, const KuboSnapshot& kubo);

/// Returns why a newcomer may fail to reach this daemon with the invitation, or an empty string.
std::string invitation_warning(const std::string& invitation, const KuboSnapshot& kubo);

}  // namespace ptwop::rpc
