// `count`: sums by key; each node is applied exactly once. Exact in 128 bits, shown clamped to 64
// with `saturated`. Operation (DAG-CBOR): ["inc", key, by].
#pragma once
#include "types/type.h"

namespace ptwop::types {

const CrdtType& count_type();

Bytes count_add_op(std::string_view key, int64_t by);
/// Fails with `overflow` if one of `ops`, applied in order, would take a sum out of 64 bits. The
/// error's data has that operation's index as `op`.
Result<void> count_check_overflow(const StateReader& state, const std::vector<Bytes>& ops);

struct CountValue {
  int64_t value = 0;
  bool saturated = false;
};
Result<CountValue> count_get(const StateReader& state,
                             std::string_view key);  ///< 0 for a key never added to.

using CountPage = Listing<std::pair<std::string, CountValue>>;
/// Every key ever added to that starts with `prefix`, strictly after `after`, in byte order.
Result<CountPage> count_list(const StateReader& state, std::string_view prefix,
                             const std::optional<std::string>& after, size_t limit);

}  // namespace ptwop::types
