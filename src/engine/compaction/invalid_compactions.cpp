#include "engine/compaction/invalid_compactions.h"

#include <cassert>

#include "base/mutant.h"
#include "engine/compaction/node_check.h"

namespace ptwop::engine {

void InvalidCompactions::look() {
  auto before = std::exchange(since_ms_, {});
  for (const auto& [id, state] : lists_.all())
    if (judge(id, state.record) != TakeBack::nothing && !PTWOP_MUTANT(compact_never_undone))
      since_ms_[id] = before.try_emplace(id, world_.now_ms()).first->second;
}

// A revoked member receives nothing more, so it keeps what it shows. No admin restates totals on
// the report of a replica that cannot write, or never applied them.
TakeBack InvalidCompactions::judge(const list::ListId& id, const ListRecord& list) const {
  if (!list.compacted.number || membership_->compaction_reaches({id, list.compacted}))
    return TakeBack::nothing;
  const access::PublicKey& me = world_.me.key();
  const bool is_summed = !core_.rules().keeps_copies;
  const bool is_past_limit = list.limit < list.compacted.number;
  const bool needs_no_key =
      is_past_limit || (is_summed ? list.is_gone() : list.applied.number == list.compacted.number);
  const list::Position summed = Sums::summed(list);
  return take_back_of(
      {.is_summed = is_summed,
       .lacks_totals = is_summed && summed.number && !membership_->sums_once({id, summed}),
       .is_void = list.limit == 0,
       .is_past_limit = is_past_limit,
       .can_refetch = membership_->readable() || (needs_no_key && !membership_->revoked(me)),
       .is_restated = list.applied >= list.compacted && membership_->may_write(me)});
}

Result<bool> InvalidCompactions::take_back(uint64_t horizon_ms, Throttle& throttle) {
  const list::ListId id = oldest()->first;
  ListState& state = *lists_.find(id);
  const TakeBack what = judge(id, state.record);
  if (what == TakeBack::nothing) return true;
  if (what == TakeBack::totals) PTWOP_CHECK(sums_.take_back(id, state));
  if (what == TakeBack::valid_nodes) {
    PTWOP_TRY(const bool done, keep_as_orphans(id, state, horizon_ms, throttle));
    if (!done) return false;
    assert(state.record.is_gone());
  }
  lists_.forget(id, what != TakeBack::totals);
  if (what == TakeBack::totals)  // Copies were left out because the totals covered them.
    for (const list::ListId& other : lists_.present())
      if (const ListRecord& list = *lists_.record(other); !list.name.control)
        PTWOP_CHECK(applier_.apply_carriers_of(other, list));
  talk_.replicator().on_held(id, false, world_.now_ms());
  talk_.replicator().ask(world_.now_ms());
  applier_.reset_followers();
  writer_.end_list(id);
  return true;
}

Result<bool> InvalidCompactions::keep_as_orphans(const list::ListId& id, ListState& state,
                                                 uint64_t horizon_ms, Throttle& throttle) {
  const ListRecord& list = state.record;
  NodeCheck check(core_, applier_, horizon_ms, world_.trusted_ms());
  while (!list.is_gone()) {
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
  return true;
}

}  // namespace ptwop::engine
