// A write that names only fields in conflict decides all of them, also those whose winner it
// repeats. The merge does not end those (conflict_search.h), so the writer adds a keeping_patch().
#pragma once
#include <vector>

#include "types/type.h"

namespace ptwop::types {

/// Puts those patches before `ops`, which are a result of doc_ops_upon(). Adds only as many as fit
/// into the write's size limit.
Result<void> keep_repeated_winners(const StateReader& state, std::vector<Bytes>& ops,
                                   uint64_t now_ms);

}  // namespace ptwop::types
