// The part of Replicator that tracks peers: it admits their messages, and knows what they hold.
#include <algorithm>

#include "base/mutant.h"
#include "sync/replicator.h"

namespace ptwop::sync {
namespace {

constexpr size_t kPeersMax = 4096, kStrangersMax = 256;
constexpr uint64_t kSilentMs = 30'000;
/// A message that arrives this long after its sender has left shows that it has joined again.
constexpr uint64_t kLateMessageMs = 60'000;

}  // namespace

bool Window::admit(uint64_t count) {
  if (count > count_max) {
    const uint64_t ahead = count - count_max;
    count_seen = ahead < 64 ? count_seen << ahead | 1 : 1;
    count_max = count;
    return true;
  }
  const uint64_t behind = count_max - count;
  if (behind >= 64 || count_seen >> behind & 1) return false;
  count_seen |= uint64_t{1} << behind;
  return true;
}

bool Replicator::admit(const Message& message, bool member, uint64_t now_ms, uint64_t wall_ms,
                       bool live) {
  if (!peers_.contains(message.sender)) {
    if (!room_for_peer(member)) return false;
    has_new_peer_ = true;
  }
  Peer& peer = peers_[message.sender];
  Window* window = nullptr;
  for (Window& w : peer.windows)
    if (w.boot == message.boot) window = &w;
  if (!window) {
    window = peer.windows[0].boot < peer.windows[1].boot ? &peer.windows[0] : &peer.windows[1];
    // An earlier boot is a replay. But who was restored from an old copy, and had its clock set
    // back, starts below its own past: once that is silent, it is heard. (A replay admitted so does
    // nothing: clocks only add.)
    if (message.boot < window->boot && !live &&
        (now_ms - peer.last_seen_ms < kSilentMs || PTWOP_MUTANT(earlier_boot_never))) {
      // By then its own clocks may be rare, but it replies to one that differs.
      if (member) clock_within(now_ms, kSilentMs);
      return false;
    }
    *window = live ? Window{message.boot, 0, 0} : Window{message.boot, message.count, 1};
    reply_with_clock(now_ms, 10, 80);  // The peer may have just started.
  } else if (!live && !window->admit(message.count)) {
    return false;
  }
  if (peer.left_ms && (message.boot > peer.boot || now_ms > *peer.left_ms + kLateMessageMs))
    on_present(message.sender, now_ms);
  peer.last_count = std::max(message.count, message.boot == peer.boot ? peer.last_count : 0);
  peer.member = member;
  if (std::exchange(peer.boot, message.boot) != message.boot) peer.boot_heard_ms = now_ms;
  peer.last_seen_ms = now_ms;
  peer.last_seen_wall_ms = wall_ms;
  return true;
}

void Replicator::on_left(const list::PublicKey& key, uint64_t now_ms) {
  const auto peer = peers_.find(key);
  if (peer == peers_.end()) return;
  peer->second.left_ms = now_ms;
  peer->second.forget_holdings();
}

void Replicator::on_present(const list::PublicKey& key, uint64_t now_ms) {
  const auto peer = peers_.find(key);
  if (peer == peers_.end()) return;
  peer->second.pace = {};  // An open request was lost with the last stream.
  // The carrier may have left and joined since its last stream, which its next clock then shows.
  if (!carries_) peer->second.is_partial = false;
  if (!std::exchange(peer->second.left_ms, std::nullopt)) return;
  has_new_peer_ = true;
  peer->second.forget_holdings();
  ask(now_ms);
}

// Strangers may not push members out.
bool Replicator::room_for_peer(bool member) {
  const auto strangers = static_cast<size_t>(
      std::ranges::count_if(peers_, [](const auto& peer) { return !peer.second.member; }));
  if (peers_.size() < kPeersMax && (member || strangers < kStrangersMax)) return true;
  const auto oldest = std::ranges::min_element(peers_, {}, [](const auto& item) {
    return std::pair(item.second.member, item.second.last_seen_ms);
  });
  if (oldest->second.member && !member) return false;
  forget_peer(oldest->first);
  return true;
}

void Replicator::forget_peer(list::PublicKey key) {
  sensors_due_.erase(key);
  peers_.erase(key);
}

bool Replicator::peer_has(const list::PublicKey& peer, const list::At& at) const {
  const auto p = peers_.find(peer);
  if (p == peers_.end() || p->second.left_ms) return false;
  const auto entry = p->second.clock.find(at.list);
  if (entry == p->second.clock.end()) return false;
  const list::Position& there = entry->second.at.position;
  const uint64_t cut = entry->second.cut;
  if (cut && at.position.number >= cut) return false;
  return there.number > at.position.number ||
         (there.number == at.position.number && (!at.position.tag || there.tag == at.position.tag));
}

}  // namespace ptwop::sync
