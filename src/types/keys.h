// Keys and values of the types' state: order-preserving encodings. Local to a replica; never sent
// or signed. Also the scans over such keys.
#pragma once
#include "types/type.h"

namespace ptwop::types {

/// Time, list, number, index, big-endian: byte order is the channel's order.
inline constexpr size_t kOpIdBytes = 8 + list::ListId::kSize + 8 + 4;
Bytes op_id_bytes(const OpId& id);
/// Nothing unless `bytes` has exactly kOpIdBytes.
std::optional<OpId> op_id_from(BytesView bytes);

/// Any bytes as one component of a longer key: none is a prefix of another, and byte order is kept.
/// (0x00 becomes 0x00 0xff, the end is 0x00 0x01.)
Bytes escaped(BytesView component);

/// The first key after all that start with `prefix`; empty when there is no such key.
Bytes after_prefix(BytesView prefix);

/// The range [from, until) of the keys that start with `prefix` and come strictly after `after` in
/// the direction of travel.
struct KeyRange {
  Bytes from, until;
};
KeyRange page_range(std::string_view prefix, const std::optional<std::string>& after, bool reverse);
/// The range of all keys that start with `prefix`.
KeyRange keys_with(Bytes prefix);

/// Returns the first `most` keys of `range` in the direction of travel. `most` must not be 0.
Result<std::vector<Bytes>> scan_keys(const StateReader& state, Space space, const KeyRange& range,
                                     size_t most = SIZE_MAX, bool reverse = false);

/// Calls `visit` for each key of Space::state in [from, until) until it returns false. Keys are
/// fetched in batches, so `visit` may read the state, which a scan() callback may not.
Result<void> each_row(const StateReader& state, Bytes from, Bytes until, bool reverse,
                      const std::function<Result<bool>(const Bytes& row)>& visit);

/// Like StateReader::scan, but `visit` returns a Result<bool>. Its first error ends the scan, and
/// is returned.
template <class Visitor>
Result<void> try_scan(const StateReader& state, Space space, const KeyRange& range, bool reverse,
                      const Visitor& visit) {
  Result<void> visited;
  const auto visit_row = [&](BytesView key, BytesView value) {
    const Result<bool> more = visit(key, value);
    if (!more) visited = more.error();
    return more && *more;
  };
  PTWOP_CHECK(state.scan(space, range.from, range.until, reverse, visit_row));
  return visited;
}

/// Whether an entry is too many for a page of `entries` so far, `bytes` being the size of their
/// values with its own.
bool page_full(size_t entries, size_t limit, size_t bytes);

/// What expires is named in the index by its time, in front of all else: `\0`, 2, the time (8), key
/// → nothing.
Result<void> move_expiry(State& state, BytesView key, uint64_t from_ms, uint64_t to_ms);
/// Those that expire in (after, upto], in that order, as long as `visit` gives true. `after_key`:
/// also those of `after` itself that follow this one.
Result<void> each_expiry(const StateReader& state, uint64_t after_ms, BytesView after_key,
                         uint64_t upto_ms,
                         const std::function<bool(BytesView key, uint64_t at_ms)>& visit);

/// True for a user's key: 1 to limits::kKeyBytesMax bytes. (That it is UTF-8 is CborReader::text's
/// to check.)
bool valid_key_size(std::string_view key);

/// State bytes that this code cannot have written.
Error corrupt_state(std::string_view type);

}  // namespace ptwop::types
