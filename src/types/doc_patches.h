// Which patches of a document have had their day (CrdtType::superseded_by): those of which later
// patches replaced every place.
#pragma once
#include "types/document.h"
#include "types/type.h"

namespace ptwop::types {

/// A patch from before `kept.since_ms` that took the place of this one. (It does not look far.)
Result<std::optional<OpId>> patch_replaced(const StateReader& state, const NodeSource& source,
                                           const DocRow& row, const Rank& rank,
                                           const Operation& patch, RetentionWindow& kept);

}  // namespace ptwop::types
