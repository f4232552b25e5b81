#include "engine/channel/invitations.h"

#include <algorithm>

#include "base/limits.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/channel/relays.h"

namespace ptwop::engine {
namespace {

constexpr size_t kRedeemersMax = 64;
constexpr size_t kFormerMax = 8;     // keys that were ours
constexpr uint64_t kRankMs = 2'000;  // an admin lets each one who is senior go first
constexpr uint64_t kRedeemMs = 2'000, kRedeemMsMax = 300'000;
constexpr uint64_t kPeerHeardMs = 30'000;

bool has(const access::Membership& membership, const list::PublicKey& id, access::Role role) {
  const access::Role now = membership.role(id);
  // A grant of `read` is sealed, so it does not make a hub known to the members without a key.
  if (role == access::Role::relay && now == access::Role::read)
    return membership.find_grant(id, role);
  return access::both(now, role) == now;
}

}  // namespace

bool has_lapsed(const access::Ticket& ticket, const World& world) {
  return world.trusted_ms() > ticket.expires_ms + limits::kFutureMs;
}

Result<void> Invitations::load() {
  ticket_.reset();
  std::vector<access::Identity> previous;
  for (const KeptKey& kept : record_.kept) {
    // A key that does not open is sealed to this daemon's next or previous identity.
    const auto seed = world_.me.open(kept.sealed);
    if (!seed) continue;
    PTWOP_TRY(access::Identity key, access::Identity::from_seed(*seed));
    if (kept.role == access::Role::none)
      previous.push_back(std::move(key));
    else
      ticket_ = access::Ticket{record_.cid, "", kept.role, kept.expires_ms, false, key.seed()};
  }
  if (previous.size() > kFormerMax) previous.erase(previous.begin(), previous.end() - kFormerMax);
  roles_.set_previous_keys(std::move(previous));
  return {};
}

// `next`: who we will be, unless that fails.
void Invitations::save_kept(const list::PublicKey* next) {
  core_.record.kept.clear();
  const auto keep = [this](const list::PublicKey& reader, const access::Secret& seed,
                           access::Role role = access::Role::none, uint64_t expires_ms = 0) {
    if (auto sealed = access::seal(reader, seed))
      core_.record.kept.push_back({std::move(*sealed), role, expires_ms});
  };
  for (const list::PublicKey* reader : {&world_.me.key(), next}) {
    if (!reader) continue;
    for (const access::Identity& old : roles_.previous_keys()) keep(*reader, old.seed());
    if (ticket_) keep(*reader, ticket_->seed, ticket_->role, ticket_->expires_ms);
  }
  if (next) keep(*next, world_.me.seed());
  core_.save_record();
  turn_.sync_with_commit();
}

void Invitations::set_ticket(std::optional<access::Ticket> ticket) {
  ticket_ = std::move(ticket);
  redeem_at_ms_ = 0;
  redeem_after_ms_ = 0;
  has_logged_expiry_ = false;
  save_kept();
}

const access::Ticket* Invitations::unredeemed_ticket() const {
  if (!ticket_ || (membership_ && has(*membership_, world_.me.key(), ticket_->role)))
    return nullptr;
  return &*ticket_;
}

Result<void> Invitations::hand_over(const list::PublicKey& next) {
  if (core_.quarantine) return *core_.quarantine;
  const list::PublicKey& me = world_.me.key();
  if (membership_ && membership_->is_creator(me)) {
    PTWOP_TRY(const auto ops, access::make_succession(*membership_, next, roles_.accepted_of(me),
                                                      world_.ports.entropy));
    // An old disk image would fork its list here, and only the old key could repair that.
    writer_.end_list(list::list_id(record_.cid, core_.own_list(true)));
    writer_.write_control(ops);
  }
  // All that we were: who of them has a role, or will have, may not be known here.
  save_kept(&next);
  return {};
}

/// We want to be let in: by a ticket, or by the key we had before, where that has a role. In a
/// private channel that is for who reads alone to know, so their key has to be known.
bool Invitations::asks() const {
  if (!membership_ || !(membership_->manifest().is_public || membership_->current_epoch()))
    return false;
  return ticket_ || std::ranges::any_of(roles_.previous_keys(), [&](const auto& old) {
           return core_.is_member(old.key());
         });
}

// An old key is kept after its role has moved. It gets that role back if the move is cut off.
std::optional<access::Ticket> Invitations::own_ticket() {
  if (!asks()) return {};
  // The old key and the ticket take turns, because admins may ignore either.
  const bool expired = ticket_ && has_lapsed(*ticket_, world_);
  shows_old_key_ = !ticket_ || expired || !shows_old_key_;
  for (const access::Identity& old : roles_.previous_keys())
    if (shows_old_key_ && core_.is_member(old.key()))
      return access::Ticket{.channel = record_.cid, .seed = old.seed()};
  if (!unredeemed_ticket()) {
    set_ticket({});
    return {};
  }
  if (!expired) return ticket_;
  if (!std::exchange(has_logged_expiry_, true))
    log::warn("engine", "a ticket expired before an admin of the channel answered",
              {{"channel", core_.view->address}});
  redeem_at_ms_ = world_.now_ms() + kRedeemMsMax;  // The clock may be corrected.
  return {};
}

void Invitations::redeem() {
  const uint64_t now = world_.now_ms();
  if (!membership_ || now < redeem_at_ms_ || !talk_.heard()) return;
  const auto ticket = own_ticket();
  if (!ticket) return;
  redeem_after_ms_ = std::clamp(2 * redeem_after_ms_, kRedeemMs, kRedeemMsMax);
  redeem_at_ms_ = PTWOP_MUTANT(ticket_shown_once) ? UINT64_MAX : now + redeem_after_ms_;
  std::vector<sync::Redeem> claims;
  const auto add_claim = [&](BytesView written) {
    Bytes claim = access::make_claim(*ticket, world_.me, written);
    if (membership_->manifest().is_public) return claims.push_back({{}, std::move(claim)});
    const Bytes& key = membership_->current_epoch()->key;
    if (auto sealed = access::seal_claim(claim, key)) claims.push_back({key, std::move(*sealed)});
  };
  const bool is_old_key = ticket->role == access::Role::none;
  add_claim(is_old_key ? roles_.written_by(ticket->key()) : Bytes());
  // An admin that holds other lists cannot verify that claim. These prove only the sender.
  if (is_old_key && redeem_after_ms_ > kPeerHeardMs) {
    add_claim(world_.me.key().view());
    if (const access::Alias* alias = talk_.aliases().own()) add_claim(alias->key.view());
  }
  talk_.redeem(std::move(claims));
}

// They listen now; with many channels they may not when we ask next.
void Invitations::on_admin_heard() {
  if (asks() && redeem_after_ms_ > kPeerHeardMs)
    redeem_at_ms_ = std::min(redeem_at_ms_, redeem_at_ms_ - redeem_after_ms_ + kPeerHeardMs);
}

std::optional<Invitations::Offer> Invitations::offered(const list::PublicKey& newcomer,
                                                       const list::PublicKey& by) const {
  if (membership_->was_revoked(newcomer)) return {};
  Offer offer;
  if (const access::Invite* invite = membership_->invite(by)) {
    if (invite->op.expires_ms < world_.wall_ms() || (invite->op.once && membership_->used(by)))
      return {};
    // The tickets of a machine's invitation share their key, and all go to the same machine.
    if (const auto use = world_.ticket_uses.find(by); use != world_.ticket_uses.end() &&
                                                      use->second.channel != record_.cid &&
                                                      use->second.holder != newcomer)
      return {};
    offer = {invite->op.role, invite->op.once, false};
  } else if (membership_->may_revoke(world_.me.key(), by)) {
    offer = {membership_->role(by), false, true};
  }
  if (offer.role == access::Role::none || has(*membership_, newcomer, offer.role)) return {};
  return offer;
}

void Invitations::take(const sync::Redeem& redeem, const list::PublicKey& sender) {
  if (!membership_ || !membership_->is_admin(world_.me.key()) || redeemers_.size() >= kRedeemersMax)
    return;
  std::optional<Bytes> text = redeem.body;
  if (!membership_->manifest().is_public) {
    const auto& epochs = membership_->epochs();
    const auto epoch = std::ranges::find_if(epochs, [&](const auto& item) {
      return item.second.key == redeem.key && !item.second.secret.empty();
    });
    if (epoch == epochs.end()) return;  // another admin has that key, or a later claim names ours
    text = access::open_claim(redeem.body, redeem.key, epoch->second.secret);
  }
  const auto claim = access::read_claim(text.value_or(Bytes{}));
  if (!claim) return world_.refuse("forged_ticket");
  const auto offer = offered(claim->newcomer, claim->ticket);
  if (!offer) return;
  const Bytes written = offer->moved ? roles_.written_by(claim->ticket) : Bytes();
  if (!access::proves(*claim, record_.cid, written)) {
    if (!offer->moved) return world_.refuse("forged_ticket");
    if (access::proves(*claim, record_.cid, sender.view()))
      new_keys_[claim->ticket] = {claim->newcomer, sender};
    return;
  }
  redeemers_.try_emplace(
      claim->newcomer,
      Redeemer{claim->ticket, world_.now_ms() + kRankMs * membership_->rank(world_.me.key())});
}

bool Invitations::is_new_key_of_member(const list::PublicKey& key) const {
  return std::ranges::any_of(new_keys_, [&](const auto& move) {
    return move.second.sender == key && core_.is_member(move.first);
  });
}

std::vector<PendingRotation> Invitations::pending_rotations() const {
  std::vector<PendingRotation> out;
  const auto add = [&](const list::PublicKey& old_key, const list::PublicKey& new_key) {
    if (const access::Role role = membership_->role(old_key); role != access::Role::none)
      out.push_back({access::did_from(old_key), access::did_from(new_key),
                     std::string(access::role_name(role))});
  };
  for (const access::Identity& old : roles_.previous_keys()) add(old.key(), world_.me.key());
  for (const auto& [old_key, new_key] : new_keys_) add(old_key, new_key.id);
  return out;
}

/// The role that their ticket offers, or who moves to another key the one that they had.
void Invitations::give(const list::PublicKey& newcomer, const list::PublicKey& ticket,
                       const Offer& offer) {
  const auto refuse = [this](const Error& why) {
    log::warn("engine", "could not redeem a ticket",
              {{"channel", core_.view->address}, {"why", why.message}});
  };
  if (const auto room = membership_->room_for(newcomer, offer.role); !room && !offer.moved)
    return refuse(room.error());
  if (offer.role == access::Role::relay && !offer.moved)
    if (const auto may = may_offer_relay(*membership_, core_.reach.releases, newcomer); !may)
      return refuse(may.error());
  // A relay that also reads has two grants to move.
  if (offer.moved && offer.role == access::Role::read &&
      membership_->find_grant(ticket, access::Role::relay))
    writer_.write_control({access::encode(access::GrantOp{newcomer, access::Role::relay, {}})});
  const auto ops = access::make_grant(*membership_, newcomer, offer.role, world_.ports.entropy,
                                      offer.once ? std::optional(ticket) : std::nullopt);
  if (!ops) return refuse(ops.error());
  writer_.write_control(*ops);
  if (offer.once) world_.ticket_uses[ticket] = {newcomer, record_.cid};
  if (offer.moved) {
    if (const auto revocation = roles_.revocation_of(ticket)) writer_.write_control(*revocation);
    const access::NameOp name{newcomer, membership_->known_members().by_key[ticket].name};
    if (!name.name.empty())
      if (const auto op = access::make_name(*membership_, name, world_.ports.entropy))
        writer_.write_control({*op});
  }
  log::info("engine",
            offer.moved ? "moved a member's role to its new key" : "a ticket was redeemed",
            {{"channel", core_.view->address}});
}

void Invitations::grant() {
  const uint64_t now = world_.now_ms();
  std::erase_if(redeemers_, [&](const auto& item) {
    const auto& [newcomer, redeemer] = item;
    if (now < redeemer.at_ms) return false;
    const auto offer = offered(newcomer, redeemer.ticket);
    if (offer && membership_->is_admin(world_.me.key()) &&
        (membership_->readable() || !access::reads(offer->role)))
      give(newcomer, redeemer.ticket, *offer);
    return true;
  });
}

uint64_t Invitations::due_ms() const {
  uint64_t due = asks() && talk_.heard() ? redeem_at_ms_ : UINT64_MAX;
  for (const auto& [newcomer, redeemer] : redeemers_) due = std::min(due, redeemer.at_ms);
  return due;
}

}  // namespace ptwop::engine
