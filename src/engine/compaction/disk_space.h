// The store keeps erased rows in its files until more is written near them. To remove them it must
// rewrite all the other rows. So it is asked to once half as much has been erased, or once the
// deadline for dead values is near.
#pragma once
#include "engine/channel/core.h"

namespace ptwop::engine {

class DiskSpace : ChannelPart {
 public:
  explicit DiskSpace(ChannelCore& core) : ChannelPart(core) {}

  /// Call for each erased node, with its number of operations and its size.
  void note_erased(size_t ops, size_t bytes);
  /// Asks the store to rewrite its files, if that is due. `erasing`: more is about to be erased.
  void reclaim(bool erasing);
  /// Monotonic time.
  uint64_t due_ms() const { return core_.marks.erased_bytes ? check_at_ms_ : UINT64_MAX; }

 private:
  uint64_t check_at_ms_ = 0;
};

}  // namespace ptwop::engine
