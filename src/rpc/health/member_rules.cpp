// The rules that compare a machine's roles across channels.
#include <fmt/format.h>

#include "access/identity.h"
#include "access/known_members.h"
#include "base/phrases.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

constexpr size_t kPartlyRevokedShownMax = 5;

struct Standing {
  std::vector<std::string> revoked_in, member_of;
  bool concerns_admin = false;  ///< This daemon is an admin in one of those channels.
};

std::map<access::PublicKey, Standing> standings(const Facts& facts) {
  std::map<access::PublicKey, Standing> all;
  for (const engine::ChannelFacts& channel : facts.channels) {
    const engine::ChannelView& view = *channel.info.channel;
    const auto known = view.known_members();
    // Without the key, or before the first sync has ended, a later grant may be unknown.
    if (!known || !view.readable || view.first_sync) continue;
    const bool governs = is_admin(facts, channel);
    for (const auto& [key, member] : known->by_key) {
      Standing& its = all[key];
      (member.role == access::Role::none ? its.revoked_in : its.member_of).push_back(view.name);
      its.concerns_admin |= governs;
    }
  }
  return all;
}

}  // namespace

void check_partly_revoked(const Facts& facts, const Report& report) {
  size_t count = 0;
  for (const auto& [key, its] : standings(facts)) {
    if (its.revoked_in.empty() || its.member_of.empty() || !its.concerns_admin) continue;
    const std::string did = access::did_from(key);
    if (did == facts.identity || ++count > kPartlyRevokedShownMax) continue;
    report.note(fmt::format("{} is revoked in {}, but still a member of {}", did,
                            first_names(its.revoked_in), first_names(its.member_of)),
                fmt::format("If that machine was lost or retired, an admin of those channels runs: "
                            "ptwopctl member revoke {}",
                            did));
  }
  if (count > kPartlyRevokedShownMax)
    report.note(fmt::format("the same holds for {}",
                            counted(count - kPartlyRevokedShownMax, "more machine")),
                "ptwopctl member list shows the roles of each.");
}

}  // namespace ptwop::rpc::health
