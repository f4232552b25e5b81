#include "engine/compaction/invalid_compactions.h"

#include <algorithm>

#include "base/mutant.h"
#include "engine/compaction/node_check.h"

namespace ptwop::engine {
namespace {

/// A `compact` that only a fork has cut off is re-appended within this time.
constexpr uint64_t kTakeBackMs = 30'000;

/// Applies the copies that were left out because some totals covered them.
Result<void> apply_carriers_again(const Lists& lists, Applier& applier) {
  for (const list::ListId& id : lists.present()) {
    const ListRecord& list = lists.all().at(id).record;
    for (uint64_t n = list.compacted.number + 1; !list.name.control && n <= list.applied.number;
         ++n) {
      PTWOP_TRY(const list::Node node, lists.node(id, n));
      if (const auto ops = applier.open_ops(node); ops && access::is_again(*ops))
        applier.apply_again(node, *ops);
    }
  }
  return {};
}

}  // namespace

void InvalidCompactions::look() {
  auto before = std::exchange(since_ms_, {});
  for (const auto& [id, state] : lists_.all())
    if (must_take_back(id, state.record) && !PTWOP_MUTANT(compact_never_undone))
      since_ms_[id] = before.try_emplace(id, world_.now_ms()).first->second;
}

InvalidCompactions::Times::const_iterator InvalidCompactions::oldest() const {
  return std::ranges::min_element(since_ms_, {}, &Times::value_type::second);
}

uint64_t InvalidCompactions::due_ms() const {
  return since_ms_.empty() ? UINT64_MAX : oldest()->second + kTakeBackMs;
}

// A sum stays correct whoever wrote it. But a value that only an invalid write had overwritten is
// nowhere else on this replica. A revoked member receives nothing more, so it keeps what it shows.
bool InvalidCompactions::must_take_back(const list::ListId& id, const ListRecord& list) const {
  const access::PublicKey& me = world_.me.key();
  if (!list.compacted.number || membership_->compaction_reaches({id, list.compacted}) ||
      (core_.is_sum() && Sums::summed(list).number &&
       !membership_->sums_once({id, Sums::summed(list)})))
    return false;
  const bool receives = membership_->readable() || !membership_->revoked(me);
  if (list.limit < list.compacted.number) return list.limit == 0 || receives;
  // No admin restates totals on the report of a replica that cannot write, or never applied them.
  if (core_.is_sum())
    return (list.is_gone() ? receives : membership_->readable()) &&
           (list.applied < list.compacted || !membership_->may_write(me));
  return receives && (membership_->readable() || list.applied.number == list.compacted.number);
}

Result<bool> InvalidCompactions::take_back(uint64_t horizon_ms, Throttle& throttle) {
  const list::ListId id = oldest()->first;
  ListState& state = *lists_.find(id);
  const ListRecord& list = state.record;
  if (!must_take_back(id, list)) return true;
  const bool valid = !core_.is_sum() && list.limit >= list.compacted.number;
  NodeCheck check(core_, applier_, horizon_ms, world_.trusted_ms());
  if (const list::Position summed = Sums::summed(list); core_.is_sum() && summed.number) {
    applier_.undo_beyond(id, state, list.compacted.number);
    PTWOP_CHECK(sums_.take_back(id, summed));
  }
  for (uint64_t number = std::min(list.held.number, list.limit);
       core_.is_sum() && number > list.compacted.number; --number) {
    PTWOP_TRY(const list::Node tail, lists_.node(id, number));
    PTWOP_CHECK(set_aside_(tail));
  }
  // The rest of the list stays in effect as orphans until it has been fetched again.
  while (valid && !list.is_gone()) {
    if (!throttle.has_budget()) return false;
    PTWOP_TRY(const list::Node node, lists_.node(id, list.compacted.number + 1));
    const auto erase = [&] { lists_.drop_first(state, node); };
    const auto ops = node.number <= list.limit && membership_->readable() ? applier_.open_ops(node)
                                                                          : std::nullopt;
    if (ops && node.number <= list.applied.number) {
      PTWOP_CHECK(check.remove(node, *ops, 0, erase));
    } else {
      // Nodes beyond a fork, and those without a key, may exist only here.
      const auto parts = ops ? applier_.parts_of(node, *ops) : NodeCheck::Parts{};
      PTWOP_CHECK(ops && parts ? check.add_unchecked(*parts) : set_aside_(node));
      erase();
    }
    throttle.spend(ops ? ops->size() : 0, list::approximate_size(node));
  }
  lists_.forget(id, !core_.is_sum());
  if (core_.is_sum()) PTWOP_CHECK(apply_carriers_again(lists_, applier_));
  talk_.replicator().on_held(id, false, world_.now_ms());
  talk_.replicator().ask(world_.now_ms());
  applier_.reset_followers();
  writer_.end_list(id);
  return true;
}

}  // namespace ptwop::engine
