#include "types/past.h"

#include "types/keys.h"

namespace ptwop::types {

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

Result<std::optional<Bytes>> PastState::get(Space space, BytesView key) const {
  if (space == Space::state) {
    row_ = {};
    PTWOP_TRY(changed_, crdt_of(type_).row_as_of(now_, source_, key, time_ms_, row_));
  }
  return last().get(space, key);
}

Result<void> PastState::scan(Space space, BytesView from, BytesView until, bool reverse,
                             const Visit& visit) const {
  if (space == Space::index) return last().scan(space, from, until, reverse, visit);
  stopped_.reset();
  return each_row(now_, Bytes(from), Bytes(until), reverse, [&](const Bytes& row) -> Result<bool> {
    PTWOP_TRY(const auto stored, get(Space::state, row));
    if (stored && !visit(row, *stored)) return false;
    if (enough_()) stopped_ = row;
    return !stopped_;
  });
}

}  // namespace ptwop::types
