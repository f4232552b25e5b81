#include "engine/compaction/divergent_branch.h"

#include "base/log.h"
#include "base/mutant.h"

namespace ptwop::engine {

bool DivergentBranch::is_own(const access::CompactOp& op) const {
  return op.list.writer == world_.me.key() && membership_->readable() &&
         membership_->may_write(world_.me.key());
}

bool DivergentBranch::goes_beyond(const access::CompactOp& op, const ListRecord& list) const {
  if (list.cut || list.held.number <= op.number || PTWOP_MUTANT(other_branch_stays)) return false;
  const auto next = lists_.node(list::list_id(record_.cid, op.list), op.number + 1);
  if (!next) core_.break_turn(next.error());
  return next && next->prev != op.head;
}

// Times rise in a list: what is later than the compacted end does not lead there.
bool DivergentBranch::drop(const access::CompactOp& op, ListState& state) {
  const ListRecord& list = state.record;
  const bool is_later = !list.cut && list.held.number <= op.number && list.time > op.time;
  if (!is_later && !goes_beyond(op, list)) return true;
  const list::ListId id = list::list_id(record_.cid, op.list);
  std::vector<list::Node> nodes;
  uint64_t last_time = 0;  // of what stays
  bool more = false;
  for (size_t bytes = 0; list.held.number - nodes.size() > list.compacted.number;) {
    auto node = lists_.node(id, list.held.number - nodes.size());
    if (!node) core_.break_turn(node.error());
    if (!node) return false;
    const bool is_other = !is_covered(*node, op);
    if (!is_other || bytes >= kSliceBytes) {
      last_time = node->time;
      more = is_other;
      break;
    }
    bytes += Applier::kNodeBytes + node->body.size();
    nodes.push_back(std::move(*node));
  }
  if (nodes.empty()) return true;
  applier_.stay();
  if (is_own(op) && !write_again(nodes)) return false;
  applier_.undo_beyond(id, state, nodes.back().number - 1);
  applier_.finish();
  applier_.reset_followers();
  lists_.drop_from(state, nodes.back(), last_time);
  return !more && !turn_.broken;
}

Result<DivergentBranch::Compared> DivergentBranch::compare(const access::CompactOp& op,
                                                           const ListRecord& list) const {
  if (list.held == op.last()) return Compared{op.number};
  Compared out{list.compacted.number};
  const list::ListId id = list::list_id(record_.cid, op.list);
  const auto look_at = [&](const list::Position& there) -> Result<void> {
    if (there.number <= out.same || there.number > list.held.number) return {};
    PTWOP_TRY(const list::Node node, lists_.node(id, there.number));
    if (node.position() == there)
      out.same = there.number;
    else
      out.parted = true;
    return {};
  };
  PTWOP_CHECK(look_at(op.last()));
  for (const list::Position& there : op.known) PTWOP_CHECK(look_at(there));
  return out;
}

// In doubt nothing is lost, though that may bring back what was deleted since. There is no doubt of
// what came with a backup, whose daemon went on from there, nor of what lies before a known fork.
bool DivergentBranch::save(const access::CompactOp& op, const ListRecord& list,
                           std::span<const Prefetcher::Read> nodes) {
  const auto compared = compare(op, list);
  if (!compared) core_.break_turn(compared.error());
  if (!compared) return false;
  if (!is_own(op)) {
    if (list.cut || !membership_->readable()) return true;
    const list::ListId id = list::list_id(record_.cid, op.list);
    const bool admin = membership_->is_admin(world_.me.key());
    if (compared->parted && parted_.insert(id).second && !admin)
      log::warn(
          "engine",
          "another branch of a list was compacted because its writer's data folder was copied: the "
          "local branch will be dropped, and is lost unless that writer or an admin has it",
          {{"channel", core_.view->address},
           {"list", hex(id.view())},
           {"nodes", list.held.number - compared->same}});
    if (!admin || !parted_.contains(id)) return true;
  }
  std::vector<list::Node> lost;
  for (const auto& [node, opened, weighed] : nodes) {
    const bool restored =
        node.time_ms() < world_.restored_ms && !PTWOP_MUTANT(backup_written_again);
    const bool is_same =
        node.number <= compared->same || (is_covered(node, op) && (restored || list.cut));
    if (!is_same && node.number <= list.applied.number) lost.push_back(node);
  }
  return write_again(lost);
}

bool DivergentBranch::write_again(const std::vector<list::Node>& nodes) {
  std::vector<access::Repeated> lost;
  for (const list::Node& node : nodes)
    if (!repeater_.repeat(node, lost)) return false;
  if (lost.empty() || PTWOP_MUTANT(own_branch_lost)) return true;
  log::info("engine", "re-appending nodes of a compacted list that other replicas may lack",
            {{"channel", core_.view->address}, {"nodes", lost.size()}});
  writer_.note_came({nodes.front().id});  // not into that list
  writer_.write_again(lost);
  return !turn_.broken;
}

}  // namespace ptwop::engine
