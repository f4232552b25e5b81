#include "types/keys.h"

#include <algorithm>

#include "base/limits.h"

namespace ptwop::types {

Bytes op_id_bytes(const OpId& id) {
  Bytes out;
  out.reserve(kOpIdBytes);
  append_be64(out, id.time);
  out += id.list.view();
  append_be64(out, id.number);
  append_be32(out, id.index);
  return out;
}

std::optional<OpId> op_id_from(BytesView bytes) {
  if (bytes.size() != kOpIdBytes) return std::nullopt;
  OpId id;
  id.time = read_be64(bytes);
  id.list = list::ListId::from(bytes.substr(8));
  bytes.remove_prefix(8 + list::ListId::kSize);
  id.number = read_be64(bytes);
  id.index = read_be32(bytes.substr(8));
  return id;
}

Bytes escaped(BytesView component) {
  Bytes out;
  out.reserve(component.size() + 2);
  for (const char c : component) {
    out += c;
    if (c == '\0') out += '\xff';
  }
  out += '\0';
  out += '\x01';
  return out;
}

Bytes after_prefix(BytesView prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.remove_suffix(1);
  Bytes out(prefix);
  if (!out.empty()) ++out.back();
  return out;
}

KeyRange page_range(std::string_view prefix, const std::optional<std::string>& after,
                    bool reverse) {
  KeyRange range{Bytes(prefix), after_prefix(prefix)};
  if (after && reverse && (range.until.empty() || *after < range.until)) range.until = *after;
  if (after && !reverse) range.from = std::max(range.from, *after + '\0');
  // A position outside the prefix may leave nothing between them.
  if (!range.until.empty()) range.from = std::min(range.from, range.until);
  return range;
}

KeyRange keys_with(Bytes prefix) {
  Bytes until = after_prefix(prefix);
  return {std::move(prefix), std::move(until)};
}

Result<std::vector<Bytes>> scan_keys(const StateReader& state, Space space, const KeyRange& range,
                                     size_t most, bool reverse) {
  std::vector<Bytes> keys;
  PTWOP_CHECK(state.scan(space, range.from, range.until, reverse, [&](BytesView key, BytesView) {
    keys.emplace_back(key);
    return keys.size() < most;
  }));
  return keys;
}

Result<void> each_row(const StateReader& state, Bytes from, Bytes until, bool reverse,
                      const std::function<Result<bool>(const Bytes& row)>& visit) {
  constexpr size_t kRowsAhead = 256;
  for (;;) {
    PTWOP_TRY(const auto rows, scan_keys(state, Space::state, {from, until}, kRowsAhead, reverse));
    for (const Bytes& row : rows) {
      PTWOP_TRY(const bool more, visit(row));
      if (!more) return {};
    }
    if (rows.size() < kRowsAhead) return {};
    (reverse ? until : from) = reverse ? rows.back() : rows.back() + '\0';
  }
}

bool page_full(size_t entries, size_t limit, size_t bytes) {
  return entries == limit || (entries > 0 && bytes > limits::kPageBytesMax);
}

namespace {

Bytes expiry_key(uint64_t at_ms, BytesView key = {}) {
  return Bytes("\0\x02", 2).append(be64(at_ms)).append(key);
}

}  // namespace

Result<void> move_expiry(State& state, BytesView key, uint64_t from_ms, uint64_t to_ms) {
  if (from_ms == to_ms) return {};
  if (from_ms) PTWOP_CHECK(state.erase(Space::index, expiry_key(from_ms, key)));
  return to_ms ? state.put(Space::index, expiry_key(to_ms, key), {}) : Result<void>();
}

Result<void> each_expiry(const StateReader& state, uint64_t after_ms, BytesView after_key,
                         uint64_t upto_ms,
                         const std::function<bool(BytesView key, uint64_t at_ms)>& visit) {
  if (upto_ms < after_ms || (upto_ms == after_ms && after_key.empty())) return {};
  const size_t head = expiry_key(0).size();
  const Bytes until = upto_ms == UINT64_MAX ? Bytes("\0\x03", 2) : expiry_key(upto_ms + 1);
  return state.scan(
      Space::index,
      after_key.empty() ? expiry_key(after_ms + 1) : expiry_key(after_ms, after_key) + '\0', until,
      false,
      [&](BytesView row, BytesView) { return visit(row.substr(head), read_be64(row.substr(2))); });
}

bool valid_key_size(std::string_view key) {
  return !key.empty() && key.size() <= limits::kKeyBytesMax;
}

Error corrupt_state(std::string_view type) {
  return fail(Code::corrupt,
              "The stored state of a " + std::string(type) +
                  " channel is damaged; it can be rebuilt from the channel's batches.");
}

}  // namespace ptwop::types
