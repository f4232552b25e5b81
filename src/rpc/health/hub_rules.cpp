// The rules for hubs: their role, and their Kubo, which must keep a connection to each member.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "base/phrases.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

constexpr size_t kMovesShownMax = 3;
constexpr std::string_view kThenRestart =
    "Then restart Kubo (manual/networks.md, \"A hub for many devices\").";

/// Counts the other members of the channels that this daemon stores without being able to read.
size_t count_served_members(const Facts& facts) {
  std::set<std::string_view> served;
  for (const engine::ChannelFacts& channel : facts.channels) {
    if (!is_hub(facts.identity, channel)) continue;
    for (const engine::Member& member : channel.members) served.insert(member.id);
  }
  served.erase(facts.identity);
  return served.size();
}

std::string move_advice(const engine::ChannelFacts& channel, std::string_view hub) {
  std::vector<std::string> unknown;
  for (const engine::Member& member : channel.members)
    if (member.version.empty()) unknown.push_back(member.id);
  const std::string warning =
      unknown.empty()
          ? ""
          : fmt::format(
                "First make sure that every member runs ptwopd 0.8.0 or later, because an "
                "older one would lose the hub. The release is unknown for {}. ",
                first_names(unknown));
  // The hub has no writes that a revocation could cut off, so offline members need not be asked.
  return fmt::format(
      "{0}If it is a hub, give it the role relay, which cannot write: ptwopctl channel revoke {1} "
      "{2} now=true && ptwopctl channel grant {1} {2} relay. That also cancels the reusable "
      "invitations that it may have used.",
      warning, channel.info.channel->address, hub);
}

}  // namespace

bool is_hub(std::string_view identity, const engine::ChannelFacts& channel) {
  const auto me = std::ranges::find(channel.members, identity, &engine::Member::id);
  return me != channel.members.end() && (me->role == "relay" || me->role == "send") &&
         channel.info.carries;
}

void check_relays(const Facts& facts, const engine::ChannelFacts& channel, const Report& report) {
  const engine::ChannelView& view = *channel.info.channel;
  const types::Type* type = view.type;
  // During the first sync, some members and writes are not known yet.
  if (!type || !type->is_crdt() || view.first_sync || !is_admin(facts, channel)) return;
  if (!channel.before_relays.empty()) {
    if (channel.has_relay_ticket)
      report.note(
          fmt::format("an invitation to the role relay is not accepted while a member runs a "
                      "release before 0.8.0: {}",
                      first_names(channel.before_relays)),
          "Upgrade ptwopd there. The hub then joins, unless its invitation has expired.");
    return;
  }
  for (const std::string& hub : channel.idle_senders | std::views::take(kMovesShownMax))
    report.note(fmt::format("{} stores the whole channel and has written nothing, like a hub, but "
                            "its role send lets it change the data",
                            hub),
                move_advice(channel, hub));
}

void check_hub(const Facts& facts, const Report& report) {
  const size_t members = count_served_members(facts);
  if (members == 0) return;
  const engine::Connectivity& kubo = facts.kubo.connectivity;
  if (kubo.high_water && members > *kubo.high_water)
    report.note(fmt::format("this hub serves {} members, but its Kubo closes connections once it "
                            "has more than {}",
                            members, *kubo.high_water),
                fmt::format("Run ipfs config --json Swarm.ConnMgr.LowWater {} and ipfs config "
                            "--json Swarm.ConnMgr.HighWater {}. {}",
                            2 * members, 3 * members, kThenRestart));
  if (!kubo.full_networks.empty())
    report.note(fmt::format("this hub's Kubo has reached its limit of connections per address, "
                            "so it refuses further devices at {}",
                            fmt::join(kubo.full_networks, ", ")),
                fmt::format("If members are there, add that to Swarm.ResourceMgr.Allowlist. {}",
                            kThenRestart));
}

}  // namespace ptwop::rpc::health
