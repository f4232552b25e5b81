// What the methods of all data types share: finding the channel, reading its state, writing to
// it.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/common/directory.h"
#include "engine/engine.h"
#include "list/position.h"
#include "rpc/cursor.h"
#include "rpc/method_params.h"
#include "types/type.h"

namespace ptwop::rpc {

/// The largest integer that every JSON reader keeps exactly.
inline constexpr uint64_t kExactInJson = (uint64_t{1} << 53) - 1;

/// invalid_params unless it is a local name (1 to 64 bytes of UTF-8, no control characters, no
/// leading `/`).
Result<void> check_name(std::string_view name);
/// invalid_params unless it is `/ptwop/<cid>`.
Result<void> check_address(std::string_view address);
/// invalid_params unless it is one of both.
inline Result<void> check_channel(std::string_view channel) {
  return channel.starts_with('/') ? check_address(channel) : check_name(channel);
}
/// invalid_params for an empty key. Too long is another error, and later in the order: see
/// `key_size`.
Result<void> check_key(std::string_view key, std::string_view name = "key");
Result<void> check_key_size(std::string_view key);  ///< too_large
Result<void> check_value_size(BytesView cbor);      ///< too_large
/// invalid_params unless it is an absolute path.
Result<void> check_path(std::string_view path);
/// invalid_params unless the parameter `name` is from `least` to `most`.
Result<void> check_range(std::string_view name, int64_t value, int64_t least, int64_t most);
/// Tokens: a string or a list of them. invalid_params for what is none.
Result<std::vector<list::At>> tokens_from(const json::Value& value);
Error no_channel(std::string_view channel);
Error no_key(std::string_view key);
Error no_pointer();
/// `version` is the one that the key has, or 0.
Error other_version(std::string_view key, uint64_t version);
Result<void> check_request_id(std::optional<std::string_view> id);

/// Appends name, address and type.
void render_opened(json::Writer& w, const engine::ChannelView& channel);
/// Appends `sync`, the facts behind it, and `only_here`.
void render_sync(json::Writer& w, const engine::ChannelInfo& info);

/// A callback that responds with a position token.
engine::Done<std::string> done_at(const Later& later);

/// A request on a channel, as it continues on other threads.
struct ChannelCall {
  Backend& backend;
  std::string channel;
  Later later;

  /// Runs `use(engine, call)` on the engine's thread.
  template <class Use>
  void submit(Use use) const {
    backend.submit(
        [call = *this, use = std::move(use)](engine::Engine& engine) { use(engine, call); });
  }
};

/// Checks the form of the request's channel, and runs `use(engine, call)` on the engine's thread.
template <class Use>
Result<void> with_channel(Request& request, Use use) {
  PTWOP_CHECK(check_channel(request.channel()));
  const ChannelCall call{request.backend, std::string(request.channel()), request.later()};
  call.submit(std::move(use));
  return {};
}

/// Precedes a change of membership, on the engine's thread. Runs `use` there once the channel has a
/// quorum, or at once if it is a CRDT. Otherwise calls `refuse`.
void after_majority(Backend& backend, engine::Engine& engine, const std::string& channel,
                    const std::function<void(engine::Engine&)>& use,
                    const std::function<void(const Error&)>& refuse);

/// True if `identity`, a did:key, has the role relay in the channel, and no other.
bool is_relay(const engine::ChannelView& channel, std::string_view identity);
/// The request's channel, which need not be readable. Errors: invalid_params, no_channel.
Result<engine::ChannelRef> joined_channel(const Request& request);
/// Like channel_to_read, but does not wait for the first sync.
Result<engine::ChannelRef> readable_channel(const Request& request, const types::Type& type);
Result<engine::ChannelRef> readable_channel(const Request& request);
/// Like channel_to_read, for one key: the request waits for the first sync only if it finds
/// nothing.
Result<engine::ChannelRef> channel_to_look_up(Request& request, const types::Type& type);
/// Makes a write wait for the first sync, because its effect depends on the channel's data. A
/// member that cannot read never gets that data, and does not wait.
Result<void> await_data_for_write(const Request& request, const types::Type& type);
/// The channel for a read of that type. Errors in the contract's order: -32602, 101, 301, 103, 401,
/// and first_sync_pending() for a method that waits.
Result<engine::ChannelRef> channel_to_read(const Request& request, const types::Type& type);
/// The same for a channel of any type that this version knows.
Result<engine::ChannelRef> channel_to_read(const Request& request);

/// What a list method was asked for: a page of a channel, from a place on.
struct Page {
  engine::ChannelRef channel;
  std::string_view method;  ///< Of the method table.
  std::string prefix;
  bool reverse = false;
  std::optional<std::string> after;
  size_t limit = 0;
};
/// The parameters that list methods share. Converts from any method's that has `after` and `limit`.
struct PageParams {
  template <class Params>
  PageParams(const Params& params) : after(params.after), limit(params.limit) {
    if constexpr (requires { params.prefix; }) prefix = params.prefix;
    if constexpr (requires { params.reverse; }) reverse = params.reverse;
  }
  /// For the history of one key, which takes the place of the prefix.
  template <class Params>
  PageParams(const Params& params, std::string_view key)
      : prefix(key), after(params.after), limit(params.limit) {}
  std::optional<std::string_view> prefix, after;
  int64_t limit;
  bool reverse = false;
};
/// As channel_to_read, with the page's own -32602 before the rest.
Result<Page> page_to_read(const Request& request, const types::Type& type,
                          const PageParams& params);

/// Ends the array `entries`, and writes `next`. `last` is the place of the last entry, if another
/// follows.
void end_page(json::Writer& w, const Page& page, const std::optional<std::string>& last);

/// One write. `size`: too_large for the first of its parts that is, or ok. Clients are told that
/// only if the channel is there and they may write in it, which the engine's thread checks first.
struct Write {
  std::string channel;
  const types::CrdtType* type;
  std::vector<Bytes> ops;
  std::string request;
  Result<void> size;
  /// Of these keys the version that has to be there; 0: nothing may be.
  struct Expected {
    std::string key;
    uint64_t version;
  };
  std::vector<Expected> expected = {};
  /// The last check, on the state that this write meets; without it, the type's own.
  engine::Admit admit;
  /// The first place is held as long as this connection is there; null: none is.
  engine::ClosedFlag owner = nullptr;
  /// If set, the response has this time instead of the type's result. It is stored with the
  /// idempotency key, so a retry gets the time of the first request.
  std::optional<int64_t> time_ms = {};
  uint64_t fingerprint = 0;  ///< Set with `request`.
};
/// Returns a write to the request's channel, without operations. Fails for an invalid `request_id`.
Result<Write> new_write(const Request& request, const types::CrdtType& type,
                        std::optional<std::string_view> request_id);
/// Answers the token, and what else a type says of its writes (types::OpResult).
Result<void> submit_write(Request& request, Write write);

}  // namespace ptwop::rpc
