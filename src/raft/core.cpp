// These invariants are asserted. They hold for any stored state, and for any message that decode()
// accepts:
//   1. A replica votes for at most one candidate per term, and never while its log is lost.
//   2. A member never returns to an earlier term.
//   3. Only a leader creates entries. Only a follower truncates, and never a committed entry.
//   4. The log has no gaps, and a follower appends no entry after one of a later term.
//   5. A commit covers only entries that are in the log. A leader commits what a quorum has.
//
// Other properties of Raft are not asserted, because input can break them. Damaged state can have a
// commit index outside the log, or a term below that of the last entry. A voter that starts from a
// disk snapshot can cause two leaders in one term, or a leader that lacks committed entries.
#include "raft/core.h"

#include <cassert>
#include <functional>
#include <tuple>

#include "base/mutant.h"

namespace ptwop::raft {
namespace {

constexpr size_t kAppendBytes = 512 << 10;
constexpr size_t kInFlightBytesMax = 4 << 20;
constexpr size_t kInFlightMax = 256;
constexpr uint64_t kTermsAheadMax = uint64_t{1} << 40;
/// An era spans 2^kEraBits terms. A forced new group jumps ahead by 1 to kErasAheadMax eras.
constexpr unsigned kEraBits = 20;
constexpr uint64_t kErasAheadMax = 2048;
constexpr size_t kReadsMax = 65'536;  ///< Pending reads; more are dropped and must be retried.
/// After this many ticks the leader offers an unanswered snapshot again, and drops a silent
/// non-member follower.
constexpr unsigned kPeerTimeoutTicks = 100;
/// Minimum election timeout of a follower that wakes from quiescence.
constexpr unsigned kWakeTimeoutTicks = 3;

uint64_t era_of(uint64_t term) { return term >> kEraBits; }

/// True for message kinds that only a leader sends.
bool sent_by_leader(Message::Kind kind) {
  return kind == Message::Kind::append || kind == Message::Kind::snapshot;
}

}  // namespace

Core::Core(Config start)
    : me_(start.me),
      persistent_(start.persistent),
      members_(std::move(start.members)),
      log_(std::move(start.log)),
      jitter_(start.seed),
      committed_(start.applied),
      lost_log_(start.lost_log) {
  if (start.elected) become_leader();
}

bool Core::outdated() const {
  return diverged() || era_of(persistent_.term) > era_of(log_.last().term);
}

uint64_t Core::era_after(uint64_t term, uint64_t draw) {
  return (era_of(term) + 1 + draw % kErasAheadMax) << kEraBits;
}

bool Core::can_quiesce() const {
  return role_ == Role::leader && committed_ == log_.last_index() && pending_reads_.empty() &&
         deferred_reads_.empty() && members_.learners.empty() &&
         std::ranges::all_of(peers_, [this](const auto& item) {
           const Peer& peer = item.second;
           return peer.silent_ticks < 2
                      ? peer.match == committed_ && peer.sent_commit == committed_ &&
                            !(peer.lost_log && votes(item.first))
                      : !votes(item.first) || peer.silent_ticks > kPeerTimeoutTicks;
         });
}

void Core::on_leader_lost() {
  elapsed_ = kElectionTicks;
  election_timeout_ = kElectionTicks + 1 + random_timeout() % kElectionTicks / 3;
}

void Core::quiesce() {
  for (const auto& [id, peer] : peers_)
    send({.to = id,
          .at = log_.last(),
          .committed = committed_,
          .commit_only = true,
          .quiesce = true});
  heartbeat_due_ = false;
  elapsed_ = role_ == Role::leader ? 0 : kElectionTicks;
  election_timeout_ = kElectionTicks + kWakeTimeoutTicks + (random_timeout() - kElectionTicks) / 3;
}

/// Returns a random election timeout, which breaks ties between candidates.
unsigned Core::random_timeout() {
  return kElectionTicks + static_cast<unsigned>(jitter_.next() % kElectionTicks);
}

void Core::send(Message message) {
  message.from = me_;
  if (message.term == 0) message.term = persistent_.term;
  if (message.kind == Message::Kind::append_response || message.kind == Message::Kind::redirect)
    message.lost_log = lost_log_;
  if (message.kind == Message::Kind::append || message.kind == Message::Kind::read_index_response)
    message.fingerprint = log_.fingerprint(message.at.index);
  messages_.push_back(std::move(message));
}

// --- ticks ---------------------------------------------------------------------------------------

void Core::tick() {
  ++elapsed_;
  if (role_ != Role::leader) {
    // The only voter need not wait: any other leader has removed itself, and wants a successor.
    const bool is_alone = members_.voters == std::vector{me_} && !lost_log_ && !outdated();
    if (elapsed_ < election_timeout_ && !is_alone) return;
    leader_.reset();  // also if this replica cannot campaign
    return campaign(true, false);
  }
  heartbeat_due_ = true;
  for (auto& [id, peer] : peers_) {
    ++peer.silent_ticks;
    if (peer.state == Peer::State::snapshot && ++peer.snapshot_ticks > kPeerTimeoutTicks)
      peer.state = Peer::State::probe;
  }
  std::erase_if(peers_, [this](const auto& item) {
    return item.second.silent_ticks > kPeerTimeoutTicks && !is_member(item.first);
  });
  if (elapsed_ >= kElectionTicks) {
    elapsed_ = 0;
    transfer_target_.reset();
    if (!has_active_quorum() && !PTWOP_MUTANT(leads_alone))
      return become_follower(persistent_.term, {});
    for (auto& [id, peer] : peers_) peer.recently_active = false;
  }
  promote_learner();
}

// --- elections -----------------------------------------------------------------------------------

void Core::become_follower(uint64_t term, std::optional<Id> leader) {
  assert(term >= persistent_.term || PTWOP_MUTANT(any_term));
  if (term > persistent_.term) persistent_ = {term, {}};
  role_ = Role::follower;
  leader_ = leader;
  elapsed_ = 0;
  election_timeout_ = random_timeout();
  votes_.clear();
  peers_.clear();
  pending_reads_.clear();
  deferred_reads_.clear();
  transfer_target_.reset();
  term_probe_id_ = 0;
}

void Core::campaign(bool pre_vote, bool forced) {
  if (role_ == Role::leader || !votes(me_) || lost_log_ || outdated()) return;
  pre_vote = pre_vote && !PTWOP_MUTANT(no_trial_vote);
  role_ = Role::candidate;
  leader_.reset();
  elapsed_ = 0;
  election_timeout_ = random_timeout();
  pre_vote_ = pre_vote;
  forced_ = forced;
  if (!pre_vote) persistent_ = {persistent_.term + 1, me_};
  votes_ = {{me_, true}};
  for (const Id& id : members_.voters)
    if (!is_me(id))
      send({.kind = Message::Kind::request_vote,
            .to = id,
            .term = persistent_.term + (pre_vote ? 1 : 0),
            .at = log_.last(),
            .pre_vote = pre_vote,
            .forced = forced});
  count_votes();
}

void Core::on_request_vote(const Message& m) {
  const bool free = persistent_.voted ? *persistent_.voted == m.from : !leader_;
  const bool grants = !lost_log_ && !outdated() &&
                      (free || (m.pre_vote && m.term > persistent_.term)) &&
                      (m.at >= log_.last() || PTWOP_MUTANT(votes_for_shorter));
  send({.kind = Message::Kind::vote,
        .to = m.from,
        .term = grants ? m.term : persistent_.term,
        .at = {log_.term(committed_).value_or(0), committed_},
        .refused = !grants,
        .pre_vote = m.pre_vote});
  // Of two concurrent pre-candidates, the one with the lower (log, id) yields, to avoid a split
  // vote.
  if (grants && m.pre_vote && role_ == Role::candidate && pre_vote_ &&
      std::tie(m.at, m.from) > std::tuple(log_.last(), me_))
    become_follower(persistent_.term, {});
  if (!grants || m.pre_vote) return;
  assert(m.term == persistent_.term || PTWOP_MUTANT(any_term));
  assert(!persistent_.voted || persistent_.voted == m.from);
  assert(!lost_log_ && !outdated());
  assert(m.at >= log_.last() || PTWOP_MUTANT(votes_for_shorter));
  elapsed_ = 0;
  persistent_.voted = m.from;
}

void Core::on_vote(const Message& m) {
  // Adopt the sender's commit index. A voter that is being removed may be the only replica that
  // knows the change is committed, and may also have the longer log.
  if (votes(m.from) && log_.has(m.at)) committed_ = std::max(committed_, m.at.index);
  if (role_ != Role::candidate || m.pre_vote != pre_vote_ || !votes(m.from)) return;
  votes_.emplace(m.from, !m.refused);
  count_votes();
}

void Core::count_votes() {
  assert(role_ == Role::candidate && !lost_log_);
  assert(pre_vote_ || persistent_.voted == me_);
  const auto majority = static_cast<ptrdiff_t>(members_.voters.size() / 2 + 1);
  const auto yes = std::ranges::count_if(votes_, [](const auto& vote) { return vote.second; });
  if (yes >= majority)
    pre_vote_ ? campaign(false, forced_) : become_leader();
  else if (std::ssize(votes_) - yes >= majority)
    become_follower(persistent_.term, {});
}

void Core::become_leader() {
  role_ = Role::leader;
  leader_ = me_;
  elapsed_ = 0;
  add_missing_peers();
  // The log may hold a previous leader's membership change. Allow no new one until it is applied.
  pending_change_index_ = log_.last_index();
  if (PTWOP_MUTANT(change_at_once)) pending_change_index_ = 0;
  // Append a no-op: entries of earlier terms commit only through an entry of the current term.
  if (!PTWOP_MUTANT(no_first_entry)) append({});
}

/// Leader only. Starts tracking members that have no Peer yet. Existing peers are kept.
void Core::add_missing_peers() {
  for (const auto* ids : {&members_.voters, &members_.learners})
    for (const Id& id : *ids)
      if (!is_me(id) && !peers_.contains(id)) peers_[id].next = log_.last_index() + 1;
}

bool Core::has_active_quorum() const {
  return majority(1, [](const Peer& peer) { return uint64_t{peer.recently_active}; }) == 1;
}

template <class Of>
uint64_t Core::majority(uint64_t own, Of of) const {
  std::vector<uint64_t> all;
  for (const Id& id : members_.voters) {
    const auto peer = peers_.find(id);
    all.push_back(is_me(id) ? own : peer == peers_.end() ? 0 : of(peer->second));
  }
  if (all.empty()) return 0;
  std::ranges::sort(all, std::greater());
  return all[all.size() / 2];
}

void Core::transfer_leadership(const Id& to) {
  if (role_ != Role::leader || is_me(to) || !votes(to)) return;
  transfer_target_ = to;
  elapsed_ = 0;
  send_timeout_now();
}

void Core::send_timeout_now() {
  if (!transfer_target_) return;
  const auto peer = peers_.find(*transfer_target_);
  if (peer != peers_.end() && peer->second.match == log_.last_index())
    send({.kind = Message::Kind::timeout_now, .to = *transfer_target_});
}

// --- the log -------------------------------------------------------------------------------------

bool Core::propose(Bytes data, uint64_t time_ms, const Id& proposer) {
  if (role_ != Role::leader || transfer_target_) return false;
  append({.time_ms = time_ms, .data = std::move(data)});
  if (const auto peer = peers_.find(proposer); peer != peers_.end())
    peer->second.awaited_index = log_.last_index();
  return true;
}

bool Core::change(Members members, uint64_t time_ms) {
  if (role_ != Role::leader || transfer_target_ || pending_change_index_ > applied_) return false;
  append({.time_ms = time_ms, .kind = Entry::Kind::members, .members = std::move(members)});
  if (!PTWOP_MUTANT(change_at_once)) pending_change_index_ = log_.last_index();
  return true;
}

void Core::append(Entry entry) {
  assert(role_ == Role::leader && leader_ == me_ && !lost_log_);
  entry.at = {persistent_.term, log_.last_index() + 1};
  entry.time_ms = std::max(entry.time_ms, log_.last_time_ms());
  changed_from_ = std::min(changed_from_.value_or(entry.at.index), entry.at.index);
  log_.append(std::move(entry));
}

void Core::receive(Message m) {
  using Kind = Message::Kind;
  if (m.term > persistent_.term + kTermsAheadMax) return;  // implausibly high term
  if (m.kind == Kind::read_index) return m.lost_log ? on_recovery_request(m) : on_read_index(m);
  if (m.kind == Kind::follow) return on_follow(m);
  if (m.kind == Kind::read_index_response) return on_read_index_response(m);
  if (m.kind == Kind::redirect) return;
  if (m.term > persistent_.term) {
    if (sent_by_leader(m.kind) && era_of(m.at.term) < era_of(log_.last().term))
      return;  // stale era
    // Ignore vote requests while the current leader is known to be alive.
    if (m.kind == Kind::request_vote && !m.forced && leader_ && elapsed_ < kElectionTicks) return;
    const bool keeps_term = m.pre_vote && (m.kind == Kind::request_vote || !m.refused);
    if (!keeps_term)
      become_follower(m.term, sent_by_leader(m.kind) ? std::optional(m.from) : std::nullopt);
  } else if (m.term < persistent_.term && !PTWOP_MUTANT(any_term)) {
    if (sent_by_leader(m.kind))
      on_earlier_leader(m);
    else if (m.kind == Kind::request_vote && m.pre_vote)
      send({.kind = Kind::vote, .to = m.from, .refused = true, .pre_vote = true});
    return;
  }
  if (sent_by_leader(m.kind)) {
    // A term has two leaders only after a rollback. An election decides between them.
    if (role_ == Role::leader) return become_follower(m.term, {});
    if (role_ == Role::candidate) become_follower(m.term, m.from);
    leader_ = m.from;
    elapsed_ = 0;
  }
  switch (m.kind) {
    case Kind::append:
      return on_append(m);
    case Kind::append_response:
      return on_append_response(m);
    case Kind::request_vote:
      return on_request_vote(m);
    case Kind::vote:
      return on_vote(m);
    case Kind::timeout_now:
      return campaign(false, true);
    default:  // A snapshot, which the caller fetches.
      if (m.refused && m.at.index == committed_ && !outdated()) contradicted_by_ = m.from;
  }
}

void Core::on_append(Message& m) {
  assert(role_ == Role::follower && leader_ == m.from);
  const auto respond = [&](const Point& at, bool refused) {
    send({.kind = Message::Kind::append_response,
          .to = m.from,
          .at = at,
          .refused = refused,
          .number = m.number});
  };
  if (!outdated() && contradicts_committed(m)) contradicted_by_ = m.from;
  if (diverged()) return;
  if (lost_log_) recover();
  if (outdated()) return respond({}, true);  // the log is from an old era: needs a snapshot
  if (m.at.index < committed_) return respond({0, committed_}, false);
  if (!log_.has(m.at)) {
    const uint64_t index = log_.last_not_after(m.at.index, m.at.term);
    return respond({log_.term(index).value_or(0), index}, true);
  }
  if (has_other_fingerprint(m))
    return respond({log_.term(committed_).value_or(0), committed_}, true);
  if (m.fingerprint && !log_.fingerprint(m.at.index)) log_.set_base_fingerprint(*m.fingerprint);
  for (Entry& entry : m.entries) {
    if (log_.has(entry.at) && log_.at(entry.at.index) == entry) continue;
    assert(entry.at.index > committed_ && entry.at.index > log_.base().index);
    if (entry.at.index <= log_.last_index()) log_.truncate(entry.at.index - 1);
    assert(entry.at.index == log_.last_index() + 1 && entry.at.term >= log_.last().term);
    changed_from_ = std::min(changed_from_.value_or(entry.at.index), entry.at.index);
    log_.append(std::move(entry));
  }
  const uint64_t here = m.at.index + m.entries.size();
  assert(log_.term(here).has_value());
  committed_ = std::max(committed_, std::min(m.committed, here));
  if (!m.commit_only) respond({0, here}, false);
}

void Core::on_append_response(const Message& m) {
  const auto it = peers_.find(m.from);
  if (role_ != Role::leader || it == peers_.end()) return;
  Peer& peer = it->second;
  if (m.at.index > log_.last_index()) {
    if (m.refused) return;
    peer.next = log_.last_index() + 1;  // On 0.7.0, only the term at this position can tell it.
    report_divergence(m);
    return;
  }
  const bool counts = !m.lost_log || PTWOP_MUTANT(lost_log_counts);
  peer.lost_log = m.lost_log;
  peer.silent_ticks = 0;
  if (counts) {
    peer.recently_active = true;
    peer.read = std::max(peer.read, m.number);
  }
  if (m.refused) {
    // It may have lost entries. If the refusal was merely delayed, the probe restores `match`.
    const bool lost = m.at.index < peer.match || (m.at.index == peer.match && !log_.has(m.at));
    if (lost && !PTWOP_MUTANT(trusts_old_match)) peer.match = peer.counted = 0;
    if (peer.state == Peer::State::snapshot) return;
    peer.state = Peer::State::probe;
    peer.probe_sent = false;
    peer.in_flight.clear();
    peer.in_flight_bytes = 0;
    peer.next = std::max(peer.match, log_.last_not_after(m.at.index, m.at.term)) + 1;
    return;
  }
  peer.match = std::max(peer.match, m.at.index);
  if (counts) peer.counted = std::max(peer.counted, m.at.index);
  while (!peer.in_flight.empty() && peer.in_flight.front().first <= peer.match) {
    peer.in_flight_bytes -= peer.in_flight.front().second;
    peer.in_flight.pop_front();
  }
  if (peer.state != Peer::State::stream) {
    const bool there = peer.match >= log_.base().index;
    peer.state = there ? Peer::State::stream : Peer::State::probe;
    peer.probe_sent = false;
    peer.next = peer.match + 1;
  }
  peer.next = std::max(peer.next, peer.match + 1);
  if (transfer_target_ == m.from) send_timeout_now();
}

void Core::advance_commit() {
  const uint64_t index = majority(log_.last_index(), [](const Peer& peer) { return peer.counted; });
  if (index <= committed_ || log_.term(index) != persistent_.term) return;
  [[maybe_unused]] const auto has_entry = [&](const Id& id) {
    const auto peer = peers_.find(id);
    return is_me(id) || (peer != peers_.end() && peer->second.match >= index);
  };
  assert(role_ == Role::leader);
  assert(2 * std::ranges::count_if(members_.voters, has_entry) > std::ssize(members_.voters));
  committed_ = index;
}

void Core::apply(std::vector<Entry>& out) {
  while (applied_ < committed_) {
    assert(committed_ <= log_.last_index());
    const Entry& entry = log_.at(++applied_);
    if (entry.kind == Entry::Kind::members) members_ = entry.members;
    out.push_back(entry);
  }
  if (recovery_index_ != 0 && recovery_index_ <= committed_ && !outdated()) lost_log_ = false;
  if (role_ != Role::leader) return;
  add_missing_peers();
  if (votes(me_) || transfer_target_) return;
  // This leader was removed from the voters. Hand over to the most up-to-date voter.
  const auto next = std::ranges::max_element(peers_, {}, [this](const auto& item) {
    return votes(item.first) && !item.second.lost_log ? item.second.match + 1 : 0;
  });
  if (next != peers_.end()) transfer_leadership(next->first);
}

void Core::promote_learner() {
  if (pending_change_index_ > applied_) return;
  for (const Id& id : members_.learners) {
    const auto peer = peers_.find(id);
    if (peer == peers_.end() || peer->second.counted < committed_ || !peer->second.recently_active)
      continue;
    Members next = members_;
    std::erase(next.learners, id);
    next.voters.insert(std::ranges::upper_bound(next.voters, id), id);
    (void)change(std::move(next), 0);
    return;
  }
}

// --- recovery from a lost log --------------------------------------------------------------------

/// Sends the recovery request, once per message from the leader until it is answered. A non-member
/// has nothing to recover for.
void Core::recover() {
  if (!is_member(me_) || recovery_index_ != 0) return;
  if (recovery_id_ == 0) recovery_id_ = jitter_.next() | 1;
  send({.kind = Message::Kind::read_index,
        .to = *leader_,
        .lost_log = true,
        .number = recovery_id_});
}

/// Appends an entry for a new request, and responds to a repeated one once that entry is committed.
void Core::on_recovery_request(const Message& m) {
  const auto it = peers_.find(m.from);
  if (it == peers_.end() || !is_member(m.from)) return;
  Peer& peer = it->second;
  if (peer.recovery_id != m.number) {
    if (transfer_target_) return;
    append({});
    peer.recovery_id = m.number;
    peer.recovery_index = log_.last_index();
  }
  if (peer.recovery_index <= committed_)
    send({.kind = Message::Kind::read_index_response,
          .to = m.from,
          .at = {0, peer.recovery_index},
          .number = m.number});
}

// --- voters that were rolled back ----------------------------------------------------------------

bool Core::has_other_fingerprint(const Message& m) const {
  if (!m.fingerprint) return false;
  const auto own = log_.fingerprint(m.at.index);
  return own && own != m.fingerprint;
}

/// True if the log of an append's sender cannot contain all the entries that are committed here.
bool Core::contradicts_committed(const Message& m) const {
  if (m.at.index > committed_) return false;
  if (m.at.index < log_.base().index) return m.at.term > log_.base().term;
  return !log_.has(m.at) || has_other_fingerprint(m);
}

/// Responds to a follower that has committed entries beyond the end of this leader's log.
void Core::report_divergence(const Message& m) {
  send({.kind = Message::Kind::snapshot, .to = m.from, .at = {0, m.at.index}, .refused = true});
}

/// Tells a stale leader the current term. But voters ignore the term of a reader, and they may have
/// been rolled back. So a non-member also asks the leader to prove that it still has a quorum.
void Core::on_earlier_leader(const Message& m) {
  send({.kind = Message::Kind::append_response, .to = m.from, .at = log_.last(), .refused = true});
  if (leader_ || is_member(me_) || era_of(m.term) != era_of(persistent_.term)) return;
  if (term_probe_id_ == 0) term_probe_id_ = jitter_.next() | 1;
  send({.kind = Message::Kind::read_index, .to = m.from, .term = m.term, .number = term_probe_id_});
}

/// Follows a leader that has given that proof.
void Core::return_to_term(const Message& m) {
  if (leader_ || is_member(me_) || m.term >= persistent_.term) return;
  persistent_ = {m.term, {}};
  lost_log_ = true;  // It may have been a voter in the later terms.
  recovery_id_ = recovery_index_ = 0;
  become_follower(m.term, m.from);
  if (log_.last().term > m.term) contradicted_by_ = m.from;
}

// --- followers and reads -------------------------------------------------------------------------

void Core::on_follow(const Message& m) {
  if (era_of(m.term) > era_of(persistent_.term)) become_follower(m.term, {});
  if (role_ != Role::leader)
    return send({.kind = Message::Kind::redirect, .to = m.from, .leader = leader_});
  const auto [it, fresh] = peers_.try_emplace(m.from);
  it->second.silent_ticks = 0;
  if (fresh) it->second.next = std::min(m.at.index, log_.last_index()) + 1;
}

void Core::read(uint64_t number) {
  if (role_ == Role::leader)
    on_read(me_, number);
  else if (leader_)
    send({.kind = Message::Kind::read_index,
          .to = *leader_,
          .at = {0, committed_},
          .number = number});
}

void Core::on_read_index(const Message& m) {
  if (m.at.index <= log_.last_index()) return on_read(m.from, m.number);
  if (role_ == Role::leader && m.term == persistent_.term) report_divergence(m);
}

void Core::on_read_index_response(const Message& m) {
  if (recovery_id_ != 0 && m.number == recovery_id_) {
    recovery_index_ = m.at.index;
  } else if (term_probe_id_ != 0 && m.number == term_probe_id_) {
    return_to_term(m);
  } else if (m.at.index <= committed_ && has_other_fingerprint(m)) {
    if (leader_ == m.from && m.term == persistent_.term) contradicted_by_ = m.from;
  } else if (!diverged()) {
    ready_reads_.push_back({m.number, m.at.index});
  }
}

void Core::on_read(const Id& from, uint64_t number) {
  if (role_ != Role::leader || pending_reads_.size() + deferred_reads_.size() >= kReadsMax) return;
  const Read read{++read_sequence_, committed_, from, number};
  if (log_.term(committed_) == persistent_.term || PTWOP_MUTANT(reads_too_early))
    pending_reads_.push_back(read);
  else
    deferred_reads_.push_back(read);
  heartbeat_due_ = true;
}

void Core::confirm_reads() {
  if (!deferred_reads_.empty() && log_.term(committed_) == persistent_.term) {
    for (Read& read : deferred_reads_) {
      read.sequence = ++read_sequence_;
      read.index = committed_;
      pending_reads_.push_back(read);
    }
    deferred_reads_.clear();
    heartbeat_due_ = true;
  }
  const uint64_t confirmed =
      PTWOP_MUTANT(reads_alone)
          ? read_sequence_
          : majority(read_sequence_, [](const Peer& peer) { return peer.read; });
  for (; !pending_reads_.empty() && pending_reads_.front().sequence <= confirmed;
       pending_reads_.pop_front()) {
    const Read& read = pending_reads_.front();
    if (is_me(read.from)) {
      ready_reads_.push_back({read.number, read.index});
      continue;
    }
    send({.kind = Message::Kind::read_index_response,
          .to = read.from,
          .at = {0, read.index},
          .number = read.number});
    if (const auto peer = peers_.find(read.from); peer != peers_.end())
      peer->second.awaited_index = std::max(peer->second.awaited_index, read.index);
  }
}

// --- output --------------------------------------------------------------------------------------

bool Core::has_unsent_commit() const {
  return role_ == Role::leader && std::ranges::any_of(peers_, [this](const auto& item) {
           return item.second.state == Peer::State::stream && item.second.sent_commit < committed_;
         });
}

void Core::send_to(const Id& id, Peer& peer, bool flush_commit) {
  bool sent = false;
  flush_commit |= peer.sent_commit < peer.awaited_index && peer.awaited_index <= committed_;
  const auto send_append = [&](std::vector<Entry> entries, bool commit_only = false) {
    const uint64_t before = std::max(peer.next - 1, log_.base().index);
    send({.to = id,
          .at = {log_.term(before).value_or(0), before},
          .committed = committed_,
          .commit_only = commit_only,
          .number = read_sequence_,
          .entries = std::move(entries)});
    sent = true;
    peer.sent_commit = committed_;
  };
  if (peer.state != Peer::State::snapshot && peer.next <= log_.base().index) {
    peer.state = Peer::State::snapshot;
    peer.snapshot_ticks = 0;
    send({.kind = Message::Kind::snapshot, .to = id, .at = log_.base()});
  } else if (peer.state == Peer::State::probe && !peer.probe_sent) {
    send_append({});
    peer.probe_sent = true;
  }
  while (peer.state == Peer::State::stream && peer.in_flight.size() < kInFlightMax &&
         peer.in_flight_bytes < kInFlightBytesMax &&
         (peer.next <= log_.last_index() || (flush_commit && peer.sent_commit < committed_))) {
    auto entries = log_.from(peer.next, kAppendBytes);
    size_t bytes = 0;
    for (const Entry& entry : entries) bytes += size_of(entry);
    const uint64_t next = peer.next + entries.size();
    send_append(std::move(entries), next == peer.next && !heartbeat_due_);
    if (next == peer.next) break;
    peer.next = next;
    peer.in_flight.emplace_back(next - 1, bytes);
    peer.in_flight_bytes += bytes;
  }
  if (heartbeat_due_ && !sent) send_append({});
}

Output Core::take(bool flush_commit) {
  Output out;
  if (role_ == Role::leader) {
    advance_commit();
    confirm_reads();
  }
  apply(out.committed);
  if (role_ == Role::leader) {
    for (auto& [id, peer] : peers_) send_to(id, peer, flush_commit);
    heartbeat_due_ = false;
  }
  assert(persistent_.term != last_persisted_.term || !last_persisted_.voted ||
         persistent_.voted == last_persisted_.voted);
  out.must_persist = persistent_ != last_persisted_ || lost_log_ != persisted_lost_log_;
  persisted_lost_log_ = lost_log_;
  last_persisted_ = persistent_;
  out.changed_from = std::exchange(changed_from_, {});
  out.reads = std::exchange(ready_reads_, {});
  out.messages = std::exchange(messages_, {});
  return out;
}

void Core::restore(const Point& at, uint64_t time_ms, Members members) {
  if (at.index <= committed_ && !outdated()) return;
  if (at.term > persistent_.term) become_follower(at.term, {});
  if (continues(at)) {  // keep later entries: they may have been acknowledged
    log_.forget(at.index);
    if (changed_from_) changed_from_ = std::max(*changed_from_, at.index + 1);
  } else {
    log_ = Log(at, time_ms);
    changed_from_ = at.index + 1;
  }
  committed_ = applied_ = at.index;
  contradicted_by_.reset();
  members_ = std::move(members);
  if (leader_) send({.kind = Message::Kind::append_response, .to = *leader_, .at = {0, at.index}});
}

}  // namespace ptwop::raft
