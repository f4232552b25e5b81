// What the methods that invite and join share.
#pragma once
#include <string>
#include <vector>

#include "rpc/methods/channels.h"

namespace ptwop::rpc {

// Each of these fails with invalid_params.
Result<void> check_role(std::string_view role);
Result<void> check_ticket_ttl(int64_t ttl_ms);
Result<void> check_member_name(std::string_view name);

/// Replaces Kubo's own addresses among `addresses` with this machine's, if Kubo has reported only
/// loopback but listens on all interfaces. go-libp2p caches the interfaces for a minute, so it
/// reports a network that has just come up late.
std::vector<std::string> with_machine_addresses(const std::vector<std::string>& addresses,
                                                const KuboSnapshot& kubo);

/// Returns why a newcomer may fail to reach this daemon with an invitation that has these
/// addresses, or an empty string.
std::string invitation_warning(const std::vector<std::string>& addresses, const KuboSnapshot& kubo);

/// Returns a warning if the channel's ticket has expired and its role is missing, or an empty
/// string. Call it on the engine's thread.
std::string expiry_warning(engine::Engine& engine, const engine::ChannelView& channel,
                           uint64_t now_ms);

/// channel.join for an invitation from member.invite.
Result<void> join_as_machine(const ChannelJoinParams& params, Request& request);

}  // namespace ptwop::rpc
