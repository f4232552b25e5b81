// The check that channel.info tells the truth once all replicas are connected and quiet.
// status.cpp makes the same check many times, in runs without disk faults and enemies.
#include <fmt/format.h>

#include "checker.h"
#include "engine/common/sync_state.h"

namespace ptwop::sim {

std::string Checker::false_claim(size_t replica, const engine::ChannelInfo& info,
                                 const std::vector<size_t>& connected,
                                 const std::function<bool(size_t)>& has_stream) const {
  const ipld::Cid& channel = info.channel->cid;
  const Mirror* const own = mirror_of(replica, channel);
  if (!own || !own->members) return {};
  const auto is_member = [&](size_t r) {
    return own->members->role(subjects_[r].key) != access::Role::none;
  };
  const auto has = [&](size_t r, const list::Node& node) {
    const Mirror* const mirror = mirror_of(r, channel);
    if (!mirror || !mirror->lists.contains(node.id)) return false;
    return holds(*mirror, node.at()) || mirror->lists.at(node.id).compacted.number >= node.number;
  };
  const auto has_copy = [&](const Made& made) {
    for (size_t r = 0; r < replicas_.size(); ++r) {
      if (r == replica || !(is_member(r) || channels_.at(channel).is_public)) continue;
      const bool has_lost = replicas_[r].restored || replicas_[r].left.contains(channel);
      if (has(r, made.node) || (made.holders >> r & 1 && has_lost && !has_stream(r))) return true;
    }
    return false;
  };
  for (const engine::ListInfo& list : info.lists) {
    const auto id = list::ListId::from(*from_hex(list.list));
    const engine::ListRecord& record = own->lists.at(id);
    // The count omits a fork's branch that is written again, and what another writer has lost to a
    // revocation.
    uint64_t counted = record.held.number;
    if (record.name.writer != subjects_[replica].key) counted = std::min(counted, record.limit);
    if (record.cut && written_again(*own, {id, record.held})) counted = record.countable();
    if (list.only_here > counted)
      return fmt::format("{} says that it alone has {} nodes of a list with {}", name(replica),
                         list.only_here, counted);
    const uint64_t end = std::min(record.countable(), counted - list.only_here);
    for (uint64_t number = record.compacted.number + 1; !list.control && number <= end; ++number)
      if (const Made& made = made_.at(own->chains.at(id)[number - 1]); !has_copy(made))
        return fmt::format("{} says that another member has {}", name(replica), where(made));
  }

  if (engine::sync_state(info) != engine::SyncState::caught_up) return {};
  for (const size_t r : connected) {
    const Mirror* const other = mirror_of(r, channel);
    if (!other || !is_member(r)) continue;
    for (const auto& [id, record] : other->lists) {
      uint64_t last = record.countable();
      if (own->lists.contains(id))
        last = std::min(last, ceiling(*own, id));
      else if (own->limits.contains(id))
        last = std::min(last, own->limits.at(id).number);
      if (last <= record.compacted.number) continue;
      if (const Made& made = made_.at(other->chains.at(id)[last - 1]); !has(replica, made.node))
        return fmt::format("{} says that it is caught up, and lacks {} of {}", name(replica),
                           where(made), name(r));
    }
  }
  return {};
}

}  // namespace ptwop::sim
