// One invitation for one machine and several channels, and the word with which that machine tells
// the inviter where it can be reached.
//
// The invitation holds a single-use ticket (ticket.h) for each channel. They share their key, so
// one ID stands for the machine in all channels until it has joined. A claim names its channel, and
// is therefore useless in the others.
//
// Text: "ptwop-invitation:" and the multibase base32 of a strict DAG-CBOR map, then the addresses
// as after a ticket. "check" begins the SHA-256 of the same text with zeros in its place. Without
// it, a copying error could make the machine join a channel that does not exist.
//   {"seed": 32 bytes, "check": 4 bytes, "expires": ms, "version": 1,
//    "channels": [[CID bytes, name, role, whether the machine stores the data of others]…]}
#pragma once
#include "access/ticket.h"

namespace ptwop::access {

inline constexpr std::string_view kMachineInvitationPrefix = "ptwop-invitation:";
inline constexpr size_t kInvitedChannelsMax = 16, kMachineInvitationTextMax = 6144;

struct MachineInvitation {
  struct Part {
    Ticket ticket;
    bool carries = true;  ///< False makes the machine a sensor (engine/sensor/README.md).
  };
  std::vector<Part> parts;  ///< At least one. Their tickets have the same seed and expiry.
  std::vector<std::string> addresses = {};

  PublicKey key() const { return parts.front().ticket.key(); }
};

/// Leaves out the addresses that do not fit.
std::string text_of(const MachineInvitation& invitation);
/// True if `text` begins like such an invitation.
bool is_machine_invitation(std::string_view text);
/// Ignores white space, such as the line breaks of an email. Error: invalid_params, which does not
/// quote the text.
Result<MachineInvitation> machine_invitation_from(std::string_view text);

/// Where the machine that has an invitation listens. It holds no secret.
/// Text: "ptwop-at:", the did:key of the invitation, and the addresses as after a ticket.
struct ReachableAt {
  PublicKey invitation;
  std::vector<std::string> addresses;  ///< At least one.
};
std::string text_of(const ReachableAt& reachable);
/// Error: invalid_params.
Result<ReachableAt> reachable_at_from(std::string_view text);

}  // namespace ptwop::access
