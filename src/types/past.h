// Point-in-time reads. A channel's past state is the result of all operations whose node time is
// not after a given time. The ordinary read functions work on it, with that time passed as "now".
#pragma once
#include <functional>

#include "types/keys.h"
#include "types/memory_rows.h"

namespace ptwop::types {

/// A read-only view of the state at a past time. Rows are reconstructed on demand, and index reads
/// are valid only for the most recently read row. Not thread-safe.
class PastState final : public StateReader {
 public:
  /// `type`, `now` and `source` must outlive this object. A scan calls `enough` after each row, and
  /// stops early if it returns true.
  PastState(
      const Type& type, const StateReader& now, const NodeSource& source, uint64_t time_ms,
      std::function<bool()> enough = [] { return false; })
      : type_(type), now_(now), source_(source), time_ms_(time_ms), enough_(std::move(enough)) {}

  Result<std::optional<Bytes>> get(Space space, BytesView key) const override {
    if (space == Space::state) {
      row_ = {};
      PTWOP_TRY(changed_, crdt_of(type_).row_as_of(now_, source_, key, time_ms_, row_));
    }
    return last().get(space, key);
  }

  Result<void> scan(Space space, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override {
    if (space == Space::index) return last().scan(space, from, until, reverse, visit);
    stopped_.reset();
    const auto visit_row = [&](const Bytes& row) -> Result<bool> {
      PTWOP_TRY(const auto stored, get(Space::state, row));
      if (stored && !visit(row, *stored)) return false;
      if (enough_()) stopped_ = row;
      return !stopped_;
    };
    return each_row(now_, Bytes(from), Bytes(until), reverse, visit_row);
  }

  /// If `enough` stopped the last scan of Space::state, the last key that the scan examined.
  const std::optional<Bytes>& stopped() const { return stopped_; }

 private:
  const StateReader& last() const { return changed_ ? row_ : now_; }

  const Type& type_;
  const StateReader& now_;
  const NodeSource& source_;
  const uint64_t time_ms_;
  const std::function<bool()> enough_;
  mutable MemoryRows row_;        ///< Past state of the most recently read row.
  mutable bool changed_ = false;  ///< Whether that row has changed since; if not, `row_` is unused.
  mutable std::optional<Bytes> stopped_;
};

}  // namespace ptwop::types
