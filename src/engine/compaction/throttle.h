// Limits the compaction work in one turn. The work grows with the writes, so that compaction keeps
// up with them, but a turn never spends long on it.
#pragma once
#include "engine/channel/applier.h"

namespace ptwop::engine {

class Throttle {
 public:
  Throttle(const World& world, const Applier& applier) : world_(world), added_(applier.added()) {}

  /// Call once per turn while there is work. Returns true if this turn may do some.
  bool begin();
  /// Accounts for work on this many operations and bytes.
  void spend(size_t ops, size_t bytes);
  /// True if this turn may do more.
  bool has_budget() const;
  /// There is nothing to do for this long.
  void rest(uint64_t ms);
  void wake() { due_ms_ = 0; }
  uint64_t due_ms() const { return due_ms_; }  ///< Monotonic time.

 private:
  const World& world_;
  const Applier::Added& added_;
  int64_t budget_ = 0;  ///< In operations. Negative after a large node.
  uint64_t began_ms_ = 0, due_ms_ = 0;
  bool resting_ = true;
};

}  // namespace ptwop::engine
