// The part of Applier that handles forked and compacted lists. Several nodes can then compete for
// one log position (again.h), and the state must follow the winner.
#include "engine/channel/applier.h"

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

/// Sets a flag for the duration of a scope.
class ScopedFlag {
 public:
  explicit ScopedFlag(bool& flag) : flag_(flag) { flag_ = true; }
  ~ScopedFlag() { flag_ = false; }
  ScopedFlag(const ScopedFlag&) = delete;
  ScopedFlag& operator=(const ScopedFlag&) = delete;

 private:
  bool& flag_;
};

}  // namespace

/// Runs `change`, which may alter which node wins at the position of `node`, and updates the state
/// to match. Returns false if the update is incomplete.
template <class Change>
bool Applier::recount(const list::Node& node, size_t& left, Change change) {
  if (node.list.control) {
    change();
    if (!PTWOP_MUTANT(members_stay_after_cut)) roles_.invalidate();
    return true;
  }
  const auto before = core_.counted(Place(node));
  change();
  const auto after = core_.counted(Place(node));
  if (!before || !after) {
    core_.break_turn(before ? after.error() : before.error());
    return false;
  }
  if (*before && *after && (*before)->cid == (*after)->cid && !PTWOP_MUTANT(again_counts_twice))
    return true;
  // The change feed skips copies of dropped nodes, but this one changes the state.
  if (*after && !dropping_ && lists_.went(node.id, node.number)) reset_followers();
  if (*before && !PTWOP_MUTANT(again_counts_twice))
    if (const auto ops = open_ops(**before)) return replace(**before, *ops, *after, left);
  if (!*after) return true;
  if (const auto ops = open_ops(**after)) apply_ops(**after, *ops);
  return true;
}

// Applies a node that re-appends others, or a node of a list that has re-appended nodes. Both
// require choosing the winner at the affected positions again.
bool Applier::apply_contested(const list::Node& node, ListState& state,
                              const std::vector<Bytes>& ops) {
  const auto applied = [&] { lists_.set_applied(state, node.id, node.position()); };
  if (!access::is_again(ops)) {
    // The change feed has reported the copy, and would report the original as another change.
    if (membership_->is_compacted(node.at()))
      if (const auto copy = again_.at(Place(node)); copy && *copy) reset_followers();
    recount(node, [&] {
      applied();
      again_.remove(node, {});  // The original is back, so it is no longer an orphan.
    });
    return true;
  }
  if (!apply_again(node, ops)) return false;
  applied();
  return true;
}

void Applier::undo_beyond(const list::ListId& id, ListState& state, uint64_t last) {
  size_t all = SIZE_MAX;
  while (state.record.applied.number > last && !turn_.broken) {
    const uint64_t number = state.record.applied.number;
    const auto node = lists_.node(id, number);
    if (!node) return core_.break_turn(node.error());
    const auto undone = [&] {
      lists_.set_applied(state, id, {number - 1, node->prev ? node->prev.tag() : 0});
    };
    const auto ops = open_ops(*node);
    if (ops && access::is_again(*ops)) {
      undo_again(*node, *ops, all, false);
      undone();
    } else if (node->list.control || (again_.any(id) && !PTWOP_MUTANT(cut_takes_all_back))) {
      recount(*node, undone);
    } else {
      if (ops) undo_ops(*node, *ops, all);
      undone();
    }
  }
}

Result<std::vector<access::Repeated>> Applier::repeated(const list::Node& node,
                                                        const std::vector<Bytes>& ops) const {
  const auto list = lists_.all().find(node.id);
  const auto grant = list == lists_.all().end() ? std::nullopt : list->second.record.grant;
  PTWOP_TRY(auto all, access::read_again(node, ops, membership_->settles(node.list.writer, grant)));
  std::erase_if(all, [this](const access::Repeated& one) { return is_summed(one.node); });
  return all;
}

// Needed because a replica that still has the compacted list re-appends its nodes if it finds a
// fork.
bool Applier::is_summed(const list::Node& node) const {
  const ListState* list = lists_.find(node.id);
  if (!core_.is_sum() || (list && list->record.compacted.number < node.number)) return false;
  const auto [first, last] = membership_->compactions().equal_range(node.id);
  return std::any_of(first, last,
                     [&](const auto& entry) { return is_covered(node, entry.second.op); });
}

bool Applier::apply_again(const list::Node& node, const std::vector<Bytes>& ops) {
  const auto all = repeated(node, ops);
  // The node is void, and `decrypt` has already counted it as rejected.
  if (!all) return true;
  for (const access::Repeated& inner : *all)
    if (!open_ops(inner.node)) return false;
  for (const access::Repeated& inner : *all)
    recount(inner.node,
            [&] { again_.add(inner, PTWOP_MUTANT(again_by_one) ? list::At{} : node.at()); });
  return true;
}

// Undoes a node that re-appends others. `for_good` means that the node itself is being deleted.
// Otherwise, its copies of compacted nodes are kept as orphans, because they exist nowhere else.
bool Applier::undo_again(const list::Node& node, const std::vector<Bytes>& ops, size_t& left,
                         bool for_good) {
  const auto all = repeated(node, ops);
  if (!all || PTWOP_MUTANT(again_stays)) return true;
  for (const access::Repeated& inner : *all) {
    const bool alone = !for_good && lists_.went(inner.node.id, inner.node.number);
    const bool done = recount(inner.node, left, [&] {
      if (!alone) return again_.remove(inner.node, node.at());
      if (const auto kept = again_.orphan(inner, node.at()); !kept) core_.break_turn(kept.error());
    });
    if (done) continue;
    again_.add(inner, node.at());  // Keep the entry until the rest of the node is undone.
    return false;
  }
  return true;
}

bool Applier::forget_orphans(const list::ListId& list, size_t& left) {
  const ScopedFlag dropping(dropping_);
  const auto orphans = again_.orphans(list);
  if (!orphans) core_.break_turn(orphans.error());
  if (!orphans) return false;
  for (const access::Repeated& one : *orphans) {
    if (recount(one.node, left, [&] { again_.remove(one.node, {}); })) continue;
    if (const auto kept = again_.orphan(one, {}); !kept) core_.break_turn(kept.error());
    return false;
  }
  return true;
}

Result<void> Applier::keep(const list::Node& node) {
  const auto ops = decrypt(node);
  if (!ops || !access::is_again(*ops)) return again_.orphan({node, list::encode(node)}, {});
  const auto all = repeated(node, *ops);
  if (!all) return {};  // The node is void.
  for (const access::Repeated& inner : *all) PTWOP_CHECK(again_.orphan(inner, node.at()));
  return {};
}

bool Applier::forget(const list::Node& node, Opened& opened, size_t& left,
                     const std::function<void()>& drop) {
  const ScopedFlag dropping(dropping_);
  const auto again = again_.any(node.id) ? again_.at(Place(node)) : std::optional<list::Node>();
  if (!again) core_.break_turn(again.error());
  if (!again) return false;
  if (*again && (*again)->cid == node.cid) {
    stay();
  } else {
    if (!open(node, opened)) return false;
    const auto& ops = opened.ops;
    const bool gone = !ops || (access::is_again(*ops) ? undo_again(node, *ops, left, true)
                                                      : replace(node, *ops, *again, left));
    if (!gone) return false;
  }
  note_other_branch(node);
  drop();
  return true;
}

}  // namespace ptwop::engine
