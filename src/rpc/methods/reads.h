// Reads a channel's state, now or at a past time (`as_of`), and writes the results as JSON.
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

/// A JSON writer that also knows the members of stored entries.
class EntryWriter : public json::Writer {
 public:
  explicit EntryWriter(std::string& out) : Writer(out), text_(out) {}
  /// Writes the member `name`, whose value is given as DAG-CBOR.
  Result<void> cbor(std::string_view name, BytesView value);
  /// Writes the member `writer`, a did:key. It must not be the first of its object.
  json::Writer& writer(const list::PublicKey& id);
  /// Writes the member `expires_ms`, or nothing for 0 (never).
  void expiry(uint64_t expires_ms) {
    if (expires_ms) members("expires_ms", std::min(expires_ms, kExactInJson));
  }
  size_t size() const { return text_.size(); }

 private:
  std::string& text_;
};

/// Returns the JSON object whose members `render` writes.
Result<std::string> render_object(const std::function<Result<void>(EntryWriter& w)>& render);

/// Writes the members of a page. `write(w, entry) -> Result<void>` writes those of one entry.
/// `last` is as for end_page().
template <class Entries, class WriteEntry>
Result<void> write_page(EntryWriter& w, const Page& page, const Entries& entries,
                        const std::optional<std::string>& last, WriteEntry write) {
  w.key("entries").array();
  for (const auto& entry : entries) {
    w.object();
    PTWOP_CHECK(write(w, entry));
    w.end_object();
  }
  end_page(w, page, last);
  return {};
}

/// Writes the members of a read's result. It runs on another thread, so it must hold nothing of
/// the request.
using RenderView = std::function<Result<void>(const ReadView& view, EntryWriter& w)>;

/// Returns the output of `render` for the channel's latest state, as clients see it at `wall_ms`.
Result<std::string> render_latest(const Backend& backend, const engine::ChannelView& channel,
                                  uint64_t wall_ms, const RenderView& render,
                                  engine::ReadMode mode = engine::ReadMode::any);

/// Responds from the reader's thread with the output of `render` for the latest state.
Result<void> read_scan(Request& request, const engine::ChannelRef& channel, RenderView render);

/// The same for a snapshot of the channel and its nodes, at time `as_of` if that is set.
Result<void> read_with_history(Request& request, const engine::ChannelRef& channel,
                               std::optional<uint64_t> as_of, RenderView render);

/// A point read: at once when the data is in memory, else on the reader's thread. A visitor's read
/// always goes to the visitors' thread, because rendering a large value would delay other clients.
/// `render` is a RenderView that takes `key` first.
template <class Render>
Result<void> read_point(Request& request, const engine::ChannelRef& channel, std::string_view key,
                        const Render& render) {
  if (!request.visit()) {
    const uint64_t wall_ms = request.backend.clock->wall_ms();
    const engine::LatestState memory(*request.backend.store, *channel, wall_ms,
                                     engine::ReadMode::memory);
    EntryWriter w(request.result());
    w.object();
    Result<void> outcome = render(key, ReadView{memory, wall_ms}, w);
    w.end_object();
    if (outcome.ok() || outcome.error().code != Code::overloaded) return outcome;
    request.take_back();
  }
  return read_scan(request, channel, std::bind_front(render, std::string(key)));
}

}  // namespace ptwop::rpc
