// Divides the process's file descriptor limit into fixed budgets, so that a subsystem that exhausts
// its own budget cannot starve the others.
#pragma once
#include <algorithm>
#include <cstddef>

#include "base/limits.h"
#include "http/server.h"
#include "rpc/server.h"

namespace ptwop::app {

struct OpenFiles {
  size_t all = 0;

  size_t clients() const { return part(all / 2, 32, 8, rpc::kConnectionsMax); }
  /// Maximum number of HTTP connections, in addition to clients().
  size_t http() const { return part(all / 8, 0, 8, http::kConnectionsMax); }
  size_t database() const { return part(all / 8, 0, 20, 256); }
  /// Maximum number of pubsub subscriptions, each of which keeps a connection to Kubo open. The
  /// descriptors outside all budgets are left for other Kubo connections and the daemon itself.
  size_t topics(size_t wanted) const { return part(all / 4, 0, limits::kTopicsMin, wanted); }

 private:
  static size_t part(size_t share, size_t less, size_t min, size_t max) {
    return std::min(std::max(share - std::min(share, less), min), max);
  }
};

/// Raises the soft RLIMIT_NOFILE to the hard limit, and returns the limit now in effect.
OpenFiles raise_open_files();

}  // namespace ptwop::app
