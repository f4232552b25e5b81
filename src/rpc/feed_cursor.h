// Encodes a client's position in the change feed. The result is short enough for a URL. It holds
// the whole position if that fits, so that any replica can continue it.
#pragma once
#include <optional>

#include "engine/channel/change_feed.h"

namespace ptwop::rpc {

Bytes encode_feed_cursor(const engine::FeedCursor& at, const ipld::Cid& channel);
bool is_feed_cursor(BytesView bytes);
/// For these two, `is_feed_cursor` must be true.
bool is_feed_cursor_of(BytesView bytes, const ipld::Cid& channel);
/// Returns nullopt if the cursor is malformed, or abbreviates lists that `now` cannot identify.
/// With a partial view, only a cursor that has `relative` is decoded.
std::optional<engine::FeedCursor> decode_feed_cursor(BytesView in, const engine::WatchView& now);

}  // namespace ptwop::rpc
