#include "engine/compaction/eraser.h"

#include <algorithm>
#include <cassert>
#include <functional>

#include "base/limits.h"
#include "base/mutant.h"
#include "engine/compaction/retirement.h"
#include "engine/compaction/summed_nodes.h"
#include "engine/lists/periods.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// Followers have read past an erased list this long after its compaction.
constexpr uint64_t kFollowersMs = 2 * limits::kFutureMs;
constexpr uint64_t kRecheckMs = 1'000, kJumpRecheckMs = 5'000;
constexpr size_t kListCost = 4;  ///< For the throttle, in operations.

}  // namespace

void Eraser::look() {
  pending_.refresh();
  job_.reset();
  stalls_.clear();
  busy_ = !pending_.all().empty();
  throttle_.wake();
  next_drop_ms_ = 0;
  since_ms_ = last_purge_ms(*membership_, world_.wall_ms() + limits::kFutureMs);
  for (const auto& [id, compacted] : membership_->compactions()) {
    const access::CompactOp& op = compacted.op;
    const ListState* list = lists_.find(id);
    const bool erased = list && list->record.compacted.number >= op.number;
    if (erased) stamps_.note_compacted(op);
    if (erased || op.since_ms <= world_.wall_ms()) since_ms_ = std::max(since_ms_, op.since_ms);
  }
  for (const auto& [id, state] : lists_.all())
    if (state.frozen && !membership_->compactions().contains(id)) lists_.find(id)->frozen = false;
  invalid_.look();
  update_dropped();
}

void Eraser::note_changed(const list::ListId& id) {
  if (core_.feed.dropped()->contains(id)) {
    next_drop_ms_ = 0;
    update_dropped();
  }
  if (job_ && job_->entry.list == id) job_.reset();
  stalls_.erase(id);
}

uint64_t Eraser::due_ms() const {
  uint64_t due_ms = std::min(disk_space_.due_ms(), std::max(throttle_.due_ms(), invalid_.due_ms()));
  if (!pending_.all().empty())
    due_ms = std::min(due_ms, busy_ || has_news_ ? throttle_.due_ms() : ready_at_ms_);
  return due_ms;
}

void Eraser::advance() {
  update_dropped();
  disk_space_.reclaim(busy_);
  has_news_ = true;
  const bool takes_back = world_.now_ms() >= invalid_.due_ms();
  if (turn_.broken || (!takes_back && pending_.all().empty()) || !throttle_.begin()) return;
  if (!takes_back) return core_.break_if_failed(erase_ready());
  const auto done = invalid_.take_back(pending_.horizon_ms(), throttle_);
  if (core_.ok_or_break(done) && *done) look();
}

// If this replica's clock is behind the admin's, less has expired here.
bool Eraser::is_ready(const Entry& entry, const PendingCompactions::Covered& covered) const {
  if (entry.op.since_ms > pending_.erase_time_ms() || PTWOP_MUTANT(list_never_erased)) return false;
  if (!core_.rules().keeps_copies) return sums_.is_ready(entry.op, entry.list);
  // A replica that has lost its key keeps what it shows.
  const ListRecord& list = lists_.record_or_empty(entry.list);
  if (!membership_->readable() && list.applied.number > list.compacted.number) return false;
  return (pending_.has_replacements(entry, covered) || PTWOP_MUTANT(compacted_too_early)) &&
         !awaits_earlier(entry);
}

// The compaction of a tail names no earlier positions. Once the writer's role has ended, it would
// set aside valid nodes that only an earlier compaction proves. `begin` reports a read error.
bool Eraser::awaits_earlier(const Entry& entry) const {
  const ListState* list = lists_.find(entry.list);
  if (!list || list->record.limit == UINT64_MAX) return false;
  return std::ranges::any_of(pending_.all(), [&](const Entry& other) {
    if (other.list != entry.list || other.op.number >= entry.op.number ||
        other.op.since_ms > pending_.erase_time_ms())
      return false;
    const auto earlier = prove(other, *list), later = prove(entry, *list);
    return earlier && later && earlier->number > later->number;
  });
}

Result<Eraser::Proof> Eraser::prove(const Entry& entry, const ListState& list) const {
  const access::CompactOp& op = entry.op;
  Proof proof{list.record.compacted.number};
  std::set<list::Position, std::greater<>> named(op.known.begin(), op.known.end());
  named.insert(op.last());
  for (const list::Position& there : named) {
    if (there.number > std::min(list.record.held.number, op.number)) continue;
    if (there.number < list.record.compacted.number) break;
    PTWOP_TRY(const list::Position here, lists_.position(entry.list, list, there.number));
    if (here == there) return Proof{there.number, true, proof.differs, there == op.last()};
    proof.differs = true;
  }
  return proof;
}

std::optional<std::string_view> Eraser::obstacle(const list::ListId& id) const {
  if (const auto stall = stalls_.find(id); stall != stalls_.end()) return stall->second.why;
  if (!membership_->compactions().contains(id) ||
      std::ranges::count(pending_.all(), id, &Entry::list) == 0)
    return std::nullopt;
  const auto covered = pending_.find_covered();
  const bool ready = std::ranges::any_of(pending_.all(), [&](const Entry& entry) {
    return entry.list == id && is_ready(entry, covered);
  });
  return ready ? "" : retained::kCopiesMissing;
}

Result<void> Eraser::erase_ready() {
  const auto covered = pending_.find_covered();
  const uint64_t unapplied_ms = pending_.unapplied_ms(covered);
  std::set<list::ListId> erased;
  busy_ = false;
  for (const Entry& entry : pending_.all()) {
    // Another compaction of the same list may have gone past this one's end.
    const ListState* list = lists_.find(entry.list);
    if (stalls_.contains(entry.list) || erased.contains(entry.list) ||
        (list && list->record.compacted > entry.op.last()) || !is_ready(entry, covered))
      continue;
    if (!job_ || job_->entry.list != entry.list || job_->entry.op.last() != entry.op.last()) {
      PTWOP_TRY(job_, begin(entry));
    }
    job_->unapplied_ms = unapplied_ms;
    PTWOP_TRY(const bool done, erase_list(*job_));
    if (done) erased.insert(entry.list);
    busy_ = !throttle_.has_budget();
    if (busy_) break;
  }
  if (!erased.empty())
    look();
  else if (!busy_)
    wait();
  return {};
}

// Waits for nodes, receipts or the clock.
void Eraser::wait() {
  const uint64_t now = world_.now_ms(), time_ms = pending_.erase_time_ms();
  throttle_.rest(kRecheckMs);
  ready_at_ms_ = world_.trusted_clock.jump() ? now + kJumpRecheckMs : UINT64_MAX;
  for (const Entry& entry : pending_.all())
    if (entry.op.since_ms > time_ms)
      ready_at_ms_ = std::min(ready_at_ms_, now + (entry.op.since_ms - time_ms));
  ready_at_ms_ = std::min(ready_at_ms_, pending_.ask_for_copies());
  has_news_ = false;
}

Result<Eraser::Job> Eraser::begin(const Entry& entry) {
  const access::CompactOp& op = entry.op;
  since_ms_ = std::max(since_ms_, op.since_ms);
  stamps_.note_compacted(op);
  sums_.restart();
  Job job{entry, !core_.rules().keeps_copies};
  const ListState* list = lists_.find(entry.list);
  // Followers can have read exactly the compacted nodes only if those are all applied here.
  bool applied = false;
  if (list) {
    const ListRecord& record = list->record;
    PTWOP_TRY(const Proof proof, prove(entry, *list));
    job.proven = proof.number;
    job.has_end = proof.has_end;
    if (record.limit > job.proven && record.limit <= record.held.number) {
      PTWOP_TRY(const list::Position last, lists_.position(entry.list, *list, record.limit));
      job.has_last_valid = membership_->is_last_valid({entry.list, last});
    }
    // The earlier totals may be of another branch, and nothing shows what the two have in common.
    if (job.is_summed && record.compacted.number && !proof.matches && !op.known.empty() &&
        SummedNodes(core_).is_last_to_ask(entry.list))
      pending_.note_lost(entry);
    // An admin that writes no tombstones gives this replica nothing to judge by. In a `count`
    // list, Sums sets such nodes aside.
    job.proven_by_time =
        job.is_summed || (!op.horizon_ms && !proof.differs) || PTWOP_MUTANT(trust_unproven);
    if (!record.is_gone()) {
      PTWOP_TRY(const bool lost, pending_.lost_replacements(entry));
      job.trusted = !lost;
      job.horizon_ms = pending_.horizon_ms();
    }
    applied = job.has_end && record.applied.number >= op.number;
  }
  const bool has_all_valid = list && list->revoked && job.proven >= list->record.limit;
  if (!job.has_end && !has_all_valid && pending_.lacks_copy(op)) pending_.note_lost(entry);
  job.resets_followers = !applied && !is_side_list(op.list, op.time);
  return job;
}

Result<bool> Eraser::erase_list(const Job& job) {
  const list::ListId& id = job.entry.list;
  const access::CompactOp& op = job.entry.op;
  ListState* const list = lists_.find(id);
  const bool had_nodes = list && !list->record.is_gone();
  assert(membership_->compactions().contains(id));
  // Unproven nodes that are set aside stop applying, so they must outlast what they hide.
  if (list && job.trusted && !job.is_summed && job.voids_unproven(list->record)) {
    PTWOP_TRY(const bool done, erase_proven(job, *list, job.proven));
    if (!done) return false;
  }
  if (list) {
    PTWOP_TRY(const bool done, erase_unproven(job, *list));
    if (!done) return false;
  }
  if (job.is_summed) {
    const uint64_t proven = job.has_end ? op.number : std::min(job.proven, op.number - 1);
    PTWOP_TRY(const Sums::Progress progress, sums_.replace(op, id, proven, throttle_));
    if (progress == Sums::Progress::differs) stalls_[id] = {retained::kSumDiffers};
    if (progress != Sums::Progress::done) return false;
  } else if (list) {
    PTWOP_TRY(const bool done,
              erase_proven(job, *list, std::min(list->record.held.number, op.number)));
    if (!done) return false;
  }
  note_skipped(job);
  // The store soon frees the space of a range that is erased as a whole.
  if (had_nodes && list->record.held.number <= op.number)
    turn_.txn.erase_prefix(Table::nodes, list_prefix(core_.number, id));
  if (had_nodes && membership_->purges().contains(op.since_ms) &&
      std::exchange(core_.marks.reclaimed_ms, 0))
    core_.save_marks();
  if (job.resets_followers) applier_.reset_followers();
  lists_.take_compacted(op, *membership_, !job.is_summed || membership_->readable());
  applier_.forget_awaited(id, lists_.find(id)->record);
  if (!lists_.unapplied().empty()) applier_.set_behind(true);  // They may have waited for this one.
  ++world_.stats.lists_compacted;
  throttle_.spend(kListCost, 0);
  return true;
}

// Newest first, so that what stays is still a valid list.
Result<bool> Eraser::erase_unproven(const Job& job, ListState& state) {
  const ListRecord& list = state.record;
  while (!job.has_end && list.held.number > job.proven && !PTWOP_MUTANT(other_branch_stays)) {
    PTWOP_TRY(const list::Node node, lists_.node(job.entry.list, list.held.number));
    if (job.proven_by_time && job.entry.op.covers(node)) break;
    if (!throttle_.has_budget()) return false;
    uint64_t time_before = job.entry.op.time;
    if (node.number - 1 > list.compacted.number) {
      PTWOP_TRY(const list::Node before, lists_.node(node.id, node.number - 1));
      time_before = before.time;
    }
    PTWOP_TRY(const bool done,
              retire(job, list, node, false, [&] { lists_.drop_from(state, node, time_before); }));
    if (!done) stalls_[node.id] = {retained::kUnconfirmed, node.number, job.proven + 1};
    if (!done) return false;
  }
  return true;
}

// Oldest first, so that a deletion outlasts what it hides.
Result<bool> Eraser::erase_proven(const Job& job, ListState& state, uint64_t last) {
  const ListRecord& list = state.record;
  while (list.compacted.number < last) {
    if (!throttle_.has_budget()) return false;
    PTWOP_TRY(const list::Node node, lists_.node(job.entry.list, list.compacted.number + 1));
    PTWOP_TRY(const bool done,
              retire(job, list, node, true, [&] { lists_.drop_first(state, node); }));
    if (!done) stalls_[node.id] = {retained::kUnconfirmed, node.number, last};
    if (!done) return false;
  }
  return true;
}

Result<bool> Eraser::retire(const Job& job, const ListRecord& list, const list::Node& node,
                            bool proven, const std::function<void()>& erase) {
  assert(!turn_.broken);
  assert(list.stores(node.number));
  assert(proven ? node.number <= job.entry.op.number : node.number > job.proven);
  const bool applied = node.number <= list.applied.number;
  auto ops = applied || membership_->readable() ? applier_.open_ops(node) : std::nullopt;
  const auto parts = ops && !applied ? applier_.parts_of(node, *ops) : NodeCheck::Parts{};
  if (!parts) ops.reset();  // A part's key is missing.
  const bool invalid = node.number > list.limit || (!proven && job.voids_unproven(list));
  using enum Retirement;
  const Retirement fate = retirement_of({.is_invalid = invalid,
                                         .is_readable = ops.has_value(),
                                         .is_applied = applied,
                                         .is_proven = proven,
                                         .admin_is_trusted = job.trusted,
                                         .has_receipt = confirmed_.contains(node.cid),
                                         .channel_is_readable = membership_->readable()});
  if (fate == wait_for_receipt) return false;
  if (fate == erase_on_receipt) confirmed_.erase(node.cid);
  if (fate == set_aside_invalid || fate == set_aside_unread) PTWOP_CHECK(set_aside_(node));

  note_skipped(job);
  const uint64_t keep_from_ms = fate == set_aside_invalid ? UINT64_MAX
                                : fate == check_since_horizon
                                    ? std::min(job.horizon_ms, core_.marks.skipped_ms)
                                    : 0;
  NodeCheck parts_check(core_, applier_, job.horizon_ms,
                        std::max(world_.trusted_ms(), job.entry.said_ms));
  if (ops && applied) {
    PTWOP_CHECK(parts_check.remove(node, *ops, keep_from_ms, erase));
  } else {
    if (fate == check || fate == check_since_horizon)
      PTWOP_CHECK(parts_check.add(node, *parts, keep_from_ms));
    if (fate == keep_as_orphan) PTWOP_CHECK(parts_check.add_unchecked(*parts));
    erase();
  }
  // After a restart, nothing would show any more that this node was here.
  if (job.resets_followers) applier_.reset_followers();
  core_.outbox.on_dropped(node);
  const size_t count = ops ? ops->size() : 0, bytes = list::approximate_size(node);
  disk_space_.note_erased(count, bytes);
  throttle_.spend(count, bytes);
  return true;
}

void Eraser::note_skipped(const Job& job) {
  if (job.unapplied_ms <= core_.marks.skipped_ms) return;
  core_.marks.skipped_ms = job.unapplied_ms;
  core_.save_marks();
}

std::vector<list::ListId> Eraser::unconfirmed_lists() const {
  std::vector<list::ListId> out;
  for (const auto& [id, stall] : stalls_)
    if (stall.why == retained::kUnconfirmed) out.push_back(id);
  return out;
}

Result<std::vector<access::Repeated>> Eraser::unconfirmed_nodes(const list::ListId& id,
                                                                size_t bytes_max) const {
  const Stall& stall = stalls_.at(id);
  std::vector<access::Repeated> out;
  size_t bytes = 0;
  for (uint64_t number = stall.next;; number < stall.last ? ++number : --number) {
    PTWOP_TRY(list::Node node, lists_.node(id, number));
    access::Repeated next = access::with_block(std::move(node));
    bytes += next.block.size();
    if (bytes > bytes_max && !out.empty()) break;
    out.push_back(std::move(next));
    if (number == stall.last) break;
  }
  // Oldest first, because an old deletion matters only once the value that it hides is there.
  if (stall.next > stall.last) std::ranges::reverse(out);
  return out;
}

void Eraser::confirm(const std::vector<access::Repeated>& nodes) {
  confirmed_.clear();
  for (const access::Repeated& one : nodes) confirmed_.insert(one.node.cid);
  stalls_.erase(nodes.front().node.id);
  busy_ = !pending_.all().empty();
  throttle_.wake();
}

void Eraser::update_dropped() {
  const uint64_t wall = world_.wall_ms();
  if (wall < next_drop_ms_) return;
  next_drop_ms_ = UINT64_MAX;
  auto gone = std::make_shared<DroppedLists>();
  for (const auto& [id, compacted] : membership_->compactions()) {
    const ListRecord& list = lists_.record_or_empty(id);
    // Followers may not have read a tail that was erased later.
    if (!list.is_gone() || compacted.op.number < list.compacted.number) continue;
    if (wall < compacted.said_ms + kFollowersMs)
      next_drop_ms_ = std::min(next_drop_ms_, compacted.said_ms + kFollowersMs);
    else
      (*gone)[id] = is_side_list(list) ? 0 : std::max((*gone)[id], compacted.said_ms);
  }
  core_.feed.set_dropped(std::move(gone));
}

}  // namespace ptwop::engine
