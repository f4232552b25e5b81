// An excerpt is a reduced copy of a node that keeps only the operations that are still needed
// (list/README.md, "Compaction"). It replaces the node once compaction has dropped that.
//
// It has the node's unencrypted header, and therefore its position, with `excerpt` set. The kept
// operations retain their indices and ids: each dropped operation before them is replaced by ["?"],
// which all types skip. The original writer encrypts the excerpt under the node's epoch and signs
// it, so an admin can re-append an excerpt but cannot forge one.
#pragma once
#include <span>

#include "access/again.h"
#include "access/identity.h"

namespace ptwop::access {

inline constexpr BytesView kLeftOut = "\x81\x61?";
/// True if the node or excerpt with the operations `ops` has the operation at `index`.
inline bool holds_op(const std::vector<Bytes>& ops, size_t index) {
  return index < ops.size() && ops[index] != kLeftOut;
}

/// Excerpts go into separate lists whose incarnation id starts with this prefix. A folder of format
/// 2 has skipped them, and its migration finds them by the prefix.
inline constexpr BytesView kExcerptList = "\xe7\xce\x52\x97";
inline bool may_carry_excerpts(const list::ListName& list) {
  return !list.control && list.incarnation.view().starts_with(kExcerptList);
}

/// Builds and signs an excerpt of our own `node`, which may itself be an excerpt of a rank above 1.
/// `ops` are the node's operations, some perhaps reduced, and `needed` lists the indices to keep
/// (at least one). `epoch_secret` is the secret of the node's epoch; it is unused if the node is
/// not encrypted.
Repeated make_excerpt(const list::Node& node, const std::vector<Bytes>& ops,
                      std::span<const uint32_t> needed, BytesView epoch_secret, const Identity& me,
                      Entropy& entropy);

}  // namespace ptwop::access
