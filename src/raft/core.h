// The Raft state machine of one replica (D. Ongaro, J. Ousterhout: In Search of an Understandable
// Consensus Algorithm, 2014). It is deterministic: no I/O, clock or threads. Not thread-safe. The
// caller invokes `tick`, `receive`, `propose` or `read`, then `take`, persists what that returns,
// and only then sends the returned messages.
//
// Extensions to the paper:
//   - Pre-vote: the term rises only if the candidate could win.
//   - A leader steps down when it loses contact with a quorum.
//   - A replica that has recently heard from a leader ignores vote requests.
//   - A new member is a learner until it has caught up. Non-members may also follow the log.
//   - A replica that lost its log (Config::lost_log) neither votes nor counts towards a quorum,
//     until a quorum without it has committed a new entry, and it has the log up to that entry.
//   - Logs are compared by fingerprint as well as by term, because voters that were rolled back to
//     a disk snapshot use their terms again.
//   - Eras: if the quorum is permanently lost, one replica can force a new group, whose terms start
//     in a later range (an era). A replica that sees such a term neither votes nor campaigns until
//     it has installed a snapshot from that era.
#pragma once
#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/jitter.h"
#include "raft/log.h"
#include "raft/message.h"

namespace ptwop::raft {

/// State that must survive a restart, in addition to the log.
struct PersistentState {
  uint64_t term = 0;
  std::optional<Id> voted;  ///< The candidate this replica voted for in `term`.
  bool operator==(const PersistentState&) const = default;
};

struct Config {
  Id me;
  PersistentState persistent;
  Members members;       ///< Membership as of the last applied entry.
  uint64_t applied = 0;  ///< Index of the last applied entry.
  Log log;
  uint64_t seed = 1;  ///< Seeds the randomized election timeout.
  /// This replica may have forgotten votes and acknowledgements: it starts without stored state, or
  /// from a backup. It is treated as a learner until it has recovered (README.md).
  bool lost_log = false;
  /// Start as leader. All voters of the new group must start with a vote for this replica.
  bool elected = false;
};

/// The result of `Core::read`.
struct ReadIndex {
  uint64_t number = 0;
  uint64_t index = 0;  ///< The read may be served once this index is applied.
};

struct Output {
  bool must_persist = false;  ///< `Core::persistent()` or `lost_log()` changed; store them.
  /// First log index that changed. Stored entries from this index on must be replaced.
  std::optional<uint64_t> changed_from;
  std::vector<Entry> committed;  ///< Newly committed entries, to be applied in this order.
  std::vector<ReadIndex> reads;
  std::vector<Message> messages;  ///< To be sent after the state and log are durable.
};

class Core {
 public:
  enum class Role : uint8_t { follower, candidate, leader };

  /// Minimum election timeout. The actual timeout is random, between this and twice this.
  static constexpr unsigned kElectionTicks = 10;

  explicit Core(Config start);

  /// Advances the logical clock that drives heartbeats and election timeouts.
  void tick();
  void receive(Message message);
  /// Appends a data entry. Returns false if this replica is not the leader or is transferring
  /// leadership. The peer `proposer` is notified as soon as the entry commits.
  bool propose(Bytes data, uint64_t time_ms, const Id& proposer = {});
  /// Appends a membership change. Returns false when `propose` would, or if the previous change is
  /// not applied yet.
  bool change(Members members, uint64_t time_ms);
  /// Requests a read index for a linearizable read. `number` identifies the request and must
  /// increase. The result appears in Output::reads. Requests can be lost, so the caller must retry.
  void read(uint64_t number);
  /// Starts a pre-vote now, if this replica is eligible to lead.
  void campaign() { campaign(true, false); }
  /// Call when the connection to the leader breaks. Shortens the election timeout to 1-4 ticks, and
  /// lets this replica answer vote requests immediately.
  void on_leader_lost();
  /// Leader only. Transfers leadership to the voter `to` once its log is up to date. Proposals are
  /// refused meanwhile. The attempt is abandoned after kElectionTicks.
  void transfer_leadership(const Id& to);
  /// Builds a message that asks `to` to replicate the log to this replica, which need not be a
  /// member. Send it to the members periodically while no leader is known.
  Message follow(const Id& to) const {
    return {.kind = Message::Kind::follow, .from = me_, .to = to, .at = log_.last()};
  }
  /// Returns and clears the pending output. With `flush_commit`, every follower is sent the current
  /// commit index. Otherwise only followers that wait for it are; the rest receive it with the next
  /// entries or heartbeat.
  Output take(bool flush_commit = true);
  /// True if this replica leads and some follower has not been sent the current commit index.
  bool has_unsent_commit() const;

  /// Compacts the log: drops applied entries up to and including `index`.
  void forget(uint64_t index) { log_.forget(std::min(index, applied_)); }
  /// Installs a snapshot that covers the log up to `at`, whose timestamp is `time_ms`. The snapshot
  /// may belong to a later era. Ignored if `at` is already committed and `outdated()` is false.
  void restore(const Point& at, uint64_t time_ms, Members members);
  /// True if `restore` would keep the entries after `at`.
  bool continues(const Point& at) const { return !diverged() && log_.has(at); }

  Role role() const { return role_; }
  bool is_leader() const { return role_ == Role::leader; }
  const std::optional<Id>& leader() const { return leader_; }
  const PersistentState& persistent() const { return persistent_; }
  const Members& members() const { return members_; }
  const Log& log() const { return log_; }
  uint64_t committed() const { return committed_; }
  /// Returns the first term of a later era. `draw` is a random number, so that two replicas that
  /// force a new group concurrently are unlikely to pick the same era.
  uint64_t next_era(uint64_t draw) const { return era_after(persistent_.term, draw); }
  /// Like `next_era`, for an era after that of `term`.
  static uint64_t era_after(uint64_t term, uint64_t draw);
  /// True if only a snapshot can bring this replica up to date: it has seen a term of a later era,
  /// or it has `diverged`.
  bool outdated() const;
  /// True if the leader's log contradicts an entry that is committed here, which means that a voter
  /// forgot its state unnoticed. The caller must request a snapshot from the leader.
  bool diverged() const { return contradicted_by_.has_value(); }
  /// Returns that leader. It may have lost its quorum since, for want of this replica.
  const std::optional<Id>& contradicted_by() const { return contradicted_by_; }
  /// Marks the whole local log committed, without a quorum. Only for forcing a new group.
  void commit_all() { committed_ = log_.last_index(); }

  /// See Config::lost_log.
  bool lost_log() const { return lost_log_; }
  /// Lets this replica vote again. Safe only if nothing was committed that its log lacks.
  void clear_lost_log() { lost_log_ = false; }
  bool votes(const Id& id) const { return std::ranges::binary_search(members_.voters, id); }
  /// True for voters and learners.
  bool is_member(const Id& id) const {
    return votes(id) || std::ranges::binary_search(members_.learners, id);
  }
  bool has_leader() const { return leader_.has_value(); }
  /// True if this replica leads, nothing is pending, and every peer is up to date. Unresponsive
  /// non-voters and long-unresponsive voters are ignored.
  bool can_quiesce() const;
  /// Suspends an idle group: the caller stops ticking until the next request or message. A leader
  /// tells its followers that heartbeats will stop. A follower shortens its election timeout, so
  /// that after waking it detects a dead leader quickly.
  void quiesce();

  /// The leader's replication progress for one follower.
  struct Peer {
    enum class State : uint8_t { probe, stream, snapshot };
    State state = State::probe;
    uint64_t match = 0;          ///< Highest index known to match the leader's log.
    uint64_t counted = 0;        ///< Like `match`, but ignores responses sent with `lost_log`.
    uint64_t next = 1;           ///< Next index to send.
    uint64_t sent_commit = 0;    ///< Last commit index sent to it.
    uint64_t awaited_index = 0;  ///< It waits for this index to commit.
    uint64_t read = 0;           ///< Highest read sequence it acknowledged.
    /// In `probe`: a probe awaits its response.
    bool probe_sent = false;
    /// It responded since the last quorum check, and counts towards the quorum.
    bool recently_active = false;
    bool lost_log = false;  ///< Its last response had this flag (Config::lost_log).
    /// The id of its last recovery request, and the index of the entry appended for that request.
    uint64_t recovery_id = 0, recovery_index = 0;
    unsigned silent_ticks = 0;  ///< Ticks since its last message.
    /// In `snapshot`: ticks since the snapshot was offered.
    unsigned snapshot_ticks = 0;
    /// Last index and byte size of each unacknowledged append.
    std::deque<std::pair<uint64_t, size_t>> in_flight;
    size_t in_flight_bytes = 0;
  };
  /// Progress of each follower. Empty unless this replica leads.
  const std::map<Id, Peer>& peers() const { return peers_; }

 private:
  struct Read {
    uint64_t sequence = 0;
    uint64_t index = 0;
    Id from;
    uint64_t number = 0;
  };

  bool is_me(const Id& id) const { return id == me_; }
  void send(Message message);
  void become_follower(uint64_t term, std::optional<Id> leader);
  void campaign(bool pre_vote, bool forced);
  void become_leader();
  void append(Entry entry);
  void on_request_vote(const Message& message);
  void on_vote(const Message& message);
  void on_append(Message& message);
  void on_append_response(const Message& message);
  bool has_other_fingerprint(const Message& message) const;
  bool contradicts_committed(const Message& message) const;
  void report_divergence(const Message& message);
  void on_earlier_leader(const Message& message);
  void return_to_term(const Message& message);
  void recover();
  void on_recovery_request(const Message& message);
  void on_read_index(const Message& message);
  void on_read_index_response(const Message& message);
  void on_read(const Id& from, uint64_t number);
  void on_follow(const Message& message);
  void count_votes();
  /// Returns the highest value that a quorum of voters has reached. `own` is this replica's value;
  /// `of(peer)` gives a peer's.
  template <class Of>
  uint64_t majority(uint64_t own, Of of) const;
  bool has_active_quorum() const;
  void advance_commit();
  void confirm_reads();
  void apply(std::vector<Entry>& out);
  void send_to(const Id& id, Peer& peer, bool flush_commit);
  void add_missing_peers();
  void promote_learner();
  void send_timeout_now();
  unsigned random_timeout();

  const Id me_;
  PersistentState persistent_, last_persisted_ = persistent_;
  Members members_;
  Log log_;
  Jitter jitter_;
  uint64_t committed_, applied_ = committed_;
  bool lost_log_, persisted_lost_log_ = lost_log_;
  /// With `lost_log_`: the id of this process's recovery request, and the index that must be
  /// committed here before recovery ends. Both are 0 until known.
  uint64_t recovery_id_ = 0, recovery_index_ = 0;
  std::optional<Id> contradicted_by_;
  uint64_t term_probe_id_ = 0;  ///< Of the request that `on_earlier_leader` has sent, or 0.
  std::optional<uint64_t> changed_from_;

  Role role_ = Role::follower;
  std::optional<Id> leader_;
  /// Ticks since the last message from the leader; on a leader, since the last quorum check.
  unsigned elapsed_ = 0;
  unsigned election_timeout_ = random_timeout();  ///< In ticks.

  // Candidate state.
  bool pre_vote_ = false, forced_ = false;
  std::map<Id, bool> votes_;

  // Leader state.
  std::map<Id, Peer> peers_;
  /// Membership changes are refused until this index is applied.
  uint64_t pending_change_index_ = 0;
  bool heartbeat_due_ = false;
  uint64_t read_sequence_ = 0;  ///< Incremented for each read request.
  /// Reads waiting for a quorum to confirm that this replica still leads.
  std::deque<Read> pending_reads_;
  /// Reads waiting for the first commit in the current term.
  std::vector<Read> deferred_reads_;
  std::optional<Id> transfer_target_;

  std::vector<ReadIndex> ready_reads_;
  std::vector<Message> messages_;
};

}  // namespace ptwop::raft
