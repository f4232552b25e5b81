// An invitation that can be handed over as one line: whoever has it may become a member, without
// telling anybody who they are beforehand.
//
// Text: "ptwop-ticket:" and the multibase base32 of a strict DAG-CBOR map
//   {"name": text, "once": bool, "role": text, "seed": 32 bytes, "channel": CID bytes,
//    "expires": ms}
// The seed is an Ed25519 key's; the channel's admins know its public half by an `invite` operation
// (control.h). Who has the ticket proves it with that key's signature (kind "ticket") over the
// channel and their own key, which is good for nobody else: the seed itself is never sent.
//
// A claim is what the admins hear of it: a strict DAG-CBOR map
//   {"id": the newcomer's key, "proof": the ticket's signature, "ticket": its key,
//    "signature": the newcomer's own (kind "claim"), over the channel and the ticket's key}
// Where who reads is not to be known it goes in a box of libsodium's (crypto_box_seal) that whoever
// has an epoch's secret opens.
#pragma once
#include <string>
#include <vector>

#include "access/control.h"
#include "access/identity.h"

namespace ptwop::access {

struct Ticket {
  ipld::Cid channel;
  std::string name;  ///< What the channel is called at who invites; a suggestion.
  Role role = Role::none;
  uint64_t expires_ms = 0;
  bool once = false;
  Secret seed;

  PublicKey key() const { return Identity::from_seed(seed)->key(); }
};

inline constexpr std::string_view kTicketPrefix = "ptwop-ticket:";
inline constexpr size_t kTicketTextMax = 512, kTicketSeedBytes = 32;

std::string text_of(const Ticket& ticket);
/// Only the canonical form. Error: invalid_params; it says nothing of what the text was.
Result<Ticket> ticket_from(std::string_view text);

/// A ticket with the addresses of members' Kubo nodes. Its text is the ticket's, followed by '@'
/// and the comma-separated addresses if there are any.
struct Invitation {
  Ticket ticket;
  std::vector<std::string> addresses;
};
inline constexpr size_t kInvitationTextMax = 2048;
/// Leaves out the addresses that do not fit.
std::string invitation_text(const Ticket& ticket, const std::vector<std::string>& addresses);
Result<Invitation> invitation_from(std::string_view text);

/// Appends '@' and those of the addresses that fit into `size_max`, separated by commas.
std::string with_addresses(std::string text, const std::vector<std::string>& addresses,
                           size_t size_max);
/// Returns the addresses that `with_addresses` has appended. Error: invalid_params.
Result<std::vector<std::string>> addresses_in(std::string_view text, size_t size_max);

struct Claim {
  PublicKey newcomer, ticket;
  Signature proof, signature;
};
/// `written`: nothing; or, where the ticket's key is one that was the newcomer's own before, all
/// that it wrote (Roles::written_by), so that only who has all of it takes the old key from them.
Bytes make_claim(const Ticket& ticket, const Identity& newcomer, BytesView written = {});
/// Does not check the signatures.
Result<Claim> read_claim(BytesView bytes);
/// The newcomer has the ticket, and wants to come in.
bool proves(const Claim& claim, const ipld::Cid& channel, BytesView written = {});

/// `epoch_key`: the epoch's public part. Nothing: it is none.
std::optional<Bytes> seal_claim(BytesView claim, BytesView epoch_key);
std::optional<Bytes> open_claim(BytesView sealed, BytesView epoch_key, BytesView epoch_secret);

}  // namespace ptwop::access
