#include "engine/compaction/sums.h"

#include <algorithm>
#include <cassert>

#include "base/mutant.h"
#include "engine/compaction/node_check.h"
#include "engine/compaction/summed_nodes.h"

namespace ptwop::engine {

// A sum always covers a list from its start, also where its writer has added a tail.
ListTotals::ListTotals(ChannelCore& core, const Applier& applier, const list::ListId& list,
                       list::Position summed, uint64_t last)
    : ChannelPart(core), applier_(applier), list_(list), last_(last), next_(summed.number + 1) {
  if (summed.number == 0 ||
      (PTWOP_MUTANT(sum_of_the_rest) && membership_->is_admin(world_.me.key())))
    return;
  const auto* before = membership_->sums_once({list, summed});
  known_ = before && std::ranges::all_of(*before, [&](const auto& sum) {
             return core_.type()->add_row(totals_, sum.first, sum.second, false).ok();
           });
}

Result<bool> ListTotals::advance(Throttle& throttle) {
  const Error unknown = fail(Code::no_read_key, "a list cannot be added up on this replica");
  if (!known_) return unknown;
  for (; next_ <= last_; ++next_) {
    if (!throttle.has_budget()) return false;
    PTWOP_TRY(const list::Node node, lists_.node(list_, next_));
    const auto ops = applier_.open_ops(node);
    if (!ops) return unknown;
    has_carrier_ |= access::is_again(*ops);
    if (!access::is_again(*ops)) PTWOP_CHECK(add_up(*core_.type(), node, *ops, totals_));
    tags_.push_back(static_cast<uint32_t>(node.cid.tag()));
    bytes_ += list::approximate_size(node);
    throttle.spend(ops->size(), list::approximate_size(node));
  }
  return true;
}

SumRows rows_of(const types::MemoryRows& totals) {
  SumRows out;
  out.reserve(totals.all().size());
  for (const auto& [row, sum] : totals.all()) out.emplace_back(row.second, sum);
  return out;
}

Result<void> add_up(const types::CrdtType& type, const list::Node& node,
                    const std::vector<Bytes>& ops, types::MemoryRows& totals) {
  for (uint32_t index = 0; index < ops.size(); ++index) {
    if (type.unknown(ops[index]) != types::CrdtType::Unknown::no)
      return fail(Code::no_read_key, "a batch has an operation that this version does not know");
    PTWOP_CHECK(type.apply(totals, op_context(node, index), ops[index]));
  }
  return {};
}

std::optional<SummedList> read_summed_list(const ChannelCore& core, const list::Node& node) {
  if (core.rules().keeps_copies || !node.list.control) return std::nullopt;
  const auto ops = access::unframe_ops(node.body);
  if (!ops || ops->size() != 2) return std::nullopt;
  auto first = access::read_control(ops->front()), second = access::read_control(ops->back());
  if (!first || !second) return std::nullopt;
  core.membership->open(*second);
  const auto* compact = std::get_if<access::CompactOp>(&*first);
  if (!compact) return std::nullopt;
  const list::ListId id = list::list_id(node.channel, compact->list);
  if (const auto* sealed = std::get_if<access::SealedOp>(&*second); sealed && !sealed->key.empty())
    return SummedList{*compact, {id, compact->number, {}}, true};
  const auto* sums = std::get_if<access::SumsOp>(&*second);
  if (!sums || sums->number != compact->number || sums->list != id) return std::nullopt;
  return SummedList{*compact, *sums};
}

// A replica without a key erases the nodes if none of them is applied, or if they were applied
// exactly up to a known sum. It applies the rest when it gets the key.
bool Sums::is_ready(const access::CompactOp& op, const list::ListId& id) const {
  const ListRecord& list = lists_.record_or_empty(id);
  if (!membership_->readable() || PTWOP_MUTANT(sum_never_added)) {
    const bool at_a_sum = membership_->any_compaction(
        id, [&](const auto& other) { return other.op.last() == list.applied; });
    return list.compacted.number < op.number &&
           (list.applied.number == 0 || (at_a_sum && !again_.any(id)));
  }
  const auto lacks_next_key = [&] {
    const auto next = lists_.node(id, list.applied.number + 1);
    return next && !applier_.open_ops(*next);
  };
  return (list.applied.number == list.countable() || list.applied.number < list.compacted.number ||
          lacks_next_key()) &&
         membership_->sums({id, op.last()}) &&
         (!summed(list).number || membership_->sums_once({id, summed(list)}));
}

// A `compact` of format 3 names no positions or no horizon, so it does not tell what its totals
// include.
Result<bool> Sums::set_unproven_aside(const access::CompactOp& op, const list::ListId& id,
                                      const ListRecord& list, Throttle& throttle) {
  for (; set_aside_to_ < std::min(list.held.number, op.number); ++set_aside_to_) {
    if (!throttle.has_budget()) return false;
    PTWOP_TRY(const list::Node node, lists_.node(id, set_aside_to_ + 1));
    const auto ops = applier_.open_ops(node);
    if (ops && access::is_again(*ops) && node.number <= list.applied.number) {
      PTWOP_CHECK(NodeCheck(core_, applier_, 0, 0).remove(node, *ops, 0, [] {}));
    } else if (op.horizon_ms && (!op.known.empty() || op.number == 1)) {
      PTWOP_CHECK(set_aside_(node));
    }
    throttle.spend(ops ? ops->size() : 0, list::approximate_size(node));
  }
  return true;
}

// After a fork, the writer has re-appended both branches. One of them is in the totals.
Result<void> Sums::set_copies_aside(const access::CompactOp& op, const list::ListId& id) {
  std::vector<list::Node> copies;
  PTWOP_CHECK(again_.each(id, [&](list::Node node) {
    if (op.covers(node)) copies.push_back(std::move(node));
  }));
  for (const list::Node& copy : copies) {
    PTWOP_CHECK(set_aside_(copy));
    PTWOP_TRY(const auto carriers, again_.writers(copy));
    for (const list::At& carrier : carriers)
      applier_.recount_quietly(copy, [&] { again_.remove(copy, carrier); });
  }
  if (!copies.empty()) applier_.reset_followers();
  return {};
}

Result<Sums::Progress> Sums::replace(const access::CompactOp& op, const list::ListId& id,
                                     uint64_t proven, Throttle& throttle) {
  const ListRecord& list = lists_.record_or_empty(id);
  set_aside_to_ = std::max({set_aside_to_, proven, list.compacted.number});
  PTWOP_TRY(const bool checked, set_unproven_aside(op, id, list, throttle));
  if (!checked) return Progress::unfinished;
  if (membership_->readable()) {
    const uint64_t applied = std::min(list.applied.number, op.number);
    if (!own_) own_.emplace(core_, applier_, id, summed(list), applied);
    const auto done = own_->advance(throttle);
    if (!done)
      return done.error().code == Code::no_read_key ? Result<Progress>(Progress::differs)
                                                    : done.error();
    if (!*done) return Progress::unfinished;
    assert(membership_->sums({id, op.last()}) && proven <= op.number);
    const SumRows& totals = *membership_->sums({id, op.last()});
    if (proven == op.number && applied == op.number) {
      if (own_->has_carrier() || own_->rows() != totals) return Progress::differs;
      PTWOP_CHECK(SummedNodes(core_).record(id, op, own_->tags()));
    }
    PTWOP_CHECK(set_copies_aside(op, id));
    PTWOP_CHECK(add(totals, false));
    if (!PTWOP_MUTANT(sum_counts_twice)) PTWOP_CHECK(add(own_->rows(), true));
    throttle.spend(totals.size(), 0);
  }
  if (list.held.number > op.number)
    for (uint64_t number = list.compacted.number + 1; number <= op.number; ++number)
      turn_.txn.erase(Table::nodes, node_key(core_.number, id, number));
  return Progress::done;
}

Result<void> Sums::take_back(const list::ListId& id, ListState& state) {
  const ListRecord& list = state.record;
  if (const list::Position end = summed(list); end.number) {
    assert(membership_->sums_once({id, end}));
    applier_.undo_beyond(id, state, list.compacted.number);
    PTWOP_CHECK(add(*membership_->sums_once({id, end}), true));
  }
  for (uint64_t number = std::min(list.held.number, list.limit); list.stores(number); --number) {
    PTWOP_TRY(const list::Node tail, lists_.node(id, number));
    PTWOP_CHECK(set_aside_(tail));
  }
  return {};
}

Result<void> Sums::add(const SumRows& rows, bool subtract) {
  ChannelState state = applier_.state();
  for (const auto& [row, sum] : rows) PTWOP_CHECK(core_.type()->add_row(state, row, sum, subtract));
  return {};
}

}  // namespace ptwop::engine
