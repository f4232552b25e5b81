// `next` and `after`: an opaque place in a list, valid with the parameters it was made for.
#pragma once
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "ipld/cid.h"

namespace ptwop::rpc {

/// Tells an opaque place of one channel from another's.
inline constexpr size_t kMarkBytes = 4;
inline Bytes mark_of(const ipld::Cid& channel) {
  return ipld::sha256(channel.bytes()).substr(0, kMarkBytes);
}

/// What a page was asked with, besides its channel.
struct PageOf {
  std::string_view method;
  std::string_view prefix;
  bool reverse = false;

  Bytes mark() const {
    const Bytes all = Bytes(method) + (reverse ? '-' : '+') + Bytes(prefix);
    return ipld::sha256(all).substr(0, kMarkBytes);
  }
};

/// Returns the base64url of the page's mark, the channel's mark and the place.
inline std::string cursor_from(const PageOf& page, const ipld::Cid& channel, BytesView place) {
  return base64url(page.mark() + mark_of(channel) + Bytes(place));
}
/// invalid_params when it was not made for this page, or (where the channel is known) for another
/// channel.
inline Result<Bytes> place_from(const PageOf& page, const ipld::Cid* channel,
                                std::string_view cursor) {
  const auto raw = from_base64url(cursor);
  const bool valid = raw && raw->size() > 2 * kMarkBytes && raw->starts_with(page.mark()) &&
                     (!channel || raw->substr(kMarkBytes, kMarkBytes) == mark_of(*channel));
  if (!valid)
    return fail(Code::invalid_params,
                "\"after\" must be the \"next\" of an earlier page with the same channel, prefix "
                "and reverse.");
  return raw->substr(2 * kMarkBytes);
}

}  // namespace ptwop::rpc
