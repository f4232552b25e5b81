// The part of Compactor that decides which list is scanned next, and reports those that cannot go.
#include "engine/compaction/compactor.h"

#include <algorithm>
#include <functional>

#include "base/limits.h"
#include "base/mutant.h"
#include "engine/lists/periods.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// An admin waits this long per senior admin, and this long per admin before another's purge.
constexpr uint64_t kPerAdminMs = 600'000, kPerAdminPurgeMs = 5'000;
/// Other writers wait this long before they scan for space, because the admin may not need them.
constexpr uint64_t kWriterWaitMs = 30'000;
constexpr uint64_t kIdleMsMin = 5'000, kIdleMsMax = 60'000;
constexpr uint64_t kCatchUpMs = 300'000;
constexpr uint64_t kAdminAwayMs = 3'600'000;
/// Where rows are sums, lists do not end by period. One ends after this long without a write.
constexpr uint64_t kSilentMs = 30 * 86'400'000ull;
/// One pass over all lists queues this fraction of them, so that a sweep takes linear time.
constexpr size_t kQueuesPerSweep = 16;

}  // namespace

bool Compactor::takes_part() const {
  if (!membership_ || !core_.type() || !membership_->readable()) return false;
  if (!membership_->kept().forgets() && membership_->purges().empty()) return false;
  return is_admin() || (core_.rules().keeps_copies && membership_->may_write(world_.me.key()) &&
                        !PTWOP_MUTANT(only_admins_excerpt));
}

uint64_t Compactor::window_ms() const {
  if (PTWOP_MUTANT(history_not_kept)) return 0;
  return std::max(membership_->kept().window_ms(), limits::kSeenWaitMs);
}

// A value that is live here may have been deleted meanwhile, and the tombstone dropped. A copy
// would bring it back. The wait is short, because no other member may be online.
bool Compactor::is_catching_up() const {
  if (!last_write_ms_ || *last_write_ms_ + std::max(window_ms(), kCatchUpMs) > world_.wall_ms())
    return false;
  const uint64_t uptime_ms = world_.now_ms() - world_.started_ms;
  return uptime_ms < kCatchUpMs && (talk_.replicator().lacks_any() ||
                                    (uptime_ms < kIdleMsMin && membership_->members().size() > 1));
}

uint64_t Compactor::due_purge_ms() const {
  const uint64_t now_ms = world_.trusted_ms(), last_ms = last_purge_ms(*membership_, now_ms);
  const list::PublicKey& me = world_.me.key();
  if (!last_ms || !is_admin() || membership_->purges().at(last_ms) == me) return last_ms;
  return last_purge_ms(*membership_,
                       earlier_by(now_ms, (1 + membership_->rank(me)) * kPerAdminPurgeMs));
}

uint64_t Compactor::cutoff_ms() const {
  if (!core_.rules().has_deadline || PTWOP_MUTANT(never_sweep)) return 0;
  const uint64_t wait_ms = is_admin() ? membership_->rank(world_.me.key()) * kPerAdminMs : 0;
  return std::max(due_boundary_ms(*membership_, earlier_by(world_.trusted_ms(), wait_ms)),
                  due_purge_ms());
}

// Times in the future stem from a clock that has since been set back.
Result<ScanRecord> Compactor::scans_of(const list::ListId& id) const {
  PTWOP_TRY(const auto row, turn_.txn.get(Table::meta, scan_key(core_.number, id)));
  if (!row) return ScanRecord{};
  PTWOP_TRY(ScanRecord scans, decode_scan(*row));
  const uint64_t now_ms = world_.trusted_ms();
  if (scans.swept_ms > now_ms || scans.next_ms > now_ms + scans.interval_ms) return ScanRecord{};
  return scans;
}

bool Compactor::is_over(const list::ListId& id, const ListRecord& list, uint64_t age_ms) const {
  const uint64_t now_ms = world_.trusted_ms(), last_ms = list.time >> 16;
  if (last_ms + age_ms >= now_ms) return false;
  if (PTWOP_MUTANT(others_lists_stay) && list.name.writer != world_.me.key()) return false;
  if (is_side_list(list) || (list.limit != UINT64_MAX && !PTWOP_MUTANT(revoked_lists_stay)))
    return true;
  if (core_.rules().has_deadline && last_ms < period_start_ms(*membership_, now_ms)) return true;
  if (id == list::list_id(record_.cid, core_.own_list(false))) return false;
  const auto is_successor = [&](const list::ListId& other_id) {
    const ListRecord& other = *lists_.record(other_id);
    return !other.name.control && other.time > list.time && !is_side_list(other);
  };
  return last_ms + kSilentMs < now_ms ||
         std::ranges::any_of(lists_.index().of_writer(list.name.writer), is_successor);
}

bool Compactor::has_own_nodes(const list::ListId& id, const ListRecord& list) const {
  return list.name.writer == world_.me.key() ||
         std::ranges::any_of(again_.carried_by(id), [this](const list::ListId& carried) {
           return lists_.record_or_empty(carried).name.writer == world_.me.key();
         });
}

bool Compactor::is_admin_away() const {
  const uint64_t since_ms = earlier_by(world_.wall_ms(), std::max(kAdminAwayMs, window_ms() / 4));
  return !is_admin() && std::ranges::none_of(talk_.replicator().peers(), [&](const auto& peer) {
    return peer.second.last_seen_wall_ms >= since_ms && membership_->is_admin(peer.first);
  });
}

std::string_view Compactor::obstacle() const {
  if (eraser_.pending().any_in_future()) return retained::kFutureCompaction;
  return is_admin_away() ? retained::kAdminAway : "";
}

bool Compactor::is_unread(const ListRecord& list) const {
  return membership_->readable() && list.applied.number < list.countable();
}

std::optional<Compactor::Pass> Compactor::due_pass(const list::ListId& id, const ListRecord& list,
                                                   const ScanRecord& scans) const {
  const uint64_t cutoff = cutoff_ms();
  const bool waits = world_.trusted_ms() < scans.next_ms;
  // The content of a side list is old, however recent its nodes are. New copies may hold dead
  // values, but new tombstones never do.
  const bool has_new_copies =
      scans.number != list.applied.number && list.time >= types::kTombstoneTimeEnd;
  const bool due = is_side_list(list) ? scans.swept_ms < cutoff || has_new_copies
                                      : (scans.swept_ms < cutoff && list.time >> 16 < cutoff) ||
                                            scans.swept_ms < due_purge_ms();
  if (due && cutoff > membership_->manifest().created_ms) return Pass::sweep;
  if (waits) return std::nullopt;
  if (scans.swept_ms && !scans.why.empty()) return Pass::sweep_again;
  if (const auto small = too_small_.find(id);
      small != too_small_.end() && small->second == list.applied.number)
    return std::nullopt;
  const uint64_t wait_ms =
      is_admin() ? membership_->rank(world_.me.key()) * kPerAdminMs : kWriterWaitMs;
  if (membership_->kept().forgets() && is_over(id, list, window_ms() + wait_ms)) return Pass::space;
  return std::nullopt;
}

Result<std::optional<Compactor::Job>> Compactor::due_job(const list::ListId& id) const {
  const ListRecord& list = lists_.record_or_empty(id);
  if (list.name.control || list.applied.number <= list.compacted.number ||
      list.time >> 16 > world_.wall_ms() + limits::kFutureMs ||
      (!core_.rules().keeps_copies && (is_side_list(list) || list.applied != list.held)) ||
      !(is_admin() || has_own_nodes(id, list)))
    return std::optional<Job>();
  PTWOP_TRY(ScanRecord scans, scans_of(id));
  const auto pass = due_pass(id, list, scans);
  if (!pass || is_unread(list)) return std::optional<Job>();
  // An admin compacts a list again if the copies of an earlier compaction do not arrive.
  if (const auto pending = eraser_.obstacle(id);
      pending &&
      (!is_admin() || *pending != retained::kCopiesMissing || world_.trusted_ms() < scans.next_ms))
    return std::optional<Job>();
  return std::optional(Job{{id, list.applied}, list, *pass, std::move(scans)});
}

// Older lists go first, because a deletion stays as long as it hides something. Side lists go last,
// because compacting the others adds to them.
Result<void> Compactor::fill_queue() {
  std::vector<std::tuple<Pass, bool, uint64_t, list::ListId>> due;
  if (obstacle().empty())
    for (const list::ListId& id : lists_.present()) {
      PTWOP_CHECK(world_.budget.step());
      PTWOP_TRY(const auto job, due_job(id));
      if (job) due.emplace_back(job->pass, is_side_list(job->list), job->list.time, id);
    }
  std::ranges::sort(due);
  const Pass first_pass = due.empty() ? Pass::space : std::get<Pass>(due.front());
  // Any sweep resets this, because it may copy dead values into a list that needs another scan.
  swept_ms_ = first_pass == Pass::space ? queue_cutoff_ms_ : 0;
  due.resize(std::min(due.size(), 1 + lists_.present().size() / kQueuesPerSweep));
  for (const auto& [pass, is_side, time, id] : due)
    if (pass == first_pass) queue_.push_back(id);
  std::ranges::reverse(queue_);
  return {};
}

// All members judge a sweep by the same times, so that the admin can use the writers' excerpts.
types::RetentionWindow Compactor::window_of(Pass pass) const {
  const uint64_t now_ms = world_.trusted_ms(), cutoff = cutoff_ms();
  types::RetentionWindow window;
  if (pass == Pass::space) {
    window = {std::max(cutoff, earlier_by(now_ms, window_ms())),
              membership_->entries_since_ms(now_ms)};
  } else {
    const uint64_t due_ms = cutoff == due_purge_ms() ? cutoff : cutoff + window_ms();
    window = {cutoff, membership_->entries_since_ms(due_ms)};
  }
  if (core_.rules().drops_tombstones)
    window.horizon_ms = std::min(window.since_ms, earlier_by(now_ms, membership_->tombstone_ms()));
  window.purged_ms = last_purge_ms(*membership_, now_ms);
  window.stamp_max = stamps_.stamp_max();
  return window;
}

Result<std::optional<Compactor::Job>> Compactor::choose() {
  const uint64_t cutoff = cutoff_ms();
  if (std::exchange(queue_cutoff_ms_, cutoff) != cutoff || !obstacle().empty()) queue_.clear();
  std::optional<Job> next;
  for (bool has_filled = false; !next; queue_.pop_back()) {
    if (must_write_compacts()) return next;
    if (queue_.empty() && !std::exchange(has_filled, true)) PTWOP_CHECK(fill_queue());
    if (queue_.empty()) return next;
    PTWOP_TRY(next, due_job(queue_.back()));
  }
  next->window = window_of(next->pass);
  return next;
}

void Compactor::rest() {
  uint64_t ms = std::clamp(window_ms() / 10, kIdleMsMin, kIdleMsMax);
  if (is_catching_up()) ms = kIdleMsMin / 5;
  if (!membership_->purges().empty())
    if (const uint64_t purge_ms = membership_->purges().rbegin()->first; purge_ms > due_purge_ms())
      ms = std::clamp(earlier_by(purge_ms, world_.trusted_ms()), kIdleMsMin / 20, ms);
  throttle_.rest(ms);
  rests_until_ms_ = world_.wall_ms() + ms;
  awaits_admin_ = is_admin_away();
}

std::vector<RetainedList> Compactor::staying() const {
  std::vector<RetainedList> out;
  if (!membership_ || applier_.behind()) return out;
  const auto add = [&](const list::ListId& id, const list::PublicKey& writer, size_t bytes,
                       std::string_view why) {
    out.push_back({hex(id.view()), access::did_from(writer), bytes, std::string(why)});
  };
  for (const auto& [id, size] : again_.orphan_sizes())
    add(id, size.writer, size.bytes, retained::kUnconfirmed);
  const bool forgets = membership_->kept().forgets();
  const uint64_t purge_ms = last_purge_ms(*membership_, world_.trusted_ms());
  const bool may_have_dead_data =
      (forgets || purge_ms) &&
      (!core_.rules().has_deadline || !membership_->readable() || applier_.may_have_dead_data());
  const std::string_view of_all = obstacle();
  // True if both branches are re-appended. The scan of those copies finds their dead values.
  const auto is_resolved = [this](const list::ListId& id, const ListRecord& list) {
    const auto is_carried = [this](const list::At& at) {
      const auto has = again_.has(at);
      return has && *has;
    };
    const auto proof = turn_.txn.get(Table::meta, meta_key(Meta::fork, core_.number, id.view()));
    if (!proof || (list.held.number >= list.cut && !is_carried({id, list.held}))) return false;
    if (!*proof) return true;
    const auto other = list::decode_copy(**proof);
    return other && is_carried(other->at());
  };
  for (const list::ListId& id : lists_.present()) {
    const ListRecord& list = lists_.find(id)->record;
    // A member that has lost its key keeps what it shows.
    if (list.name.control || list.is_gone() ||
        (!membership_->readable() && list.applied.number > list.compacted.number))
      continue;
    const auto scans = lingering_.contains(id) ? scans_of(id) : ScanRecord{};
    std::string_view why = scans ? std::string_view(scans->why) : "";
    bool is_only_forked = false;
    if (const auto pending = eraser_.obstacle(id)) {
      why = *pending;
    } else if (list.time >> 16 < purge_ms || (forgets && is_over(id, list, window_ms()))) {
      if (list.cut ? !is_resolved(id, list) : list.limit < list.held.number)
        why = list.cut ? retained::kFork : retained::kRevoked;
      else if (!of_all.empty() && may_have_dead_data)
        why = of_all;
      else if (of_all.empty() && is_unread(list))
        why = retained::kUnread;
      is_only_forked = list.cut && why.empty();
      if (is_only_forked) why = retained::kFork;
    }
    if (why.empty()) continue;
    add(id, list.name.writer, lists_.stored_bytes(id), why);
    out.back().may_hold_values = !is_only_forked;
  }
  // Writes that exist only here matter more than space.
  std::ranges::sort(out, std::greater(), [](const RetainedList& list) {
    return std::tuple(list.why == retained::kUnconfirmed, list.may_hold_values, list.bytes);
  });
  if (out.size() > retained::kReportedMax) out.resize(retained::kReportedMax);
  return out;
}

uint64_t Compactor::purge_awaiting_admin_ms() const {
  if (!takes_part() || !is_admin_away()) return 0;
  const uint64_t purge_ms = due_purge_ms();
  const auto awaits_scan = [&](const list::ListId& id) {
    const ListRecord& list = lists_.find(id)->record;
    if (list.name.control || list.applied.number <= list.compacted.number ||
        !has_own_nodes(id, list))
      return false;
    if (const auto scans = scans_of(id); !scans || scans->swept_ms >= purge_ms) return false;
    if (is_side_list(list)) return true;  // Its content is older than its nodes.
    const auto first = lists_.node(id, list.compacted.number + 1);
    return first && first->time_ms() < purge_ms;
  };
  return purge_ms && std::ranges::any_of(lists_.present(), awaits_scan) ? purge_ms : 0;
}

}  // namespace ptwop::engine
