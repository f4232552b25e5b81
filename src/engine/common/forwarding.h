// Requests forwarded to a member's daemon that holds a partition (consensus/forwarder.h). The
// engine treats requests and responses as opaque bytes.
#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "engine/common/directory.h"
#include "list/position.h"

namespace ptwop::engine {

struct ForwardRequest {
  std::string partition;
  Bytes bytes;
  uint64_t timeout_ms = 0;
  bool writes = false;
  /// Allows a retry on another daemon, even if the first may have executed the request.
  bool again = true;
  std::optional<list::PublicKey> only;  ///< If set, send the request to this daemon only.
  /// If set, polled on the engine thread. Once it returns true, the daemon that has the request is
  /// told to stop. The request fails with timed_out, or with outcome_unknown if it writes.
  std::function<bool()> abandoned = {};
  /// Send it to the partition's leader, if that is another daemon with an open stream.
  bool to_leader = false;
};

struct ForwardResponse {
  list::PublicKey from;
  Bytes bytes;
};

/// A forwarded request received from a member with read access.
struct IncomingRequest {
  ChannelRef channel;
  list::PublicKey from;
  uint64_t number = 0;  ///< The request number chosen by the sender.
  std::string partition;
  Bytes question;
  uint64_t timeout_ms = 0;
  bool may_write = false;
  /// Becomes true when the sender no longer waits for the response.
  std::shared_ptr<const std::atomic<bool>> left;
};

}  // namespace ptwop::engine
