// A node's version vector may be unable to show that its writer had seen a value that it replaces:
// it has no room for the value's list, or the value was adopted. Replicas would list that value as
// a conflict, so the writer ends it with a keeping_patch(). See types/README.md, "Writes in a
// channel with many lists".
#pragma once
#include <functional>
#include <vector>

#include "types/conflict_search.h"

namespace ptwop::types {

/// Replicas compare each keeping patch with each value of its document, so a document with more
/// such values gets none.
inline constexpr size_t kKeptValuesMax = 256;

/// Patches that must precede a write.
struct KeepingOps {
  std::vector<Bytes> separable;  ///< These may be in earlier nodes.
  /// These would revive a deleted document unless they share a node with the write.
  std::vector<Bytes> inseparable;
};

/// Returns the patches for the values and conflicts that the local operations `ops` end, among
/// those of the writes for which `is_seen` is false. `ops` must not be applied yet.
Result<KeepingOps> keep_replaced_values(const StateReader& state, const NodeSource& source,
                                        const ConflictContext& context,
                                        const std::vector<Bytes>& ops,
                                        const std::function<bool(const OpId&)>& is_seen);

}  // namespace ptwop::types
