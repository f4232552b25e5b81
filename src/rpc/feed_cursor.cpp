#include "rpc/feed_cursor.h"

#include <algorithm>
#include <bit>
#include <set>
#include <utility>

#include "rpc/cursor.h"

namespace ptwop::rpc {
namespace {

using engine::FeedCursor;
using engine::number_in;

constexpr std::string_view kMagic = "\x9c\x01";
/// Up to the first size, lists are named in full. The second fits a request line of 8 KiB, which is
/// the default limit of common proxies.
constexpr size_t kNamedBytesMax = 3072, kAtBytesMax = 5'850;

uint64_t prefix_of(const list::ListId& id) { return read_be64(id.view()) >> 40; }

Bytes ids_of(const list::ClockMap& clock) {
  Bytes ids;
  for (const auto& [id, position] : clock) ids += id.view();
  return ipld::sha256(ids).substr(0, 8);
}

/// How a cursor identifies the channel's lists. From the largest encoding to the smallest:
/// - `named`: each list's ID and position.
/// - `abbreviated`: the first 24 bits of each ID, as a difference, and one digest of all IDs.
/// - `relative`: the difference from a generation of this replica's journal, so it is not valid on
///   others. Its flags include that of `digest`.
/// - `in_order`: only the positions and that digest, so a new list invalidates it.
/// - `digest`: a digest of IDs and positions, so any write invalidates it.
enum class Lists : uint8_t { named, in_order, digest, abbreviated, relative = digest + 4 };

/// The bits of a cursor's first byte. Its lowest two are the form.
enum CursorFlag : uint8_t {
  kFormMask = 3,
  kHasListed = 4,
  kHasRows = 8,
  kIsBackwards = 16,
  kHasAhead = 32,
  kHasExpired = 64,
  kHasCompacted = 128,
};

int flags_of(const FeedCursor& at, Lists form) {
  int flags = static_cast<int>(form) & kFormMask;
  if (at.listed) flags |= kHasListed;
  if (at.rows) flags |= kHasRows;
  if (at.back) flags |= kIsBackwards;
  if (!at.ahead.empty()) flags |= kHasAhead;
  if (!at.expired.empty()) flags |= kHasExpired;
  if (at.gone_digest || at.traceless_ms) flags |= kHasCompacted;
  return flags;
}

// Each `take_` function removes what it reads from `in`, and returns false if that is malformed.

bool take_be64(BytesView& in, uint64_t& out) {
  if (in.size() < 8) return false;
  out = read_be64(in);
  in.remove_prefix(8);
  return true;
}

bool take_list_id(BytesView& in, list::ListId& out) {
  if (in.size() < list::ListId::kSize) return false;
  out = list::ListId::from(in.substr(0, list::ListId::kSize));
  in.remove_prefix(list::ListId::kSize);
  return true;
}

bool take_row_key(BytesView& in, Bytes& out) {
  const auto size = read_varint(in);
  if (!size || *size > in.size()) return false;
  out = in.substr(0, *size);
  in.remove_prefix(*size);
  return true;
}

/// Reads the fields between the flags and the lists.
bool take_fields(BytesView& in, int flags, FeedCursor& at) {
  if (!take_be64(in, at.wall_ms) || !take_be64(in, at.latest_ms)) return false;
  if (flags & kHasCompacted) {
    if (!take_be64(in, at.gone_digest) || !take_be64(in, at.traceless_ms)) return false;
  }
  if ((flags & kHasListed) && !take_row_key(in, at.listed.emplace())) return false;
  if ((flags & kHasExpired) && !take_row_key(in, at.expired)) return false;
  if (!(flags & kHasRows)) return true;
  if (!take_list_id(in, at.partly)) return false;
  const auto rows = read_varint(in);
  at.rows = rows.value_or(0);
  at.back = flags & kIsBackwards;
  return rows.has_value();
}

/// Follows the form `relative`, which must not end like `encode_origin`.
constexpr char kRelativeEnd = 1;

void append_relative(Bytes& out, const engine::RelativeClock& clock) {
  append_varint(out, clock.generation);
  append_be64(out, clock.tag_sum);
  append_varint(out, clock.differences.size());
  for (const auto& [id, position] : clock.differences)
    append_varint(out += id.view(), position.number);
}

bool take_relative_clock(BytesView& in, engine::RelativeClock& clock) {
  const auto generation = read_varint(in);
  if (!generation || in.size() < 8) return false;
  clock = {*generation, read_be64(in)};
  in.remove_prefix(8);
  const auto count = read_varint(in);
  for (uint64_t left = count.value_or(0); left > 0; --left) {
    list::ListId id;
    if (!take_list_id(in, id)) return false;
    const auto number = read_varint(in);
    if (!number) return false;
    clock.differences[id].number = *number;
  }
  return count.has_value();
}

/// Reads the rest of a cursor in the form `relative`.
bool take_relative(BytesView in, bool has_ahead, FeedCursor& at) {
  engine::RelativePositions& out = at.relative.emplace();
  if (!take_relative_clock(in, out.clock) ||
      (has_ahead && !take_relative_clock(in, out.ahead.emplace())) || in.size() != 8 + 1 ||
      in.back() != kRelativeEnd)
    return false;
  out.tag_sum = read_be64(in);
  return true;
}

Bytes digest_of(const list::ClockMap& clock) {
  Bytes all;
  for (const auto& [id, position] : clock) append_be64(all += id.view(), position.number);
  return ipld::sha256(all).substr(0, 8);
}

Bytes encode(const FeedCursor& at, const ipld::Cid& channel, Lists form) {
  const int flags = flags_of(at, form);
  Bytes out = Bytes(kMagic) + mark_of(channel);
  out += static_cast<char>(flags);
  append_be64(out, at.wall_ms);
  append_be64(out, at.latest_ms);
  if (flags & kHasCompacted) {
    append_be64(out, at.gone_digest);
    append_be64(out, at.traceless_ms);
  }
  const auto add_row = [&out](const Bytes& row) {
    append_varint(out, row.size());
    out += row;
  };
  if (at.listed) add_row(*at.listed);
  if (!at.expired.empty()) add_row(at.expired);
  if (at.rows) {
    out += at.partly.view();
    append_varint(out, at.rows);
  }
  if (form == Lists::digest) return out + digest_of(at.clock);
  if (form == Lists::relative) {
    append_relative(out, at.relative->clock);
    if (at.relative->ahead) append_relative(out, *at.relative->ahead);
    append_be64(out, at.relative->tag_sum);
    return out + kRelativeEnd;
  }
  list::ClockMap clock = at.ahead;
  clock.insert(at.clock.begin(), at.clock.end());
  if (form != Lists::named) out += ids_of(clock);
  uint64_t prefix = 0;
  for (const auto& [id, position] : clock) {
    const uint64_t reported = number_in(at.clock, id), ahead = number_in(at.ahead, id);
    if (form == Lists::named) out += id.view();
    if (form == Lists::abbreviated) append_varint(out, prefix_of(id) - prefix);
    prefix = prefix_of(id);
    append_varint(out, reported);
    if (!at.ahead.empty())
      append_varint(out, form == Lists::abbreviated ? reported ^ ahead : ahead);
  }
  return out;
}

/// A cursor ends with pairs of numbers: the awaited positions and then their time and tag sum, if
/// there are any, and last `replica` and `tag_sum`. Each has the shape of a named list at position
/// 0, which no real list has. A saved cursor may lack these pairs.
using Pair = std::pair<uint64_t, uint64_t>;
Bytes position_zero(bool has_ahead) { return {"\0\0", has_ahead ? 2U : 1U}; }

Bytes encode_origin(const FeedCursor& at) {
  std::vector<Pair> pairs = at.awaited.positions;
  if (!pairs.empty()) pairs.emplace_back(at.awaited.since_ms, at.awaited.tag_sum);
  pairs.emplace_back(at.replica, at.tag_sum);
  Bytes out;
  for (const auto& [first, second] : pairs) {
    append_be64(out, first);
    append_be64(out, second);
    out += position_zero(!at.ahead.empty());
  }
  return out;
}

void take_origin(BytesView& in, bool has_ahead, FeedCursor& at) {
  const Bytes zero = position_zero(has_ahead);
  const size_t size = list::ListId::kSize + zero.size();
  for (size_t taken = 0; in.size() >= size && in.ends_with(zero); ++taken) {
    const BytesView last = in.substr(in.size() - size);
    const Pair pair{read_be64(last), read_be64(last.substr(8))};
    in.remove_suffix(size);
    if (taken == 0)
      std::tie(at.replica, at.tag_sum) = pair;
    else if (taken == 1)
      std::tie(at.awaited.since_ms, at.awaited.tag_sum) = pair;
    else
      at.awaited.positions.push_back(pair);
  }
}

/// Reads the positions of the form `abbreviated`, and adds their lists to `found`. Wherever the
/// next two lists of `known` have the same prefix, the lowest bit of `skips` is taken to choose
/// one.
bool take_abbreviated_lists(BytesView in, bool has_ahead, const std::vector<list::ListId>& known,
                            uint64_t& skips, list::ClockMap& found, FeedCursor& at) {
  auto next = known.begin();
  for (uint64_t prefix = 0; !in.empty(); ++next) {
    const auto step = read_varint(in), reported = read_varint(in);
    const auto difference = has_ahead ? read_varint(in) : 0;
    if (!step || !reported || !difference) return false;
    prefix += *step;
    next = std::ranges::lower_bound(next, known.end(), prefix, {}, prefix_of);
    if (next == known.end()) return false;
    while (next + 1 != known.end() && prefix_of(next[1]) == prefix &&
           std::exchange(skips, skips >> 1) & 1)
      ++next;
    found[*next] = {};
    if (*reported > 0) at.clock[*next].number = *reported;
    if (has_ahead && *reported != *difference) at.ahead[*next].number = *reported ^ *difference;
  }
  return true;
}

/// Reads the rest of a cursor in the form `abbreviated`. A newer list may have the prefix of an
/// older one, so this tries the choices until the digest matches.
bool take_abbreviated(BytesView in, bool has_ahead, const engine::WatchView& now, FeedCursor& at) {
  constexpr size_t kDigestBytes = 8;
  constexpr uint64_t kChoicesMax = 256;
  if (in.size() < kDigestBytes) return false;
  std::set<list::ListId> ids;
  for (const auto& [id, position] : now.clock) ids.insert(id);
  for (const auto& [id, dropped_ms] : *now.dropped) ids.insert(id);
  const std::vector<list::ListId> known(ids.begin(), ids.end());
  for (uint64_t choice = 0; choice < kChoicesMax; ++choice) {
    list::ClockMap found;
    at.clock = at.ahead = {};
    uint64_t skips = choice;
    if (take_abbreviated_lists(in.substr(kDigestBytes), has_ahead, known, skips, found, at) &&
        ids_of(found) == in.substr(0, kDigestBytes))
      return true;
    if (skips > 0 && std::has_single_bit(choice)) break;  // There are no more choices.
  }
  return false;
}

bool take_position(BytesView& in, bool has_ahead, const list::ListId& id, FeedCursor& at) {
  const auto reported = read_varint(in);
  const auto ahead = has_ahead ? read_varint(in) : 0;
  if (!reported || !ahead) return false;
  if (*reported > 0) at.clock[id].number = *reported;
  if (*ahead > 0) at.ahead[id].number = *ahead;
  return true;
}

bool take_named(BytesView in, bool has_ahead, FeedCursor& at) {
  for (list::ListId id; !in.empty();)
    if (!take_list_id(in, id) || !take_position(in, has_ahead, id, at)) return false;
  return true;
}

bool take_in_order(BytesView in, bool has_ahead, const list::ClockMap& now, FeedCursor& at) {
  const Bytes ids = ids_of(now);
  if (!in.starts_with(ids)) return false;
  in.remove_prefix(ids.size());
  for (const auto& [id, position] : now)
    if (!take_position(in, has_ahead, id, at)) return false;
  return in.empty();
}

/// Reads the rest of a cursor, in the form that `flags` name.
bool take_lists(BytesView in, int flags, const engine::WatchView& view, FeedCursor& at) {
  const auto form = static_cast<Lists>(flags & kFormMask);
  const bool has_ahead = flags & kHasAhead;
  const bool is_relative = form == Lists::digest && in.size() > 8;
  if (is_relative) return take_relative(in, has_ahead, at);
  if (view.is_partial) return false;
  if (form == Lists::named) return take_named(in, has_ahead, at);
  if (form == Lists::abbreviated) return take_abbreviated(in, has_ahead, view, at);
  if (form == Lists::in_order) return take_in_order(in, has_ahead, view.clock, at);
  at.clock = view.clock;
  if (has_ahead) at.ahead = view.clock;
  return in == digest_of(view.clock);
}

}  // namespace

bool is_feed_cursor(BytesView bytes) {
  return bytes.starts_with(kMagic) && bytes.size() > kMagic.size() + kMarkBytes;
}

bool is_feed_cursor_of(BytesView bytes, const ipld::Cid& channel) {
  return bytes.substr(kMagic.size(), kMarkBytes) == mark_of(channel);
}

Bytes encode_feed_cursor(const FeedCursor& at, const ipld::Cid& channel) {
  for (const Lists form : {Lists::named, Lists::abbreviated, Lists::relative, Lists::in_order}) {
    if (form == Lists::relative ? !at.relative : at.relative && at.relative->is_only_form) continue;
    if (Bytes out = encode(at, channel, form) + encode_origin(at);
        out.size() <= (form == Lists::named ? kNamedBytesMax : kAtBytesMax))
      return out;
  }
  return encode(at, channel, Lists::digest) + encode_origin(at);
}

std::optional<FeedCursor> decode_feed_cursor(BytesView in, const engine::WatchView& view) {
  in.remove_prefix(kMagic.size() + kMarkBytes);
  if (in.empty()) return std::nullopt;
  const int flags = static_cast<unsigned char>(in[0]);
  in.remove_prefix(1);
  FeedCursor at;
  if (!take_fields(in, flags, at)) return std::nullopt;
  take_origin(in, flags & kHasAhead, at);
  if (!take_lists(in, flags, view, at)) return std::nullopt;
  return at;
}

}  // namespace ptwop::rpc
