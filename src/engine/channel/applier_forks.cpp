// The part of Applier that handles forked and compacted lists. Several nodes can then compete for
// one log position (again.h), and the state must follow the winner.
#include "engine/channel/applier.h"

#include <cassert>
#include "base/mutant.h"
#include "engine/channel/summed_range.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// True if the list is valid only because an admin has named it, in a `compact` or an adoption.
bool lacks_grant(const access::Membership& membership, const ListRecord& list) {
  list::Node first;  // It has no list ID, so no admin has named it.
  first.list = list.name;
  first.grant = list.grant;
  return list.grant && !membership.admits(first, {});
}

/// True if a `compact` relies on the list, or if its writer has been an admin under another grant.
bool is_vouched_for(const access::Membership& membership, const ListRecord& list) {
  const auto made_admin = [&](const access::MemberEvent& event) {
    return event.id == list.name.writer && event.role == access::Role::admin;
  };
  return (access::may_carry_excerpts(list.name) && list.limit != UINT64_MAX) ||
         std::ranges::any_of(membership.history(), made_admin);
}

/// True if a copy of the node is in a list that this replica has compacted, but not erased yet.
bool is_compacted_here(ChannelCore& core, const list::Node& node) {
  const auto is_ours = [&](const list::At& carrier) {
    return core.membership->is_compacted(
        carrier, [&](const list::PublicKey& admin) { return admin == core.world.me.key(); });
  };
  const auto carriers = core.again.writers(node);
  return core.ok_or_break(carriers) && std::ranges::any_of(*carriers, is_ours);
}

}  // namespace

bool Applier::recount(const list::Node& node, const std::function<void()>& change) {
  if (node.list.control) {
    change();
    if (!PTWOP_MUTANT(members_stay_after_cut)) roles_.invalidate();
    return false;
  }
  const auto before = core_.counted(Place(node), &node);
  change();
  const auto after = core_.counted(Place(node), &node);
  if (!core_.ok_or_break(before) || !core_.ok_or_break(after)) return false;
  if (*before && *after && (*before)->cid == (*after)->cid && !PTWOP_MUTANT(again_counts_twice))
    return false;
  // The change feed skips copies of erased nodes, but this one changes the state.
  if (*after && !quiet_ && lists_.went(node.id, node.number)) reset_followers();
  const auto ops = *before && !PTWOP_MUTANT(again_counts_twice) ? open_ops(**before) : std::nullopt;
  replace(ops ? **before : node, ops.value_or(std::vector<Bytes>()), *after);
  return true;
}

// Applies a node that re-appends others, or a node of a list that has re-appended nodes. Both
// require choosing the winner at the affected positions again.
bool Applier::apply_contested(const list::Node& node, ListState& state,
                              const std::vector<Bytes>& ops) {
  const auto applied = [&] { lists_.set_applied(state, node.id, node.position()); };
  if (!access::is_again(ops)) {
    // Followers know the copy, and the change feed would report the original as another change.
    if (!node.list.control)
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
  assert(last >= state.record.compacted.number);
  while (state.record.applied.number > last && !turn_.broken) {
    const uint64_t number = state.record.applied.number;
    const auto node = lists_.node(id, number);
    if (!node) return core_.break_turn(node.error());
    const auto undone = [&] {
      lists_.set_applied(state, id, {number - 1, node->prev ? node->prev.tag() : 0});
    };
    const auto ops = open_ops(*node);
    if (ops && access::is_again(*ops)) {
      undo_again(*node, *ops);
      undone();
    } else if (node->list.control || (again_.any(id) && !PTWOP_MUTANT(cut_takes_all_back))) {
      recount(*node, undone);
    } else {
      if (ops) undo_ops(*node, *ops);
      undone();
    }
    if (is_side_list(state.record)) reset_followers();
  }
}

Result<std::vector<access::Repeated>> Applier::read_carrier(const list::Node& node,
                                                            const std::vector<Bytes>& ops,
                                                            bool by_admin) const {
  if (!last_carrier_ || last_carrier_->cid != node.cid || last_carrier_->by_admin != by_admin)
    last_carrier_ = {node.cid, by_admin,
                     access::read_again(node, ops, by_admin, world_.ports.for_each)};
  return last_carrier_->copies;
}

Result<std::vector<access::Repeated>> Applier::repeated(const list::Node& node,
                                                        const std::vector<Bytes>& ops,
                                                        std::vector<list::Node>* summed) const {
  const ListRecord* list = lists_.record(node.id);
  const auto grant = list ? list->grant : std::nullopt;
  // The grant of a list that is cut off as a whole is unknown. Adoption judges its parts singly.
  const bool is_cut_off = !list && !membership_->compactions().contains(node.id);
  auto all = read_carrier(node, ops, is_cut_off || membership_->settles(node.list.writer, grant));
  // Only the grant shows whether the writer was an admin. If it is cut off, it may never arrive.
  // The replica then trusts the admin that has named the list.
  if (!all && grant && lacks_grant(*membership_, *list)) {
    all = read_carrier(node, ops, true);
    const bool grant_is_cut_off =
        lists_.record_or_empty(grant->list).ends_before(grant->position.number);
    if (all && !(grant_is_cut_off && is_vouched_for(*membership_, *list)))
      return fail(Code::no_manifest, "the grant has not arrived yet");
  }
  if (!all) return all;
  // A replica that still has a summed list re-appends its nodes if it finds a fork.
  std::erase_if(*all, [&](const access::Repeated& one) {
    if (!is_summed(core_, one.node)) return false;
    if (summed) summed->push_back(one.node);
    return true;
  });
  return all;
}

Result<std::vector<Applier::Part>> Applier::parts_of(const list::Node& node,
                                                     const std::vector<Bytes>& ops) const {
  if (!access::is_again(ops)) return std::vector<Part>{{node, ops}};
  std::vector<Part> out;
  auto all = repeated(node, ops);
  if (!all) return out;  // The node is void.
  for (access::Repeated& inner : *all) {
    auto its = open_ops(inner.node);
    if (!its) return fail(Code::no_read_key, "a decryption key is missing");
    if (access::is_again(*its)) its->clear();  // A carrier has no effect within another.
    out.push_back({std::move(inner.node), std::move(*its)});
  }
  return out;
}

bool Applier::apply_again(const list::Node& node, const std::vector<Bytes>& ops) {
  const auto all = open_carrier(node, ops);
  // The node is void, and `decrypt` has already counted it as rejected.
  if (!all) return true;
  if (!node.list.control && core_.is_signed()) records_.check_ahead(*all);
  for (const access::Repeated& inner : *all)
    if (!open_ops(inner.node)) return false;
  const list::At by = PTWOP_MUTANT(again_by_one) ? list::At{} : node.at();
  const bool side = is_side_list(node.list, node.time);
  for (uint32_t index = 0; index < all->size(); ++index) {
    const access::Repeated& inner = (*all)[index];
    // Most live data ends up in side lists, so it is not stored twice there.
    const auto stored = side && core_.rules().keeps_copies ? std::optional(index) : std::nullopt;
    const bool was_orphan = again_.is_orphan(inner.node);
    const bool is_new = recount(inner.node, [&] { again_.add(inner, by, stored); });
    // A node that returns after its erasure was an orphan on another replica. That replica may be
    // ahead, so that the node returns before it is erased here.
    const bool went = lists_.went(inner.node.id, inner.node.number);
    if (was_orphan || (went && (is_new || is_compacted_here(core_, inner.node))))
      rescue_guard_.note_returned(inner.node.cid, world_.trusted_ms());
    if (!is_new) continue;
    if (side) reset_followers();
    note_arrival(inner.node);
    if (went && inner.node.time < core_.marks.dropped_stamp) note_late(inner.node);
  }
  return true;
}

// Undoes a carrier. Its copies of erased nodes become orphans, because they exist nowhere else.
void Applier::undo_again(const list::Node& node, const std::vector<Bytes>& ops) {
  const auto all = repeated(node, ops);
  if (!all || PTWOP_MUTANT(again_stays)) return;
  for (const access::Repeated& inner : *all)
    recount(inner.node, [&] {
      if (!lists_.went(inner.node.id, inner.node.number))
        return again_.remove(inner.node, node.at());
      core_.break_if_failed(again_.orphan(inner, node.at()));
    });
}

void Applier::recount_quietly(const list::Node& node, const std::function<void()>& change) {
  quiet_ = true;
  recount(node, change);
  quiet_ = false;
}

void Applier::undo_quietly(const list::Node& node, const std::vector<Bytes>& ops,
                           const std::function<void()>& erase) {
  const auto copy = again_.any(node.id) ? again_.at(Place(node)) : std::optional<list::Node>();
  if (!copy) return core_.break_turn(copy.error());
  quiet_ = true;
  if (!*copy || (*copy)->cid != node.cid) replace(node, ops, *copy);
  quiet_ = false;
  note_other_branch(node);
  erase();
}

}  // namespace ptwop::engine
