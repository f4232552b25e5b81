#include "engine/compaction/node_check.h"

#include "access/excerpt.h"
#include "base/mutant.h"
#include "engine/common/directory.h"

namespace ptwop::engine {
namespace {

/// A tombstone is dated 1970, however recent its deletion is. It has no value that could return.
bool may_keep(const list::Node& part, uint64_t keep_from_ms) {
  return part.time_ms() >= keep_from_ms ||
         (part.time < types::kTombstoneTimeEnd && keep_from_ms != UINT64_MAX);
}

/// True if the excerpt with the operations `one` holds an operation that `other` leaves out.
bool holds_more(const std::vector<Bytes>& one, const std::vector<Bytes>& other) {
  for (size_t index = 0; index < one.size(); ++index)
    if (access::holds_op(one, index) && !access::holds_op(other, index)) return true;
  return false;
}

}  // namespace

Result<RowChanges> NodeCheck::observe(const list::Node& part, const std::vector<Bytes>& ops,
                                      const Step& step) {
  RowSnapshot::Options options{world_.trusted_ms()};
  options.first_row = first_shown(membership_->kept().keep_ms, entries_at_ms_);
  // The other form of the node, which applies while `part` does not, and its operations.
  std::vector<Bytes> next;
  if (again_.any(part.id)) {
    PTWOP_TRY(const auto other, again_.at(Place(part), part.cid));
    if (other) next = applier_.open_ops(*other).value_or(std::vector<Bytes>());
    // An excerpt may hold reduced operations, which have the same IDs as the whole ones.
    options.with_values = other && other->excerpt;
    // After a restore, a writer's next excerpt can hold operations that this one lacks. Their rows
    // are not compared, because hiding them must not make this excerpt needed.
    if (options.with_values && other->excerpt <= part.excerpt && holds_more(next, ops))
      applier_.reset_followers();
  }
  applier_.finish();  // A rebuild that earlier writes left pending is no effect of this step.
  const types::CrdtType& type = *core_.type();
  ChannelState state = applier_.state();
  PTWOP_TRY(const RowSnapshot before,
            RowSnapshot::take(type, state, part, ops, std::move(options)));
  step();
  if (turn_.broken) return *turn_.broken;
  // The step has changed the rows of both forms. `compare` finishes only those of `part`.
  const auto source = applier_.make_source(nullptr);
  for (uint32_t index = 0; index < next.size(); ++index)
    if (const auto op = type.read(next[index]))
      PTWOP_CHECK(type.finish_row(state, *source, type.row_of(op_id(part, index), *op)));
  return before.compare(state, *source);
}

void NodeCheck::set_orphan(const list::Node& part, bool orphan) {
  applier_.recount_quietly(part, [&] {
    if (!orphan) return again_.remove(part, {});
    core_.break_if_failed(again_.orphan(access::with_block(part), {}));
  });
}

Result<void> NodeCheck::note_erased(const Applier::Part& part, const list::Node& holder) {
  const bool from_carrier = part.node.cid != holder.cid;
  if (from_carrier) PTWOP_CHECK(claims_.note_copy(part.node, holder));
  return claims_.note_erased(part.node, part.ops, from_carrier);
}

Result<bool> NodeCheck::remove_part(const list::Node& part, const std::vector<Bytes>& ops,
                                    bool keep, const Step& undo) {
  PTWOP_TRY(const RowChanges changes, observe(part, ops, undo));
  if (keep && matters(changes) && !PTWOP_MUTANT(skip_self_check)) {
    PTWOP_CHECK(observe_orphan(part, ops, true));
    return true;
  }
  if (changes.visible) applier_.reset_followers();
  applier_.note_traceless(changes.expired_ms);
  if (changes.deletion_stamp > core_.marks.dropped_stamp) {
    core_.marks.dropped_stamp = changes.deletion_stamp;
    core_.save_marks();
  }
  return false;
}

Result<void> NodeCheck::remove(const list::Node& node, const std::vector<Bytes>& ops,
                               uint64_t keep_from_ms, const Step& erase) {
  const bool is_valid = keep_from_ms != UINT64_MAX;
  if (!access::is_again(ops)) {
    PTWOP_CHECK(remove_part(node, ops, may_keep(node, keep_from_ms),
                            [&] { applier_.undo_quietly(node, ops, erase); }));
    return is_valid ? claims_.note_erased(node, ops, false) : Result<void>();
  }
  PTWOP_TRY(const auto parts, applier_.parts_of(node, ops));
  for (const Applier::Part& part : parts)
    PTWOP_CHECK(remove_part(part.node, part.ops, may_keep(part.node, keep_from_ms), [&] {
      applier_.recount_quietly(part.node, [&] { again_.remove(part.node, node.at()); });
    }));
  erase();
  if (!is_valid) return {};
  for (const Applier::Part& part : parts) PTWOP_CHECK(note_erased(part, node));
  return {};
}

Result<bool> NodeCheck::remove_orphan(const access::Repeated& orphan, bool keep) {
  const auto ops = applier_.open_ops(orphan.node);
  if (!ops) return true;
  PTWOP_TRY(const bool stays,
            remove_part(orphan.node, *ops, keep, [&] { set_orphan(orphan.node, false); }));
  if (keep && !stays) PTWOP_CHECK(claims_.note_erased(orphan.node, *ops, false));
  return stays;
}

Result<bool> NodeCheck::add(const list::Node& node, const Parts& parts, uint64_t keep_from_ms) {
  bool all = true;
  for (const Applier::Part& part : parts) {
    if (again_.is_orphan(part.node)) continue;
    PTWOP_TRY(const RowChanges changes, observe_orphan(part.node, part.ops, true));
    if (matters(changes) && may_keep(part.node, keep_from_ms)) {
      applier_.reset_followers();
    } else {
      all &= !matters(changes);
      PTWOP_CHECK(observe_orphan(part.node, part.ops, false));
    }
    if (keep_from_ms != UINT64_MAX) PTWOP_CHECK(note_erased(part, node));
  }
  return all;
}

Result<void> NodeCheck::add_unchecked(const Parts& parts) {
  for (const Applier::Part& part : parts) {
    PTWOP_TRY(const RowChanges changes, observe_orphan(part.node, part.ops, true));
    if (changes.visible) applier_.reset_followers();
  }
  return {};
}

Result<bool> NodeCheck::would_show(const Applier::Part& part) {
  PTWOP_TRY(const RowChanges changes, observe_orphan(part.node, part.ops, true));
  PTWOP_CHECK(observe_orphan(part.node, part.ops, false));
  return changes.visible;
}

}  // namespace ptwop::engine
