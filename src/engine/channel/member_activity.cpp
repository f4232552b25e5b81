#include "engine/channel/member_activity.h"

#include <algorithm>

#include "engine/lists/periods.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// In a quiet channel, a member that is online still sends a message about once a day.
constexpr uint64_t kSilentAfterMs = uint64_t{3} * 86'400'000;

}  // namespace

std::map<list::PublicKey, MemberActivity> member_activity(const ChannelCore& core) {
  const std::vector<access::Member> members = core.membership->members();
  std::map<list::PublicKey, MemberActivity> all;
  for (const access::Member& member : members) all.try_emplace(member.id);
  const auto note = [&all](const list::PublicKey& id, uint64_t time_ms) {
    if (const auto known = all.find(id); known != all.end())
      known->second.active_ms = std::max(known->second.active_ms, time_ms);
  };
  // A list's record outlasts its nodes. An admin that only reads still has control and side lists.
  for (const auto& [id, state] : core.lists.all())
    if (const ListRecord& list = state.record; !list.name.control && !is_side_list(list))
      note(list.name.writer, list.time >> 16);
  for (const auto& [id, peer] : core.talk.replicator().peers()) note(id, peer.last_seen_wall_ms);
  if (!core.carries()) return all;  // The writes of others do not arrive here.
  const uint64_t cutoff_ms = earlier_by(core.world.wall_ms(), kSilentAfterMs);
  for (const access::Member& member : members) {
    MemberActivity& its = all[member.id];
    its.is_silent = member.id != core.world.me.key() && member.role != access::Role::read &&
                    its.active_ms > 0 && std::max(its.active_ms, member.since_ms) < cutoff_ms;
  }
  return all;
}

std::vector<std::string> silent_members(const ChannelCore& core) {
  std::vector<std::pair<uint64_t, list::PublicKey>> silent;
  for (const auto& [id, its] : member_activity(core))
    if (its.is_silent) silent.emplace_back(its.active_ms, id);
  std::ranges::sort(silent, std::greater());
  std::vector<std::string> out;
  out.reserve(silent.size());
  for (const auto& [active_ms, id] : silent) out.push_back(access::did_from(id));
  return out;
}

}  // namespace ptwop::engine
