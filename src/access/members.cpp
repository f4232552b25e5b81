// Membership, third part: who is in the channel, and as what.
#include "access/membership.h"

#include <algorithm>

#include "base/limits.h"

namespace ptwop::access {

const Grant* Membership::write_grant(const PublicKey& id) const {
  const Grant* best = nullptr;
  for (const Grant& grant : grants_to(id))
    if (grant.active() && grant.role >= Role::send &&
        (!best || std::pair(best->role, grant.place.at) < std::pair(grant.role, best->place.at)))
      best = &grant;
  return best;
}

// grants_ is in the order of ranks: the first is the most senior one.
const Grant* Membership::find_grant(const PublicKey& id, Role role) const {
  for (const Grant& grant : grants_to(id))
    if (grant.role == role && grant.active()) return &grant;
  return nullptr;
}

size_t Membership::rank(const PublicKey& admin) const {
  if (is_creator(admin)) return 0;
  const Grant* grant = admin_grant(admin);
  return grant ? grant->rank : SIZE_MAX;
}

const Invite* Membership::invite(const PublicKey& ticket) const {
  const auto it = invites_.find(ticket);
  return it == invites_.end() || was_revoked(ticket) || !is_admin(it->second.by) ? nullptr
                                                                                 : &it->second;
}

std::vector<const Invite*> Membership::invites() const {
  std::vector<const Invite*> out;
  for (const auto& [ticket, made] : invites_)
    if (const Invite* open = invite(ticket)) out.push_back(open);
  return out;
}

std::map<PublicKey, PublicKey> Membership::redeemed_tickets() const {
  std::map<PublicKey, PublicKey> holders;
  for (const auto& [ticket, grant] : used_) holders.try_emplace(ticket.first, grants_[grant].id);
  return holders;
}

bool Membership::predates(const ControlPlace& what, const ControlPlace& later) const {
  if (what.at.list == later.at.list) return what.at.position.number < later.at.position.number;
  const auto past = pasts_.find(later.at);
  return what.time < later.time ||
         (past != pasts_.end() &&
          known(*past->second, what.at.list).most.number >= what.at.position.number);
}

// An admin moves a role with a grant, and revokes the old key in its next node. If that node has
// revoked another member instead, that revocation has already cancelled the same tickets.
std::vector<PublicKey> Membership::tickets_open_to(const PublicKey& member, uint64_t now_ms) const {
  std::vector<const Grant*> grants;
  for (const Grant& grant : grants_to(member)) grants.push_back(&grant);
  for (size_t i = 0; i < grants.size(); ++i)
    for (const Revocation& next : revocations_) {
      const list::At& at = grants[i]->place.at;
      if (next.place.at.list != at.list || next.place.at.position.number != at.position.number + 1)
        continue;
      for (const Grant& earlier : grants_to(next.op.id))
        if (predates(earlier.place, next.place) && std::ranges::count(grants, &earlier) == 0)
          grants.push_back(&earlier);
    }
  std::vector<PublicKey> tickets;
  for (const Invite* invite : invites()) {
    const auto may_have_led_to = [&](const Grant* grant) {
      return grant->role == invite->op.role && predates(invite->place, grant->place);
    };
    if (!invite->op.once && invite->op.expires_ms >= now_ms &&
        std::ranges::any_of(grants, may_have_led_to))
      tickets.push_back(invite->op.key);
  }
  return tickets;
}

uint64_t Membership::last_before(const std::vector<Bytes>& ops) const {
  uint64_t last = 0;
  const auto revoked = [&](const std::optional<PublicKey>& id) {
    for (const Revocation& r : revocations_)
      if (!id || r.op.id == *id) last = std::max(last, r.place.time);
  };
  for (const Bytes& bytes : ops) {
    auto op = read_control(bytes);
    if (!op) continue;
    open(*op);
    if (const auto* grant = std::get_if<GrantOp>(&*op)) revoked(grant->id);
    if (std::holds_alternative<NameOp>(*op))
      for (const auto& [id, name] : names_) last = std::max(last, name.place.time);
    if (std::holds_alternative<ShareOp>(*op))
      for (const Grant& grant : grants_) last = std::max(last, grant.place.time);
    if (!std::holds_alternative<EpochOp>(*op)) continue;
    revoked({});
    for (const auto& [cid, epoch] : epochs_)
      if (epoch.counts) last = std::max(last, epoch.place.time);
  }
  return last;
}

bool Membership::may_revoke(const PublicKey& admin, const PublicKey& id) const {
  if (is_creator(id) || !is_admin(admin)) return false;
  return std::ranges::all_of(grants_, [&](const Grant& grant) {
    return grant.id != id || !grant.active() || grant.role != Role::admin ||
           rank(admin) < grant.rank;
  });
}

Role Membership::role(const PublicKey& id) const {
  if (is_creator(id)) return Role::admin;
  Role best = Role::none;
  for (const Grant& grant : grants_to(id))
    if (grant.active()) best = both(best, grant.role);
  return best;
}

bool Membership::revoked(const PublicKey& id) const {
  return role(id) == Role::none &&
         std::ranges::any_of(revocations_, [&](const Revocation& r) { return r.op.id == id; });
}

bool Membership::in_sight(const PublicKey& id) const {
  return std::ranges::any_of(
      grants_, [&](const Grant& g) { return g.id == id && g.active() && g.sealed.empty(); });
}

std::vector<PublicKey> Membership::readers() const {
  std::set<PublicKey> ids;
  for (const Grant& grant : grants_)
    if (grant.active() && reads(grant.role) && !is_creator(grant.id)) ids.insert(grant.id);
  std::vector<PublicKey> out{creator_};
  out.insert(out.end(), ids.begin(), ids.end());
  return out;
}

Result<void> Membership::room_for(const PublicKey& id, Role role) const {
  if (manifest_.is_public || !reads(role) || reads(this->role(id)) ||
      readers().size() < limits::kReadersMax)
    return {};
  return fail(Code::too_large,
              "no role was granted: {} members can read this channel, which is the limit; revoke "
              "one first",
              limits::kReadersMax);
}

std::vector<Member> Membership::find_members() const {
  std::map<PublicKey, Member> found;
  for (const Grant& grant : grants_) {
    if (!grant.active()) continue;
    Member& member =
        found.try_emplace(grant.id, Member{grant.id, grant.role, grant.place.time >> 16})
            .first->second;
    member.role = both(member.role, grant.role);
    member.since_ms = std::min(member.since_ms, grant.place.time >> 16);
  }
  std::vector<Member> out{{creator_, Role::admin, manifest_.created_ms}};
  for (const auto& [id, member] : found)
    if (is_creator(id))
      out[0].since_ms = member.since_ms;
    else
      out.push_back(member);
  std::sort(out.begin() + 1, out.end(), [](const Member& a, const Member& b) {
    return std::tie(a.since_ms, a.id) < std::tie(b.since_ms, b.id);
  });
  return out;
}

std::vector<MemberEvent> Membership::history() const {
  std::vector<std::pair<ControlPlace, MemberEvent>> events;
  const auto add = [&](const ControlPlace& place, const PublicKey& id, const PublicKey& by,
                       Role role) {
    events.push_back({place, {place.time >> 16, id, by, role}});
  };
  for (const Grant& grant : grants_) add(grant.place, grant.id, grant.by, grant.role);
  for (const Revocation& r : revocations_) add(r.place, r.op.id, r.by, Role::none);
  std::sort(events.begin(), events.end(),
            [](const auto& a, const auto& b) { return a.first.order() < b.first.order(); });
  std::vector<MemberEvent> out{
      {manifest_.created_ms, manifest_.creator, manifest_.creator, Role::admin}};
  for (const auto& [place, event] : events) out.push_back(event);
  return out;
}

}  // namespace ptwop::access
