// Runs one Raft group (raft/core.h) on this replica: sends local proposals to the leader, applies
// committed entries and completes the clients' requests. All storage writes go into the current
// turn's transaction. Votes and acknowledgements are sent only after that is durable. Like all
// classes in this folder, it is used on the engine thread only.
//
// Messages travel over peer streams or, without one, on the channel's topic (sync::Direct). The
// first byte gives the kind; a channel's other messages begin with a CBOR map.
//   'r'  a Raft message (raft/message.h)
//   'p'  a proposal for the leader: a node (list/node.h) signed in the "order" domain. The
//        timestamps of one writer's proposals strictly increase.
//   'm'  strict DAG-CBOR [add, key]: a request to add or remove a voter
//   's'  a snapshot descriptor (snapshot.h)
//   'w'  a request for a snapshot
//   'P'  one of the above, addressed to a partition's group (partitions.h)
// Notices (notice.h) also begin with 'P'.
#pragma once
#include <map>
#include <optional>

#include "engine/common/origin.h"
#include "engine/consensus/assessment.h"
#include "engine/consensus/copies.h"
#include "engine/consensus/expiry.h"
#include "engine/consensus/leases.h"
#include "engine/consensus/log_store.h"
#include "engine/consensus/proposals.h"
#include "engine/consensus/snapshot_transfer.h"
#include "engine/consensus/state_machine.h"
#include "engine/consensus/voters.h"

namespace ptwop::engine {

class Group : GroupPart {
 public:
  Group(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}

  /// Creates the group of a new channel, with this daemon as the only voter.
  void begin();
  /// Creates this replica of a partition's group. Set `lost_log` if this daemon may have voted in
  /// the group before. If this process is the group's `creator` and `voters.front()`, it leads the
  /// first term without an election.
  void begin_with(const std::vector<list::PublicKey>& voters, bool lost_log, bool creator);
  /// True if this daemon may have applied the write with this version before it lost its state.
  bool may_have_forgotten(uint64_t version) const {
    return raft_->lost_log() || version <= forgotten_version_;
  }
  Result<void> load();
  /// Prepares for identity rotation. If this daemon is the only voter, stores `next` as the voter,
  /// effective when the store is reopened with that key. Otherwise an admin must add the new key.
  void hand_over(const list::PublicKey& next) {
    next_key_ = next;
    if (raft_) save();
  }
  /// Call after a restore from backup. If other members could have committed entries since, this
  /// replica stops voting until it has caught up (raft::Config::lost_log). Otherwise it forces a
  /// new group, so that no version is issued twice. Unless the state `is_complete`, it first asks
  /// the readers, and leaves the decision to the operator if one has a better copy.
  void begin_anew(Origin origin, bool is_complete = false);
  /// True if this replica does not vote only because its data folder is a copy.
  bool is_copy() const { return is_copy_ && raft_->lost_log(); }
  /// Lets such a replica vote again, on the operator's word that the folder was only moved. Passes
  /// that on to the other voters, until there is a leader or for `timeout_ms`.
  void confirm_move(uint64_t timeout_ms);
  bool is_sole_voter() const { return voters() == std::vector{world_.me.key()}; }
  /// True if this replica is the only voter, comes from a backup, and has found no later group.
  bool awaits_resume() const {
    return raft_ && is_sole_voter() && raft_->lost_log() && !raft_->has_leader();
  }

  /// Implements `raft.restore`: commits the whole local log and starts a new era with this daemon
  /// as the only voter. Replicas of the old group join the new one when they learn of it. Fails
  /// with no_read_key if some entries cannot be applied yet.
  Result<void> force_new_group(bool is_complete = false);

  CopyStatus own_copy() const;
  const Copies& copies() const { return copies_; }
  /// Asks the other readers about their copies. See Copies::is_comparing.
  void compare_copies();
  /// Handles a notice of copies.h.
  void on_copy_notice(const list::PublicKey& from, const Notice& notice);
  /// Replaces this replica's state with a snapshot from `member`, whose copy must be better.
  void fetch_copy(const list::PublicKey& member);
  /// False once that has succeeded, has made no progress for two minutes, or the member is gone.
  bool is_fetching_copy() const { return source_.has_value(); }
  bool has_fetched_copy() const { return has_fetched_copy_; }

  /// Returns the queue of client writes and reads, and wakes the group.
  Proposals& proposals() {
    wake();
    return proposals_;
  }
  /// Returns the requests for the write lease, and wakes the group.
  Leases& leases() {
    wake();
    return leases_;
  }
  /// Adds or removes the voter `id`. See Voters::change.
  void change(const list::PublicKey& id, VoterChange how, uint64_t timeout_ms,
              Done<std::string> done) {
    wake();
    voters_.change(*raft_, id, how, timeout_ms, std::move(done));
  }
  /// Copies our control node at `at` (a change of roles or keys) into the Raft log, so that every
  /// replica that applies the entry also sees the change. Calls `done` with the node's position
  /// token, or with outcome_unknown if the entry is not applied in time.
  void replicate_roles(const list::At& at, Done<std::string> done);
  StateMachine& state_machine() { return state_machine_; }
  /// Leader only. See Voters::maintain.
  void maintain_voters() { voters_.maintain(*raft_, group_ms()); }
  void replace_lost(const std::function<std::vector<list::PublicKey>()>& by) {
    voters_.replace_lost(*raft_, group_ms(), by);
  }
  bool is_leader() const { return raft_->is_leader(); }
  std::optional<list::PublicKey> leader() const { return raft_->leader(); }
  /// Returns the status from what is known now. See also HealthCheck, which asks the voters.
  GroupStatus status() const;
  /// Returns the main reason why writes fail, if they do.
  std::optional<HealthProblem> blocker() const;
  GroupFacts facts() const;
  const std::vector<list::PublicKey>& voters() const { return raft_->members().voters; }
  bool votes(const list::PublicKey& id) const { return raft_->votes(id); }
  bool votes_here() const { return votes(world_.me.key()); }
  bool lost_log() const { return raft_->lost_log(); }
  /// True while the state is one that a repair has salvaged. See kSalvagedBase.
  bool is_salvaged() const { return raft_->log().base() == kSalvagedBase; }
  bool is_member(const list::PublicKey& id) const { return raft_->is_member(id); }
  /// True if the group is quiesced and has been idle for a minute, so it can be unloaded.
  bool asleep() const;
  /// If this replica leads, transfers leadership to the most up-to-date responsive voter.
  void resign();
  /// Returns the number of log entries of which no other member is known to keep a copy.
  uint64_t only_here() const;
  /// Returns the number of entries that are known to be committed, and are not applied here.
  /// Without the read key, an entry only has to be stored.
  uint64_t unapplied() const;
  /// True if this replica leads, or has the commit index from the current leader.
  bool knows_commit() const;
  /// An idle group sends nothing, so it cannot notice that the others have gone on without it. This
  /// starts a read barrier, unless the group has just been in contact.
  void confirm_commit();
  bool is_confirming_commit() const { return !confirming_since_ms_.expired(); }
  /// Like knows_commit(), but false once that barrier has waited for kHealthWaitMs.
  bool is_sure_of_commit() const;
  /// Records activity, and resumes ticking if the group was quiesced.
  void wake();

  static bool is_for(BytesView message) {
    return !message.empty() && BytesView("rpmswP").find(message[0]) != BytesView::npos;
  }
  void on_message(const list::PublicKey& from, BytesView message);
  /// Call when a stream to `peer` opens. It may lead a group that `raft.restore` has split off.
  void on_connected(const list::PublicKey& peer);
  /// Call when the stream to `peer` closes. If `peer` was the leader, an election starts early.
  void on_disconnected(const list::PublicKey& peer);
  /// Call when `peer` has left the channel, or has lost its log.
  void on_left(const list::PublicKey& peer) {
    if (raft_ && votes(peer)) without_log_.insert(peer);
  }
  SnapshotTransfer& transfer() { return transfer_; }
  void tick();
  uint64_t due_ms() const;
  /// Call before the turn commits. Steps Raft, stores new entries and applies committed ones.
  void advance();
  /// Call after the turn commits. Starts a snapshot if a replica needs one, and erases a state
  /// that a snapshot has replaced.
  void show();
  /// Call once the commit is durable. Sends the queued messages.
  void publish();
  /// Applies the entries that a follower deferred in order to acknowledge the leader first. The
  /// changes go into the next turn's commit. Returns false if nothing was deferred.
  bool apply_deferred();

  /// See SnapshotTransfer::spare_numbers.
  std::set<uint32_t> spare_numbers() const { return transfer_.spare_numbers(); }
  using GroupPart::state_now;
  /// Returns the position of the last applied entry.
  list::At applied() const { return {home_.order, state_machine_.position()}; }
  /// See Channel::reached.
  Result<bool> reached(const list::At& at) const;
  /// Returns the other replicas that are known to have the committed entry `index` on disk.
  std::vector<list::PublicKey> others_with(uint64_t index) const;
  /// Handles another voter's reading of the group time. See GroupClock::on_shared.
  void on_time(const list::PublicKey& from, BytesView payload);

 private:
  uint64_t group_ms() const { return clock_.now_ms(); }
  bool idle() const {
    return proposals_.idle() && voters_.idle() && transfer_.idle() && leases_.idle() &&
           !copies_.is_comparing();
  }
  /// An election on a full disk would fail every turn, and with it the reads of all channels.
  bool can_store() const { return world_.ports.store.check_writable().ok(); }
  /// Returns a configuration with no stored state, and a new seed.
  raft::Config new_config() const {
    return {.me = world_.me.key(), .log = raft::Log(), .seed = world_.random()};
  }
  uint64_t tick_ms() const;
  bool has_leader_commit() const;
  /// Updates `contact_ms_` and `without_log_`.
  void note_progress(const raft::Message& message);
  void send_to_leader() {
    proposals_.send_to_leader(*raft_, group_ms(), outgoing_);
    voters_.send_to_leader(*raft_, group_ms(), outgoing_);
  }
  /// Passes a checked message to the Raft core.
  void receive(raft::Message message);
  void wake_for(const raft::Message& message);
  void quiesce();
  void request_snapshot_if_needed();
  void look_for_leader(uint64_t now);
  void on_proposal(const list::PublicKey& from, BytesView block);
  void persist(const raft::Output& out);
  void on_snapshot(const list::PublicKey& from, BytesView block);
  void fetch_snapshot();
  void restore(const Snapshot& snapshot);
  void tick_copies();
  /// Changes a flag, and the row that is present while the flag is set.
  void store_flag(Meta kind, bool& flag, bool value);
  Result<void> apply_whole_log();
  void start_era(const raft::Point& at);
  bool handle_earlier_restore(const raft::Message& message);
  Result<void> load_forgotten_version();
  void track_forgotten_version();
  void save();
  void apply();

  std::optional<list::PublicKey> next_key_;
  std::optional<raft::Core> raft_;
  GroupClock clock_{core_, home_};
  /// The last write version when this replica had recovered from a lost log; UINT64_MAX until then.
  uint64_t forgotten_version_ = 0;
  uint64_t next_tick_ms_ = 0, follow_at_ms_ = 0, announce_at_ms_ = 0;
  /// Deadline for a deferred commit notification or apply, unless an earlier turn does that work.
  uint64_t flush_at_ms_ = UINT64_MAX;
  /// The commit index in the last append, which may lie beyond the local log, and its term.
  uint64_t leader_commit_ = 0, leader_commit_term_ = 0;
  bool leader_by_topic_ = false;  ///< The last append came without a stream.
  bool quiesced_ = false;         ///< Ticking is suspended (raft::Core::quiesce).
  uint64_t active_ms_ = 0;        ///< Monotonic time of the last activity.
  uint64_t contact_ms_ = 0;       ///< When an append or a response to one last arrived.
  std::weak_ptr<const uint64_t> confirming_since_ms_;  ///< The barrier's callback owns it.
  std::set<raft::Id> without_log_;  ///< The voters that have left, or said that they lost it.
  StateMachine state_machine_{core_, home_};
  Proposals proposals_{core_, home_};
  SnapshotTransfer transfer_{core_, home_};
  Voters voters_{core_, home_};
  LogStore log_store_{core_, home_, transfer_};
  Leases leases_{core_, home_};
  Copies copies_{core_, home_};
  bool resumes_by_itself_ = false, has_fetched_copy_ = false, is_copy_ = false;
  uint64_t confirms_until_ms_ = 0;  ///< See `confirm_move`.
  /// The member whose copy is being fetched.
  struct Source {
    list::PublicKey id;
    uint64_t until_ms = 0, ask_at_ms = 0;
  };
  std::optional<Source> source_;
  Expiry expiry_{core_, home_, state_machine_, clock_};
  /// Leader only: timestamp of each writer's last accepted proposal in this term, to drop resends.
  std::map<list::PublicKey, uint64_t> last_accepted_;
  uint64_t accepted_term_ = 0;
  Outgoing outgoing_;
  bool alone_ = true;  ///< The group has no second voter.
  /// `outgoing_` may be sent before this turn's commit is durable.
  bool send_before_sync_ = false;
  /// Committed entries are applied only after the leader has been sent its acknowledgement.
  bool apply_deferred_ = false;
};

}  // namespace ptwop::engine
