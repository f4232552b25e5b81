#include "sync/replicator.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "sync/request_turns.h"

namespace ptwop::sync {
namespace {

constexpr size_t kWantedMax = 4096, kWantedByStrangersMax = 256;
constexpr size_t kIgnoredMax = 16'384;
constexpr uint64_t kMissingMax = uint64_t{1} << 53;  // what JSON readers can hold
constexpr uint64_t kOpenMs = 300;
constexpr uint64_t kGivenUpMs = 5'000, kGivenUpStrangerMs = 60'000;
constexpr uint64_t kPeerFreshMs = 60'000, kAskPauseMs = 5'000;
/// The writer's own clock is one. The writer needs a second, to know that its write is replicated.
constexpr unsigned kConfirmations = 2;
constexpr uint64_t kAfterChangeMs =
    1'000;  // the announcement itself carries the change: this heals its loss
constexpr uint64_t kAnswerMs = 1'000;  ///< For an answer; then another is asked (`backoff`).
/// A stream loses nothing, so a response may take this much longer to begin or continue.
constexpr uint64_t kStreamAnswerMs = 2'000;
/// A peer that trickles bytes for this long without completing a node is given up.
constexpr uint64_t kArrivingMsMax = 180'000;
constexpr uint64_t kMembersMs = 3'000;  ///< How long a newcomer's data waits for control lists.
/// While requests go unanswered, a large group publishes one per kBroadcastGapMs in all, after a
/// burst from each member.
constexpr uint64_t kBroadcastGapMs = 500, kBroadcastBurst = 2;
/// The chance that a member of a large group publishes its request doubles this often.
constexpr uint64_t kOddsHalveMs = 500;
constexpr unsigned kBackoffMax = 5;
constexpr unsigned kTriesMax = 12;
constexpr unsigned kStreamTries = 2;  ///< Then its roots are tried.
constexpr size_t kCutsMax = 4;
constexpr uint64_t kFarBehind = 128, kFarBehindNew = 16;  ///< Nodes; less is asked for.
constexpr uint64_t kBranchSpan = 63;  // a fork lies at or below the place where it is seen

uint64_t nodes_in(const Want& want) {
  uint64_t nodes = 0;
  for (const Range& range : want.ranges) nodes += range.to - range.from + 1;
  return nodes;
}

bool holds_beyond(const Peer& peer, const list::ListId& list, uint64_t number) {
  const auto known = peer.clock.find(list);
  return known != peer.clock.end() && known->second.at.position.number > number;
}

bool has_open_request(const Peer& peer, uint64_t now_ms) {
  return peer.pace.is_open(now_ms, now_ms < peer.sending_until_ms);
}

}  // namespace

void Replicator::on_nodes(const list::PublicKey& sender,
                          const std::map<list::ListId, list::At>& held_there, bool last,
                          uint64_t now_ms) {
  Peer& peer = peers_[sender];
  for (const auto& [list, at] : held_there) {
    if (!peer.clock.contains(at.list) && peer.clock.size() >= kStrangerClockMax) continue;
    ClockEntry& known = peer.clock[at.list];
    if (known.at.position.number < at.position.number) known.at = at;
  }
  // What it writes meanwhile comes as well, and answers nothing.
  bool answers = last;
  std::optional<uint64_t> request_ms;  // When the request that brought new nodes was sent.
  for (const auto& [list, at] : held_there)
    if (const Wanted* wanted = find_request(sender, list, at.position.number)) {
      answers = true;
      if (at.position.number > wanted->held_when_asked) request_ms = wanted->asked_ms;
    }
  if (!answers) return;
  if (last && is_paced_) {
    if (held_there.empty()) peer.pace = {};  // An empty response says nothing about the link.
    end_paced_request(sender, now_ms);
  }
  for (auto& [list, wanted] : wanted_) {
    if (!wanted.asked_any || wanted.asked != sender) continue;
    wanted.response_ended = last;
    if (now_ms < wanted.asked_ms + 2 * kAnswerMs) broadcasts_until_ms_ = 0;  // no congestion
    // What came is not held before the turn ends, or not at all.
    const auto came = held_there.find(list);
    const uint64_t number =
        std::max(held(list), came == held_there.end() ? 0 : came->second.position.number);
    if (wanted.named_to > held(list)) continue;
    if (!last || (number > wanted.held_when_asked)) {
      wanted.answered = last;
      wanted.ask_at_ms = now_ms + (!last                                 ? kAnswerMs
                                   : held(list) > wanted.held_when_asked ? 0
                                                                         : backoff(wanted));
    } else if (wanted.asked_ms == request_ms && came == held_there.end()) {
      // Only lists of the same request: two lists whose nodes are refused would otherwise restart
      // each other's requests.
      note_left_out(wanted, now_ms);
    }
  }
}

// A list that waits for its turn is not stalled.
void Replicator::end_paced_request(const list::PublicKey& key, uint64_t now_ms) {
  peers_[key].pace.on_response(now_ms);
  for (auto& [list, wanted] : wanted_)
    if (wanted.queued_for == key) wanted.ask_at_ms = wanted.since_ms = now_ms;
}

uint64_t Replicator::room_in_request(const Peer& peer, const Want* ask, uint64_t now_ms) const {
  if (!is_paced_) return UINT64_MAX;
  const uint64_t most = has_open_request(peer, now_ms) ? 0 : peer.pace.nodes(now_ms);
  return most - std::min(most, ask ? nodes_in(*ask) : 0);
}

void Replicator::on_overheard(const Want& request, uint64_t now_ms) {
  for (const Range& range : request.ranges) {
    const auto wanted = wanted_.find(range.list);
    const uint64_t next = held(range.list) + 1;
    if (wanted != wanted_.end() && range.from <= next && next <= range.to)
      wanted->second.deferred_ms = now_ms;
  }
}

void Replicator::on_named(const list::PublicKey& sender, const list::ListId& list,
                          uint64_t number) {
  if (Wanted* wanted = find_request(sender, list, number))
    wanted->named_to = std::max(wanted->named_to, number);
}

Replicator::Wanted* Replicator::find_request(const list::PublicKey& peer, const list::ListId& list,
                                             uint64_t number) {
  const auto it = wanted_.find(list);
  const bool asked = it != wanted_.end() && it->second.asked_any && it->second.asked == peer &&
                     number <= it->second.asked_to;
  return asked ? &it->second : nullptr;
}

// A response has a size limit, so the request has not failed. The list may turn to its root, but it
// backs off only if the peer leaves it out for as long as a response may take to arrive.
void Replicator::note_left_out(Wanted& wanted, uint64_t now_ms) {
  if (wanted.cuts.empty() && now_ms < wanted.since_ms + kArrivingMsMax) {
    wanted.tries = std::min(wanted.tries, kStreamTries);
    wanted.unanswered = std::min(wanted.unanswered, kStreamTries);
  }
  wanted.asked_any = false;
  wanted.ask_at_ms = now_ms + kWantDelayMs;
}

// The large nodes that a response has named are the end of that response.
void Replicator::on_named_held(Wanted& answered, uint64_t now_ms) {
  for (auto& [list, wanted] : wanted_)
    if (wanted.asked_any && wanted.asked == answered.asked && !wanted.named_to &&
        wanted.asked_ms == answered.asked_ms && held(list) == wanted.held_when_asked)
      note_left_out(wanted, now_ms);
  answered.named_to = 0;
  answered.ask_at_ms = now_ms;
}

void Replicator::on_progress(const list::PublicKey& sender, uint64_t now_ms) {
  const auto peer = peers_.find(sender);
  if (peer == peers_.end() || wanted_.empty()) return;
  peer->second.sending_until_ms = now_ms + kStreamAnswerMs;
  peer->second.last_seen_ms = now_ms;
}

// A response that has ended without progress may have named large nodes, which follow it.
bool Replicator::is_arriving(const list::ListId& list, const Wanted& wanted,
                             uint64_t now_ms) const {
  if (!wanted.asked_any || (wanted.response_ended && held(list) > wanted.held_when_asked))
    return false;
  const auto peer = peers_.find(wanted.asked);
  if (peer == peers_.end()) return false;
  const bool is_awaited = !wanted.response_ended && has_open_request(peer->second, now_ms) &&
                          now_ms < wanted.asked_ms + RequestPace::kPatienceMs;
  return (is_awaited || now_ms < peer->second.sending_until_ms) &&
         now_ms < std::max(wanted.asked_ms, wanted.since_ms) + kArrivingMsMax;
}

void Replicator::on_claim(const list::At& at, uint64_t now_ms) {
  if (at.position.number <= held(at.list)) return;
  const auto mine = holdings_.find(at.list);
  const bool cut = mine != holdings_.end() && mine->second.cut;
  // Beyond a cut it may stand on another branch than ours, and never be held: there is no hurry.
  if (const auto known = wanted_.find(at.list);
      cut && known != wanted_.end() && known->second.beyond_cut >= at.position.number)
    return;
  want(at.list, at.position.number, 0, true, now_ms, kWantDelayMs);
  const auto it = wanted_.find(at.list);
  if (it == wanted_.end()) return;
  it->second.claimed = true;
  if (cut) it->second.beyond_cut = std::max(it->second.beyond_cut, at.position.number);
}

void Replicator::on_branch(const list::At& at, uint64_t now_ms) {
  want(at.list, 0, at.position.number, true, now_ms, 0);
  if (const auto it = wanted_.find(at.list); it != wanted_.end()) it->second.claimed = true;
}

void Replicator::on_held(const list::ListId& list, bool by_us, uint64_t now_ms) {
  ++version_;
  if (changed_.size() < kClockEntriesMax) changed_.insert(list);
  notify_sensors(list, now_ms);
  if (auto it = wanted_.find(list); it != wanted_.end()) {
    it->second.tries = it->second.unanswered = 0;
    it->second.since_ms = now_ms;
    if (std::exchange(it->second.answered, false)) it->second.ask_at_ms = now_ms;
    if (it->second.named_to && held(list) >= it->second.named_to) on_named_held(it->second, now_ms);
    if (satisfied(list, it->second)) forget(it);
  }
  suppressed_ = 0;
  quiet_ = 0;
  confirmations_due_ = kConfirmations;
  // What others sent us, others have too: only own writes need our clock soon.
  if (!by_us) busy_ms_ = now_ms;
  if (by_us) written_ = list;
  if (!by_us)
    clock_in_window(now_ms, 2 * kAfterChangeMs);
  else if (is_crowded(now_ms))
    clock_within(now_ms, kAfterChangeMs + jitter_.between(0, 2 * spread_ms()));
  else
    clock_within(now_ms, kAfterChangeMs);
}

// The window grows with the group, so that all members together send about two clocks a second at
// most. The time is drawn only once, because the earliest of many draws would be too soon.
void Replicator::clock_in_window(uint64_t now_ms, uint64_t delay_ms) {
  if (std::exchange(change_scheduled_, true)) return;
  const uint64_t seconds = peers_.size() > kSmallGroup ? peers_.size() : 1 + peers_.size() / 2;
  const uint64_t window_ms = kAfterChangeMs * (duties_.relays ? 1 : seconds);
  clock_within(now_ms, delay_ms + jitter_.between(0, window_ms));
}

void Replicator::on_connected(uint64_t now_ms) {
  clock_sent_ms_ = 0;
  if (backs_off()) quiet_ = 0;
  ask_ |= holdings_.empty();
  clock_within(now_ms, jitter_.between(1, 30));
  for (auto& [list, wanted] : wanted_) {
    wanted.tries = 0;
    wanted.ask_at_ms = std::min(wanted.ask_at_ms, now_ms + kAnswerMs);
  }
}

void Replicator::on_opened(uint64_t now_ms) {
  const unsigned quiet = quiet_;
  on_connected(now_ms);
  quiet_ = quiet;
  clock_at_ms_ = now_ms + jitter_.between(kOpenMs, 2 * kOpenMs);
}

void Replicator::on_lost(uint64_t now_ms) {
  if (backs_off()) quiet_ = 0;
  confirmations_due_ = kConfirmations;
  clock_within(now_ms, kAfterChangeMs);
}

void Replicator::send_clock_soon(uint64_t now_ms) {
  constexpr uint64_t kSoonMs = 100;
  clock_within(now_ms, kSoonMs);
}

void Replicator::ignore(const list::ListId& list) {
  if (ignored_.size() >= kIgnoredMax) ignored_.clear();
  ignored_.insert(list);
  if (auto it = wanted_.find(list); it != wanted_.end()) forget(it);
}

void Replicator::ask(uint64_t now_ms) {
  constexpr uint64_t kReportGraceMs = 4'000;
  for (auto& [key, peer] : peers_) {
    if (peer.has_reported()) peer.report_valid_until_ms = now_ms + kReportGraceMs;
    peer.reported_parts = 0;
  }
  ask_ = true;
  clock_within(now_ms, 1);
}

void Replicator::want(const list::ListId& list, uint64_t to, uint64_t cut, bool by_member,
                      uint64_t now_ms, uint64_t delay_ms) {
  if (!carries_ && !holdings_.contains(list)) {
    if (ignored_.contains(list)) return;
    to = 1;
    cut = 0;
  }
  auto it = wanted_.find(list);
  if (it == wanted_.end()) {
    uint64_t since_ms = now_ms;
    if (const auto failed = given_up_.find(list); failed != given_up_.end()) {
      // What a stranger failed to supply must not delay a member, whose next clock may be far off.
      if (now_ms < failed->second.until_ms && (failed->second.by_member || !by_member)) return;
      if (failed->second.by_member && now_ms < failed->second.until_ms + kPeerFreshMs)
        since_ms = failed->second.wanted_since_ms;
      given_up_.erase(failed);
    }
    // Strangers may serve a channel, but their claims must not crowd out what members say.
    const size_t max = by_member ? kWantedMax : kWantedByStrangersMax;
    if ((by_member ? wanted_.size() : wanted_by_strangers_) >= max) return;
    it = wanted_.emplace(list, Wanted{}).first;
    it->second.since_ms = since_ms;
    it->second.deferred_ms = now_ms;
    it->second.ask_at_ms = now_ms + delay_ms;
    it->second.by_member = by_member;
    wanted_by_strangers_ += !by_member;
  } else if (by_member && !it->second.by_member) {
    it->second.by_member = true;
    --wanted_by_strangers_;
  }
  // Whoever names it now is there to be asked now, however long nobody answered.
  Wanted& wanted = it->second;
  if (wanted.asked_any)
    wanted.ask_at_ms =
        std::min(wanted.ask_at_ms, std::max(now_ms + delay_ms, wanted.asked_ms + 2 * kAnswerMs));
  wanted.to = std::max(wanted.to, to);
  auto& cuts = wanted.cuts;
  if (cut && !cuts.contains(cut)) {
    if (cuts.size() >= kCutsMax)
      cuts.erase(std::next(cuts.begin(), static_cast<ptrdiff_t>(jitter_.between(0, kCutsMax - 1))));
    cuts.insert(cut);
  }
}

void Replicator::forget(std::map<list::ListId, Wanted>::iterator it) {
  wanted_by_strangers_ -= !it->second.by_member;
  wanted_.erase(it);
}

// Nobody could give it. It is asked for again when it is named again, but not at once.
void Replicator::give_up(std::map<list::ListId, Wanted>::iterator it, uint64_t now_ms) {
  if (given_up_.size() >= kWantedMax) given_up_.clear();
  given_up_[it->first] = {now_ms + (it->second.by_member ? kGivenUpMs : kGivenUpStrangerMs),
                          it->second.since_ms, it->second.by_member};
  for (auto& [key, peer] : peers_)
    if (it->second.by_member || !peer.reported_as_member) peer.reported_parts = 0;
  if (!holdings_.contains(it->first) && !PTWOP_MUTANT(keep_what_was_told))
    for (auto& [key, peer] : peers_) peer.clock.erase(it->first);
  if (it->second.by_member && (channels_ > kChannelsFree || backs_off())) {
    quiet_ = 0;  // who has it hears soon, by our clock, that we do not
    clock_within(now_ms, jitter_.between(kGivenUpMs, 2 * kGivenUpMs));
  } else if (!it->second.by_member &&
             (holdings_.contains(it->first) ||
              std::ranges::none_of(peers_, [](const auto& peer) { return peer.second.member; }))) {
    reminder_ms_ = now_ms + kGivenUpStrangerMs;
  }
  forget(it);
}

bool Replicator::satisfied(const list::ListId& list, const Wanted& wanted) const {
  const auto mine = holdings_.find(list);
  if (mine == holdings_.end()) return false;
  const bool cut_known = wanted.cuts.empty() || *wanted.cuts.rbegin() <= mine->second.compacted ||
                         (mine->second.cut && mine->second.cut <= *wanted.cuts.begin());
  return mine->second.position.number >= useful_to(list, wanted) && cut_known;
}

// Beyond a cut nothing counts, so nothing is wanted but what is claimed there: the grant of a
// control list that has keys under which others wrote before they knew of the fork.
uint64_t Replicator::useful_to(const list::ListId& list, const Wanted& wanted) const {
  const auto mine = holdings_.find(list);
  if (mine == holdings_.end()) return wanted.to;
  return std::min(mine->second.cut ? wanted.beyond_cut : wanted.to, mine->second.ceiling);
}

uint64_t Replicator::backoff(const Wanted& wanted) {
  return (kAnswerMs << std::min(wanted.tries, kBackoffMax)) + jitter_.between(0, kAnswerMs / 4);
}

// Every member receives a published request. If the topic loses a message or lags, all of them miss
// the same nodes, and their requests alone would congest it.
bool Replicator::take_broadcast(const Wanted& wanted, uint64_t now_ms) {
  const auto members = static_cast<uint64_t>(
      std::ranges::count_if(peers_, [](const auto& peer) { return peer.second.member; }));
  if (members <= kSmallGroup) return true;
  // One response serves everybody, so only one member in `odds` goes first.
  const uint64_t halvings = std::min<uint64_t>((now_ms - wanted.deferred_ms) / kOddsHalveMs, 63);
  const uint64_t odds = members >> halvings;
  if (odds > 1 && jitter_.between(1, odds) > 1) return false;
  const uint64_t gap_ms = members * kBroadcastGapMs;
  if (broadcasts_until_ms_ >= now_ms + kBroadcastBurst * gap_ms) return false;
  broadcasts_until_ms_ = std::max(broadcasts_until_ms_, now_ms) + gap_ms;
  return true;
}

const list::PublicKey* Replicator::choose(const list::ListId& list, const Wanted& wanted,
                                          uint64_t now_ms, const Reaches& reaches) {
  std::vector<const list::PublicKey*> proving, near, able, others;
  const uint64_t here = held(list);
  const auto mine = holdings_.find(list);
  const uint64_t cut_here = mine == holdings_.end() ? 0 : mine->second.cut;
  for (const auto& [key, peer] : peers_) {
    if (now_ms - peer.last_seen_ms > kPeerFreshMs || !(hears_topic_ || reaches(list, key)))
      continue;
    const auto known = peer.clock.find(list);
    // Who is where we are has nothing that we lack, nor another branch.
    const bool same = known != peer.clock.end() && mine != holdings_.end() &&
                      known->second.at.position == mine->second.position &&
                      known->second.cut == cut_here;
    const bool has =
        known != peer.clock.end() && !same &&
        (known->second.at.position.number > here ||
         (!wanted.cuts.empty() && known->second.at.position.number >= *wanted.cuts.begin()));
    const bool proves = has && known->second.cut && (!cut_here || known->second.cut < cut_here);
    // Another than the one that did not answer, if there is one.
    const bool again = wanted.asked_any && wanted.tries > 0 && key == wanted.asked;
    if (proves && !again && !wanted.cuts.empty())
      proving.push_back(&key);
    else if (has && !again)
      (reaches(list, key) ? near : able).push_back(&key);
    else if (has || wanted.claimed)
      others.push_back(&key);
  }
  // The preferred peers may have erased the list, which their clocks do not show.
  if (wanted.tries > kTriesMax / 2 && wanted.tries % 2 == 1 && !able.empty())
    return able[jitter_.between(0, able.size() - 1)];
  for (const auto* best : {&proving, &near, &able})
    if (!best->empty()) return (*best)[jitter_.between(0, best->size() - 1)];
  if (!others.empty()) return others[wanted.tries % others.size()];
  return nullptr;
}

// Who lacks the list up to here is far behind.
uint64_t Replicator::far_from(const list::ListId& list) const {
  const uint64_t here = held(list);
  if (!asks_) return here + 1;
  return here + (here <= 1 ? kFarBehindNew : kFarBehind);
}

bool Replicator::names_root(const Peer& peer, const list::ListId& list, uint64_t least) const {
  const auto known = peer.clock.find(list);
  return known != peer.clock.end() && known->second.root && known->second.root_number >= least;
}

bool Replicator::fetch_by_root(const list::ListId& list, Wanted& wanted, uint64_t now_ms,
                               const Fetch& fetch, const Reaches& reaches) const {
  // A fetch that is under way goes on to its end, or its last packs would arrive twice.
  const uint64_t least = held(list) < wanted.root_to ? held(list) + 1 : far_from(list);
  if (wanted.to < least || !wanted.cuts.empty() || (!carries_ && !holdings_.contains(list)))
    return false;
  std::vector<std::pair<const ClockEntry*, const list::PublicKey*>> named;
  for (const auto& [key, peer] : peers_) {
    if (now_ms - peer.last_seen_ms > kPeerFreshMs) continue;
    // A pack may be too large to arrive between two breaks of a slow link.
    if (is_paced_ && asks_ && held(list) >= wanted.root_to && !peer.pace.is_fast(now_ms)) continue;
    if (names_root(peer, list, least)) named.emplace_back(&peer.clock.at(list), &key);
  }
  const auto is_near = [&](const auto& item) { return reaches(list, *item.second); };
  if (std::ranges::any_of(named, is_near) && wanted.tries < kStreamTries) return false;
  // The one that goes furthest first; who names what comes to nothing keeps no other from serving.
  std::ranges::stable_sort(named, std::greater(),
                           [](const auto& item) { return item.first->root_number; });
  const auto fetched = std::ranges::find_if(named, [&](const auto& item) {
    return fetch(list, *item.second, item.first->root, item.first->root_number);
  });
  if (fetched == named.end())
    wanted.root_to = 0;
  else if (held(list) >= wanted.root_to)
    wanted.root_to = fetched->first->root_number;
  return fetched != named.end();
}

Replicator::Output Replicator::tick(uint64_t now_ms, bool need_manifest, const Fetch& fetch,
                                    const Reaches& reaches) {
  Output out;
  if (now_ms >= reminder_ms_) {
    clock_at_ms_ = std::exchange(reminder_ms_, UINT64_MAX);
    ask_ = true;
  }
  if (clock_at_ms_ == 0 || now_ms >= clock_at_ms_) {
    out.send_clock = true;
    out.ask = std::exchange(ask_, false) || (clock_sent_ms_ == 0 && holdings_.empty());
    // Only peers that were heard recently are asked for nodes, and quiet peers say nothing.
    // Without the pause, two stalled replicas would answer each other's requests for ever.
    // In a large group, the responses to another member's clock serve this replica too.
    const bool has_overheard =
        peers_.size() > kSmallGroup && now_ms < answered_ms_ + kPeerFreshMs / 2;
    out.ask |= backs_off() && now_ms >= clock_sent_ms_ + kAskPauseMs &&
               stalled_ms(now_ms) >= kPeerFreshMs / 2 && !has_overheard;
    // A carrier that already has a sensor's lists responds only on request.
    const auto has_reported = [](const auto& peer) { return peer.second.has_reported(); };
    out.ask |= !carries_ && std::ranges::none_of(peers_, has_reported);
    if (out.ask) asked_ms_ = now_ms;
    clock_sent_ms_ = now_ms;
    suppressed_ = confirmations_due_ = 0;
    change_scheduled_ = false;
    clock_at_ms_ = now_ms + quiet_ms();
    if (PTWOP_MUTANT(silent_when_quiet)) clock_at_ms_ = UINT64_MAX;
  }
  out.sensor_clocks = take_sensor_clocks(now_ms, out.ask);
  std::map<list::PublicKey, Want> by_peer;
  const auto in_turn = [this](const list::PublicKey& key, const list::ListId& list,
                              const Wanted& wanted) {
    const Peer* peer = find_peer(key);
    return RequestTurns::List{wanted.asked_ms, !peer || !holds_beyond(*peer, list, held(list))};
  };
  std::map<list::PublicKey, RequestTurns> turns;
  const auto turns_of = [&](const list::PublicKey& key) -> RequestTurns& {
    return turns.try_emplace(key, now_ms).first->second;
  };
  if (is_paced_)
    for (const auto& [list, wanted] : wanted_) {
      if (wanted.asked_ms) turns_of(wanted.asked).add_asked(in_turn(wanted.asked, list, wanted));
      if (wanted.queued_for)
        turns_of(*wanted.queued_for).add_queued(in_turn(*wanted.queued_for, list, wanted));
    }
  for (auto next = wanted_.begin(); next != wanted_.end();) {
    const auto it = next++;
    const auto& list = it->first;
    Wanted& wanted = it->second;
    if (satisfied(list, wanted)) {
      forget(it);
      continue;
    }
    if (now_ms < wanted.ask_at_ms) continue;
    wanted.queued_for.reset();
    if (is_arriving(list, wanted, now_ms) || fetch_by_root(list, wanted, now_ms, fetch, reaches)) {
      wanted.ask_at_ms = now_ms + kAnswerMs;
      continue;
    }
    const list::PublicKey* peer = choose(list, wanted, now_ms, reaches);
    if (wanted.tries > kTriesMax ||
        (!peer && !wanted.claimed && (wanted.asked_any || !is_offered(list)))) {
      give_up(it, now_ms);
      continue;
    }
    wanted.ask_at_ms = now_ms + backoff(wanted);
    if (!peer) continue;
    // Only a member's root is fetched, and a newcomer learns who is one from the control lists. So
    // it first asks for one node of a long list, which tells whether that is a control list.
    const bool awaits_members = !wanted.by_member && !reaches(list, *peer) &&
                                names_root(peers_[*peer], list, far_from(list));
    if (awaits_members && held(list) == 1 && !holdings_.at(list).control &&
        now_ms < wanted.since_ms + kMembersMs) {
      wanted.ask_at_ms = now_ms + kWantDelayMs;
      continue;
    }
    const auto begun = by_peer.find(*peer);
    const uint64_t room =
        room_in_request(peers_[*peer], begun == by_peer.end() ? nullptr : &begun->second, now_ms);
    if (room == 0 || turns_of(*peer).must_wait(in_turn(*peer, list, wanted))) {
      wanted.queued_for = *peer;
      wanted.ask_at_ms = now_ms + kAnswerMs;
      continue;
    }
    if (begun == by_peer.end() && !reaches(list, *peer) && !take_broadcast(wanted, now_ms)) {
      // The lists that wait try again together, so that they share a request and none is starved.
      wanted.ask_at_ms = (now_ms / kAnswerMs + 1) * kAnswerMs;
      continue;
    }
    Want& ask = by_peer[*peer];
    if (ask.ranges.size() + kCutsMax + 1 > kRangesMax) {
      wanted.ask_at_ms = now_ms + kWantDelayMs;
      continue;
    }
    ++wanted.tries;
    ++wanted.unanswered;
    if (reaches(list, *peer)) wanted.ask_at_ms += kStreamAnswerMs;
    wanted.response_ended = false;
    wanted.named_to = 0;
    wanted.asked = *peer;
    wanted.asked_any = true;
    wanted.asked_ms = now_ms;
    wanted.held_when_asked = held(list);
    wanted.asked_to = std::max(wanted.to, wanted.cuts.empty() ? 0 : *wanted.cuts.rbegin());
    const auto mine = holdings_.find(list);
    for (const uint64_t number : wanted.cuts)
      if (mine == holdings_.end() || !mine->second.cut || number < mine->second.cut)
        ask.ranges.push_back({list, number > kBranchSpan ? number - kBranchSpan : 1, number});
    const uint64_t to = awaits_members && held(list) == 0 ? 1 : useful_to(list, wanted);
    if (to > held(list))
      ask.ranges.push_back({list, held(list) + (PTWOP_MUTANT(want_too_little) ? 2 : 1),
                            held(list) + std::min(to - held(list), room)});
  }
  if (need_manifest && now_ms >= manifest_at_ms_)
    for (const auto& [key, peer] : peers_)
      if (peer.has_manifest && now_ms - peer.last_seen_ms <= kPeerFreshMs) {
        by_peer[key].manifest = true;
        manifest_at_ms_ = now_ms + kAnswerMs;
        break;
      }
  for (auto& [key, ask] : by_peer) {
    ask.to = key;
    ask.to_boot = peers_[key].boot;
    if (is_paced_ && !ask.ranges.empty()) peers_[key].pace.on_request(nodes_in(ask), now_ms);
    out.wants.push_back(std::move(ask));
  }
  return out;
}

uint64_t Replicator::next_tick_ms() const {
  uint64_t at = std::min(clock_at_ms_, reminder_ms_);
  for (const auto& [list, wanted] : wanted_) at = std::min(at, wanted.ask_at_ms);
  for (const auto& [sensor, due_ms] : sensors_due_) at = std::min(at, due_ms);
  return at;
}

bool Replicator::is_offered(const list::ListId& list) const {
  return std::ranges::any_of(
      peers_, [&list](const auto& peer) { return peer.second.clock.contains(list); });
}

bool Replicator::is_fetching(const list::ListId& list) const {
  const auto wanted = wanted_.find(list);
  return wanted != wanted_.end() && wanted->second.tries <= kTriesMax / 2 &&
         wanted->second.unanswered <= 2 * kTriesMax;
}

uint64_t Replicator::missing_from(const list::ListId& list, const Wanted& wanted,
                                  const Skip& skip) const {
  if (!wanted.by_member) return 0;
  const uint64_t from = held(list);
  const uint64_t to = useful_to(list, wanted);
  return to > from && !(skip && skip(list)) ? to - from : 0;
}

uint64_t Replicator::missing(const Skip& skip) const {
  uint64_t sum = 0;
  for (const auto& [list, wanted] : wanted_)
    sum += std::min(missing_from(list, wanted, skip), kMissingMax - sum);
  return sum;
}

bool Replicator::lacks_any(const Skip& skip) const {
  return std::ranges::any_of(wanted_, [&](const auto& entry) {
    return missing_from(entry.first, entry.second, skip) > 0;
  });
}

uint64_t Replicator::stalled_ms(uint64_t now_ms, const Skip& skip) const {
  uint64_t longest_ms = 0;
  for (const auto& [list, wanted] : wanted_)
    if (missing_from(list, wanted, skip) > 0)
      longest_ms = std::max(longest_ms, now_ms - wanted.since_ms);
  return longest_ms;
}

}  // namespace ptwop::sync
