// An excerpt: what its writer makes of a node of which only some operations are still needed
// (list/README.md, "Compaction"). It stands for that node where that is gone.
//
// It has the node's clear part, and so its place, with `excerpt` set. The operations that are
// needed keep their indices, and so their ids: for each one before them that is not stands ["?"],
// which all types pass over. It is encrypted under the node's epoch and signed by its writer, so an
// admin can carry it on, and cannot make one up.
#pragma once
#include <span>

#include "access/again.h"
#include "access/identity.h"

namespace ptwop::access {

inline constexpr BytesView kLeftOut = "\x81\x61?";

/// Excerpts are written in lists of their own, whose incarnation begins so. Versions that do not
/// know them stop at the first one and ask for an update, or take it for void: a later version
/// finds these by the name.
inline constexpr BytesView kExcerptList = "\xe7\xce\x52\x97";
inline bool may_carry_excerpts(const list::ListName& list) {
  return !list.control && list.incarnation.view().starts_with(kExcerptList);
}

/// Of `ops`, which are those of our own `node`, the ones at `needed` (some). `epoch_secret`: of its
/// epoch, if it has one.
Repeated make_excerpt(const list::Node& node, const std::vector<Bytes>& ops,
                      std::span<const uint32_t> needed, BytesView epoch_secret, const Identity& me,
                      Entropy& entropy);

}  // namespace ptwop::access
