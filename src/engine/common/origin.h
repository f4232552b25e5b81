// Where the store comes from when the engine starts.
#pragma once
#include <cstdint>

namespace ptwop::engine {

/// Unless it is `unchanged`, other replicas may have later writes of this daemon, and the daemon
/// may have forgotten votes.
enum class Origin : uint8_t {
  unchanged,  ///< As the last run left it, as far as the daemon can tell.
  backup,
  copy,  ///< The data folder was copied, or moved to another file system.
};

}  // namespace ptwop::engine
