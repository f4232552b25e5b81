// The part of Group that compacts the log, and acts on snapshots.
#include <algorithm>

#include "engine/consensus/group.h"

namespace ptwop::engine {
namespace {

/// A log above kLogBytesMax is compacted down to kLogBytesKept. Replicas that still need the
/// dropped entries receive a snapshot.
constexpr size_t kLogBytesMax = 4 << 20, kLogBytesKept = 1 << 20;
/// During a snapshot transfer the log may grow to this size. Beyond it the transfer restarts.
constexpr size_t kLogBytesDuringTransfer = 64 << 20;
constexpr uint64_t kAskForSnapshotMs = 10'000;

}  // namespace

/// Compacts the log by dropping applied entries. A replica without the read key applies nothing, so
/// it drops committed entries instead.
void Group::compact_log() {
  const raft::Log& log = raft_->log();
  if (log.bytes() <= kLogBytesMax) return;
  uint64_t until = membership_->readable() ? state_machine_.number() : raft_->committed();
  if (log.bytes() < kLogBytesDuringTransfer) {
    if (keeps_snapshot()) {
      const Snapshot* kept = transfer_.kept().usable(*raft_);
      until = std::min(until, kept ? kept->at.index : 0);
    }
    const auto snapshot = transfer_.outgoing_index();
    for (const auto& [id, peer] : raft_->peers()) {
      if (snapshot && peer.match < *snapshot) until = std::min(until, *snapshot);
      // In a burst of large entries, a follower that is only a little slower needs no snapshot.
      if (peer.match >= log.base().index && peer.silent_ticks < raft::Core::kElectionTicks)
        until = std::min(until, peer.match);
    }
  }
  if (log.base().index >= until) return;
  while (log.bytes() > kLogBytesKept && log.base().index < until) {
    turn_.txn.erase(Table::nodes, entry_key(log.base().index + 1));
    raft_->forget(log.base().index + 1);
  }
  save();
}

void Group::on_snapshot(const list::PublicKey& from, BytesView block) {
  if (state_machine_.outdated()) return;  // a snapshot would skip the unknown operation
  auto snapshot = snapshot_from(core_, from, block);
  if (!snapshot) return world_.refuse("malformed_message");
  if (const Snapshot* kept = transfer_.kept().usable(*raft_);
      keeps_snapshot() &&
      snapshot->at.index >= (kept ? kept->at.index + 1 : raft_->log().base().index) &&
      (raft_->leader() == from || access::reads(membership_->role(from))))
    transfer_.keep(*snapshot);
  const bool lacks = state_machine_.number() < raft_->log().base().index &&
                     snapshot->at.index >= raft_->log().base().index;
  if (transfer_.receiving() || raft_->leader().value_or(from) != from ||
      (snapshot->at.index <= raft_->committed() && !lacks && !raft_->outdated()))
    return;
  if (!membership_->readable()) return restore(*snapshot);  // no read key: skip the data
  transfer_.receive(std::move(*snapshot));
}

void Group::fetch_snapshot() {
  // A download takes time. It is obsolete once the log has passed it, unless it starts a new era.
  if (!raft_->outdated()) transfer_.cancel_up_to(state_machine_.number());
  const auto taken = transfer_.fetch(state_machine_.number());
  if (!taken) return;
  transfer_.install(taken->number);
  ChannelState state = state_now();
  restore(taken->snapshot);
  state_machine_.begin_at({taken->snapshot.at.index, taken->snapshot.tag});
  const auto last = types::last_applied_time(state, world_.me.key());
  if (!last) return core_.break_turn(last.error());
  proposals_.fail_as_unknown(*last);
  save();
}

void Group::restore(const Snapshot& snapshot) {
  core_.all_places_changed = core_.places_watched;
  if (snapshot.at.index <= raft_->committed() && !raft_->outdated())
    return;  // the log is current; only the state was behind, for lack of a key
  const uint64_t until = raft_->log().has(snapshot.at) ? snapshot.at.index : stored_to_;
  for (uint64_t index = raft_->log().base().index + 1; index <= until; ++index)
    turn_.txn.erase(Table::nodes, entry_key(index));
  stored_to_ = std::max(snapshot.at.index, until < stored_to_ ? stored_to_ : 0);
  raft_->restore(snapshot.at, snapshot.time_ms, snapshot.members);
  turn_.sync_with_commit();
  save();
}

bool Group::keeps_snapshot() const { return !membership_->readable() && votes(world_.me.key()); }

/// Asks a reader for a snapshot if the kept one does not allow the log to be compacted. The larger
/// that is, the longer the log may grow, because the reader scans its whole state.
void Group::renew_kept_snapshot() {
  if (!keeps_snapshot()) {
    if (transfer_.keeping()) transfer_.cancel_up_to(UINT64_MAX);
    return transfer_.kept().replace(std::nullopt);
  }
  if (transfer_.keeping() || world_.now_ms() < ask_for_snapshot_at_ms_) return;
  const raft::Log& log = raft_->log();
  const Snapshot* kept = transfer_.kept().usable(*raft_);
  const size_t bytes_max =
      std::clamp(transfer_.kept().bytes(), kLogBytesMax, kLogBytesDuringTransfer / 2);
  if (kept ? log.bytes() <= bytes_max || kept->at.index == raft_->committed()
           : log.bytes() <= kLogBytesMax && log.base().index == 0)
    return;
  std::vector<raft::Id> readers;
  const auto consider = [&](const raft::Id& id) {
    if (membership_->may_write(id) && access::reads(membership_->role(id))) readers.push_back(id);
  };
  if (raft_->leader()) consider(*raft_->leader());
  for (const auto& [id, peer] : raft_->peers())
    if (peer.silent_ticks < raft::Core::kElectionTicks && peer.match >= log.base().index)
      consider(id);
  if (readers.empty() && !is_leader()) std::ranges::for_each(voters(), consider);
  if (readers.empty()) return;
  ask_for_snapshot_at_ms_ = world_.now_ms() + kAskForSnapshotMs;
  outgoing_.emplace_back(readers[read_be64(world_.ports.entropy.bytes(8)) % readers.size()], 'w',
                         "");
}

}  // namespace ptwop::engine
