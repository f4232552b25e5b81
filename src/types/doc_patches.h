// Finds document patches that compaction can drop, because later patches overwrote all their paths
// (CrdtType::superseded_by).
#pragma once
#include "types/document.h"
#include "types/type.h"

namespace ptwop::types {

/// Returns a patch written before `kept.since_ms` that supersedes `patch`. The search is bounded,
/// so it may miss one.
Result<std::optional<OpId>> patch_replaced(const StateReader& state, const NodeSource& source,
                                           const DocRow& row, const Rank& rank,
                                           const Operation& patch, RetentionWindow& kept);

}  // namespace ptwop::types
