// A seed's key is a hash of its values. A value that is the time of the migration differs on every
// device, so the hash leaves it out. This class recognizes such values.
#pragma once
#include "base/clock.h"
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

class PresentTime {
 public:
  /// Create it when the migration begins. Both must outlive this object.
  PresentTime(const View& view, const Clock& clock) : view_(view), clock_(clock) {}

  /// Whether the value reads as a time from a minute before the migration until now. A time that
  /// the migration has copied from a row does not count, because it is the same on all devices.
  Result<bool> is_present(const Value& value);

 private:
  bool is_since(const Value& value, uint64_t from_ms) const;

  const View& view_;
  const Clock& clock_;
  const uint64_t begun_ms_ = clock_.wall_ms();
  std::optional<std::set<Bytes>> stored_;  ///< The recent times that rows have, once they are read.
};

}  // namespace ptwop::tables
