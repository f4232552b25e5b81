// Side lists hold what compaction writes: copies, excerpts or tombstones. They restate other lists,
// so the change feed ignores them (engine/compaction/README.md).
#pragma once
#include "access/excerpt.h"
#include "engine/common/records.h"
#include "types/retention.h"

namespace ptwop::engine {

/// Prefix of the incarnation of a list of copies. The other bytes are random.
inline constexpr BytesView kCopyList = "\xc0\x91\xe5\x4c";

/// `time` is that of any node of the list.
inline bool is_side_list(const list::ListName& name, uint64_t time) {
  return !name.control &&
         (time < types::kTombstoneTimeEnd || name.incarnation.view().starts_with(kCopyList) ||
          access::may_carry_excerpts(name));
}
inline bool is_side_list(const ListRecord& list) { return is_side_list(list.name, list.time); }

/// How far the change feed reads a list.
inline list::Position feed_position(const ListRecord& list) {
  return is_side_list(list) || !list.applied.number ? list::Position{} : list.applied;
}

}  // namespace ptwop::engine
