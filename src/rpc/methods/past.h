// Reads that need a channel's history of writes: point-in-time (`as_of`) reads and history
// listings.
#pragma once
#include <functional>
#include <optional>

#include "rpc/methods/channels.h"
#include "types/past.h"

namespace ptwop::rpc {

/// Returns the time `given`, or nullopt if it is absent. Error: invalid_params, if it
/// is in the future or too small to be Unix milliseconds.
Result<std::optional<uint64_t>> moment(const Request& request, std::optional<int64_t> given);

/// The same for the bound of a time range, which may be in the future.
Result<std::optional<uint64_t>> time_bound(const Request& request, std::optional<int64_t> given);

/// Fails with `forgotten` if `time_ms` is earlier than the channel's retained history.
Result<void> check_retained(const engine::ChannelView& channel, uint64_t time_ms);

/// A channel's state for one read: either current or at a past time.
struct ReadView {
  const types::StateReader& state;
  /// The time of the read, used to decide what has expired. Equals `as_of` for a past state.
  uint64_t now_ms;
  /// The channel's nodes. Null unless the view comes from `read_with_history`.
  const types::NodeSource* source = nullptr;
  /// Points to `state` in a point-in-time read; otherwise null.
  const types::PastState* past = nullptr;
  /// If a point-in-time scan ran out of time, returns the last key that it examined.
  std::optional<std::string> stopped() const { return past ? past->stopped() : std::nullopt; }
};

/// Appends the result, one JSON object, to `out`. Runs on the reader thread.
using RenderView = std::function<Result<void>(const ReadView& view, std::string& out)>;
/// Responds to `request` asynchronously with the output of `render`. It sees a snapshot of the
/// channel and its nodes, at time `as_of` if that is set.
void read_with_history(Request& request, const engine::ChannelRef& channel,
                       std::optional<uint64_t> as_of, RenderView render);

}  // namespace ptwop::rpc
