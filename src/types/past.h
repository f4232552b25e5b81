// A channel's state as it was: what all operations up to a time give together, by the times of
// their nodes and the rule of their type. Reads are asked of it as of the state that is there now,
// with that time as the present.
#pragma once
#include <functional>

#include "types/memory_rows.h"

namespace ptwop::types {

/// The rows of Space::state in that range, in pieces: other than in a scan, `visit` may read what
/// it likes. It gives false to stop.
Result<void> each_row(const StateReader& state, Bytes from, Bytes until, bool reverse,
                      const std::function<Result<bool>(const Bytes& row)>& visit);

/// For one thread. Rows are worked out one by one, as they are asked for; of the index it shows
/// what belongs to the last of them.
class PastState final : public StateReader {
 public:
  /// All of these outlive it. `enough`: a scan has gone on for so long that it is to stop.
  PastState(
      const Type& type, const StateReader& now, const NodeSource& source, uint64_t time_ms,
      std::function<bool()> enough = [] { return false; })
      : type_(type), now_(now), source_(source), time_ms_(time_ms), enough_(std::move(enough)) {}

  Result<std::optional<Bytes>> get(Space space, BytesView key) const override;
  Result<void> scan(Space space, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override;
  /// The last row that the last scan of Space::state looked at, where it stopped by `enough`.
  const std::optional<Bytes>& stopped() const { return stopped_; }

 private:
  const StateReader& last() const { return changed_ ? row_ : now_; }

  const Type& type_;
  const StateReader& now_;
  const NodeSource& source_;
  const uint64_t time_ms_;
  const std::function<bool()> enough_;
  mutable MemoryRows row_;        ///< The last one, as it was…
  mutable bool changed_ = false;  ///< …where it is another one now.
  mutable std::optional<Bytes> stopped_;
};

}  // namespace ptwop::types
