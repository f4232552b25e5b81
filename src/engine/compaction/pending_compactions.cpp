#include "engine/compaction/pending_compactions.h"

#include <algorithm>

#include "base/log.h"
#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kUnavailableMs = 60'000, kAskAgainMs = 5'000;

}  // namespace

// If admins compacted different branches, the higher end wins everywhere. The sum of a list that
// was erased without a key is still to be applied.
void PendingCompactions::refresh() {
  std::map<list::ListId, uint64_t> since_ms;
  for (const Entry& entry : std::exchange(all_, {})) since_ms[entry.list] = entry.pending_since_ms;
  latest_ms_ = 0;
  for (const auto& [id, compacted] : membership_->compactions()) {
    const ListRecord& list = lists_.record_or_empty(id);
    const list::Position end = compacted.op.last();
    if (list.compacted < end || (list.compacted == end && list.applied.number < end.number))
      all_.push_back({compacted, id, since_ms.try_emplace(id, world_.now_ms()).first->second});
    latest_ms_ = std::max(latest_ms_, compacted.said_ms);
  }
  std::ranges::stable_sort(all_, {}, [](const Entry& entry) { return entry.op.since_ms; });
}

// A replica without a key cannot apply nodes, so holding them is enough there.
bool PendingCompactions::is_applied(const list::At& at) const {
  const ListState* list = lists_.find(at.list);
  return list && list->record.countable() >= at.position.number &&
         (!membership_->readable() || list->record.applied.number >= at.position.number);
}

bool PendingCompactions::is_lost(const list::At& at) const {
  const ListRecord& list = lists_.record_or_empty(at.list);
  return at.position.number > list.compacted.number && list.ends_before(at.position.number);
}

// Its list may have been revoked as a whole, so that nobody sends it, or lost with a disk.
bool PendingCompactions::is_unavailable(const Entry& entry, const list::At& at) const {
  const ListState* list = lists_.find(at.list);
  if (list && list->record.held.number >= at.position.number) return false;
  // The only member has nobody to hear from, and a file has all that its exporter could offer.
  const bool imported = imported_ms_ && *imported_ms_ + kAskAgainMs >= entry.pending_since_ms;
  bool heard = (membership_->members().size() == 1 || imported) &&
               world_.now_ms() >= entry.pending_since_ms + kUnavailableMs;
  for (const auto& [key, peer] : talk_.replicator().peers()) {
    if (!peer.clock_boot || peer.last_seen_ms < entry.pending_since_ms + kUnavailableMs) continue;
    // What a peer last reported may be outdated, so it counts only while the list is fetched.
    if (talk_.replicator().peer_has(key, {at.list, {at.position.number, 0}}) &&
        talk_.replicator().is_fetching(at.list))
      return false;
    heard = true;
  }
  return heard;
}

bool PendingCompactions::has_replacements(const Entry& entry, const Covered& covered) const {
  const auto is_settled = [&](const list::At& at) {
    const auto found = covered.find(at.list);
    return is_applied(at) || is_lost(at) ||
           (found != covered.end() && found->second >= at.position.number);
  };
  // The tail of a compacted list arrives only after that list's own compaction, which may in turn
  // be waiting for this one. A copy is worth waiting for until that is likely.
  const bool waited = world_.now_ms() >= entry.pending_since_ms + kUnavailableMs;
  const auto has_copy = [&](const list::At& at) {
    return is_settled(at) || (waited && covered.contains(at.list)) || is_unavailable(entry, at);
  };
  const auto has_write = [&](const list::At& at) {
    return is_settled(at) || covered.contains(at.list) || is_unavailable(entry, at);
  };
  return std::ranges::all_of(entry.op.copy, has_copy) &&
         std::ranges::all_of(entry.op.after, has_write);
}

// Lists replace each other in chains as long as the channel is old, or in circles. So this assumes
// that all are covered, and strikes out those that lack something until none does.
PendingCompactions::Covered PendingCompactions::find_covered() const {
  std::vector<const Entry*> left;
  left.reserve(all_.size());
  for (const Entry& entry : all_) left.push_back(&entry);
  for (Covered covered;; covered.clear()) {
    std::map<list::ListId, size_t> entries;
    for (const Entry* entry : left) {
      covered[entry->list] = std::max(covered[entry->list], entry->op.number);
      ++entries[entry->list];
    }
    std::ranges::reverse(left);  // Mostly, older ones need newer ones.
    const size_t struck = std::erase_if(left, [&](const Entry* entry) {
      if (has_replacements(*entry, covered)) return false;
      if (--entries[entry->list] == 0) covered.erase(entry->list);
      return true;
    });
    if (struck == 0) return covered;
  }
}

uint64_t PendingCompactions::unapplied_ms(const Covered& covered) const {
  uint64_t latest_ms = 0;
  for (const Entry& entry : all_)
    if (covered.contains(entry.list) && entry.op.since_ms <= erase_time_ms() &&
        !lists_.is_reached({entry.list, entry.op.last()}))
      latest_ms = std::max(latest_ms, entry.op.since_ms);
  return latest_ms;
}

// The replacements may have been compacted in turn, so later compactions matter too.
Result<bool> PendingCompactions::lost_replacements(const Entry& entry) const {
  if (PTWOP_MUTANT(lost_copy_trusted)) return false;
  const auto lost = [this](const list::At& at) { return is_lost(at); };
  for (const auto& [id, other] : membership_->compactions())
    if (other.said_ms >= entry.said_ms &&
        (std::ranges::any_of(other.op.copy, lost) || std::ranges::any_of(other.op.after, lost)))
      return true;
  // Follows the copies through later compactions.
  std::set<list::ListId> followed;
  for (std::vector ops{&entry.op}; !ops.empty();) {
    const access::CompactOp& op = *ops.back();
    ops.pop_back();
    if (lacks_copy(op)) return true;
    for (const list::At& at : op.copy) {
      const ListState* list = lists_.find(at.list);
      const bool is_here = is_applied(at) && list->record.compacted.number == 0;
      if (is_here || !followed.insert(at.list).second) continue;
      for (auto [it, end] = membership_->compactions().equal_range(at.list); it != end; ++it)
        ops.push_back(&it->second.op);
    }
  }
  for (const auto* named : {&entry.op.copy, &entry.op.after})
    for (const list::At& at : *named) {
      const ListState* list = lists_.find(at.list);
      if (!membership_->is_compacted(at) && is_unavailable(entry, at)) return true;
      if (!is_applied(at) || at.position.number < list->record.compacted.number) continue;
      PTWOP_TRY(const list::Position here, lists_.position(at.list, *list, at.position.number));
      if (here != at.position) return true;  // This replica holds another branch.
    }
  return false;
}

uint64_t PendingCompactions::ask_for_copies() {
  if (all_.empty()) return UINT64_MAX;
  const uint64_t now = world_.now_ms();
  const uint64_t since_ms = std::ranges::max(all_, {}, &Entry::pending_since_ms).pending_since_ms;
  // The pause doubles, because the compaction may be waiting for something else.
  const auto due_ms = [&] {
    const uint64_t first_ms = since_ms + kUnavailableMs;
    return asked_ms_ < first_ms ? first_ms : 2 * asked_ms_ - first_ms + kAskAgainMs;
  };
  if (now >= due_ms()) talk_.replicator().ask(asked_ms_ = now);
  return due_ms();
}

bool PendingCompactions::lacks_copy(const access::CompactOp& op) const {
  return std::ranges::any_of(op.copy, [this](const list::At& at) {
    return !is_applied(at) && !is_lost(at) && !membership_->is_compacted(at);
  });
}

void PendingCompactions::note_lost(const Entry& entry) {
  log::warn("engine", "a compacted list cannot be replaced in full: some of its data may be lost",
            {{"channel", core_.view->address}, {"list", hex(entry.list.view())}});
  turn_.txn.put(Table::meta, meta_key(Meta::lost_list, core_.number, entry.list.view()),
                be64(world_.wall_ms()));
}

std::vector<LostList> PendingCompactions::lost() const {
  std::vector<LostList> out;
  const Bytes prefix = meta_key(Meta::lost_list, core_.number);
  // The store reports its own read errors.
  (void)scan_prefix(turn_.txn, Table::meta, prefix, [&](BytesView key, BytesView time) {
    const auto id = list::ListId::from(key.substr(prefix.size()));
    // Members re-append the data themselves if the admin's copies are cut off.
    const auto is_open = [&](const access::Membership::Compacted& one) {
      return !core_.rules().keeps_copies ||
             (lacks_copy(one.op) && (membership_->is_admin(one.writer) || !again_.any(id)));
    };
    if (membership_->any_compaction(id, is_open))
      out.push_back({hex(id.view()),
                     access::did_from(membership_->compactions().find(id)->second.op.list.writer),
                     read_be64(time)});
    return true;
  });
  return out;
}

uint64_t PendingCompactions::horizon_ms() const {
  const uint64_t now_ms = erase_time_ms();
  uint64_t latest_ms = 0;
  for (const auto& [id, compacted] : membership_->compactions())
    if (const access::CompactOp& op = compacted.op; op.since_ms <= now_ms)
      latest_ms = std::max(latest_ms, std::min(op.since_ms, op.horizon_ms.value_or(UINT64_MAX)));
  return latest_ms;
}

}  // namespace ptwop::engine
