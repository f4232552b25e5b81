// The names of a channel's members. README.md has the rules.
#include "access/membership.h"

namespace ptwop::access {

KnownMembers Membership::known_members() const {
  std::map<PublicKey, const Setting<NameOp>*> latest;
  const auto consider = [&](const PublicKey& member, const PublicKey& named) {
    const auto found = names_.find(named);
    if (found == names_.end()) return;
    const Setting<NameOp>*& best = latest[member];
    if (!best || best->place.order() < found->second.place.order()) best = &found->second;
  };
  KnownMembers known;
  known.by_key.try_emplace(manifest_.creator);
  for (const Grant& grant : grants_) known.by_key.try_emplace(grant.id);
  for (const Member& member : members_) known.by_key[member.id].role = member.role;
  for (const auto& [id, member] : known.by_key) consider(id, id);
  for (const auto& [ticket, holder] : redeemed_tickets()) consider(holder, ticket);
  // The creator's keys follow each other in `grants_`, so a name passes through all of them.
  for (const Grant& grant : grants_)
    if (grant.creators && latest.contains(grant.by))
      latest.try_emplace(grant.id, latest.at(grant.by));
  for (const auto& [id, setting] : latest) {
    known.by_key[id].name = setting->op.name;
    known.by_key[id].named_at = setting->place.time;
  }
  return known;
}

std::string Membership::name_of_ticket(const PublicKey& ticket) const {
  const auto found = names_.find(ticket);
  return found == names_.end() ? "" : found->second.op.name;
}

}  // namespace ptwop::access
