// The part of Group that installs snapshots.
#include "engine/consensus/group.h"

namespace ptwop::engine {

void Group::on_snapshot(const list::PublicKey& from, BytesView block) {
  if (state_machine_.outdated()) return;  // a snapshot would skip the unknown operation
  auto snapshot = snapshot_from(core_, from, block);
  if (!snapshot) return world_.refuse("malformed_message");
  if (const Snapshot* kept = transfer_.kept().usable(*raft_);
      log_store_.keeps_snapshot(*raft_) &&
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
  // Every leader contradicts a salvaged log, which says nothing about its writes.
  const auto taken = transfer_.fetch(state_machine_.number(), raft_->diverged() && !is_salvaged());
  if (!taken) return;
  has_fetched_copy_ = std::exchange(source_, std::nullopt).has_value();
  transfer_.install(*taken);
  ChannelState state = state_now();
  restore(taken->snapshot);
  state_machine_.begin_at({taken->snapshot.at.index, taken->snapshot.tag}, taken->fork);
  const auto last = types::last_applied_time(state, world_.me.key());
  if (!last) return core_.break_turn(last.error());
  proposals_.fail_as_unknown(*last);
  save();
}

void Group::restore(const Snapshot& snapshot) {
  core_.feed.note_all_changed();
  if (snapshot.at.index <= raft_->committed() && !raft_->outdated())
    return;  // the log is current; only the state was behind, for lack of a key
  if (raft_->diverged()) transfer_.kept().replace(std::nullopt);
  log_store_.erase_for_snapshot(*raft_, snapshot.at);
  raft_->restore(snapshot.at, snapshot.time_ms, snapshot.members);
  turn_.sync_with_commit();
  save();
}

}  // namespace ptwop::engine
