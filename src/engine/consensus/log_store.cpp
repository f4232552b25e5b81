#include "engine/consensus/log_store.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

/// A log above kLogBytesMax is compacted down to kLogBytesKept. Replicas that still need the
/// dropped entries receive a snapshot.
constexpr size_t kLogBytesMax = 4 << 20, kLogBytesKept = 1 << 20;
/// During a snapshot transfer the log may grow to this size. Beyond it the transfer restarts.
constexpr size_t kLogBytesDuringTransfer = 64 << 20;
constexpr uint64_t kAskForSnapshotMs = 10'000;

}  // namespace

Result<raft::Log> LogStore::load(const GroupRecord& record) {
  const raft::Point& base = record.base;
  std::vector<raft::Entry> entries;
  bool damaged = false;
  PTWOP_CHECK(world_.ports.store.scan(
      Table::nodes, entry_key(base.index + 1), entry_key(UINT64_MAX), false,
      [&](BytesView key, BytesView value) {
        auto entry = raft::entry_from(value, base.index + entries.size() + 1);
        damaged = !entry || key != entry_key(entry->at.index);
        if (!damaged) entries.push_back(std::move(*entry));
        return !damaged;
      }));
  if (damaged) return fail(Code::corrupt, "the channel's Raft log is corrupt");
  stored_to_ = base.index + entries.size();
  raft::Log log(base, record.time_ms, std::move(entries));
  PTWOP_TRY(const auto row, world_.ports.store.get(Table::meta, row_key(Meta::log_base)));
  stored_base_ = row.value_or(Bytes());
  if (stored_base_.size() == sizeof(uint64_t) + raft::Fingerprint::kSize &&
      read_be64(stored_base_) == base.index)
    log.set_base_fingerprint(raft::Fingerprint::from(stored_base_.substr(sizeof(uint64_t))));
  return log;
}

void LogStore::save_base(const raft::Log& log) {
  const uint64_t index = log.base().index;
  const auto known = index > 0 ? log.fingerprint(index) : std::nullopt;
  const Bytes row = known ? be64(index).append(known->view()) : Bytes();
  if (std::exchange(stored_base_, row) == row) return;
  const Bytes key = row_key(Meta::log_base);
  known ? turn_.txn.put(Table::meta, key, row) : turn_.txn.erase(Table::meta, key);
}

void LogStore::save(const raft::Log& log, uint64_t from) {
  for (uint64_t index = log.last_index() + 1; index <= stored_to_; ++index)
    turn_.txn.erase(Table::nodes, entry_key(index));
  for (uint64_t index = std::max(from, log.base().index + 1); index <= log.last_index(); ++index)
    turn_.txn.put(Table::nodes, entry_key(index), raft::encode(log.at(index)));
  stored_to_ = log.last_index();
}

void LogStore::erase_for_snapshot(const raft::Core& raft, const raft::Point& at) {
  const uint64_t until = raft.continues(at) ? at.index : stored_to_;
  for (uint64_t index = raft.log().base().index + 1; index <= until; ++index)
    turn_.txn.erase(Table::nodes, entry_key(index));
  stored_to_ = std::max(at.index, until < stored_to_ ? stored_to_ : 0);
}

bool LogStore::compact(raft::Core& raft, uint64_t applied) {
  const raft::Log& log = raft.log();
  if (log.bytes() <= kLogBytesMax) return false;
  uint64_t until = membership_->readable() ? applied : raft.committed();
  if (log.bytes() < kLogBytesDuringTransfer) {
    if (keeps_snapshot(raft)) {
      const Snapshot* kept = transfer_.kept().usable(raft);
      until = std::min(until, kept ? kept->at.index : 0);
    }
    const auto snapshot = transfer_.outgoing_index();
    for (const auto& [id, peer] : raft.peers()) {
      if (snapshot && peer.match < *snapshot) until = std::min(until, *snapshot);
      // In a burst of large entries, a follower that is only a little slower needs no snapshot.
      if (peer.match >= log.base().index && peer.silent_ticks < raft::Core::kElectionTicks)
        until = std::min(until, peer.match);
    }
  }
  if (log.base().index >= until) return false;
  uint64_t last = log.base().index;
  for (size_t bytes = log.bytes(); bytes > kLogBytesKept && last < until;) {
    bytes -= raft::size_of(log.at(++last));
    turn_.txn.erase(Table::nodes, entry_key(last));
  }
  raft.forget(last);
  return true;
}

void LogStore::renew_kept_snapshot(const raft::Core& raft, Outgoing& outgoing) {
  if (!keeps_snapshot(raft)) {
    if (transfer_.keeping()) transfer_.cancel_up_to(UINT64_MAX);
    return transfer_.kept().replace(std::nullopt);
  }
  if (transfer_.keeping() || world_.now_ms() < ask_for_snapshot_at_ms_) return;
  const raft::Log& log = raft.log();
  const Snapshot* kept = transfer_.kept().usable(raft);
  const size_t bytes_max =
      std::clamp(transfer_.kept().bytes(), kLogBytesMax, kLogBytesDuringTransfer / 2);
  if (kept ? log.bytes() <= bytes_max || kept->at.index == raft.committed()
           : log.bytes() <= kLogBytesMax && log.base().index == 0)
    return;
  std::vector<raft::Id> readers;
  const auto consider = [&](const raft::Id& id) {
    if (membership_->may_write(id) && access::reads(membership_->role(id))) readers.push_back(id);
  };
  if (raft.leader()) consider(*raft.leader());
  for (const auto& [id, peer] : raft.peers())
    if (peer.silent_ticks < raft::Core::kElectionTicks && peer.match >= log.base().index)
      consider(id);
  if (readers.empty() && !raft.is_leader()) std::ranges::for_each(raft.members().voters, consider);
  if (readers.empty()) return;
  ask_for_snapshot_at_ms_ = world_.now_ms() + kAskForSnapshotMs;
  outgoing.emplace_back(readers[world_.random() % readers.size()], 'w', "");
}

}  // namespace ptwop::engine
