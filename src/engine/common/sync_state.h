// Decides whether a replica is behind. `channel.info`, `system.health` and everything that shows
// their results take the answer from here.
#pragma once
#include <array>
#include <string_view>

#include "engine/common/channel_results.h"

namespace ptwop::engine {

enum class SyncState : uint8_t {
  unknown,    ///< Nothing is known to be outstanding, but no other replica has confirmed that.
  behind,     ///< Some writes are known to exist, and cannot be read here yet.
  caught_up,  ///< This replica has all that the reachable members have reported.
  local,      ///< No other daemon can have written to the channel.
};

inline std::string_view name_of(SyncState state) {
  constexpr std::array<std::string_view, 4> kNames = {"unknown", "behind", "caught_up", "local"};
  return kNames[static_cast<size_t>(state)];
}

inline SyncState sync_state(const ChannelInfo& info) {
  if (info.missing > 0 || info.unapplied > 0 || info.queued > 0 || info.job_open || info.deriving)
    return SyncState::behind;
  if (info.channel->first_sync || !info.damaged.empty()) return SyncState::unknown;
  if (info.alone) return SyncState::local;
  return info.checked ? SyncState::caught_up : SyncState::unknown;
}

}  // namespace ptwop::engine
