#include "engine/compaction/sums.h"

#include <algorithm>

#include "base/mutant.h"

namespace ptwop::engine {

// A sum always covers a list from its start, also where its writer has added a tail.
ListTotals::ListTotals(ChannelCore& core, const Applier& applier, const list::ListId& list,
                       uint64_t summed, uint64_t last)
    : ChannelPart(core), applier_(applier), list_(list), last_(last), next_(summed + 1) {
  if (summed == 0 || (PTWOP_MUTANT(sum_of_the_rest) && membership_->is_admin(world_.me.key())))
    return;
  const auto* before = membership_->sums_once(list, summed);
  known_ = before && std::ranges::all_of(*before, [&](const auto& sum) {
             return core_.type()->add_row(totals_, sum.first, sum.second, false).ok();
           });
}

Result<bool> ListTotals::advance(Throttle& throttle) {
  const types::CrdtType& type = *core_.type();
  const Error unknown = fail(Code::no_read_key, "a list cannot be added up on this replica");
  if (!known_) return unknown;
  for (; next_ <= last_; ++next_) {
    if (!throttle.has_budget()) return false;
    PTWOP_TRY(const list::Node node, lists_.node(list_, next_));
    const auto ops = applier_.open_ops(node);
    if (!ops || access::is_again(*ops)) return unknown;
    for (uint32_t index = 0; index < ops->size(); ++index) {
      if (type.unknown((*ops)[index]) != types::CrdtType::Unknown::no) return unknown;
      const types::OpContext at{{node.time, node.id, node.number, index}, node.list.writer};
      PTWOP_CHECK(type.apply(totals_, at, (*ops)[index]));
    }
    if (size() > access::kSumsMax) return unknown;
    bytes_ += list::approximate_size(node);
    throttle.spend(ops->size(), list::approximate_size(node));
  }
  return true;
}

ListTotals::Rows ListTotals::rows() const {
  Rows out;
  out.reserve(size());
  for (const auto& [row, sum] : totals_.all()) out.emplace_back(row.second, sum);
  return out;
}

std::optional<SummedList> read_summed_list(const list::Node& node,
                                           const access::Membership& membership) {
  const auto ops = access::unframe_ops(node.list.control ? BytesView(node.body) : BytesView());
  if (!ops || ops->size() != 2) return std::nullopt;
  auto first = access::read_control(ops->front()), second = access::read_control(ops->back());
  if (!first || !second) return std::nullopt;
  membership.open(*second);
  const auto* compact = std::get_if<access::CompactOp>(&*first);
  const auto* sums = std::get_if<access::SumsOp>(&*second);
  if (!compact || !sums || sums->number != compact->number ||
      sums->list != list::list_id(node.channel, compact->list))
    return std::nullopt;
  return SummedList{*compact, *sums};
}

// A replica without a key erases the nodes if none of them is applied, or if they were applied
// exactly up to a known sum. It applies the rest when it gets the key.
bool Sums::is_ready(const access::CompactOp& op, const list::ListId& id) const {
  const ListState* state = lists_.find(id);
  const ListRecord list = state ? state->record : ListRecord{};
  if (!membership_->readable() || PTWOP_MUTANT(sum_never_added)) {
    const auto [first, last] = membership_->compactions().equal_range(id);
    const bool at_a_sum = std::any_of(
        first, last, [&](const auto& other) { return other.second.op.last() == list.applied; });
    return list.compacted.number < op.number &&
           (list.applied.number == 0 || (at_a_sum && !again_.any(id)));
  }
  bool copied = false;  // A copy would count beside the sum.
  const auto scanned =
      again_.each(id, [&](const list::Node& node) { copied |= is_covered(node, op); });
  if (!scanned) core_.break_turn(scanned.error());
  const bool all_applied = list.applied.number == list.countable() && !copied;
  return (all_applied || list.applied.number < list.compacted.number) &&
         membership_->sums(id, op.number) &&
         (!summed(list) || membership_->sums_once(id, summed(list)));
}

Result<Sums::Progress> Sums::replace(const access::CompactOp& op, const list::ListId& id,
                                     bool has_end, Throttle& throttle) {
  const ListState* state = lists_.find(id);
  const ListRecord list = state ? state->record : ListRecord{};
  if (membership_->readable()) {
    const uint64_t applied = std::min(list.applied.number, op.number);
    if (!own_) own_.emplace(core_, applier_, id, summed(list), applied);
    const auto done = own_->advance(throttle);
    if (!done)
      return done.error().code == Code::no_read_key ? Result<Progress>(Progress::differs)
                                                    : done.error();
    if (!*done) return Progress::unfinished;
    const ListTotals::Rows& totals = *membership_->sums(id, op.number);
    if (has_end && applied == op.number && own_->rows() != totals) return Progress::differs;
    PTWOP_CHECK(add(totals, false));
    if (!PTWOP_MUTANT(sum_counts_twice)) PTWOP_CHECK(add(own_->rows(), true));
    throttle.spend(totals.size(), 0);
  }
  if (list.held.number > op.number)
    for (uint64_t number = list.compacted.number + 1; number <= op.number; ++number)
      turn_.txn.erase(Table::nodes, node_key(core_.number, id, number));
  return Progress::done;
}

Result<void> Sums::take_back(const list::ListId& id, uint64_t summed) {
  return add(*membership_->sums_once(id, summed), true);
}

Result<void> Sums::add(const ListTotals::Rows& rows, bool subtract) {
  ChannelState state = applier_.state();
  for (const auto& [row, sum] : rows) PTWOP_CHECK(core_.type()->add_row(state, row, sum, subtract));
  return {};
}

}  // namespace ptwop::engine
