// Divides the process's file descriptor limit into fixed budgets, so that a subsystem that exhausts
// its own budget cannot starve the others.
#pragma once
#include <sys/resource.h>

#include <algorithm>
#include <cstddef>

#include "base/limits.h"
#include "base/log.h"
#include "http/server.h"
#include "rpc/server.h"

namespace ptwop::app {

struct OpenFiles {
  size_t all = 0;

  size_t clients() const { return part(all / 2, 32, 8, rpc::kConnectionsMax); }
  /// Maximum number of HTTP connections, in addition to clients().
  size_t http() const { return part(all / 8, 0, 8, http::kConnectionsMax); }
  size_t database() const { return part(all / 8, 0, 20, 256); }
  /// Maximum number of cursors whose rows are stored, for each kind of client.
  size_t cursors() const { return part(all / 8, 96, 32, 4096); }
  /// Maximum number of p2p streams to other daemons.
  size_t streams() const { return part(all / 8, 0, 256, 2048); }
  /// Maximum number of pubsub subscriptions, each of which keeps a connection to Kubo open. The
  /// descriptors outside all budgets are left for other Kubo connections and the daemon itself.
  size_t topics(size_t wanted) const { return part(all / 4, 0, limits::kTopicsMin, wanted); }

 private:
  static size_t part(size_t share, size_t less, size_t min, size_t max) {
    return std::min(std::max(share - std::min(share, less), min), max);
  }
};

/// Raises the soft RLIMIT_NOFILE to the hard limit, and returns the limit now in effect.
inline OpenFiles raise_open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return {1024};
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = before;
  const OpenFiles files{static_cast<size_t>(limit.rlim_cur)};
  if (files.clients() < rpc::kConnectionsMax)
    log::warn("app", "the open file limit is low (ulimit -n, LimitNOFILE); accepting fewer clients",
              {{"files", files.all}, {"clients", files.clients()}});
  return files;
}

}  // namespace ptwop::app
