#include "raft/core.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "base/mutant.h"

namespace ptwop::raft {
namespace {

constexpr size_t kAppendBytes = 512 << 10;
constexpr size_t kOnWayBytesMax = 4 << 20;
constexpr size_t kOnWayMax = 256;
constexpr uint64_t kTermsAheadMax = uint64_t{1} << 40;
/// So many terms are an era; a new one is up to so many later.
constexpr unsigned kEraBits = 20;
constexpr uint64_t kErasAheadMax = 2048;
constexpr size_t kReadsMax = 65'536;  ///< That wait; who is passed over asks again.
/// After which a snapshot that nobody took is offered again, and who only follows is forgotten.
constexpr unsigned kPatienceTicks = 100;
/// How long who was at rest waits for the leader when it is needed, at least.
constexpr unsigned kRestedTicks = 3;

uint64_t era_of(uint64_t term) { return term >> kEraBits; }

bool contains(const std::vector<Id>& ids, const Id& id) {
  return std::binary_search(ids.begin(), ids.end(), id);
}

/// What a leader says: whoever hears it knows who leads.
bool leads(Message::Kind kind) {
  return kind == Message::Kind::append || kind == Message::Kind::snapshot;
}

}  // namespace

Core::Core(Config start)
    : me_(start.me),
      kept_(start.persistent),
      kept_last_(start.persistent),
      members_(std::move(start.members)),
      log_(std::move(start.log)),
      seed_(start.seed),
      committed_(start.applied),
      applied_(start.applied),
      forgot_(start.lost_log),
      patience_(drawn_ticks()) {
  if (start.elected) lead();
}

bool Core::votes(const Id& id) const { return contains(members_.voters, id); }

bool Core::outdated() const { return era_of(kept_.term) > era_of(log_.last().term); }

uint64_t Core::next_era(uint64_t draw) const {
  return (era_of(kept_.term) + 1 + draw % kErasAheadMax) << kEraBits;
}

bool Core::can_quiesce() const {
  return role_ == Role::leader && committed_ == log_.last_index() && confirming_.empty() &&
         early_.empty() && members_.learners.empty() &&
         std::ranges::all_of(peers_, [this](const auto& item) {
           const Peer& peer = item.second;
           return peer.silent < 2 ? peer.match == committed_ && peer.told == committed_
                                  : !votes(item.first) || peer.silent > kPatienceTicks;
         });
}

void Core::on_leader_lost() {
  elapsed_ = kElectionTicks;
  patience_ = kElectionTicks + 1 + drawn_ticks() % kElectionTicks / 3;
}

void Core::quiesce() {
  for (const auto& [id, peer] : peers_)
    send({.to = id, .at = log_.last(), .committed = committed_, .news = true, .rest = true});
  beat_due_ = false;
  elapsed_ = role_ == Role::leader ? 0 : kElectionTicks;
  patience_ = kElectionTicks + kRestedTicks + (drawn_ticks() - kElectionTicks) / 3;
}

/// SplitMix64 (G. Steele, D. Lea, C. Flood, 2014): two that stand at once draw again.
unsigned Core::drawn_ticks() {
  seed_ += 0x9e3779b97f4a7c15;
  uint64_t bits = seed_;
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return kElectionTicks + static_cast<unsigned>((bits ^ bits >> 31) % kElectionTicks);
}

void Core::send(Message message) {
  message.from = me_;
  if (message.term == 0) message.term = kept_.term;
  messages_.push_back(std::move(message));
}

// --- time ----------------------------------------------------------------------------------------

void Core::tick() {
  ++elapsed_;
  if (role_ != Role::leader) {
    if (elapsed_ < patience_) return;
    if (!votes(me_)) leader_.reset();
    return campaign(true, false);
  }
  beat_due_ = true;
  for (auto& [id, peer] : peers_) {
    ++peer.silent;
    if (peer.state == Peer::State::snapshot && ++peer.pending > kPatienceTicks)
      peer.state = Peer::State::probe;
  }
  std::erase_if(peers_, [this](const auto& item) {
    return item.second.silent > kPatienceTicks && !votes(item.first) &&
           !contains(members_.learners, item.first);
  });
  if (elapsed_ >= kElectionTicks) {
    elapsed_ = 0;
    heir_.reset();
    if (!heard_majority() && !PTWOP_MUTANT(leads_alone)) return follow_term(kept_.term, {});
    for (auto& [id, peer] : peers_) peer.heard = false;
  }
  let_join();
}

// --- who leads -----------------------------------------------------------------------------------

void Core::follow_term(uint64_t term, std::optional<Id> leader) {
  if (term > kept_.term) kept_ = {term, {}};
  role_ = Role::follower;
  leader_ = leader;
  elapsed_ = 0;
  patience_ = drawn_ticks();
  votes_.clear();
  peers_.clear();
  confirming_.clear();
  early_.clear();
  heir_.reset();
}

void Core::campaign(bool pre_vote, bool forced) {
  if (role_ == Role::leader || !votes(me_) || forgot_ || outdated()) return;
  pre_vote = pre_vote && !PTWOP_MUTANT(no_trial_vote);
  role_ = Role::candidate;
  leader_.reset();
  elapsed_ = 0;
  patience_ = drawn_ticks();
  trial_ = pre_vote;
  forced_ = forced;
  if (!pre_vote) kept_ = {kept_.term + 1, me_};
  votes_ = {{me_, true}};
  for (const Id& id : members_.voters)
    if (!is_me(id))
      send({.kind = Message::Kind::request_vote,
            .to = id,
            .term = kept_.term + (pre_vote ? 1 : 0),
            .at = log_.last(),
            .pre_vote = pre_vote,
            .forced = forced});
  count_votes();
}

void Core::on_ask_vote(const Message& m) {
  const bool free = kept_.voted ? *kept_.voted == m.from : !leader_;
  const bool grants = !forgot_ && !outdated() && (free || (m.pre_vote && m.term > kept_.term)) &&
                      (m.at >= log_.last() || PTWOP_MUTANT(votes_for_shorter));
  send({.kind = Message::Kind::vote,
        .to = m.from,
        .term = grants ? m.term : kept_.term,
        .at = {log_.term(committed_).value_or(0), committed_},
        .refused = !grants,
        .pre_vote = m.pre_vote});
  // Of two who stand at the same time one steps back: each would vote for itself.
  if (grants && m.pre_vote && role_ == Role::candidate && trial_ &&
      std::tie(m.at, m.from) > std::tuple(log_.last(), me_))
    follow_term(kept_.term, {});
  if (!grants || m.pre_vote) return;
  elapsed_ = 0;
  kept_.voted = m.from;
}

void Core::on_vote(const Message& m) {
  // Who was put out may be the only one to know that this is committed, and have the longer log.
  if (votes(m.from) && log_.has(m.at)) committed_ = std::max(committed_, m.at.index);
  if (role_ != Role::candidate || m.pre_vote != trial_ || !votes(m.from)) return;
  votes_.emplace(m.from, !m.refused);
  count_votes();
}

void Core::count_votes() {
  const auto majority = static_cast<ptrdiff_t>(members_.voters.size() / 2 + 1);
  const auto yes = std::ranges::count_if(votes_, [](const auto& vote) { return vote.second; });
  if (yes >= majority)
    trial_ ? campaign(false, forced_) : lead();
  else if (std::ssize(votes_) - yes >= majority)
    follow_term(kept_.term, {});
}

void Core::lead() {
  role_ = Role::leader;
  leader_ = me_;
  forgot_ = false;
  elapsed_ = 0;
  match_peers();
  // Another leader's change of members may lie in the log: first it has to be applied.
  changing_ = log_.last_index();
  if (PTWOP_MUTANT(change_at_once)) changing_ = 0;
  // Entries of earlier terms are committed by one of ours.
  if (!PTWOP_MUTANT(no_first_entry)) append({});
}

/// Of a leader: one for each member, and those who only follow stay.
void Core::match_peers() {
  for (const auto* ids : {&members_.voters, &members_.learners})
    for (const Id& id : *ids)
      if (!is_me(id) && !peers_.contains(id)) peers_[id].next = log_.last_index() + 1;
}

bool Core::heard_majority() const {
  return majority(1, [](const Peer& peer) { return uint64_t{peer.heard}; }) == 1;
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
  heir_ = to;
  elapsed_ = 0;
  hand_over_now();
}

void Core::hand_over_now() {
  if (!heir_) return;
  const auto peer = peers_.find(*heir_);
  if (peer != peers_.end() && peer->second.match == log_.last_index())
    send({.kind = Message::Kind::timeout_now, .to = *heir_});
}

// --- the log -------------------------------------------------------------------------------------

bool Core::propose(Bytes data, uint64_t time_ms, const Id& asker) {
  if (role_ != Role::leader || heir_) return false;
  append({.time_ms = time_ms, .data = std::move(data)});
  if (const auto peer = peers_.find(asker); peer != peers_.end())
    peer->second.asked = log_.last_index();
  return true;
}

bool Core::change(Members members, uint64_t time_ms) {
  if (role_ != Role::leader || heir_ || changing_ > applied_) return false;
  append({.time_ms = time_ms, .kind = Entry::Kind::members, .members = std::move(members)});
  if (!PTWOP_MUTANT(change_at_once)) changing_ = log_.last_index();
  return true;
}

void Core::append(Entry entry) {
  entry.at = {kept_.term, log_.last_index() + 1};
  entry.time_ms = std::max(entry.time_ms, log_.last_time_ms());
  changed_from_ = std::min(changed_from_.value_or(entry.at.index), entry.at.index);
  log_.append(std::move(entry));
}

void Core::receive(Message m) {
  using Kind = Message::Kind;
  if (m.term > kept_.term + kTermsAheadMax) return;  // nobody stands for election so often
  if (m.kind == Kind::read_index) return on_read(m.from, m.number);
  if (m.kind == Kind::follow) return on_follow(m);
  if (m.kind == Kind::read_index_response) return answered_.push_back({m.number, m.at.index});
  if (m.kind == Kind::redirect) return;
  if (m.term > kept_.term) {
    if (leads(m.kind) && era_of(m.at.term) < era_of(log_.last().term)) return;  // of an old era
    // Who hears a leader helps nobody to replace it.
    if (m.kind == Kind::request_vote && !m.forced && leader_ && elapsed_ < kElectionTicks) return;
    const bool asks = m.pre_vote && (m.kind == Kind::request_vote || !m.refused);
    if (!asks) follow_term(m.term, leads(m.kind) ? std::optional(m.from) : std::nullopt);
  } else if (m.term < kept_.term && !PTWOP_MUTANT(any_term)) {
    if (leads(m.kind))  // it leads no more, and is to know
      send({.kind = Kind::append_response, .to = m.from, .at = log_.last(), .refused = true});
    else if (m.kind == Kind::request_vote && m.pre_vote)
      send({.kind = Kind::vote, .to = m.from, .refused = true, .pre_vote = true});
    return;
  }
  if (leads(m.kind)) {
    if (role_ == Role::leader) return;  // nobody leads our term but us
    if (role_ == Role::candidate) follow_term(m.term, m.from);
    leader_ = m.from;
    elapsed_ = 0;
  }
  switch (m.kind) {
    case Kind::append:
      return on_append(m);
    case Kind::append_response:
      return on_appended(m);
    case Kind::request_vote:
      return on_ask_vote(m);
    case Kind::vote:
      return on_vote(m);
    case Kind::timeout_now:
      return campaign(false, true);
    default:
      return;  // a snapshot is for who drives us to get
  }
}

void Core::on_append(Message& m) {
  const auto answer = [&](const Point& at, bool refused) {
    send({.kind = Message::Kind::append_response,
          .to = m.from,
          .at = at,
          .refused = refused,
          .lost_log = forgot_,
          .number = m.number});
  };
  if (outdated()) return answer({}, true);  // what is here is of no use
  if (m.at.index < committed_) return answer({0, committed_}, false);
  if (!log_.has(m.at)) {
    const uint64_t index = log_.last_not_after(m.at.index, m.at.term);
    return answer({log_.term(index).value_or(0), index}, true);
  }
  for (Entry& entry : m.entries) {
    if (log_.has(entry.at)) continue;
    if (entry.at.index <= log_.last_index()) log_.cut(entry.at.index - 1);
    changed_from_ = std::min(changed_from_.value_or(entry.at.index), entry.at.index);
    log_.append(std::move(entry));
  }
  const uint64_t here = m.at.index + m.entries.size();
  committed_ = std::max(committed_, std::min(m.committed, here));
  if (m.entries.empty() && m.committed == here && here == log_.last_index()) forgot_ = false;
  if (!m.news) answer({0, here}, false);
}

void Core::on_appended(const Message& m) {
  const auto it = peers_.find(m.from);
  if (role_ != Role::leader || it == peers_.end() || m.at.index > log_.last_index()) return;
  Peer& peer = it->second;
  peer.heard = true;
  peer.silent = 0;
  peer.read = std::max(peer.read, m.number);
  if (m.refused) {
    if (m.lost_log) peer.match = 0;  // what it had does not count any more
    if (peer.state == Peer::State::snapshot || m.at.index < peer.match) return;
    peer.state = Peer::State::probe;
    peer.waits = false;
    peer.in_flight.clear();
    peer.in_flight_bytes = 0;
    peer.next = std::max(peer.match, log_.last_not_after(m.at.index, m.at.term)) + 1;
    return;
  }
  peer.match = std::max(peer.match, m.at.index);
  while (!peer.in_flight.empty() && peer.in_flight.front().first <= peer.match) {
    peer.in_flight_bytes -= peer.in_flight.front().second;
    peer.in_flight.pop_front();
  }
  if (peer.state != Peer::State::stream) {
    const bool there = peer.match >= log_.base().index;
    peer.state = there ? Peer::State::stream : Peer::State::probe;
    peer.waits = false;
    peer.next = peer.match + 1;
  }
  peer.next = std::max(peer.next, peer.match + 1);
  if (heir_ == m.from) hand_over_now();
}

void Core::advance() {
  const uint64_t index = majority(log_.last_index(), [](const Peer& peer) { return peer.match; });
  if (index > committed_ && log_.term(index) == kept_.term) committed_ = index;
}

void Core::apply(std::vector<Entry>& out) {
  while (applied_ < committed_) {
    const Entry& entry = log_.at(++applied_);
    if (entry.kind == Entry::Kind::members) members_ = entry.members;
    out.push_back(entry);
  }
  if (role_ != Role::leader) return;
  match_peers();
  if (votes(me_) || heir_) return;
  // We were put out: whoever is most advanced goes on.
  const auto next = std::ranges::max_element(peers_, {}, [this](const auto& item) {
    return votes(item.first) ? item.second.match + 1 : 0;
  });
  if (next != peers_.end()) transfer_leadership(next->first);
}

void Core::let_join() {
  if (changing_ > applied_) return;
  for (const Id& id : members_.learners) {
    const auto peer = peers_.find(id);
    if (peer == peers_.end() || peer->second.match < committed_ || !peer->second.heard) continue;
    Members next = members_;
    std::erase(next.learners, id);
    next.voters.insert(std::ranges::upper_bound(next.voters, id), id);
    (void)change(std::move(next), 0);
    return;
  }
}

// --- following and reading -----------------------------------------------------------------------

Message Core::follow(const Id& to) const {
  return {.kind = Message::Kind::follow, .from = me_, .to = to, .at = log_.last()};
}

void Core::on_follow(const Message& m) {
  if (era_of(m.term) > era_of(kept_.term)) follow_term(m.term, {});
  if (role_ != Role::leader)
    return send({.kind = Message::Kind::redirect, .to = m.from, .leader = leader_});
  const auto [it, fresh] = peers_.try_emplace(m.from);
  it->second.silent = 0;
  if (fresh) it->second.next = std::min(m.at.index, log_.last_index()) + 1;
}

void Core::read(uint64_t number) {
  if (role_ == Role::leader)
    on_read(me_, number);
  else if (leader_)
    send({.kind = Message::Kind::read_index, .to = *leader_, .number = number});
}

void Core::on_read(const Id& from, uint64_t number) {
  if (role_ != Role::leader || confirming_.size() + early_.size() >= kReadsMax) return;
  const Read read{++reads_, committed_, from, number};
  if (log_.term(committed_) == kept_.term || PTWOP_MUTANT(reads_too_early))
    confirming_.push_back(read);
  else
    early_.push_back(read);
  beat_due_ = true;
}

void Core::confirm_reads() {
  if (!early_.empty() && log_.term(committed_) == kept_.term) {
    for (Read& read : early_) {
      read.order = ++reads_;
      read.index = committed_;
      confirming_.push_back(read);
    }
    early_.clear();
    beat_due_ = true;
  }
  const uint64_t confirmed = PTWOP_MUTANT(reads_alone)
                                 ? reads_
                                 : majority(reads_, [](const Peer& peer) { return peer.read; });
  for (; !confirming_.empty() && confirming_.front().order <= confirmed; confirming_.pop_front()) {
    const Read& read = confirming_.front();
    if (is_me(read.from)) {
      answered_.push_back({read.number, read.index});
      continue;
    }
    send({.kind = Message::Kind::read_index_response,
          .to = read.from,
          .at = {0, read.index},
          .number = read.number});
    if (const auto peer = peers_.find(read.from); peer != peers_.end())
      peer->second.asked = std::max(peer->second.asked, read.index);
  }
}

// --- what follows --------------------------------------------------------------------------------

bool Core::has_unsent_commit() const {
  return role_ == Role::leader && std::ranges::any_of(peers_, [this](const auto& item) {
           return item.second.state == Peer::State::stream && item.second.told < committed_;
         });
}

void Core::send_to(const Id& id, Peer& peer, bool tell) {
  bool said = false;
  tell |= peer.told < peer.asked && peer.asked <= committed_;
  const auto say = [&](std::vector<Entry> entries, bool news = false) {
    const uint64_t before = std::max(peer.next - 1, log_.base().index);
    send({.to = id,
          .at = {log_.term(before).value_or(0), before},
          .committed = committed_,
          .news = news,
          .number = reads_,
          .entries = std::move(entries)});
    said = true;
    peer.told = committed_;
  };
  if (peer.state != Peer::State::snapshot && peer.next <= log_.base().index) {
    peer.state = Peer::State::snapshot;
    peer.pending = 0;
    send({.kind = Message::Kind::snapshot, .to = id, .at = log_.base()});
  } else if (peer.state == Peer::State::probe && !peer.waits) {
    say({});
    peer.waits = true;
  }
  while (peer.state == Peer::State::stream && peer.in_flight.size() < kOnWayMax &&
         peer.in_flight_bytes < kOnWayBytesMax &&
         (peer.next <= log_.last_index() || (tell && peer.told < committed_))) {
    auto entries = log_.from(peer.next, kAppendBytes);
    size_t bytes = 0;
    for (const Entry& entry : entries) bytes += size_of(entry);
    const uint64_t next = peer.next + entries.size();
    say(std::move(entries), next == peer.next && !beat_due_);
    if (next == peer.next) break;
    peer.next = next;
    peer.in_flight.emplace_back(next - 1, bytes);
    peer.in_flight_bytes += bytes;
  }
  if (beat_due_ && !said) say({});
}

Output Core::take(bool tell) {
  Output out;
  if (role_ == Role::leader) {
    advance();
    confirm_reads();
  }
  apply(out.committed);
  if (role_ == Role::leader) {
    for (auto& [id, peer] : peers_) send_to(id, peer, tell);
    beat_due_ = false;
  }
  out.must_persist = kept_ != kept_last_;
  kept_last_ = kept_;
  out.changed_from = std::exchange(changed_from_, {});
  out.reads = std::exchange(answered_, {});
  out.messages = std::exchange(messages_, {});
  return out;
}

void Core::forget(uint64_t index) { log_.forget(std::min(index, applied_)); }

void Core::restore(const Point& at, uint64_t time_ms, Members members) {
  if (at.index <= committed_ && !outdated()) return;
  if (at.term > kept_.term) follow_term(at.term, {});
  if (log_.has(at)) {  // what lies after it may have been acknowledged
    log_.forget(at.index);
    if (changed_from_) changed_from_ = std::max(*changed_from_, at.index + 1);
  } else {
    log_ = Log(at, time_ms);
    changed_from_ = at.index + 1;
  }
  committed_ = applied_ = at.index;
  members_ = std::move(members);
  if (leader_) send({.kind = Message::Kind::append_response, .to = *leader_, .at = {0, at.index}});
}

}  // namespace ptwop::raft
