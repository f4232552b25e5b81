#include "engine/compaction/liveness_scan.h"

#include <algorithm>

#include "base/mutant.h"
#include "engine/channel/entry_writer.h"
#include "engine/lists/side_list.h"
#include "types/kv.h"

namespace ptwop::engine {
namespace {

using Fate = types::Verdict::Fate;

constexpr size_t kAfterMax = 1'000;     ///< Lists that one `compact` names.
constexpr size_t kUndecidedCost = 256;  ///< For the throttle, in operations.

void raise(std::map<list::ListId, uint64_t>& numbers, const list::At& at) {
  uint64_t& number = numbers[at.list];
  number = std::max(number, at.position.number);
}

/// A sender's `del` of its own entry is judged like any other, so that it becomes a tombstone even
/// if the entry is gone.
types::OpContext context_to_judge(const ChannelCore& core, const list::Node& node, uint32_t index,
                                  BytesView bytes) {
  types::OpContext at = op_context(node, index);
  if (node.key.empty()) return at;
  const auto op = core.type()->read(bytes);
  at.is_senders = !op || may_be_ineffective(core, node, *op);
  return at;
}

/// About what an excerpt takes, compressed like the node.
size_t excerpt_size(const Applier::Part& part, const Liveness::Excerpt& excerpt) {
  size_t all = 0;
  size_t kept =
      access::kLeftOut.size() * (std::ranges::max(excerpt.needed) + 1 - excerpt.needed.size());
  for (const Bytes& op : part.ops) all += op.size();
  for (const uint32_t index : excerpt.needed) {
    const auto reduced = excerpt.reduced.find(index);
    kept += (reduced == excerpt.reduced.end() ? part.ops[index] : reduced->second).size();
  }
  const size_t body = part.node.body.size();
  return list::approximate_size(part.node) - body + body * kept / all;
}

}  // namespace

LivenessScan::LivenessScan(ChannelCore& core, const Applier& applier, const list::At& end,
                           const types::RetentionWindow& window)
    : ChannelPart(core),
      applier_(applier),
      end_(end),
      since_ms_(window.since_ms),
      state_(turn_.txn, core_.number),
      source_(applier.make_source(nullptr)),
      judge_(core_.type()->make_judge(state_, *source_, window, end)),
      number_(end.position.number + 1) {}

Result<bool> LivenessScan::advance(Throttle& throttle) {
  const uint64_t first = lists_.find(end_.list)->record.compacted.number + 1;
  source_->clear_cache();
  while (!parts_.empty() || number_ > first) {
    if (!throttle.has_budget()) return false;
    if (!parts_.empty()) {
      PTWOP_TRY(const bool done, judge_part(throttle));
      if (!done) continue;
      parts_.pop_back();
      judged_ = 0;
      findings_ = {};
      continue;
    }
    PTWOP_TRY(const list::Node node, lists_.node(end_.list, --number_));
    time_ = node.time;
    const auto ops = applier_.open_ops(node);
    if (!ops) return fail(Code::no_read_key, "a decryption key is missing");
    PTWOP_TRY(parts_, applier_.parts_of(node, *ops));
    result_.bytes += list::approximate_size(node);
    throttle.spend(0, list::approximate_size(node));
  }
  keep_hiding_deletions();
  return true;
}

// Oldest first, because the dead operations of a copied part survive in turn.
void LivenessScan::keep_hiding_deletions() {
  for (const auto& [part, deletion] : std::exchange(deletions_, {})) {
    const auto survives = [this](size_t row) { return surviving_rows_.contains(row); };
    if (std::ranges::none_of(deletion.rows, survives)) {
      result_.frees_values |= deletion.frees_values;
      continue;
    }
    surviving_rows_.insert(deletion.rows.begin(), deletion.rows.end());
    if (result_.copies.emplace(part, deletion.size).second) result_.remaining += deletion.size;
    if (deletion.frees_values && result_.lingering.empty()) result_.lingering = retained::kPending;
  }
}

Result<bool> LivenessScan::can_judge(const list::Node& part) const {
  if (part.id == end_.list) return true;
  if (applier_.rescue_guard().has_returned_again(part.cid, since_ms_)) return false;
  PTWOP_TRY(const auto applied, core_.counted(Place(part)));
  return applied && applied->cid == part.cid;
}

Result<bool> LivenessScan::judge_part(Throttle& throttle) {
  const Applier::Part& part = parts_.back();
  const list::Node& node = part.node;
  // Asked in each turn, because another form of the node may have arrived.
  PTWOP_TRY(const bool applied, can_judge(node));
  if (!applied) {
    // It may hold dead values once the larger form of the node is erased.
    if (result_.lingering.empty()) result_.lingering = retained::kPending;
    copy_whole(node, SIZE_MAX);
    return true;
  }
  const bool is_adopted = core_.type() == &types::kv_type() && !lists_.is_reached(node.at());
  for (; judged_ < part.ops.size(); ++judged_) {
    if (!throttle.has_budget()) return false;
    const auto index = static_cast<uint32_t>(part.ops.size() - 1 - judged_);
    const Bytes& op = part.ops[index];
    if (!access::holds_op(part.ops, index)) continue;
    types::Verdict verdict;  // Other versions may need an operation that this one does not know.
    if (core_.type()->unknown(op) == types::CrdtType::Unknown::no) {
      const types::OpContext at = context_to_judge(core_, node, index, op);
      PTWOP_TRY(verdict, judge_->judge(at, op));
      if (verdict.fate == Fate::needed && is_adopted)
        PTWOP_CHECK(judge_adopted(at.id, op, verdict));
    }
    throttle.spend(verdict.fate == Fate::undecided ? kUndecidedCost : 1, 0);
    if (verdict.fate == Fate::undecided) return false;
    for (const types::OpId& write : verdict.by) {
      PTWOP_TRY(const bool named, rely_on(write));
      if (!named) verdict.fate = Fate::needed;
    }
    if (PTWOP_MUTANT(compacts_too_much)) verdict.fate = Fate::dead;
    if (verdict.fate == Fate::needed && verdict.has_dead_value)
      result_.lingering = retained::kPending;
    if (verdict.fate == Fate::needed || verdict.fate == Fate::reduced)
      findings_.excerpt.needed.push_back(index);
    if (verdict.fate == Fate::needed) continue;
    findings_.dead.insert(index);
    if (verdict.has_dead_value) findings_.dead_values.insert(index);
    findings_.hides |= verdict.hides;
    if (verdict.fate == Fate::reduced) findings_.excerpt.reduced[index] = std::move(verdict.op);
    // The empty `put` would be read if its deletion were cut off or dropped, so both are written.
    if (!verdict.second_op.empty()) result_.resets.insert({verdict.op, verdict.second_op});
    if (verdict.fate == Fate::restated) findings_.tombstones.push_back(std::move(verdict.op));
  }
  PTWOP_CHECK(conclude(part));
  return true;
}

// No write can have seen a node that is not valid in its own list, so the judge would keep its
// values as siblings forever.
Result<void> LivenessScan::judge_adopted(const types::OpId& id, BytesView bytes,
                                         types::Verdict& verdict) const {
  const types::CrdtType& type = *core_.type();
  PTWOP_TRY(const types::Operation op, type.read(bytes));
  PTWOP_TRY(types::Cover later, type.cover(state_, id, op, type.stamp_of(id, op), {}));
  if (later.complete && later.writes[0].time > id.time && later.writes[0].time >> 16 < since_ms_ &&
      id.time >= types::kTombstoneTimeEnd)
    verdict = {
        .fate = Fate::dead, .by = std::move(later.writes), .has_dead_value = !op.value.empty()};
  return {};
}

// A re-appended write is named by its carrier. While the original is here, an excerpt may lack it.
Result<bool> LivenessScan::rely_on(const types::OpId& write) {
  if (relied_on_ == Place(write)) return true;
  list::At at{write.list, {write.number, 0}};
  if (const ListRecord* list = lists_.record(write.list); !list || !list->applies(write.number)) {
    PTWOP_TRY(const auto carrier, again_.writer(Place(write)));
    if (!carrier) return false;  // Other replicas do not have an orphan.
    at = *carrier;
  }
  if (at.list == end_.list ? at.position.number > end_.position.number
                           : result_.after.size() == kAfterMax && !result_.after.contains(at.list))
    return false;
  if (at.list != end_.list) raise(result_.after, at);
  relied_on_ = Place(write);
  return true;
}

Result<void> LivenessScan::conclude(const Applier::Part& part) {
  const list::Node& node = part.node;
  // Without this copy, its writer would re-append a node that a fork cut off once more.
  const uint64_t cut = lists_.record_or_empty(node.id).cut;
  if (cut && node.number >= cut && !PTWOP_MUTANT(fork_copies_go)) {
    note_survivors(part.ops, retained::kFork);
    copy_whole(node, SIZE_MAX);
    return {};
  }
  // The form of the node that will apply next, if it is not an identical copy.
  std::optional<list::Node> next;
  std::optional<std::vector<Bytes>> next_ops;
  if (again_.any(node.id)) {
    PTWOP_TRY(next, again_.at(Place(node), node.cid));
  }
  if (next && next->excerpt) {
    PTWOP_TRY(next_ops, check_excerpt(part, *next));
  }
  bool goes = findings_.excerpt.needed.empty();
  if (!goes && next_ops) {
    PTWOP_TRY(goes, use_carrier(*next));
  }
  if (goes) {
    // If a dead value survives in the excerpt, its writer can shrink that once it applies.
    note_survivors(next_ops.value_or(std::vector<Bytes>()), {});
    const bool frees_values = !findings_.dead_values.empty();
    if (findings_.hides) {
      Deletion& deletion = deletions_[{number_, node.cid}];
      deletion = {list::approximate_size(node), frees_values};
      for (const uint32_t index : findings_.dead) deletion.rows.push_back(row_hash(index));
    } else {
      result_.frees_values |= frees_values;
    }
    for (Bytes& tombstone : findings_.tombstones) {
      const size_t size = tombstone.size();
      if (!result_.tombstones.insert(std::move(tombstone)).second) continue;
      result_.remaining += size;
      result_.least += size;
    }
    return {};
  }
  // Only one excerpt would apply in its place. If that one lacks something, no other helps.
  const bool can_shrink = !next && node.excerpt != 1 && !findings_.dead.empty();
  note_survivors(part.ops, can_shrink ? retained::kWriterAway : retained::kPending);
  PTWOP_TRY(const bool copied, use_carrier(node));
  if (copied) return {};
  const size_t least = can_shrink ? excerpt_size(part, findings_.excerpt) : SIZE_MAX;
  copy_whole(node, least);
  if (can_shrink && node.list.writer == world_.me.key() && core_.may_reappend(node) &&
      (!findings_.dead_values.empty() || least < list::approximate_size(node)))
    result_.excerpts[{number_, node.cid}] = std::move(findings_.excerpt);
  return {};
}

Result<std::optional<std::vector<Bytes>>> LivenessScan::check_excerpt(const Applier::Part& part,
                                                                      const list::Node& excerpt) {
  const std::optional<std::vector<Bytes>> unusable;
  const auto ops = applier_.open_ops(excerpt);
  if (!ops || PTWOP_MUTANT(excerpt_unchecked)) return ops;
  for (const uint32_t index : findings_.excerpt.needed) {
    if (index >= ops->size()) return unusable;
    const Bytes& op = (*ops)[index];
    if (op == part.ops[index]) continue;
    const auto reduced = findings_.excerpt.reduced.find(index);
    if (reduced == findings_.excerpt.reduced.end()) return unusable;
    if (op == reduced->second) continue;
    // Its writer may have reduced it at an earlier time, and so by less.
    const auto theirs = core_.type()->read(op), ours = core_.type()->read(part.ops[index]);
    if (!theirs || theirs->key != ours->key || theirs->stamp != ours->stamp) return unusable;
    PTWOP_TRY(const types::Verdict verdict,
              judge_->judge(context_to_judge(core_, part.node, index, op), op));
    if (verdict.op != reduced->second) return unusable;
  }
  return ops;
}

Result<bool> LivenessScan::use_carrier(const list::Node& copy) {
  if (!again_.any(copy.id)) return false;
  const bool identical = copy.cid == parts_.back().node.cid;
  const bool from_side = is_side_list(lists_.find(end_.list)->record);
  PTWOP_TRY(const auto carriers, again_.writers(copy));
  for (const list::At& carrier : carriers) {
    const ListState* list = lists_.find(carrier.list);
    if (!list || carrier.list == end_.list || list->record.cut ||
        list->record.limit != UINT64_MAX || membership_->compactions().contains(carrier.list) ||
        list->record.time >> 16 > world_.wall_ms() + limits::kFutureMs)
      continue;
    if (identical && !is_side_list(list->record)) continue;
    // Two lists with the same copy must not both leave it to the other. Only the older carrier may:
    // another admin may have written the newer one for a `compact` that has not arrived yet.
    if (identical && from_side) {
      PTWOP_TRY(const list::Node other, lists_.node(carrier.list, carrier.position.number));
      if (std::tie(other.time, other.id) < std::tie(time_, end_.list)) continue;
    }
    raise(result_.carriers, carrier);
    return true;
  }
  return false;
}

void LivenessScan::note_survivors(const std::vector<Bytes>& ops, std::string_view why) {
  for (const uint32_t index : findings_.dead) {
    const auto reduced = findings_.excerpt.reduced.find(index);
    const bool survives =
        access::holds_op(ops, index) &&
        (reduced == findings_.excerpt.reduced.end() || ops[index] != reduced->second);
    if (!survives) continue;
    surviving_rows_.insert(row_hash(index));
    if (!why.empty() && findings_.dead_values.contains(index)) result_.lingering = why;
  }
}

size_t LivenessScan::row_hash(uint32_t index) const {
  const auto& [node, ops] = parts_.back();
  const auto op = core_.type()->read(ops[index]);
  if (!op) return 0;
  return std::hash<Bytes>()(core_.type()->row_of(op_id(node, index), *op));
}

void LivenessScan::copy_whole(const list::Node& part, size_t least) {
  const size_t size = list::approximate_size(part);
  if (!result_.copies.emplace(std::pair(number_, part.cid), size).second) return;
  result_.remaining += size;
  result_.least += std::min(least, size);
}

}  // namespace ptwop::engine
