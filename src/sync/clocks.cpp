// What replicas tell each other of what they hold, and when.
#include <algorithm>
#include <cassert>
#include <utility>

#include "base/mutant.h"
#include "sync/replicator.h"

namespace ptwop::sync {
namespace {

constexpr uint64_t kTellAgainMs = 5'000;
constexpr uint64_t kDeafMs = 600'000;
constexpr uint64_t kQuietMinMs = 5'000, kQuietMaxMs = 15'000;
constexpr uint64_t kClockGapMs = 200;  // two clocks are so far apart, but for one that is asked for
constexpr size_t kWholeMax = 8;        ///< Lists; more are told by a digest.
constexpr size_t kRootsBytesMax = 128 << 10;
constexpr uint64_t kRootsGivenMax = 3;  ///< By so many at a time, or thereabouts.
/// The longest interval, in multiples of the shortest: for a daemon with many channels, while nodes
/// are missing here or everywhere else, and otherwise.
constexpr uint64_t kSharedFactorMax = 60, kMissingFactorMax = 4, kQuietFactorMax = 120;
constexpr unsigned kQuietRoundsMax = 5;  ///< After so many, the interval has stopped growing.
constexpr size_t kSuppressedMax = 128;
constexpr uint64_t kSpreadPerPeerMs = 40, kSpreadMsMax = 3'000;

bool is_erased(const Held& held) { return held.compacted == held.position.number && !held.cut; }

// A newcomer is spared a request for each: as many as there is room for.
void add_roots(ClockMessage& clock, const Replicator::RootOf& root_of) {
  size_t bytes = 0;
  for (const ClockEntry& entry : clock.entries) {
    if (clock.roots.size() == kRootsMax) break;
    if (!entry.root) continue;
    Bytes root = root_of(entry.at.list);
    if (bytes + root.size() > kRootsBytesMax || ipld::Cid::of(root) != entry.root) continue;
    bytes += root.size();
    clock.roots.push_back(std::move(root));
  }
}

/// Asserts what receivers rely on. The values within a `Held` come from stored data, which may be
/// damaged, so they are only compared.
void assert_sendable(const ClockMessage& clock, const Holdings& holdings) {
  assert(clock.entries.size() <= kClockEntriesMax && clock.roots.size() <= kRootsMax);
  std::set<list::ListId> named;
  for (const ClockEntry& entry : clock.entries) {
    // A peer takes an entry as a receipt for the nodes up to its position.
    [[maybe_unused]] const auto held = holdings.find(entry.at.list);
    assert(held != holdings.end());
    assert(entry.at.position == held->second.position && entry.cut == held->second.cut);
    named.insert(entry.at.list);
  }
  assert(named.size() == clock.entries.size());
  // Without a digest, a list that is not named is taken to be missing.
  assert(clock.digest || named.size() == holdings.size());
}

}  // namespace

void Replicator::on_clock(const Message& message, bool member, uint64_t now_ms, uint64_t wall_ms,
                          ClockOrigin origin) {
  const auto& clock = std::get<ClockMessage>(message.body);
  Peer& peer = peers_[message.sender];
  // What the topic brings late still says what exists, but no longer what they lack.
  const bool overtaken = message.boot == peer.clock_boot && message.count < peer.clock_count;
  const bool holds_nothing = clock.entries.empty() && !clock.digest;
  // No later message has shown more, so the peer lacks whatever this clock lacks.
  const bool is_latest = !overtaken && message.count == peer.last_count;
  const bool has_restarted =
      !overtaken && (message.boot != peer.clock_boot || (clock.is_partial && !peer.is_partial));
  if (!overtaken) {
    peer.clock_boot = message.boot;
    peer.clock_count = message.count;
    peer.has_manifest = clock.has_manifest;
    peer.is_partial = clock.is_partial;
    peer.has_own_lists_only = clock.digest == kOwnListsOnly;
    if (holds_nothing) {  // It may have left and joined.
      peer.clock.clear();
      peer.same_parts = {};
    }
    peer.wall_lead_ms = static_cast<int64_t>(clock.wall_ms - wall_ms);
  }
  size_t same = 0;
  std::set<list::ListId> lacking_lists;  // The peer has less of these, or another branch.
  const Digest same_before = peer.same_parts;
  const bool first = peer.clock.empty();
  bool took = false;  // some of what they lacked
  std::set<list::ListId> named;
  for (const ClockEntry& theirs : clock.entries) {
    named.insert(theirs.at.list);
    const auto mine = holdings_.find(theirs.at.list);
    // A few of them may be on their way; of many, the first are not, nor is anything that was
    // written before we joined.
    const bool far = holdings_.empty() || theirs.root_number >= far_from(theirs.at.list);
    const uint64_t delay_ms = far ? 0 : kWantDelayMs;
    // Nearly all lists of another sensor are of no use to a sensor.
    if (mine == holdings_.end() && (carries_ || clock.digest != kOwnListsOnly))
      want(theirs.at.list, theirs.at.position.number, 0, member, now_ms, delay_ms);
    // What is remembered of a peer is bounded by what is held or wanted here.
    if (mine == holdings_.end() && !wanted_.contains(theirs.at.list)) continue;
    if (!member && peer.clock.size() >= kStrangerClockMax && !peer.clock.contains(theirs.at.list))
      continue;
    if (const auto wanted = wanted_.find(theirs.at.list);
        wanted != wanted_.end() && theirs.at.position.number > held(theirs.at.list))
      wanted->second.unanswered = 0;
    ClockEntry& known = peer.clock[theirs.at.list];
    took |= !first && known.at.position.number < theirs.at.position.number &&
            mine != holdings_.end() && theirs.at.position.number <= mine->second.position.number;
    // Who knows of a fork has gone back behind it, or was restored from a copy: it has the proof.
    if (known.at.position.number <= theirs.at.position.number || is_latest ||
        (!overtaken && mine != holdings_.end() && theirs.at.position == mine->second.position) ||
        (theirs.cut && (!known.cut || theirs.cut < known.cut)))
      known = theirs;
    if (mine == holdings_.end()) continue;
    const Held& held = mine->second;
    const list::Position& there = theirs.at.position;
    if (there == held.position && theirs.cut == held.cut) ++same;
    // Beyond a cut that both know nothing counts, so nothing is lacking.
    const uint64_t useful = held.cut && held.cut == theirs.cut ? 0 : held.position.number;
    if (there.number < useful || (held.cut && (!theirs.cut || held.cut < theirs.cut)))
      lacking_lists.insert(mine->first);
    uint64_t cut = 0;
    const auto note_fork = [&](uint64_t number) {
      if (number && (!held.cut || number < held.cut) && (!cut || number < cut)) cut = number;
    };
    note_fork(theirs.cut);
    // A revoked list is announced only up to its limit, which may lie before a known fork.
    if (there.number == held.position.number && there.tag != held.position.tag)
      note_fork(there.number);
    if (there.number > held.position.number || cut)
      want(theirs.at.list, there.number, cut, member, now_ms, delay_ms);
  }
  bool all_same = same == holdings_.size() && same == clock.entries.size();
  std::set<size_t> lacking;  // Parts of the digest.
  if (!clock.digest || clock.digest == kOwnListsOnly) {
    add_unnamed(clock, named, lacking_lists);
    all_same &= !clock.digest;
  } else {
    all_same = carries_ && compare(*clock.digest, member, peer, lacking);
  }
  for (const list::ListId& list : lacking_lists) lacking.insert(part_of(list));
  if (!overtaken) forget_withdrawn(peer, clock, named, lacking, same_before);
  if (is_latest || has_restarted) forget_lost(peer, clock, named, has_restarted, now_ms);
  // A peer that carries only its own lists would request the first node of every other list in
  // their parts.
  const auto tell_lacking = [&] {
    if (clock.digest == kOwnListsOnly)
      tell_lists_.merge(lacking_lists);
    else
      tell_.insert(lacking.begin(), lacking.end());
  };
  // A digest that keeps differing hides that, and a large group sends too few requests to find out.
  for (auto& [list, wanted] : wanted_)
    if (wanted.asked_any && !named.contains(list) &&
        peer_has(message.sender, {list, {held(list) + 1, 0}}))
      ++wanted.unanswered;
  if (std::exchange(peer.reported_as_member, member) != member) peer.reported_parts = 0;
  if (!overtaken && !peer.has_reported() && (member || !holds_nothing))
    peer.reported_parts |= parts_reported_by(clock);
  if (overtaken && !clock.ask) return;
  if (carries_ && peer.has_own_lists_only && origin.from_listener)
    return on_sensor_clock(message.sender, clock.ask || has_restarted, !lacking.empty(), now_ms);
  if (lacking.empty() || took || clock.ask) {
    peer.stuck_ms = 0;
  } else if (peer.stuck_ms == 0) {
    peer.stuck_ms = now_ms;
  } else if (member && now_ms - peer.stuck_ms >= kTellAgainMs && peer.told_ms >= peer.stuck_ms) {
    peer.deaf_until_ms = now_ms + kDeafMs;
  }
  if (clock.ask) {
    tell_lacking();
    // It cannot tell from a digest whether its lists have arrived.
    if (clock.digest == kOwnListsOnly)
      for (const list::ListId& list : named)
        if (holdings_.contains(list)) tell_lists_.insert(list);
    // Of many who answer a few are enough.
    newcomer_ |= holds_nothing && jitter_.between(0, peers_.size()) < kRootsGivenMax;
    // They wait for it; the more could answer, the longer each lets others go first.
    const bool apart = now_ms - answered_ms_ < kClockGapMs;
    if (!apart) answered_ms_ = now_ms;
    clock_within(now_ms, jitter_.between(1, std::min<size_t>(20, 2 * peers_.size()) + spread_ms()),
                 apart);
  } else if (!lacking.empty()) {
    // Once for each state of ours, and now and then: a peer that will not take what we have must
    // not make us talk for ever.
    if (peer.told_version != version_ || now_ms - peer.told_ms >= kTellAgainMs) {
      if (std::exchange(peer.told_version, version_) != version_ && member) quiet_ = 0;
      peer.told_ms = now_ms;
      tell_lacking();
      reply_with_clock(now_ms, 20, 150);
      busy_ms_ = now_ms;
    }
  } else if (!carries_ && member && origin.by_stream && !peer.has_own_lists_only) {
    if (same == holdings_.size()) rest();
  } else if (member && all_same && is_covered(origin)) {
    ++suppressed_;
    newcomer_ = change_scheduled_ = false;
    clock_at_ms_ = now_ms + quiet_ms();
    changed_.clear();  // the digest says it
  }
}

// The first clock after a start is never omitted, because it tells an admin what this member is.
void Replicator::rest() {
  if (clock_sent_ms_ == 0 || ask_ || !wanted_.empty()) return;
  change_scheduled_ = false;
  quiet_ = std::max(quiet_, kQuietRoundsMax);
  clock_at_ms_ = clock_sent_ms_ + kQuietFactorMax * jitter_.between(kQuietMinMs, kQuietMaxMs);
}

uint64_t Replicator::parts_reported_by(const ClockMessage& clock) const {
  static_assert(kDigestParts == 64);
  if (!clock.has_manifest || clock.digest == kOwnListsOnly) return 0;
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

void Replicator::add_unnamed(const ClockMessage& clock, const std::set<list::ListId>& named,
                             std::set<list::ListId>& lacking) const {
  const auto add = [&](const list::ListId& list) {
    if (!named.contains(list)) lacking.insert(list);
  };
  if (clock.digest)
    std::ranges::for_each(control_lists(), add);
  else
    for (const auto& [list, held] : holdings_) add(list);
}

// A peer stops announcing a list that a revocation has voided, and erases the other branch of a
// compacted list.
void Replicator::forget_withdrawn(Peer& peer, const ClockMessage& clock,
                                  const std::set<list::ListId>& named,
                                  const std::set<size_t>& lacking,
                                  const Digest& same_before) const {
  if (!carries_ && clock.digest) return;  // It cannot tell which parts the clock leaves out.
  for (size_t part = 0; part < kDigestParts; ++part) {
    const bool is_unchanged =
        clock.digest && same_before[part] && same_before[part] == (*clock.digest)[part];
    if (is_unchanged || (clock.digest && lacking.contains(part))) continue;
    const auto end = begin_of_part(peer.clock, part + 1);
    for (auto known = begin_of_part(peer.clock, part); known != end;) {
      const auto& [list, entry] = *known;
      const bool is_ahead = !holdings_.contains(list) || entry.at.position.number > held(list);
      known = is_ahead && !named.contains(list) ? peer.clock.erase(known) : std::next(known);
    }
  }
}

// A replica that carries only its own lists cannot compare digests, so it has to ask again.
void Replicator::forget_lost(Peer& peer, const ClockMessage& clock,
                             const std::set<list::ListId>& named, bool has_restarted,
                             uint64_t now_ms) {
  const bool names_all = !clock.digest || clock.digest == kOwnListsOnly;
  if (!names_all && !has_restarted) return;
  const size_t forgotten = std::erase_if(peer.clock, [&](const auto& entry) {
    const list::ListId& list = entry.first;
    return !named.contains(list) && (names_all || !peer.same_parts[part_of(list)]);
  });
  if (names_all)
    peer.same_parts = {};
  else if (forgotten > 0 && !carries_)
    ask(now_ms);
}

std::vector<list::PublicKey> Replicator::deaf(uint64_t now_ms) const {
  std::vector<list::PublicKey> out;
  for (const auto& [key, peer] : peers_)
    if (now_ms < peer.deaf_until_ms) out.push_back(key);
  return out;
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

// Few lists are named all; of many, those that changed, and those in whose part somebody differs.
void Replicator::fill(ClockMessage& clock, uint64_t now_ms, const RootOf& root_of) {
  const auto add = [&clock](const auto& item) { clock.entries.push_back(entry_of(item)); };
  const bool for_newcomer = std::exchange(newcomer_, false);
  changed_.merge(std::exchange(tell_lists_, {}));
  if (holdings_.size() <= kWholeMax || !carries_) {
    if (!carries_) clock.digest = kOwnListsOnly;
    for (const auto& item : holdings_)
      if (clock.entries.size() < kClockEntriesMax) add(item);
    if (for_newcomer) add_roots(clock, root_of);
    tell_.clear();
    changed_.clear();
    assert_sendable(clock, holdings_);
    return;
  }
  clock.digest = digest();
  while (!tell_.empty()) {
    const size_t part = *tell_.begin();
    std::vector<Holdings::value_type> items;
    for (auto it = begin_of_part(holdings_, part);
         it != holdings_.end() && part_of(it->first) == part; ++it)
      if (!is_erased(it->second)) items.push_back(*it);  // A peer learns of it from its `compact`.
    if (!clock.entries.empty() && clock.entries.size() + items.size() > kClockEntriesMax) break;
    for (const auto& item : items) {
      if (clock.entries.size() == kClockEntriesMax) break;
      add(item);
      changed_.erase(item.first);
    }
    tell_.erase(part);
  }
  for (const list::ListId& list : changed_)
    if (const auto it = holdings_.find(list);
        it != holdings_.end() && clock.entries.size() < kClockEntriesMax)
      add(*it);
  changed_.clear();
  if (!tell_.empty()) clock_within(now_ms, kClockGapMs);
  assert_sendable(clock, holdings_);
}

// The limit lets every member be heard now and then, at a total cost of half a clock per round.
bool Replicator::is_covered(ClockOrigin origin) {
  if (origin.by_stream || duties_.relays || (duties_.is_admin && !origin.from_admin)) return false;
  if (confirmations_due_ > 0 && --confirmations_due_ > 0) return false;
  return !ask_ && missing() == 0 && suppressed_ < std::min(2 * peers_.size(), kSuppressedMax);
}

uint64_t Replicator::spread_ms() const {
  if (duties_.is_admin || duties_.relays || peers_.size() <= 4) return 0;
  return std::min(kSpreadPerPeerMs * peers_.size(), kSpreadMsMax);
}

bool Replicator::is_last_write_confirmed() const {
  const auto mine = written_ ? holdings_.find(*written_) : holdings_.end();
  return mine == holdings_.end() || mine->second.cut || is_erased(mine->second) ||
         std::ranges::any_of(peers_, [&](const auto& peer) {
           return peer_has(peer.first, {mine->first, mine->second.position});
         });
}

// What was lost is missed soon after something happened, so the interval grows while nothing does.
// It grows with the number of channels too, because they share one budget.
uint64_t Replicator::quiet_ms() {
  const unsigned round = quiet_++;
  uint64_t factor = std::min(std::clamp<uint64_t>(channels_ / kChannelsFree, 1, kSharedFactorMax),
                             uint64_t{1} << std::min(round, holdings_.empty() ? 3u : 6u));
  if (backs_off() && round > 0) {
    const bool lacks = holdings_.empty() || missing() > 0 || !is_last_write_confirmed();
    const uint64_t grown = uint64_t{1} << 2 * (std::min(round, kQuietRoundsMax) - 1);
    factor = std::max(factor, std::min(grown, lacks ? kMissingFactorMax : kQuietFactorMax));
  }
  return factor * jitter_.between(kQuietMinMs, kQuietMaxMs);
}

// During writes and repairs, most clocks are outdated when they arrive, and so are the replies. A
// large group that sent them promptly would congest its topic.
bool Replicator::is_crowded(uint64_t now_ms) const {
  return peers_.size() > kSmallGroup && now_ms < busy_ms_ + kTellAgainMs;
}

void Replicator::reply_with_clock(uint64_t now_ms, uint64_t low_ms, uint64_t high_ms) {
  if (is_crowded(now_ms))
    clock_in_window(now_ms, 0);
  else
    clock_within(now_ms, jitter_.between(low_ms, high_ms + spread_ms()));
}

// `apart`: from the last one.
void Replicator::clock_within(uint64_t now_ms, uint64_t delay_ms, bool apart) {
  const uint64_t at =
      std::max(now_ms + delay_ms, clock_sent_ms_ && apart ? clock_sent_ms_ + kClockGapMs : 0);
  if (clock_at_ms_ == 0 || at < clock_at_ms_) clock_at_ms_ = at;
}

}  // namespace ptwop::sync
