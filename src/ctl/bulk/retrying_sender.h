// Sends a batch until the daemon accepts it or refuses it for good.
#pragma once
#include <optional>
#include <string_view>

#include "ctl/bulk/channel_kind.h"
#include "ctl/process/child.h"

namespace ptwop::ctl {

/// While it exists, a signal is a request to stop, and does not end the process. `channel` must
/// outlive it.
class RetryingSender {
 public:
  explicit RetryingSender(BulkChannel& channel) : channel_(channel) {}

  /// Sends `ops`, a JSON array, with a new idempotency key. Retries after a lost connection or a
  /// retryable error, and reports the outage. After a signal, gives up when --timeout has passed or
  /// a second signal arrives, and returns the last failure.
  Result<Answer> send(std::string_view ops);
  /// Replaces the channel's connection with a new one to the same socket.
  Result<void> reconnect();

  /// Waits for input on `fd` (-1: none), a signal or the deadline. Returns whether there is input.
  bool wait(int fd, Time deadline);
  /// Whether `send` or `wait` has received a signal.
  bool stopping() const { return give_up_at_.has_value(); }

 private:
  BulkChannel& channel_;
  QueuedSignals signals_;
  std::optional<Time> give_up_at_;
};

}  // namespace ptwop::ctl
