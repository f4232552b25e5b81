// The part of Replicator that handles a peer's clock: it notes what the peer holds, requests what
// is missing here, and decides whether the peer needs a clock in return.
#include <algorithm>
#include <utility>

#include "sync/replicator.h"

namespace ptwop::sync {
namespace {

constexpr uint64_t kDeafMs = 600'000;
constexpr uint64_t kRootsGivenMax = 3;  ///< About this many peers send root blocks to a newcomer.

/// Returns the lowest number at which the entry shows a fork that is not known here, or 0.
uint64_t unknown_fork(const Held& held, const ClockEntry& theirs) {
  uint64_t cut = 0;
  const auto note = [&](uint64_t number) {
    if (number && (!held.cut || number < held.cut) && (!cut || number < cut)) cut = number;
  };
  note(theirs.cut);
  // A revoked list is announced only up to its limit, which may lie before a known fork.
  const list::Position& there = theirs.at.position;
  if (there.number == held.position.number && there.tag != held.position.tag) note(there.number);
  return cut;
}

/// True if the entry's sender lacks some nodes of the list, or the proof of its fork.
bool lacks_some_of(const Held& held, const ClockEntry& theirs) {
  // No node beyond a fork that both sides know is valid.
  const uint64_t useful = held.cut && held.cut == theirs.cut ? 0 : held.position.number;
  return theirs.at.position.number < useful || (held.cut && (!theirs.cut || held.cut < theirs.cut));
}

}  // namespace

/// A clock while it is being handled, and what has been found out so far.
struct Replicator::Received {
  const list::PublicKey& sender;
  const ClockMessage& clock;
  Peer& peer;
  const bool member;
  const uint64_t now_ms;

  /// A later clock has arrived first. This one shows what exists, but not what the peer lacks.
  bool is_overtaken = false;
  /// No later message has shown more, so the peer lacks whatever this clock lacks.
  bool is_latest = false;
  bool has_restarted = false;   ///< The peer may have come back from a backup, or joined again.
  bool is_first = false;        ///< Nothing was known of what the peer holds.
  bool has_progressed = false;  ///< The peer has received some of the nodes that it lacked.
  bool is_equal = false;        ///< The peer holds exactly what this replica holds.
  Digest same_parts_before{};
  std::set<list::ListId> named;
  std::set<list::ListId> equal_lists;
  std::set<list::ListId> lacking_lists;  ///< The peer has less of these, or another branch.
  std::set<size_t> lacking_parts;        ///< The parts of the digest in which it may lack nodes.

  bool holds_nothing() const { return clock.entries.empty() && !clock.digest; }
};

void Replicator::on_clock(const Message& message, bool member, uint64_t now_ms, uint64_t wall_ms,
                          ClockOrigin origin) {
  Received in{message.sender, std::get<ClockMessage>(message.body), peers_[message.sender], member,
              now_ms};
  note_sender(in, message, wall_ms);
  for (const ClockEntry& theirs : in.clock.entries) note_entry(in, theirs);
  note_unnamed(in);
  if (!in.is_overtaken) forget_withdrawn(in);
  if (in.is_latest || in.has_restarted) forget_lost(in);
  // Off the topic, a sensor relies on individual clocks, which name all control lists.
  if (!hears_topic_)
    forget_unknown_lists(in.peer, origin.by_stream ? in.named : std::set<list::ListId>());
  note_report(in);
  respond(in, origin);
}

void Replicator::note_sender(Received& in, const Message& message, uint64_t wall_ms) {
  Peer& peer = in.peer;
  in.is_overtaken = message.boot == peer.clock_boot && message.count < peer.clock_count;
  if (!in.is_overtaken) {
    in.is_latest = message.count == peer.last_count;
    in.has_restarted = message.boot != peer.clock_boot || (in.clock.is_partial && !peer.is_partial);
    peer.clock_boot = message.boot;
    peer.clock_count = message.count;
    peer.has_manifest = in.clock.has_manifest;
    peer.is_partial = in.clock.is_partial;
    peer.is_sensor = in.clock.is_from_sensor();
    peer.wall_lead_ms = static_cast<int64_t>(in.clock.wall_ms - wall_ms);
    if (in.holds_nothing()) {  // It may have left and joined.
      peer.clock.clear();
      peer.same_parts = {};
    }
  }
  in.is_first = peer.clock.empty();
  in.same_parts_before = peer.same_parts;
}

void Replicator::note_entry(Received& in, const ClockEntry& theirs) {
  const list::ListId& list = theirs.at.list;
  const list::Position& there = theirs.at.position;
  in.named.insert(list);
  const auto found = holdings_.find(list);
  const Held* const mine = found == holdings_.end() ? nullptr : &found->second;
  // A few missing nodes may be on their way. The first of many are not, nor is anything that was
  // written before this replica joined.
  const bool is_far = holdings_.empty() || theirs.root_number >= far_from(list);
  const uint64_t delay_ms = is_far ? 0 : kWantDelayMs;
  // Nearly all lists of another sensor are of no use to a sensor.
  if (!mine && (carries_ || !in.clock.is_from_sensor()))
    want(list, there.number, 0, in.member, in.now_ms, delay_ms);
  if (!note_position(in, theirs, mine) || !mine) return;
  if (there == mine->position && theirs.cut == mine->cut) in.equal_lists.insert(list);
  if (lacks_some_of(*mine, theirs)) in.lacking_lists.insert(list);
  if (const uint64_t cut = unknown_fork(*mine, theirs); cut || there.number > mine->position.number)
    want(list, there.number, cut, in.member, in.now_ms, delay_ms);
}

// What is remembered of a peer is bounded by what is held or wanted here.
bool Replicator::note_position(Received& in, const ClockEntry& theirs, const Held* mine) {
  const list::ListId& list = theirs.at.list;
  const uint64_t number = theirs.at.position.number;
  const auto wanted = wanted_.find(list);
  if (!mine && wanted == wanted_.end()) return false;
  if (!in.member && in.peer.clock.size() >= kStrangerClockMax && !in.peer.clock.contains(list))
    return false;
  if (wanted != wanted_.end() && number > held(list)) wanted->second.unanswered = 0;
  ClockEntry& known = in.peer.clock[list];
  const uint64_t number_before = known.at.position.number;
  in.has_progressed |= !in.is_first && number_before < number && number <= held(list);
  const bool is_ours = !in.is_overtaken && mine && theirs.at.position == mine->position;
  // A peer that knows of an earlier fork has gone back to before it, and has the proof.
  const bool has_earlier_fork = theirs.cut && (!known.cut || theirs.cut < known.cut);
  if (number_before <= number || in.is_latest || in.has_restarted || is_ours || has_earlier_fork)
    known = theirs;
  return true;
}

// A clock without a digest names all lists of its sender. A sensor's names all its control lists.
void Replicator::note_unnamed(Received& in) {
  const ClockMessage& clock = in.clock;
  if (!clock.digest || clock.is_from_sensor()) {
    for (const list::ListId& list : clock.digest ? control_lists() : announced_lists())
      if (!in.named.contains(list)) in.lacking_lists.insert(list);
    in.is_equal = !clock.digest && in.equal_lists.size() == holdings_.size() &&
                  in.equal_lists.size() == clock.entries.size();
  } else if (carries_) {
    in.is_equal = compare(*clock.digest, in.member, in.peer, in.lacking_parts);
  }
  for (const list::ListId& list : in.lacking_lists) in.lacking_parts.insert(part_of(list));
}

// What they say of all their lists at once: adds the parts that differ. True if none does.
bool Replicator::compare(const Digest& theirs, bool member, Peer& peer,
                         std::set<size_t>& differing) {
  const Digest ours = digest();
  for (size_t part = 0; part < kDigestParts; ++part) {
    if (theirs[part] != ours[part]) differing.insert(part);
    // A member holds an equal part as far as we do. Strangers are believed only in what they name.
    const uint64_t same = member && theirs[part] == ours[part] ? ours[part] : 0;
    if (std::exchange(peer.same_parts[part], same) == same || !same) continue;
    const auto end = begin_of_part(holdings_, part + 1);
    for (auto it = begin_of_part(holdings_, part); it != end; ++it) {
      ClockEntry& known = peer.clock[it->first];
      known.at = {it->first, it->second.position};
      known.cut = it->second.cut;
    }
  }
  return theirs == ours;
}

// A peer stops announcing a list that a revocation has voided, and erases the other branch of a
// compacted list.
void Replicator::forget_withdrawn(const Received& in) const {
  const std::optional<Digest>& digest = in.clock.digest;
  if (!carries_ && digest) return;  // It cannot tell which parts the clock leaves out.
  auto& positions = in.peer.clock;
  for (size_t part = 0; part < kDigestParts; ++part) {
    const uint64_t before = in.same_parts_before[part];
    if (digest && ((before && before == (*digest)[part]) || in.lacking_parts.contains(part)))
      continue;
    const auto end = begin_of_part(positions, part + 1);
    for (auto known = begin_of_part(positions, part); known != end;) {
      const auto& [list, entry] = *known;
      const bool is_ahead = !holdings_.contains(list) || entry.at.position.number > held(list);
      known = is_ahead && !in.named.contains(list) ? positions.erase(known) : std::next(known);
    }
  }
}

// A sensor cannot compare digests, so it has to ask again.
void Replicator::forget_lost(const Received& in) {
  const bool names_all = !in.clock.digest || in.clock.is_from_sensor();
  if (!names_all && !in.has_restarted) return;
  const size_t forgotten = std::erase_if(in.peer.clock, [&](const auto& entry) {
    const list::ListId& list = entry.first;
    return !in.named.contains(list) && (names_all || !in.peer.same_parts[part_of(list)]);
  });
  if (names_all)
    in.peer.same_parts = {};
  else if (forgotten > 0 && !carries_)
    ask(in.now_ms);
}

void Replicator::note_report(const Received& in) {
  // A digest that keeps differing hides that a peer no longer has a wanted list, and a large group
  // sends too few requests to find out.
  for (auto& [list, wanted] : wanted_)
    if (wanted.asked_any && !in.named.contains(list) &&
        peer_has(in.sender, {list, {held(list) + 1, 0}}))
      ++wanted.unanswered;
  Peer& peer = in.peer;
  if (std::exchange(peer.reported_as_member, in.member) != in.member) peer.reported_parts = 0;
  if (!in.is_overtaken && !peer.has_reported() && (in.member || !in.holds_nothing()))
    peer.reported_parts |= parts_reported_by(in.clock);
}

uint64_t Replicator::parts_reported_by(const ClockMessage& clock) const {
  static_assert(kDigestParts == 64);
  if (!clock.has_manifest || clock.is_from_sensor()) return 0;
  uint64_t unreported = 0;
  Holdings named;
  for (const ClockEntry& entry : clock.entries) {
    const list::ListId& list = entry.at.list;
    named[list] = {entry.at.position, entry.cut};
    if (entry.at.position.number > held(list) && !wanted_.contains(list) &&
        !ignored_.contains(list) && (given_up_.contains(list) || !holdings_.contains(list)))
      unreported |= uint64_t{1} << part_of(list);
  }
  if (!clock.digest || !carries_) return ~unreported;
  // The entries of a part are complete if they add up to its hash. Erased lists have no entries.
  for (const auto& [list, mine] : holdings_)
    if (is_erased(mine)) named.emplace(list, mine);
  const Digest ours = digest(), of_named = digest_of(named);
  for (size_t part = 0; part < kDigestParts; ++part)
    if ((*clock.digest)[part] != ours[part] && (*clock.digest)[part] != of_named[part])
      unreported |= uint64_t{1} << part;
  return ~unreported;
}

void Replicator::respond(Received& in, ClockOrigin origin) {
  // Only a carrier's response is of use to a sensor.
  const bool asks = in.clock.ask && (carries_ || !in.clock.is_from_sensor());
  const bool lacks_something = !in.lacking_parts.empty();
  if (in.is_overtaken && !asks) return;
  if (carries_ && in.peer.is_sensor && origin.from_listener)
    return on_sensor_clock(in.sender, asks || in.has_restarted, lacks_something, in.now_ms);
  note_stuck(in);
  if (asks) {
    respond_to_request(in);
  } else if (lacks_something) {
    respond_to_lack(in);
  } else if (!carries_ && in.member && origin.by_stream && in.peer.is_carrier()) {
    const auto is_equal = [&in](const list::ListId& list) { return in.equal_lists.contains(list); };
    if (std::ranges::all_of(announced_lists(), is_equal)) rest();
  } else if (in.member && in.is_equal && is_covered(origin)) {
    ++suppressed_;
    newcomer_ = change_scheduled_ = false;
    clock_at_ms_ = in.now_ms + quiet_ms();
    changed_.clear();  // The digest covers them.
  }
}

void Replicator::note_stuck(const Received& in) {
  Peer& peer = in.peer;
  if (in.lacking_parts.empty() || in.has_progressed || in.clock.ask)
    peer.stuck_ms = 0;
  else if (peer.stuck_ms == 0)
    peer.stuck_ms = in.now_ms;
  else if (in.member && in.now_ms - peer.stuck_ms >= kTellAgainMs && peer.told_ms >= peer.stuck_ms)
    peer.deaf_until_ms = in.now_ms + kDeafMs;
}

// Given whole parts, a sensor would request the first node of every other list in them.
void Replicator::tell_lacking(Received& in) {
  if (in.clock.is_from_sensor())
    tell_lists_.merge(in.lacking_lists);
  else
    tell_.insert(in.lacking_parts.begin(), in.lacking_parts.end());
}

void Replicator::respond_to_request(Received& in) {
  tell_lacking(in);
  // A sensor cannot tell from a digest whether its lists have arrived.
  if (in.clock.is_from_sensor())
    for (const list::ListId& list : in.named)
      if (holdings_.contains(list)) tell_lists_.insert(list);
  newcomer_ |= in.holds_nothing() && jitter_.between(0, peers_.size()) < kRootsGivenMax;
  // The peer is waiting. The more replicas could respond, the longer each lets others go first.
  const bool apart = in.now_ms - answered_ms_ < kClockGapMs;
  if (!apart) answered_ms_ = in.now_ms;
  const uint64_t delay_ms_max = std::min<size_t>(20, 2 * peers_.size()) + spread_ms();
  clock_within(in.now_ms, jitter_.between(1, delay_ms_max), apart);
}

// Once for each state of this replica, and then rarely. A peer that refuses the nodes must not keep
// both sides sending.
void Replicator::respond_to_lack(Received& in) {
  Peer& peer = in.peer;
  if (peer.told_version == version_ && in.now_ms - peer.told_ms < kTellAgainMs) return;
  if (std::exchange(peer.told_version, version_) != version_ && in.member) quiet_ = 0;
  peer.told_ms = in.now_ms;
  tell_lacking(in);
  reply_with_clock(in.now_ms, 20, 150);
  busy_ms_ = in.now_ms;
}

}  // namespace ptwop::sync
