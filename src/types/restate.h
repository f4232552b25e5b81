// Builds the write that makes a row show an earlier value again.
#pragma once
#include "types/type.h"

namespace ptwop::types {

/// Returns the operation that changes `row` from its value in `now` to its value in `then`. Returns
/// no bytes if the values are the same at `now_ms`, or if one is an ephemeral document. A log entry
/// comes back as a new entry.
Result<Bytes> restate_row(const CrdtType& type, const StateReader& then, const StateReader& now,
                          BytesView row, uint64_t now_ms);

/// Returns what `row` shows at `now_ms`.
Result<std::optional<VisibleValue>> show_row(const Type& type, const StateReader& state,
                                             BytesView row, uint64_t now_ms);

}  // namespace ptwop::types
