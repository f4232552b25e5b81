#include "engine/channel/summed_range.h"

namespace ptwop::engine {
namespace {

/// Returns the `compact` whose totals `list` holds, if it lies beyond a fork or a revocation.
std::optional<access::CompactOp> find_invalid_compact(const Lists& lists, const ListRecord& list) {
  for (const auto& [id, control] : lists.all()) {
    const ListRecord& record = control.record;
    for (uint64_t n = record.held.number; record.name.control && n > record.applied.number; --n)
      if (auto compact = lists.compact_in(id, n);
          compact && compact->list == list.name && compact->last() == list.compacted)
        return compact;
  }
  return std::nullopt;
}

bool in_valid_range(const access::Membership& members, const list::Node& node) {
  return members.any_compaction(node.id, [&](const auto& one) { return one.op.covers(node); });
}

}  // namespace

bool is_summed(const ChannelCore& core, const list::Node& node) {
  const ListRecord* list = core.lists.record(node.id);
  if (core.rules().keeps_copies || (list && list->compacted.number < node.number)) return false;
  if (!list || core.membership->compaction_reaches({node.id, list->compacted}))
    return in_valid_range(*core.membership, node);
  // Totals stay in the state after their `compact` has become invalid.
  const auto compact = find_invalid_compact(core.lists, *list);
  return node.time <= (compact ? compact->time : list->time);
}

bool will_be_summed(const ChannelCore& core, const list::Node& node) {
  if (core.rules().keeps_copies) return false;
  if (core.membership->compactions().contains(node.id))
    return in_valid_range(*core.membership, node);
  const ListRecord* list = core.lists.record(node.id);
  return list && node.number <= std::min(list->compacted.number, list->limit);
}

}  // namespace ptwop::engine
