// One replica's part in a group that agrees on one order (D. Ongaro, J. Ousterhout: In Search of an
// Understandable Consensus Algorithm, 2014): without I/O, clock, thread or chance. Whoever drives
// it calls `tick`, `receive`, `propose`, `read`, then `take`, keeps durably what that says, and
// only then sends its messages.
//
// Beyond the paper: nobody's term rises unless a majority would vote for it; a leader that hears no
// majority steps down; whoever hears a leader votes for nobody else; who joins follows first, and
// votes once it has caught up; anybody may follow without being a member. And where a majority is
// gone for good, one replica begins a new era of terms alone: whoever hears of it elects nobody
// before it has that one's state.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "raft/log.h"
#include "raft/message.h"

namespace ptwop::raft {

/// What must outlast a restart beside the log.
struct PersistentState {
  uint64_t term = 0;
  std::optional<Id> voted;  ///< In this term.
  bool operator==(const PersistentState&) const = default;
};

struct Config {
  Id me;
  PersistentState persistent;
  Members members;       ///< As of the last entry that was applied.
  uint64_t applied = 0;  ///< Its index.
  Log log;
  uint64_t seed = 1;  ///< For when to stand for election.
  /// This is an older copy: what was acknowledged since is not here. Until a leader has given all
  /// of it again, we elect nobody.
  bool lost_log = false;
  /// All voters of a new group say that we were elected in this term.
  bool elected = false;
};

/// An answer to `read`.
struct ReadIndex {
  uint64_t number = 0;
  uint64_t index = 0;  ///< Who has applied this may answer it.
};

struct Output {
  bool must_persist = false;  ///< kept() is another one.
  /// The log from this index on is new; what was behind it is gone.
  std::optional<uint64_t> changed_from;
  std::vector<Entry> committed;  ///< To be applied now, in this order.
  std::vector<ReadIndex> reads;
  std::vector<Message> messages;  ///< Once all of that is durable.
};

class Core {
 public:
  enum class Role : uint8_t { follower, candidate, leader };

  /// How many ticks without a leader make a replica stand for election, at least; up to twice that.
  static constexpr unsigned kElectionTicks = 10;

  explicit Core(Config start);

  void tick();
  void receive(Message message);
  /// False: we do not lead, or are about to end that. `asker`: who waits for it.
  bool propose(Bytes data, uint64_t time_ms, const Id& asker = {});
  /// False: the same, or the last change is still under way.
  bool change(Members members, uint64_t time_ms);
  /// `number` rises. Answered by Output::reads, or never.
  void read(uint64_t number);
  /// Stands for election now, if it may.
  void campaign() { campaign(true, false); }
  /// The way to the leader broke. It may be gone: whoever thinks so, too, soon votes for another.
  void on_leader_lost();
  /// Another one is to lead.
  void transfer_leadership(const Id& to);
  /// Follows whoever leads, without being a member: to be said now and then to any that are.
  Message follow(const Id& to) const;
  /// `tell`: whoever does not know yet what is committed is told. Else only who waits for it; the
  /// others hear of it with the next entries, or a tick later.
  Output take(bool tell = true);
  /// Of a leader: somebody does not know yet.
  bool has_unsent_commit() const;

  /// What lies up to here was applied, and need not be sent any more.
  void forget(uint64_t index);
  /// All up to `at`, which is of this time, was applied by another way. Its term may begin an era.
  void restore(const Point& at, uint64_t time_ms, Members members);

  Role role() const { return role_; }
  const std::optional<Id>& leader() const { return leader_; }
  const PersistentState& persistent() const { return kept_; }
  const Members& members() const { return members_; }
  const Log& log() const { return log_; }
  uint64_t committed() const { return committed_; }
  /// The first term of a later era. `draw`: of two that begin one at the same time one is later.
  uint64_t next_era(uint64_t draw) const;
  /// We heard of an era whose state is not here yet.
  bool outdated() const;
  /// All that the log has counts, whoever else has it.
  void commit_all() { committed_ = log_.last_index(); }

  bool lost_log() const { return forgot_; }
  /// Nobody else decided anything since: it may go on.
  void clear_lost_log() { forgot_ = false; }
  bool votes(const Id& id) const;
  /// A leader is known.
  bool has_leader() const { return leader_.has_value(); }
  /// We lead, and all who vote have all of it, but for some that have been away for a while:
  /// nothing need be said (see `rest`).
  bool can_quiesce() const;
  /// No ticks until something is asked or heard. A leader tells the others that it will be silent;
  /// whoever then finds it so when it is needed does not wait long.
  void quiesce();

  struct Peer {
    enum class State : uint8_t { probe, stream, snapshot };
    State state = State::probe;
    uint64_t match = 0;                              ///< Up to there its log is ours.
    uint64_t next = 1;                               ///< To be sent.
    uint64_t told = 0;                               ///< The last `committed` that it was sent.
    uint64_t asked = 0;                              ///< It waits until this one is committed.
    uint64_t read = 0;                               ///< The last read that it confirmed.
    bool waits = false;                              ///< In `probe`: for an answer.
    bool heard = false;                              ///< Since the last check.
    unsigned silent = 0;                             ///< Ticks since it was heard.
    unsigned pending = 0;                            ///< In `snapshot`: ticks since it was offered.
    std::deque<std::pair<uint64_t, size_t>> in_flight;  ///< Last index and bytes.
    size_t in_flight_bytes = 0;
  };
  /// The leader's.
  const std::map<Id, Peer>& peers() const { return peers_; }

 private:
  struct Read {
    uint64_t order = 0;
    uint64_t index = 0;
    Id from;
    uint64_t number = 0;
  };

  bool is_me(const Id& id) const { return id == me_; }
  void send(Message message);
  void follow_term(uint64_t term, std::optional<Id> leader);
  void campaign(bool pre_vote, bool forced);
  void lead();
  void append(Entry entry);
  void on_ask_vote(const Message& message);
  void on_vote(const Message& message);
  void on_append(Message& message);
  void on_appended(const Message& message);
  void on_read(const Id& from, uint64_t number);
  void on_follow(const Message& message);
  void count_votes();
  /// The greatest number that a majority of the voters has reached. `own`: ours.
  template <class Of>
  uint64_t majority(uint64_t own, Of of) const;
  bool heard_majority() const;
  void advance();
  void confirm_reads();
  void apply(std::vector<Entry>& out);
  void send_to(const Id& id, Peer& peer, bool tell);
  void match_peers();
  void let_join();
  void hand_over_now();
  unsigned drawn_ticks();

  const Id me_;
  PersistentState kept_, kept_last_;
  Members members_;
  Log log_;
  uint64_t seed_;
  uint64_t committed_, applied_;
  bool forgot_;
  std::optional<uint64_t> changed_from_;

  Role role_ = Role::follower;
  std::optional<Id> leader_;
  unsigned elapsed_ = 0;  ///< Ticks since the leader was heard, or since the leader's last check.
  unsigned patience_;     ///< Ticks after which we stand for election.

  // A candidate's.
  bool trial_ = false, forced_ = false;
  std::map<Id, bool> votes_;

  // The leader's.
  std::map<Id, Peer> peers_;
  uint64_t changing_ = 0;  ///< No members are changed before this index is applied.
  bool beat_due_ = false;
  uint64_t reads_ = 0;           ///< Rises with each read.
  std::deque<Read> confirming_;  ///< Until a majority says that we still lead.
  std::vector<Read> early_;      ///< Until an entry of our term is committed.
  std::optional<Id> heir_;

  std::vector<ReadIndex> answered_;
  std::vector<Message> messages_;
};

}  // namespace ptwop::raft
