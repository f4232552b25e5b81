#include "kubo/presence.h"

#include <algorithm>
#include <vector>

#include "kubo/wire.h"

namespace ptwop::kubo {
namespace {

constexpr size_t kPeersMax = 4096, kPairsMax = 16'384;
constexpr uint64_t kForgottenMs = 24ull * 3600 * 1000;  ///< A peer offline this long is dropped.
constexpr uint64_t kSwarmMs = 10'000;
constexpr uint64_t kSoonMs = 100;
/// Interval between polls triggered by publishing: normally, and while no peer is known.
constexpr uint64_t kActivePollMs = 3'000, kNoPeersPollMs = 10'000;
/// While a peer is disconnected, poll at 1/60 of the time since it left, within these bounds.
constexpr uint64_t kAwayMsMin = 1'000, kAwayMsMax = 10'000, kAwayShare = 60;

}  // namespace

void Presence::set_ready(bool ready, const std::string& own_id) {
  own_id_ = own_id;
  if (ready == std::exchange(ready_, ready)) return;
  clock_.cancel();
  next_poll_ms_ = 0;
  if (!ready) {
    // When our Kubo stops, all of its connections are lost.
    for (auto& [id, peer] : peers_)
      if (peer.direct && peer.away_ms == 0) peer.away_ms = steady_ms();
  } else if (!peers_.empty()) {
    poll_within(kSoonMs);
  }
}

void Presence::heard(const ipld::Cid& channel, std::string_view id) {
  if (id == own_id_) return;
  auto found = peers_.find(id);
  if (found == peers_.end()) {
    if (peers_.size() >= kPeersMax) return;
    found = peers_.emplace(id, Peer{}).first;
    poll_within(kSoonMs);
  }
  if (pairs_ < kPairsMax) pairs_ += found->second.channels.insert(channel).second;
}

void Presence::published() {
  const uint64_t apart_ms = peers_.empty() ? kNoPeersPollMs : kActivePollMs;
  poll_within(last_poll_ms_ + apart_ms > steady_ms() ? apart_ms : kSoonMs);
}

void Presence::broke(const std::string& id) {
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  if (found->second.direct && found->second.away_ms == 0) found->second.away_ms = steady_ms();
  poll_within(kSoonMs);
}

void Presence::poll_within(uint64_t ms) {
  const uint64_t at = steady_ms() + ms;
  if (!ready_ || (next_poll_ms_ != 0 && next_poll_ms_ <= at)) return;
  next_poll_ms_ = at;
  clock_.after(ms, [this] { poll(); });
}

void Presence::poll() {
  next_poll_ms_ = 0;
  if (polling_) return poll_within(kSoonMs);
  polling_ = true;
  Call call{.path = "swarm/peers", .timeout_ms = kSwarmMs, .body_bytes_max = 4 << 20};
  call.optional = true;
  api_.start(std::move(call), [this](const Result<Bytes>& body) {
    polling_ = false;
    last_poll_ms_ = steady_ms();
    const auto swarm = body ? parse_swarm_peers(*body) : body.error();
    if (!swarm || !ready_) return;
    std::set<std::string> there;
    for (const SwarmPeer& peer : *swarm) there.insert(peer.peer);
    on_poll_(there.empty());
    compare(there);
  });
}

void Presence::compare(const std::set<std::string>& there) {
  const uint64_t now = steady_ms();
  std::erase_if(peers_, [&](const auto& item) {
    const bool gone = item.second.away_ms != 0 && now - item.second.away_ms > kForgottenMs;
    if (gone) pairs_ -= item.second.channels.size();
    return gone;
  });
  uint64_t pause_ms = UINT64_MAX;
  std::vector<std::string> back;
  for (auto& [id, peer] : peers_) {
    if (there.contains(id)) {
      peer.direct = true;
      if (std::exchange(peer.away_ms, 0) != 0) back.push_back(id);
    } else if (peer.direct) {
      if (peer.away_ms == 0) peer.away_ms = now;
      pause_ms =
          std::min(pause_ms, std::clamp((now - peer.away_ms) / kAwayShare, kAwayMsMin, kAwayMsMax));
    }
  }
  if (pause_ms != UINT64_MAX) poll_within(pause_ms);
  for (const std::string& id : back)
    if (const auto peer = peers_.find(id); peer != peers_.end())
      on_back_(id, peer->second.channels);
}

}  // namespace ptwop::kubo
