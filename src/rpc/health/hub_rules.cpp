// The rules for the Kubo of a hub, which must keep a connection to each member.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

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

}  // namespace

bool is_hub(std::string_view identity, const engine::ChannelFacts& channel) {
  const auto me = std::ranges::find(channel.members, identity, &engine::Member::id);
  return me != channel.members.end() && me->role == "send" && channel.info.carries;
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
