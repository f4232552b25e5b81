// Finds the writes that have superseded an erased operation on a document. Compaction claims them
// ("The rule" in engine/compaction/README.md).
#pragma once
#include <set>

#include "types/merge_patch.h"
#include "types/type.h"

namespace ptwop::types {

/// True if the type's rows are documents.
inline bool has_documents(const Type& type) {
  return type.has(Feature::documents) || type.is_derived();
}

/// Returns the paths that `object` sets and its reduced form `rest` does not.
std::set<Path> paths_beyond(BytesView id, BytesView object, BytesView rest);

/// An operation that compaction has erased, or reduced to the value `rest`.
struct ErasedOperation {
  const OpId& id;
  const Operation& op;
  BytesView rest;
};

/// `current` are the writes that now cover `erased`. One from `since_ms` or later cannot have
/// justified the erasure, and a claim on it would also protect its other fields. If there is such a
/// write, this returns the earlier patches that cover `erased`. Otherwise it returns `current`.
Result<std::vector<OpId>> superseding_writes(const StateReader& state, const NodeSource& source,
                                             const ErasedOperation& erased, uint64_t since_ms,
                                             std::vector<OpId> current);

}  // namespace ptwop::types
