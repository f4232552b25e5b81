// How much a turn does of the work on lists that are compacted. It comes in small slices, with
// pauses, and who writes goes first; but where too many lists wait it keeps up with the writers,
// who wait for it: briefly, unless that does not do.
#pragma once
#include <functional>

#include "engine/channel/core.h"

namespace ptwop::engine {

class Throttle : ChannelPart {
 public:
  /// How many lists wait.
  using Backlog = std::function<size_t()>;
  Throttle(ChannelCore& core, Backlog waiting) : ChannelPart(core), waiting_(std::move(waiting)) {}

  /// How many slices this turn does. Asked once in each.
  size_t take_slices();
  /// This turn may do another one.
  bool has_time() const;
  /// This turn does them however long that takes, and even if it has to wait for the disk.
  bool is_urgent() const;
  /// There is nothing to do for so long.
  void rest(uint64_t ms);
  void wake() { due_ms_ = count_ms_ = 0; }
  uint64_t due_ms() const { return due_ms_; }  ///< mono

 private:
  const Backlog waiting_;
  size_t behind_ = 0;  ///< So many lists waited when they were last counted.
  uint64_t began_ms_ = 0;
  uint64_t due_ms_ = 0;
  uint64_t count_ms_ = 0;  ///< The lists are not counted again before that.
};

/// Of a list that goes one slice has so many operations and bytes at most.
inline constexpr size_t kSliceOps = 64, kSliceBytes = 16 << 10;

}  // namespace ptwop::engine
