#include "engine/compaction/compaction.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "base/mutant.h"

namespace ptwop::engine {
namespace {

/// So long after a list was compacted all that follow the channel have met with it.
constexpr uint64_t kNamedMs = 2 * limits::kFutureMs;
constexpr size_t kSliceNodes = 8;
/// Of lists that were never here one turn takes so many sums, and each list counts for some.
constexpr size_t kAbsentRows = 2'048, kAbsentCost = 4;
/// Who said it may say it again by then, where it was only a fork that cut it off.
constexpr uint64_t kUnsaidMs = 30'000;
constexpr uint64_t kQuietMs = 10'000;  ///< No list went for so long: the channel is quiet.
constexpr size_t kRowBytes = 64;       ///< What an operation takes in state or index beside itself.
constexpr uint64_t kWaitMs = 1'000;    ///< They are looked at again no sooner.
/// How often a compaction that waits for a clock jump to be confirmed is checked.
constexpr uint64_t kJumpPollMs = 5'000;

}  // namespace

void Compaction::look() {
  open_.clear();
  since_ms_ = latest_ms_ = gone_at_ms_ = 0;
  for (const auto& [id, compacted] : membership_->compactions()) {
    const access::CompactOp& op = compacted.op;
    const ListState* state = lists_.find(id);
    const uint64_t done = state ? state->record.compacted.number : 0;
    const bool open =
        done < op.number || (done == op.number && (state->record.applied.number < op.number ||
                                                   (again_.has_orphans(id) && !core_.is_sum()) ||
                                                   other_branch_.goes_beyond(op, state->record)));
    if (open) open_.push_back(compacted);
    latest_ms_ = std::max(latest_ms_, compacted.said_ms);
    if (done >= op.number) stamps_.note_compacted(op);
    if (!open || op.since_ms <= world_.wall_ms()) since_ms_ = std::max(since_ms_, op.since_ms);
  }
  std::ranges::stable_sort(open_, {}, [](const auto& one) { return one.op.since_ms; });
  auto before = std::exchange(unsaid_, {});
  for (const auto& [id, state] : lists_.all())
    if (is_unsaid(id, state.record) && !PTWOP_MUTANT(compact_never_undone))
      unsaid_[id] = before.try_emplace(id, world_.now_ms()).first->second;
  note_gone();
}

bool Compaction::any_in_future() const { return latest_ms_ > world_.wall_ms() + limits::kFutureMs; }

// A sum loses nothing, and totals are wrong until it is taken, so it need not wait for a jump.
uint64_t Compaction::erase_time_ms() const {
  return core_.is_sum() ? world_.wall_ms() : world_.trusted_ms();
}

// What it comes to stays the same, whoever says it. But what was overwritten by what counts no more
// either is nowhere else here. (Who was revoked gets nothing any more, and keeps what it shows. And
// its owner may have to write again what a fork cut off.)
bool Compaction::is_unsaid(const list::ListId& id, const ListRecord& list) const {
  const uint64_t added = std::min(list.compacted.number, list.applied.number);
  const access::PublicKey& me = world_.me.key();
  if (!list.compacted.number || membership_->is_compacted({id, list.compacted}) ||
      (core_.is_sum() && added && !membership_->sums_once(id, added)) ||
      (list.cut && list.name.writer == me))
    return false;
  if (list.limit < list.compacted.number) return list.limit == 0 || !membership_->revoked(me);
  return !core_.is_sum() && !list.cut && list.applied.number >= list.countable() &&
         (membership_->readable() || (list.is_gone() && !membership_->revoked(me)));
}

bool Compaction::take_back(const list::ListId& id) {
  ListState& list = *lists_.find(id);
  if (!is_unsaid(id, list.record)) return true;
  const uint64_t added = std::min(list.record.compacted.number, list.record.applied.number);
  const bool copied = !core_.is_sum() && list.record.limit >= list.record.compacted.number;
  if (core_.is_sum() && added) {
    add_rows(*membership_->sums_once(id, added), true);
  } else if (!copied) {
    size_t left = kSliceOps;
    if (!applier_.forget_orphans(id, left)) return false;
  } else {
    applier_.stay();
    for (size_t bytes = 0; bytes < kSliceBytes && !list.record.is_gone();) {
      const auto node = lists_.node(id, list.record.compacted.number + 1);
      const bool counts = node && node->number <= list.record.applied.number;
      const auto kept = counts ? applier_.keep(*node) : node ? Result<void>() : node.error();
      if (!kept) core_.break_turn(kept.error());
      if (!kept) return false;
      bytes += Applier::kNodeBytes + node->body.size();
      lists_.drop_first(list, *node);
    }
    if (!list.record.is_gone()) return false;
  }
  lists_.forget(id, copied);
  applier_.reset_followers();
  ahead_.stop();
  writer_.note_came({id});
  gone_at_ms_ = 0;
  return true;
}

void Compaction::add_rows(const std::vector<std::pair<Bytes, Bytes>>& rows, bool back) {
  const types::CrdtType& type = *core_.type();
  ChannelState state = applier_.state();
  for (const auto& [row, sum] : rows)
    if (const auto ok = type.add_row(state, row, sum, back); !ok) core_.break_turn(ok.error());
}

bool Compaction::was_said(const list::ListId& id, uint64_t number) const {
  const auto [first, last] = membership_->compactions().equal_range(id);
  return std::any_of(first, last,
                     [&](const auto& said) { return said.second.op.number == number; });
}

// Who cannot read (yet, or any more) drops the nodes if what is counted of them is nothing, or a
// sum that was said, and adds the rest when that changes.
bool Compaction::sums_ready(const access::CompactOp& op, const list::ListId& id) const {
  const ListState* state = lists_.find(id);
  const ListRecord own = state ? state->record : ListRecord{};
  bool copied = false;  // which would count beside the sum
  const auto scanned =
      again_.each(id, [&](const list::Node& node) { copied |= is_covered(node, op); });
  if (!scanned) core_.break_turn(scanned.error());
  const bool whole = own.applied.number == own.countable() && !copied;
  if (own.cut) return false;
  if (!membership_->readable() || PTWOP_MUTANT(sum_never_added))
    return own.compacted.number < op.number &&
           (own.applied.number == 0 || (was_said(id, own.applied.number) && !again_.any(id) &&
                                        !other_branch_.goes_beyond(op, own)));
  const uint64_t added = std::min(own.compacted.number, own.applied.number);
  return (whole || own.applied.number < own.compacted.number) && membership_->sums(id, op.number) &&
         (!added || membership_->sums_once(id, added));
}

// By a clock that is behind the admin's less has expired.
bool Compaction::ready(const access::CompactOp& op, const Covered& covered) const {
  if (op.since_ms > erase_time_ms() || PTWOP_MUTANT(list_never_erased)) return false;
  const list::ListId id = list::list_id(record_.cid, op.list);
  const ListState* own = lists_.find(id);
  if (core_.is_sum()) return sums_ready(op, id);
  const uint64_t last = own ? last_to_go(op, own->record) : op.number;
  if (last < op.number && own->record.compacted.number >= last) return false;
  // Who cannot read any more, or until a new key comes, keeps what it shows.
  if (own && !membership_->readable() && own->record.applied.number > own->record.compacted.number)
    return false;
  if (PTWOP_MUTANT(compacted_too_early)) return true;
  return has_copies(op, own && !PTWOP_MUTANT(copy_of_copy_unasked)) &&
         std::ranges::all_of(op.after, [&](const list::At& at) { return is_here(at, covered); });
}

// Its owner may have to write again what a fork cut off.
uint64_t Compaction::last_to_go(const access::CompactOp& op, const ListRecord& list) const {
  return list.cut && op.list.writer == world_.me.key() ? std::min(op.number, list.cut - 1)
                                                       : op.number;
}

bool Compaction::counts(const list::At& at) const {
  const ListState* list = lists_.find(at.list);
  return list && list->record.countable() >= at.position.number &&
         (!membership_->readable() || list->record.applied.number >= at.position.number);
}

bool Compaction::has_copies(const access::CompactOp& op, bool deep) const {
  const auto has = [this](const access::CompactOp& one) {
    return std::ranges::all_of(one.copy, [this](const list::At& at) { return is_copy(at); });
  };
  if (!has(op)) return false;
  std::set<list::ListId> asked;
  for (std::vector<list::At> left = op.copy; deep && !left.empty();) {
    const list::At at = left.back();
    left.pop_back();
    if (!lists_.went(at.list, at.position.number) || !asked.insert(at.list).second) continue;
    const auto [first, last] = membership_->compactions().equal_range(at.list);
    const auto next = std::find_if(first, last, [&](const auto& said) {
      return said.second.op.number >= at.position.number && has(said.second.op);
    });
    if (next == last) return false;
    left.insert(left.end(), next->second.op.copy.begin(), next->second.op.copy.end());
  }
  return true;
}

// A restored folder of its writer may have gone on there with other nodes.
bool Compaction::is_copy(const list::At& at) const {
  if (!lists_.find(at.list)) return false;
  const ListState& list = *lists_.find(at.list);
  // A fork that is found after that list was compacted does not cut off the copies of the copy.
  const auto is_copied = [&](const auto& said) {
    const access::CompactOp& op = said.second.op;
    return op.number >= at.position.number &&
           std::ranges::all_of(op.copy, [this](const list::At& copy) { return counts(copy); });
  };
  const auto [first, last] = membership_->compactions().equal_range(at.list);
  if (!counts(at)) return list.record.cut && std::any_of(first, last, is_copied);
  if (at.position.number < list.record.compacted.number) return true;
  const auto there = lists_.position(at.list, list, at.position.number);
  if (!there) core_.break_turn(there.error());
  return there && *there == at.position;
}

bool Compaction::is_here(const list::At& at, const Covered& covered) const {
  const uint64_t number = at.position.number;
  const ListState* list = lists_.find(at.list);
  const auto found = covered.find(at.list);
  return counts(at) || (list && list->record.ends_before(number)) ||
         (found != covered.end() && found->second >= number);
}

// Lists may take each other's places, in a chain as long as the channel is old, or in a circle: all
// are taken for covered, and those are struck that lack something, until none does.
Compaction::Covered Compaction::find_covered() const {
  std::vector<std::pair<list::ListId, const access::CompactOp*>> left;
  left.reserve(open_.size());
  for (const auto& [op, said_ms] : open_)
    left.emplace_back(list::list_id(record_.cid, op.list), &op);
  for (Covered covered;; covered.clear()) {
    for (const auto& [id, op] : left) covered[id] = std::max(covered[id], op->number);
    const auto here = [&](const list::At& at) { return is_here(at, covered); };
    std::ranges::reverse(left);  // mostly the older ones need the newer ones
    std::map<list::ListId, size_t> said;
    for (const auto& [id, op] : left) ++said[id];
    const size_t struck = std::erase_if(left, [&](const auto& one) {
      const auto& [id, op] = one;
      if (std::ranges::all_of(op->copy, here) && std::ranges::all_of(op->after, here)) return false;
      if (--said[id] == 0) covered.erase(id);
      return true;
    });
    if (struck == 0) return covered;
  }
}

std::optional<bool> Compaction::can_go(const list::ListId& id) const {
  if (!membership_->compactions().contains(id)) return std::nullopt;
  const Covered covered = find_covered();
  std::optional<bool> out;
  for (const auto& [op, said_ms] : open_)
    if (list::list_id(record_.cid, op.list) == id) out = out.value_or(false) || ready(op, covered);
  return out;
}

void Compaction::note_gone() {
  const uint64_t wall = world_.wall_ms();
  if (wall < gone_at_ms_) return;
  gone_at_ms_ = UINT64_MAX;
  auto gone = std::make_shared<DroppedLists>();
  for (const auto& [id, compacted] : membership_->compactions()) {
    const ListState* state = lists_.find(id);
    if (!state || !state->record.is_gone()) continue;
    if (wall >= compacted.said_ms + kNamedMs)
      (*gone)[id] = std::max((*gone)[id], compacted.said_ms);
    else
      gone_at_ms_ = std::min(gone_at_ms_, compacted.said_ms + kNamedMs);
  }
  core_.gone = std::move(gone);
}

uint64_t Compaction::due_ms() const {
  uint64_t due_ms = std::min(reclaims_ms_, open_.empty() ? UINT64_MAX
                                           : has_news_   ? pace_.due_ms()
                                                         : clock_ms_);
  for (const auto& [id, since_ms] : unsaid_)
    due_ms = std::min(due_ms, std::max(pace_.due_ms(), since_ms + kUnsaidMs));
  return due_ms;
}

// For what is not here yet, or for our clock.
void Compaction::wait() {
  const uint64_t now = world_.now_ms(), wall = erase_time_ms();
  pace_.rest(kWaitMs);
  clock_ms_ = UINT64_MAX;
  for (const auto& [op, said_ms] : open_)
    if (op.since_ms > wall) clock_ms_ = std::min(clock_ms_, now + (op.since_ms - wall));
  if (world_.trusted_clock.jump()) clock_ms_ = std::min(clock_ms_, now + kJumpPollMs);
  has_news_ = false;
}

// The store keeps rows that went until more is written near them. To give them back it rewrites
// all that is left, so it is asked only once about half as much has gone.
void Compaction::reclaim() {
  if (world_.now_ms() < reclaims_ms_) return;
  reclaims_ms_ = UINT64_MAX;
  StateStore& store = world_.ports.store;
  const std::pair<Table, Bytes> rows[] = {{Table::state, channel_prefix(core_.number)},
                                          {Table::index, channel_prefix(core_.number)},
                                          {Table::meta, again_.prefix()}};
  uint64_t bytes = 0;
  for (const auto& [table, prefix] : rows)
    bytes += store.bytes_in(table, prefix, after_prefix(prefix));
  if (dropped_bytes_ < bytes / 2) return;
  dropped_bytes_ = 0;
  for (const auto& [table, prefix] : rows) store.reclaim(table, prefix);
}

void Compaction::advance() {
  note_gone();
  reclaim();
  has_news_ = true;
  if (turn_.broken) return;
  const uint64_t now = world_.now_ms();
  const auto unsaid = std::ranges::find_if(
      unsaid_, [now](const auto& one) { return now >= one.second + kUnsaidMs; });
  if (open_.empty() && unsaid == unsaid_.end()) return applier_.stay();
  size_t slices = pace_.take_slices();
  if (slices == 0) return;
  if (unsaid != unsaid_.end()) {
    if (take_back(unsaid->first)) look();
    return;
  }
  const Covered covered = find_covered();
  const auto is_ready = [&](const auto& one) { return ready(one.op, covered); };
  auto next = std::ranges::find_if(open_, is_ready);
  if (next == open_.end()) {
    applier_.stay();
    return wait();
  }
  // (A sum may still have to be added of one that went before its key came.)
  const auto is_absent = [this](const auto& one) {
    const ListState* list = lists_.find(list::list_id(record_.cid, one.op.list));
    return !list || (core_.is_sum() && list->record.is_gone());
  };
  if (!is_absent(*next)) {
    begin(*next);
    do {
      if (step(next->op)) return look();
    } while (--slices > 0 && !turn_.broken && pace_.has_time());
    return;
  }
  // A newcomer hears of all that the channel ever had: these cost little more than their sums.
  for (size_t rows = 0; next != open_.end() && rows < kAbsentRows && !turn_.broken; ++next) {
    if (!is_absent(*next) || !is_ready(*next)) continue;
    begin(*next);
    step(next->op);
    const auto* sums =
        membership_->sums(list::list_id(record_.cid, next->op.list), next->op.number);
    rows += kAbsentCost + (sums ? sums->size() : 0);
  }
  look();
}

// Resets the followers unless the nodes that they could read here are the compacted ones. A list
// that merely lacks its end resets them once, at the end of `step`.
void Compaction::begin(const access::Membership::Compacted& compacted) {
  const access::CompactOp& op = compacted.op;
  since_ms_ = std::max(since_ms_, op.since_ms);
  stamps_.note_compacted(op);
  const list::At end{list::list_id(record_.cid, op.list), op.last()};
  const ListState* list = lists_.find(end.list);
  if (!list || (list->record.held.number < op.number && !list->record.cut)) return;
  const bool read = list->record.applied == end.position || (counts(end) && is_copy(end));
  if (!read) applier_.reset_followers();
}

bool Compaction::take_sums(const access::CompactOp& op) {
  const list::ListId id = list::list_id(record_.cid, op.list);
  const ListState* list = lists_.find(id);
  const uint64_t applied = list ? list->record.applied.number : 0;
  const uint64_t added = list ? std::min(list->record.compacted.number, applied) : 0;
  if (applied < op.number && membership_->readable()) {
    if (counted_.list != id) counted_ = {id, added, {}};
    if (counted_.number < applied) {
      const auto nodes = ahead_.from(id, counted_.number + 1);
      if (!nodes) core_.break_turn(nodes.error());
      if (!nodes) return false;
      for (Prefetcher::Read& one : nodes->first(std::min(nodes->size(), kSliceNodes))) {
        if (counted_.number == applied) break;
        const auto counted = applier_.add_up(one.node, one.opened, counted_.rows);
        if (!counted) core_.break_turn(counted.error());
        if (!counted || !*counted) return false;
        ++counted_.number;
      }
    }
    if (counted_.number < applied || turn_.broken) return false;
    std::vector<std::pair<Bytes, Bytes>> counted;
    for (const auto& [row, sum] : counted_.rows.all()) counted.emplace_back(row.second, sum);
    add_rows(*membership_->sums(id, op.number), false);
    if (!PTWOP_MUTANT(sum_counts_twice)) add_rows(counted, true);
    if (added) add_rows(*membership_->sums_once(id, added), true);
  }
  counted_ = {};
  if (!list || list->record.is_gone()) return true;
  if (list->record.held.number <= op.number)
    turn_.txn.erase_prefix(Table::nodes, channel_prefix(core_.number) + Bytes(id.view()));
  else
    for (uint64_t n = list->record.compacted.number + 1; n <= op.number; ++n)
      turn_.txn.erase(Table::nodes, node_key(core_.number, id, n));
  return true;
}

bool Compaction::step(const access::CompactOp& op) {
  const list::ListId id = list::list_id(record_.cid, op.list);
  size_t left = kSliceOps;
  ListState* const state = lists_.find(id);
  if (state && !other_branch_.drop(op, *state)) return false;
  if (core_.is_sum()) {
    if (!take_sums(op)) return false;
  } else if (state && state->record.held.number > 0) {
    const uint64_t last = std::min(state->record.held.number, last_to_go(op, state->record));
    if (const uint64_t gone = state->record.compacted.number; gone < last) {
      const auto all = ahead_.from(id, gone + 1);
      if (!all) core_.break_turn(all.error());
      if (!all) return false;
      size_t count = 0;
      for (size_t bytes = 0; count < std::min<uint64_t>(all->size(), last - gone) &&
                             count < kSliceNodes && bytes < kSliceBytes;)
        bytes += (*all)[count++].node.body.size();
      const auto nodes = all->first(count);
      if (!other_branch_.save(op, state->record, nodes)) return false;
      for (auto& [node, opened, weighed] : nodes) {
        const auto drop = [&, &node = node, &opened = opened] {
          dropped_bytes_ += node.body.size() + (opened.ops ? opened.ops->size() * kRowBytes : 0);
          core_.outbox.on_dropped(node);
          lists_.drop_first(*state, node);
        };
        if (state->record.applied.number < node.number)
          drop();
        else if (!applier_.forget(node, opened, left, drop))
          return false;
      }
    }
    if (state->record.compacted.number < last || last_to_go(op, state->record) < op.number)
      return false;
    if (!applier_.forget_orphans(id, left)) return false;
    // The store gives back soon what goes as a whole.
    if (state->record.is_gone())
      turn_.txn.erase_prefix(Table::nodes, channel_prefix(core_.number) + Bytes(id.view()));
  }
  ahead_.stop();
  ++world_.stats.lists_compacted;
  if (dropped_bytes_) reclaims_ms_ = world_.now_ms() + kQuietMs;
  if (!state || state->record.held.number < op.number) applier_.reset_followers();
  lists_.take_compacted(op, *membership_, !core_.is_sum() || membership_->readable());
  applier_.forget_awaited(id, lists_.find(id)->record);
  if (!lists_.unapplied().empty()) applier_.set_behind(true);  // they may have waited for this one
  gone_at_ms_ = 0;
  return true;
}

}  // namespace ptwop::engine
