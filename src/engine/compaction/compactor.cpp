#include "engine/compaction/compactor.h"

#include <algorithm>
#include <cassert>
#include <ranges>
#include <set>

#include "base/log.h"
#include "base/mutant.h"
#include "engine/lists/periods.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kRescanMsMin = 30'000;  ///< The wait doubles, up to a quarter of a period.
constexpr uint64_t kAdminRetryMsMax = 3'600'000;
constexpr uint64_t kResponseMs = 2'000;  ///< Time for members to report their positions.
/// A smaller list is not compacted for its space alone, because `compact` takes up to 1 KiB.
constexpr size_t kListBytesMin = 8 << 10, kSumBytesMin = 2 << 10;
/// Each side list enlarges later nodes, so a sweep merges small ones if there are more than these.
constexpr ptrdiff_t kSideListsMax = 8;
constexpr size_t kSmallSideBytes = 256 << 10;
constexpr uint64_t kCheckpoints = 32;
constexpr size_t kPreparedMax = 256;

/// Removes and returns as many operations as fit into one node.
std::vector<Bytes> take_batch(std::set<Bytes>& from, Throttle& throttle) {
  std::vector<Bytes> ops;
  size_t bytes = 0;
  while (!from.empty() && bytes + from.begin()->size() <= kOpsBytesTarget) {
    ops.push_back(std::move(from.extract(from.begin()).value()));
    bytes += ops.back().size();
  }
  throttle.spend(ops.size(), bytes);
  return ops;
}

}  // namespace

Result<void> Compactor::start() {
  last_write_ms_ = stamps_.time_max() >> 16;
  const Bytes prefix = meta_key(Meta::scan, core_.number);
  return scan_prefix(world_.ports.store, Table::meta, prefix, [&](BytesView key, BytesView row) {
    const BytesView id = key.substr(prefix.size());
    if (const auto scans = decode_scan(row);
        scans && !scans->why.empty() && id.size() == list::ListId::kSize)
      lingering_.insert(list::ListId::from(id));
    return true;
  });
}

void Compactor::advance() {
  if (!takes_part() || turn_.broken) return;
  if (applier_.take_oldest_arrival_ms() < due_purge_ms()) sweep_anew();
  if (!job_ && (world_.wall_ms() > rests_until_ms_ || (awaits_admin_ && !is_admin_away())))
    throttle_.wake();
  // A scan would rely on nodes that the eraser is about to remove.
  if (eraser_.is_busy() || applier_.behind() || !throttle_.begin()) return;
  // What is written now may be stamped in the future, where other replicas cannot see it.
  if (world_.trusted_clock.in_new_jump() || is_catching_up()) {
    job_.reset();
    prepared_.clear();
    return rest();
  }
  // Lists that stay as they are follow each other in one job. After a write, the eraser goes first.
  const uint64_t nodes = lists_.index().totals().held;
  do core_.break_if_failed(work());
  while (!job_ && !queue_.empty() && lists_.index().totals().held == nodes &&
         throttle_.has_budget());
}

Result<void> Compactor::work() {
  if (job_ && !is_valid(*job_)) job_.reset();
  if (!job_) {
    PTWOP_TRY(job_, choose());
  }
  if (!job_ && prepared_.empty()) rest();
  if (job_ && job_->step == Step::scan)
    PTWOP_CHECK(core_.rules().keeps_copies ? scan(*job_) : add_up(*job_));
  if (job_ && job_->step == Step::write_excerpts)
    PTWOP_CHECK(write_excerpts(*job_));
  else if (job_ && job_->step == Step::write_copies)
    PTWOP_CHECK(write_copies(*job_));
  return !job_ && must_write_compacts() ? write_compacts() : Result<void>();
}

// Other lists may rely on the copies in a side list, so it is compacted alone.
bool Compactor::must_write_compacts() const {
  return !prepared_.empty() && (queue_.empty() || prepared_.size() >= kPreparedMax ||
                                is_side_list(prepared_.back().job.list) ||
                                is_side_list(lists_.record_or_empty(queue_.back())));
}

bool Compactor::is_valid(const Job& job) const {
  const ListState* state = lists_.find(job.end.list);
  return state && state->record.applied.number >= job.end.position.number &&
         state->record.cut == job.list.cut && state->record.limit == job.list.limit &&
         state->record.compacted == job.list.compacted && !state->frozen &&
         (job.step != Step::write_copies || is_admin()) &&
         job.window.since_ms <= world_.trusted_ms() && !eraser_.pending().any_in_future();
}

Result<bool> Compactor::is_too_small(const Job& job) {
  size_t bytes = 0;
  for (uint64_t number = job.end.position.number;
       number > job.list.compacted.number && bytes < kListBytesMin; --number) {
    PTWOP_TRY(const list::Node node, lists_.node(job.end.list, number));
    bytes += list::approximate_size(node);
  }
  throttle_.spend(1, 0);
  return bytes < kListBytesMin;
}

Result<void> Compactor::scan(Job& job) {
  if (!job.scan && job.pass == Pass::space && !is_side_list(job.list)) {
    PTWOP_TRY(const bool is_small, is_too_small(job));
    if (is_small) {
      too_small_[job.end.list] = job.end.position.number;
      job_.reset();
      return {};
    }
  }
  if (!job.scan) job.scan = std::make_unique<LivenessScan>(core_, applier_, job.end, job.window);
  const auto done = job.scan->advance(throttle_);
  if (done) return *done ? decide(job) : Result<void>();
  if (done.error().code != Code::no_read_key) return done.error();
  finish(retained::kUnread);
  return {};
}

Result<void> Compactor::add_up(Job& job) {
  if (!job.totals)
    job.totals = std::make_unique<ListTotals>(core_, applier_, job.end.list, job.list.compacted,
                                              job.end.position.number);
  const auto done = job.totals->advance(throttle_);
  if (!done && done.error().code != Code::no_read_key) return done.error();
  if (job.totals->size() > access::kSumsMax) {
    finish(retained::kManyKeys);
  } else if (!done || job.totals->has_carrier()) {
    finish(retained::kUnread);
  } else if (*done) {
    size_t bytes = 0;
    for (const auto& [row, sum] : job.totals->rows()) bytes += row.size() + sum.size();
    if (job.totals->bytes() >= std::max(kSumBytesMin, 2 * bytes)) return prepare_compact(job);
    finish({});
  }
  return {};
}

Result<void> Compactor::decide(Job& job) {
  Liveness& found = job.scan->result();
  const bool sweeps = job.pass != Pass::space;
  // Resets are no reason to compact. An admin with a later cutoff may drop them, and the scan of
  // the new copies would then find them missing again.
  while (sweeps && is_admin() && !found.frees_values && !found.resets.empty()) {
    if (!throttle_.has_budget()) return {};
    (void)writer_.write_tombstones(take_batch(found.resets, throttle_));
  }
  found.tombstones.merge(found.resets);
  const auto halves = [&](size_t remaining) {
    return found.bytes >= kListBytesMin && remaining <= found.bytes / 2;
  };
  const auto is_side = [this](const list::ListId& id) { return is_side_list(*lists_.record(id)); };
  const bool is_old_and_small = found.bytes < kSmallSideBytes && job.scans.swept_ms &&
                                job.scans.swept_ms < job.window.since_ms;
  const bool merges = is_side_list(job.list) && is_old_and_small &&
                      std::ranges::count_if(lists_.present(), is_side) > kSideListsMax;
  const bool worth_it =
      halves(found.remaining) || (sweeps && (found.frees_values || found.remaining == 0 || merges));
  // Excerpts need a response from an admin, so they are written only where whole nodes will not do.
  if (!found.excerpts.empty() &&
      ((sweeps && !found.lingering.empty()) || (!worth_it && halves(found.least)))) {
    job.step = Step::write_excerpts;
    job.asked_ms = world_.now_ms();
    talk_.replicator().ask(job.asked_ms);
  } else if (worth_it && is_admin()) {
    job.step = Step::write_copies;
  } else {
    if (access::may_carry_excerpts(job.list.name) && job.scans.number != job.end.position.number)
      PTWOP_CHECK(retry_lingering());
    finish(sweeps ? found.lingering : "");
    return {};
  }
  writer_.end_list(job.end.list);
  return {};
}

// A replica that is behind may take a value for needed whose tombstone is gone already. Its excerpt
// would bring that value back.
std::string_view Compactor::excerpt_obstacle(const Job& job) const {
  const sync::Replicator& replicator = talk_.replicator();
  bool admin_responded = is_admin() || PTWOP_MUTANT(excerpts_while_away);
  for (const auto& [key, peer] : replicator.peers())
    admin_responded |= peer.last_seen_ms >= job.asked_ms && membership_->is_admin(key);
  if (!admin_responded) return retained::kAdminAway;
  return !is_admin() && (replicator.lacks_any() || applier_.behind()) ? retained::kPending : "";
}

template <class T, class Make>
Result<bool> Compactor::reappend(Job& job, Liveness::Parts<T>& parts, Make make) {
  std::vector<access::Repeated> nodes;
  const uint64_t time = stamps_.next_time(0);
  while (!parts.empty() && throttle_.has_budget()) {
    const uint64_t number = parts.begin()->first.first;
    PTWOP_TRY(const list::Node node, lists_.node(job.end.list, number));
    if (node.time >= time) break;  // A carrier must be later than its parts, so wait for the clock.
    const auto ops = applier_.open_ops(node);
    if (!ops) return fail(Code::corrupt, "a batch that was just scanned cannot be read");
    PTWOP_TRY(auto all, applier_.parts_of(node, *ops));
    for (Applier::Part& part : all)
      if (const auto found = parts.find({number, part.node.cid}); found != parts.end())
        nodes.push_back(make(part, found->second));
    parts.erase(parts.begin(), parts.lower_bound({number + 1, {}}));
    throttle_.spend(ops->size(), 2 * list::approximate_size(node));
  }
  for (const list::At& at : writer_.write_copies(nodes)) job.written[at.list] = at.position.number;
  return parts.empty();
}

Result<void> Compactor::write_excerpts(Job& job) {
  if (const std::string_view why = job.written.empty() ? excerpt_obstacle(job) : ""; !why.empty()) {
    if (world_.now_ms() < job.asked_ms + kResponseMs)
      throttle_.rest(kResponseMs / 20);
    else if (job.pass != Pass::space && is_admin() && job.scan->result().frees_values)
      job.step = Step::write_copies;
    else
      finish(job.pass == Pass::space ? "" : why);
    return {};
  }
  const auto make = [this](Applier::Part& part, const Liveness::Excerpt& excerpt) {
    for (const auto& [index, op] : excerpt.reduced) part.ops[index] = op;
    const access::Epoch* epoch = membership_->epoch(part.node.epoch);
    return access::make_excerpt(part.node, part.ops, excerpt.needed,
                                epoch ? BytesView(epoch->secret) : "", world_.me,
                                world_.ports.entropy);
  };
  PTWOP_TRY(const bool done, reappend(job, job.scan->result().excerpts, make));
  if (!done) return {};
  log::info("engine", "wrote excerpts of a list",
            {{"channel", core_.view->address}, {"list", hex(job.end.list.view())}});
  // An admin scans the list again, and checks its own excerpts like any others.
  if (is_admin())
    job_.reset();
  else
    finish({});
  return {};
}

Result<void> Compactor::write_copies(Job& job) {
  Liveness& found = job.scan->result();
  std::vector<list::At> wanted;
  const auto copy = [&](Applier::Part& part, size_t) {
    wanted.push_back(part.node.at());
    return access::with_block(std::move(part.node));
  };
  PTWOP_TRY(const bool copied, reappend(job, found.copies, copy));
  const auto is_new = [&](const list::At& carrier) { return job.written.contains(carrier.list); };
  for (const list::At& at : wanted) {
    PTWOP_TRY(const auto carriers, again_.writers(at));
    if (std::ranges::any_of(carriers, is_new)) continue;
    // The writer leaves out a node without a valid signature of its own.
    finish(retained::kUnsigned);
    return {};
  }
  if (PTWOP_MUTANT(no_tombstone)) found.tombstones.clear();
  while (!found.tombstones.empty() && throttle_.has_budget()) {
    const list::At at = writer_.write_tombstones(take_batch(found.tombstones, throttle_));
    job.written[at.list] = at.position.number;
  }
  return copied && found.tombstones.empty() && !turn_.broken ? prepare_compact(job)
                                                             : Result<void>();
}

// A member that went offline holds the list up to the position that it last reported.
Result<std::vector<list::Position>> Compactor::checkpoints(const Job& job) const {
  const uint64_t first = job.list.compacted.number, last = job.end.position.number;
  const uint64_t step = (last - first + kCheckpoints - 1) / kCheckpoints;
  std::set<uint64_t> numbers;
  for (uint64_t number = first + step; number < last; number += step) numbers.insert(number);
  for (const auto& [key, peer] : talk_.replicator().peers())
    if (const auto entry = peer.clock.find(job.end.list);
        entry != peer.clock.end() && peer.member && numbers.size() < 2 * kCheckpoints)
      numbers.insert(entry->second.at.position.number);
  std::vector<list::Position> out;
  for (const uint64_t number : numbers | std::views::reverse) {
    if (number <= first || number >= last) continue;
    PTWOP_TRY(const list::Node node, lists_.node(job.end.list, number));
    out.push_back(node.position());
  }
  if (first) out.push_back(job.list.compacted);
  return out;
}

Result<void> Compactor::prepare_compact(Job& job) {
  PTWOP_TRY(const list::Node last, lists_.node(job.end.list, job.end.position.number));
  access::CompactOp op{.list = job.list.name,
                       .number = last.number,
                       .head = last.cid,
                       .time = last.time,
                       .grant = job.list.grant,
                       .since_ms = job.window.since_ms,
                       .horizon_ms = job.window.horizon_ms};
  const auto name = [this](const auto& numbers, std::vector<list::At>& to) -> Result<bool> {
    for (const auto& [id, number] : numbers) {
      const ListState* list = lists_.find(id);
      if (!list || list->record.applied.number < number) return false;
      PTWOP_TRY(const auto at,
                lists_.position(id, *list, std::max(number, list->record.compacted.number)));
      to.push_back({id, at});
    }
    return true;
  };
  PTWOP_TRY(op.known, checkpoints(job));
  std::optional<Bytes> sums;
  if (job.scan) {
    const Liveness& found = job.scan->result();
    for (const auto& [id, number] : found.carriers)
      job.written[id] = std::max(job.written[id], number);
    PTWOP_TRY(const bool has_copies, name(job.written, op.copy));
    PTWOP_TRY(const bool has_writes, name(found.after, op.after));
    // A fork or revocation during the job has invalidated something that it relied on.
    if (!has_copies || !has_writes) {
      job_.reset();
      return {};
    }
  } else {
    sums = access::make_sums(*membership_, {job.end.list, op.number, job.totals->rows()},
                             world_.ports.entropy);
  }
  assert(!op.list.control && op.number > job.list.compacted.number);
  assert(op.horizon_ms <= op.since_ms);
  job.scan.reset();
  job.totals.reset();
  prepared_.push_back({std::move(job), std::move(op), std::move(sums)});
  job_.reset();
  return {};
}

Result<void> Compactor::write_compacts() {
  const auto is_applied = [this](const list::At& at) { return lists_.is_reached(at); };
  std::vector<std::vector<Bytes>> nodes;
  bool sweeps = false;
  for (auto& [job, op, sums] : std::exchange(prepared_, {})) {
    if (!is_admin() || !is_valid(job) || !std::ranges::all_of(op.copy, is_applied) ||
        !std::ranges::all_of(op.after, is_applied))
      continue;
    nodes.push_back({access::encode(op)});
    if (sums) nodes.back().push_back(std::move(*sums));
    log::info("engine", "compacted a list",
              {{"channel", core_.view->address},
               {"list", hex(job.end.list.view())},
               {"nodes", op.number - job.list.compacted.number}});
    sweeps |= job.pass != Pass::space;
    record_scan(job, {});
  }
  if (!PTWOP_MUTANT(compact_never_said)) writer_.write_compacts(nodes);
  return sweeps ? retry_lingering() : Result<void>();
}

void Compactor::finish(std::string_view why) {
  record_scan(*job_, why);
  job_.reset();
}

void Compactor::record_scan(Job& job, std::string_view why) {
  ScanRecord& scans = job.scans;
  if (job.pass == Pass::sweep) scans.interval_ms = 0;
  if (job.pass != Pass::space) scans.swept_ms = job.window.since_ms;
  const uint64_t most_ms =
      why == retained::kAdminAway ? kAdminRetryMsMax : period_ms(*membership_) / 4;
  // A list that ended long ago is rescanned as seldom after a sweep as before it.
  const uint64_t ended_ms = (job.list.time >> 16) + window_ms();
  const uint64_t age_ms =
      why.empty() && !is_side_list(job.list) ? earlier_by(world_.trusted_ms(), ended_ms) : 0;
  scans.interval_ms =
      std::clamp(std::max(2 * scans.interval_ms, age_ms / 4), kRescanMsMin, most_ms);
  scans.next_ms = world_.trusted_ms() + scans.interval_ms;
  scans.number = job.end.position.number;
  scans.why = why;
  if (why.empty())
    lingering_.erase(job.end.list);
  else
    lingering_.insert(job.end.list);
  turn_.txn.put(Table::meta, scan_key(core_.number, job.end.list), encode(scans));
}

// No later cutoff may follow a purge, so a write that it covers must not wait for one.
void Compactor::sweep_anew() {
  for (const list::ListId& id : lists_.present())
    turn_.txn.erase(Table::meta, scan_key(core_.number, id));
  job_.reset();
  queue_.clear();
  prepared_.clear();
  lingering_.clear();
  swept_ms_ = 0;
  throttle_.wake();
}

Result<void> Compactor::retry_lingering() {
  for (const list::ListId& id : lingering_) {
    PTWOP_TRY(ScanRecord scans, scans_of(id));
    if (scans.why.empty() || !scans.next_ms) continue;
    scans.next_ms = 0;
    turn_.txn.put(Table::meta, scan_key(core_.number, id), encode(scans));
  }
  return {};
}

}  // namespace ptwop::engine
