// Redeems tickets (access/ticket.h). The holder of a ticket requests its role, and an admin's
// daemon grants it. A member that has changed its key requests its role in the same way, using the
// old key as the ticket.
#pragma once
#include <map>

#include "engine/channel/writer.h"

namespace ptwop::engine {

/// True if no admin with a valid clock would still accept the ticket.
bool has_lapsed(const access::Ticket& ticket, const World& world);

class Invitations : ChannelPart {
 public:
  Invitations(ChannelCore& core, Roles& roles, Writer& writer)
      : ChannelPart(core), roles_(roles), writer_(writer) {}
  /// Loads this daemon's saved ticket and previous keys.
  Result<void> load();

  // Requesting a role for this daemon.
  /// Saves a ticket, which is presented while it has not expired. It is kept until this daemon has
  /// its role, because an expired ticket explains why the role is missing.
  void set_ticket(std::optional<access::Ticket> ticket);
  /// Returns the saved ticket, expired or not, if this daemon lacks its role. Otherwise null.
  const access::Ticket* unredeemed_ticket() const;
  void redeem();
  void on_admin_heard();
  /// Transfers this daemon's role to its new key `next`. The store must be opened with that key
  /// from then on. The creator writes the transfer itself; any other member asks an admin for it.
  Result<void> hand_over(const list::PublicKey& next);

  // Granting roles to others.
  void take(const sync::Redeem& redeem, const list::PublicKey& sender);
  /// Grants the requests that are due, if this daemon is an admin.
  void grant();
  /// True if a member has proven that `key` is its new key or alias. Its role moves only once this
  /// replica has carried out the same compactions, which may need that member to confirm the clock.
  bool is_new_key_of_member(const list::PublicKey& key) const;
  /// Returns this daemon's rotation, and those whose claim this admin cannot verify.
  std::vector<PendingRotation> pending_rotations() const;

  uint64_t due_ms() const;
  /// True while this daemon waits for an admin to redeem its ticket, or to move its role.
  bool asks() const;

 private:
  struct Redeemer {
    list::PublicKey ticket;
    uint64_t at_ms = 0;  ///< Monotonic time at which to grant the role.
  };
  /// The role due to a requester that presents a ticket or its previous key.
  struct Offer {
    access::Role role = access::Role::none;
    bool once = false;   ///< The ticket is single-use.
    bool moved = false;  ///< The role moves from the requester's old key, which is revoked.
  };
  void save_kept(const list::PublicKey* next = nullptr);
  std::optional<access::Ticket> own_ticket();
  std::optional<Offer> offered(const list::PublicKey& newcomer, const list::PublicKey& by) const;
  void give(const list::PublicKey& newcomer, const list::PublicKey& ticket, const Offer& offer);

  Roles& roles_;
  Writer& writer_;
  std::optional<access::Ticket> ticket_;  ///< Until it is redeemed.
  /// Pending requests, by the requester's key.
  std::map<list::PublicKey, Redeemer> redeemers_;
  struct NewKey {
    list::PublicKey id;
    list::PublicKey sender;  ///< `id`, or its alias.
  };
  std::map<list::PublicKey, NewKey> new_keys_;  ///< By the old key.
  /// Monotonic time at which to present this daemon's ticket again.
  uint64_t redeem_at_ms_ = 0;
  uint64_t redeem_after_ms_ = 0;  ///< The current backoff between those attempts.
  bool shows_old_key_ = false;
  bool has_logged_expiry_ = false;
};

}  // namespace ptwop::engine
