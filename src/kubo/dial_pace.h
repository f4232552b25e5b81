// How long the daemon waits before it dials a peer again. Swarm dials Kubo nodes, and reports one
// that returns. Peers opens streams, and leaves the search for an absent Kubo to Swarm.
#pragma once
#include <algorithm>
#include <cstdint>

namespace ptwop::kubo {

inline constexpr uint64_t kPaceMsMin = 500, kPaceMsMax = 60'000;
inline constexpr uint64_t kRedialUrgentMsMax = 150'000;

/// For Swarm: a quarter of the time that the Kubo has been away, within bounds. Each dial makes our
/// Kubo keep all of the peer's addresses for two more minutes. Only a longer pause lets it forget
/// those that we leave out.
constexpr uint64_t redial_pause_ms(uint64_t away_ms, bool is_urgent) {
  return std::clamp<uint64_t>(away_ms / 4, 1'000, is_urgent ? kRedialUrgentMsMax : 900'000);
}

/// For Peers, whose pause doubles up to this. However many peers are `absent`, they cost at most
/// two attempts a minute in all.
constexpr uint64_t stream_pause_ms_max(uint64_t absent, bool left_to_swarm) {
  return std::max<uint64_t>(kPaceMsMax * (1 + absent / 2), left_to_swarm ? 14'400'000 : 0);
}

}  // namespace ptwop::kubo
