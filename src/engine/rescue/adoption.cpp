#include "engine/rescue/adoption.h"

#include <algorithm>
#include <cassert>

#include "access/excerpt.h"
#include "access/quotes.h"
#include "base/log.h"
#include "base/mutant.h"
#include "engine/compaction/node_check.h"

namespace ptwop::engine {
namespace {

/// Re-appending a write and committing it takes far longer than reviewing it.
constexpr uint64_t kStepsPerAdoptedWrite = 64;
/// A quote is permanent, and a revoked admin can sign any number of control nodes.
constexpr size_t kQuotesMax = 64, kQuotedBytesMax = 768 << 10;
constexpr uint64_t kPassMsMin = 1'000, kPassMsMax = 3'600'000;
constexpr uint64_t kRefetchMs = 5'000;  ///< An admin also waits this long per senior admin.
constexpr uint64_t kReportKeptMs = 30 * 86'400'000ull;
constexpr size_t kKeptKeysMax = 20, kWritesListedMax = 1'000;

std::vector<uint32_t> writes_in(const Applier::Part& part) {
  std::vector<uint32_t> indices;
  for (uint32_t index = 0; index < part.ops.size(); ++index)
    if (access::holds_op(part.ops, index)) indices.push_back(index);
  return indices;
}

}  // namespace

void Adoption::look_again() {
  if (next_pass_ms_ == UINT64_MAX) return;
  next_pass_ms_ = std::min(next_pass_ms_, world_.now_ms() + kPassMsMin);
  interval_ms_ = 0;
}

uint64_t Adoption::due_ms() const {
  if (!core_.type()) return UINT64_MAX;
  const bool busy =
      nodes_.is_collecting() || !cursor_.empty() || nodes_.version() != reviewed_version_;
  return busy ? 0 : next_pass_ms_;
}

Result<void> Adoption::advance() {
  const uint64_t now = world_.now_ms();
  if (now < due_ms() || turn_.broken || world_.budget.is_spent(world_.budget.share())) return {};
  if (cursor_.empty() && std::exchange(reviewed_version_, nodes_.version()) != nodes_.version())
    interval_ms_ = 0;
  PTWOP_TRY(std::vector<Waiting> waiting, review_some(cursor_, digest_));
  for (const auto& [part, needed, totals] : waiting) {
    CutOffCount& count = next_report_[part.node.list.writer];
    count.writes += std::max<size_t>(1, writes_in(part).size());
    count.needed += needed.size();
    count.lists.insert(part.node.id);
    // A node from the future is re-appended when its time comes. `end_pass` doubles the interval.
    if (const uint64_t wall_ms = world_.wall_ms(); !needed.empty() && part.node.time_ms() > wall_ms)
      interval_ms_ = std::min(interval_ms_, (part.node.time_ms() - wall_ms) / 2);
  }
  std::erase_if(waiting,
                [this](const Waiting& one) { return one.needed.empty() || !can_reappend(one); });
  if (!waiting.empty() && membership_->is_admin(world_.me.key()) &&
      !PTWOP_MUTANT(needed_not_adopted)) {
    if (!acts_at_ms_)
      acts_at_ms_ = std::max(now, eraser_.taken_back_by_ms()) +
                    kRefetchMs * (1 + membership_->rank(world_.me.key()));
    if (now >= *acts_at_ms_ && !applier_.behind()) reappend(waiting, true);
    interval_ms_ = 0;
  }
  return cursor_.empty() ? end_pass() : Result<void>();
}

Result<void> Adoption::end_pass() {
  report_ = std::exchange(next_report_, {});
  nodes_.note_reviewed(reviewed_version_, std::exchange(digest_, 0));
  if (std::ranges::none_of(report_, [](const auto& one) { return one.second.needed > 0; }))
    acts_at_ms_.reset();
  const Bytes prefix = meta_key(Meta::auto_adopted, core_.number);
  std::vector<Bytes> expired;
  const auto add_kept = [&](BytesView key, BytesView time) {
    if (read_be64(time) + kReportKeptMs < world_.wall_ms()) expired.emplace_back(key);
    key.remove_prefix(prefix.size());
    CutOffCount& count = report_[list::PublicKey::from(key)];
    if (++count.kept <= kKeptKeysMax)
      count.kept_keys.emplace_back(key.substr(list::PublicKey::kSize));
    return true;
  };
  PTWOP_CHECK(scan_prefix(turn_.txn, Table::meta, prefix, add_kept));
  for (Bytes& key : expired) turn_.txn.erase(Table::meta, std::move(key));
  interval_ms_ = std::clamp(2 * interval_ms_, kPassMsMin, kPassMsMax);
  next_pass_ms_ = !std::exchange(has_undecided_, false) && report_.empty()
                      ? UINT64_MAX
                      : world_.now_ms() + interval_ms_;
  return {};
}

Result<std::vector<Adoption::Waiting>> Adoption::review_some(Bytes& cursor, uint64_t& digest) {
  const Share share = world_.budget.share();
  std::vector<Waiting> all;
  do {
    PTWOP_TRY(const auto items, nodes_.read(cursor, 0));
    if (items.empty()) break;
    digest += std::hash<Bytes>()(items.front());
    world_.budget.spend_bytes(items.front().size());
    PTWOP_TRY(list::Node node, node_in_item(items.front()));
    if (node.list.control && access::read_quotable(list::encode(node))) {
      review_quotable(node);
      continue;
    }
    PTWOP_TRY(auto one, node.list.control             ? review_sums(std::move(node))
                        : will_be_summed(core_, node) ? review_summed(std::move(node))
                                                      : review(std::move(node)));
    if (!one) continue;
    world_.budget.spend(one->part.ops.size() * kStepsPerAdoptedWrite);
    all.push_back(std::move(*one));
  } while (!cursor.empty() && !world_.budget.is_spent(share));
  return all;
}

Result<std::optional<Adoption::Waiting>> Adoption::review(list::Node node) {
  using enum CutOffNodes::End;
  const auto end_as = [&](CutOffNodes::End end) {
    nodes_.remove(node, end);
    return std::optional<Waiting>();
  };
  if (const ListRecord* list = lists_.record(node.id); list && list->accepts(node.number)) {
    PTWOP_TRY(const list::Node valid, lists_.node(node.id, node.number));
    if (valid.time == node.time) return end_as(valid_again);
  }
  const auto ops = membership_->readable() ? applier_.open_ops(node) : std::nullopt;
  auto parts = applier_.parts_of(node, ops.value_or(std::vector<Bytes>()));
  if (!ops || !parts) return std::optional(Waiting{{std::move(node), {}}});
  if (access::is_again(*ops)) {
    for (const Applier::Part& part : *parts) PTWOP_CHECK(nodes_.put(part.node));
    PTWOP_CHECK(applier_.open_carrier(node, *ops));
    return end_as(closed);
  }
  Waiting waiting{std::move(parts->front())};
  if (again_.is_orphan(node)) return std::optional(std::move(waiting));
  PTWOP_TRY(const auto copy, core_.counted(Place(node)));
  if (copy && (!copy->excerpt || copy->cid == node.cid)) return end_as(closed);
  if (!copy) PTWOP_CHECK(claims_.claim_if_copied(waiting.part));
  PTWOP_TRY(const bool superseded, claims_.is_superseded(waiting.part));
  PTWOP_TRY(waiting.needed, needed_in(waiting.part, superseded && !copy));
  if (superseded && (waiting.needed.empty() || copy)) return end_as(closed);
  if (nodes_.is_beyond_doubt(node, eraser_.pending().horizon_ms()))
    waiting.needed = writes_in(waiting.part);
  PTWOP_CHECK(nodes_.put(node));
  return std::optional(std::move(waiting));
}

// The effect of a later write can depend on an earlier one. So a valid node that looks superseded
// gets the same check as on a replica that keeps it as an orphan.
Result<std::vector<uint32_t>> Adoption::needed_in(const Applier::Part& part, bool superseded) {
  PTWOP_TRY(const bool is_valid, superseded ? claims_.claims_itself(part) : false);
  NodeCheck check(core_, applier_, eraser_.pending().horizon_ms(), world_.trusted_ms());
  PTWOP_TRY(const bool shows, is_valid ? check.would_show(part) : false);
  return shows ? writes_in(part) : claims_.unmet(part);
}

// Totals replace a list of a `count` channel. A replica that has the summed nodes themselves needs
// none, unless a fork cuts those off later.
Result<std::optional<Adoption::Waiting>> Adoption::review_sums(list::Node node) {
  const auto summed = read_summed_list(core_, node);
  const auto drop = [&] {
    nodes_.remove(node, CutOffNodes::End::valid_again);
    return std::optional<Waiting>();
  };
  if (!summed) return drop();
  const access::CompactOp& op = summed->compact;
  const list::At end{summed->sums.list, op.last()};
  const ListState* list = lists_.find(end.list);
  if (membership_->compaction_reaches(end) || (list && list->record.compacted > end.position))
    return drop();
  const access::Limit limit = lists_.limit(end.list, op.list, op.grant, *membership_);
  // Anybody can sign a control node. The signer's grant, or the writer's, may still arrive.
  if (!membership_->was_offered_admin(node.list.writer) || (limit.number == 0 && !limit.revoked)) {
    has_undecided_ = true;
    return std::optional<Waiting>();
  }
  if (op.number > limit.number) return drop();
  if (list && list->record.accepts(op.number)) {
    PTWOP_TRY(const list::Position here, lists_.position(end.list, *list, op.number));
    has_undecided_ = true;
    if (here == end.position) return std::optional<Waiting>();
  }
  // The key may be in a control node that is cut off too, and that arrives later.
  if (summed->lacks_key) return std::optional(Waiting{{std::move(node), {}}});
  PTWOP_TRY(const NodeClaims claims, claims_.of(node));
  Waiting waiting{{std::move(node), {access::encode(op)}}, {}, {*summed}};
  if (!claims.empty()) waiting.needed = {0};
  return std::optional(std::move(waiting));
}

// Most such nodes are in the totals, so one is reported only if it is missing, or if an admin
// cannot tell.
Result<std::optional<Adoption::Waiting>> Adoption::review_summed(list::Node node) {
  using enum SummedNodes::Verdict;
  PTWOP_TRY(const auto verdict, summed_.judge(node));
  const auto ops = applier_.open_ops(node);
  if (ops && access::is_again(*ops)) return review(std::move(node));
  if (verdict == included || (ops && ops->empty())) nodes_.remove(node, CutOffNodes::End::closed);
  has_undecided_ |= verdict == unknown;
  const ListState* list = lists_.find(node.id);
  if (verdict == unknown && summed_.is_last_to_ask(node.id))
    return std::optional(Waiting{{std::move(node), {}}});
  if (verdict != missing) return std::optional<Waiting>();
  Waiting waiting{{std::move(node), ops.value_or(std::vector<Bytes>())}};
  if (auto totals = summed_.addition_of(waiting.part)) waiting.totals = std::move(*totals);
  if (list->record.limit == UINT64_MAX && summed_.has_room())
    waiting.needed = writes_in(waiting.part);
  if (waiting.totals.empty()) waiting.part.ops.clear();
  return std::optional(std::move(waiting));
}

void Adoption::review_quotable(const list::Node& node) {
  Bytes block = list::encode(node);
  if (membership_->is_valid_or_quoted(node.cid) || block.size() > kQuotedBytesMax ||
      membership_->quoted_count() >= kQuotesMax)
    return nodes_.remove(node, CutOffNodes::End::valid_again);
  has_undecided_ = true;
  // Anybody can sign a control node. If the signer's own grant is cut off, that is quoted first.
  if (membership_->is_admin(world_.me.key()) && membership_->was_offered_admin(node.list.writer))
    writer_.write_control({access::encode(access::QuoteOp{std::move(block)})});
}

bool Adoption::can_reappend(const Waiting& waiting) const {
  return membership_->readable() && !waiting.part.ops.empty() &&
         waiting.part.node.time < stamps_.next_time(0);
}

std::optional<list::At> Adoption::reappend(const std::vector<Waiting>& nodes, bool only_needed) {
  std::optional<list::At> last;
  std::vector<access::Repeated> copies;
  for (const auto& [part, needed, totals] : nodes) {
    assert(!part.ops.empty());  // A node is removed only for a copy that can be read.
    if (only_needed && !nodes_.is_beyond_doubt(part.node, 0) && !will_be_summed(core_, part.node))
      for (const uint32_t index : needed) note_kept(part, index);
    if (!totals.empty()) {
      for (const SummedList& one : totals)
        last = writer_.write_control(
            {access::encode(one.compact),
             access::make_sums(*membership_, one.sums, world_.ports.entropy)});
    } else if (only_needed && part.node.time < types::kTombstoneTimeEnd && part.node.key.empty()) {
      // Such a node holds unrelated deletions, and a tombstone does not depend on its writer. A
      // sender's `del` does, whatever time its node states.
      std::vector<Bytes> tombstones;
      tombstones.reserve(needed.size());
      for (const uint32_t index : needed) tombstones.push_back(part.ops[index]);
      last = writer_.write_tombstones(tombstones);
      claims_.forget(part.node, needed);
      if (needed == writes_in(part)) nodes_.remove(part.node, CutOffNodes::End::decided);
    } else {
      copies.push_back(access::with_block(part.node));
      nodes_.remove(part.node, CutOffNodes::End::decided);
    }
  }
  for (const list::At& at : writer_.write_copies(copies)) last = at;
  applier_.finish();
  applier_.reset_followers();
  if (only_needed)
    log::warn("engine", "re-appended writes that were cut off",
              {{"channel", core_.view->address}, {"nodes", nodes.size()}, {"automatic", true}});
  return last;
}

Adopted::Write Adoption::describe(const Applier::Part& part, uint32_t index) const {
  const list::Node& node = part.node;
  const types::CrdtType& type = *core_.type();
  const auto op = type.read(part.ops[index]);
  if (!op) return {node.list.control ? "totals" : "unknown", "*", node.time_ms()};
  const std::string key = type.hidden_prefix(*op).empty()
                              ? type.place_name(type.row_of(op_id(node, index), *op))
                              : type.hidden_prefix(*op);
  return {std::string(op->word), key, std::max(node.time, op->stamp) >> 16};
}

void Adoption::note_kept(const Applier::Part& part, uint32_t index) {
  turn_.txn.put(Table::meta,
                meta_key(Meta::auto_adopted, core_.number, part.node.list.writer.view()) +
                    describe(part, index).key,
                be64(world_.wall_ms()));
}

Result<void> Adoption::adopt(const AdoptRequest& request, Adopted& state) {
  const bool discards = request.action == AdoptRequest::Action::discard;
  writer_.close_node();
  uint64_t digest = 0;
  PTWOP_TRY(std::vector<Waiting> waiting, review_some(state.cursor, digest));
  std::erase_if(waiting,
                [&](const Waiting& one) { return one.part.node.list.writer != request.writer; });
  if (!discards)
    state.skipped +=
        std::erase_if(waiting, [this](const Waiting& one) { return !can_reappend(one); });
  for (const Waiting& one : waiting) {
    for (const uint32_t index : writes_in(one.part))
      if (++state.writes <= kWritesListedMax) state.first.push_back(describe(one.part, index));
    if (discards) nodes_.remove(one.part.node, CutOffNodes::End::decided);
  }
  if (request.action == AdoptRequest::Action::adopt && !waiting.empty())
    if (const auto at = reappend(waiting, false)) state.at = at->token();
  if (!state.cursor.empty()) return {};
  next_pass_ms_ = 0;
  if (!state.at.empty())
    log::warn("engine", "re-appended writes that were cut off",
              {{"channel", core_.view->address}, {"writes", state.writes}, {"automatic", false}});
  return {};
}

}  // namespace ptwop::engine
