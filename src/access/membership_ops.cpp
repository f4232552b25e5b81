// Making the operations that change a membership.
#include "access/membership.h"

#include <algorithm>

#include "base/mutant.h"

namespace ptwop::access {
namespace {

/// The current epoch if its key is here, and otherwise the newest valid one whose key is.
const Epoch* sealing_epoch(const Membership& membership) {
  if (membership.readable()) return membership.current_epoch();
  const Epoch* newest = nullptr;
  for (const auto& [cid, epoch] : membership.epochs())
    if (epoch.counts && !epoch.secret.empty() && (!newest || epoch.place.time > newest->place.time))
      newest = &epoch;
  return newest;
}

// In sight of the readers only, where there is a key that says so.
Bytes sealed(const Membership& membership, const ControlOp& op, Entropy& entropy) {
  const Epoch* epoch = sealing_epoch(membership);
  return epoch ? seal_control(op, epoch->key, epoch->secret, entropy) : encode(op);
}

Result<Bytes> make_epoch_for(const Membership& membership, const std::vector<PublicKey>& readers,
                             Entropy& entropy) {
  const Secret secret = Secret::drawn(kSecretBytes, entropy);
  const Boxes boxes(entropy);
  EpochOp op{boxes.key(), public_part(secret), {}, commitment_of(secret), {}};
  PTWOP_TRY(op.boxes, boxes.make({membership.manifest().cid, op.key}, readers, secret));
  for (const Epoch* head : membership.open_heads())
    op.prev.emplace_back(head->key, seal_prev(head->key, head->secret, secret));
  return encode(op);
}

}  // namespace

Result<Bytes> make_epoch(const Membership& membership, Entropy& entropy,
                         const std::optional<PublicKey>& without) {
  std::vector<PublicKey> readers = membership.readers();
  if (without) std::erase(readers, *without);
  return make_epoch_for(membership, readers, entropy);
}

Result<std::vector<Bytes>> make_succession(const Membership& membership, const PublicKey& next,
                                           list::ClockMap last, Entropy& entropy) {
  std::vector<Bytes> out{encode(SucceedOp{next, std::move(last)})};
  if (membership.open_heads().empty()) return out;
  std::vector<PublicKey> readers = membership.readers();
  readers[0] = next;
  PTWOP_TRY(Bytes epoch, make_epoch_for(membership, readers, entropy));
  out.push_back(std::move(epoch));
  return out;
}

Result<std::vector<Bytes>> make_shares(const Membership& membership,
                                       const std::vector<PublicKey>& readers, Entropy& entropy) {
  std::vector<Bytes> out;
  const Boxes boxes(entropy);
  for (const Epoch* head : membership.open_heads()) {
    PTWOP_TRY(Bytes sealed,
              boxes.make({membership.manifest().cid, head->key}, readers, head->secret));
    out.push_back(encode(ShareOp{boxes.key(), head->key, std::move(sealed)}));
  }
  return out;
}

Bytes make_sums(const Membership& membership, const SumsOp& sums, Entropy& entropy) {
  return sealed(membership, sums, entropy);
}

Bytes make_invite(const Membership& membership, const InviteOp& invite, Entropy& entropy) {
  return sealed(membership, invite, entropy);
}

Result<Bytes> make_name(const Membership& membership, const NameOp& name, Entropy& entropy) {
  if (!membership.current_epoch() || !membership.readable())
    return fail(Code::no_read_key, "the channel's key has not arrived yet: try again");
  return sealed(membership, name, entropy);
}

Bytes make_cancellation(const Membership& membership, const PublicKey& ticket, Entropy& entropy) {
  return sealed(membership, RevokeOp{ticket, {}}, entropy);
}

Result<std::vector<Bytes>> make_grant(const Membership& membership, const PublicKey& id, Role role,
                                      Entropy& entropy, const std::optional<PublicKey>& ticket,
                                      std::vector<list::ListId> adopt) {
  std::vector<Bytes> out;
  const GrantOp grant{id, role, std::move(adopt), ticket};
  const auto heads = membership.open_heads();
  out.push_back(role == Role::read ? sealed(membership, grant, entropy) : encode(grant));
  if (!reads(role) || heads.empty()) return out;
  // Whoever sees a share takes it that all readers of then have the key.
  std::vector<PublicKey> readers = membership.lacking();
  if (std::ranges::count(readers, id) == 0) readers.push_back(id);
  PTWOP_TRY(auto shares, make_shares(membership, readers, entropy));
  out.insert(out.end(), shares.begin(), shares.end());
  return out;
}

Result<std::vector<Bytes>> make_revocation(const Membership& membership, const PublicKey& id,
                                           list::ClockMap last, Entropy& entropy) {
  std::vector<Bytes> out;
  const RevokeOp revoke{id, std::move(last)};
  const Role role = membership.role(id);
  const bool unseen = revoke.last.empty() && !membership.in_sight(id);
  out.push_back(unseen ? sealed(membership, revoke, entropy) : encode(revoke));
  // Who has no key yet leaves it to the others.
  if (membership.open_heads().empty() || !reads(role)) return out;
  PTWOP_TRY(Bytes epoch,
            make_epoch(membership, entropy,
                       PTWOP_MUTANT(key_for_the_revoked) ? std::optional<PublicKey>() : id));
  out.push_back(std::move(epoch));
  return out;
}

}  // namespace ptwop::access
