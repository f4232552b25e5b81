// Records the conflicts of a `doc` or `tables` channel, and erases the open ones only for a purge,
// with an expired document, or if the channel keeps no history (types/README.md, "Conflicts").
#pragma once
#include "engine/channel/core.h"
#include "types/conflict_tracker.h"

namespace ptwop::engine {

class Applier;

class Conflicts : ChannelReader {
 public:
  Conflicts(const ChannelCore& core, Applier& applier) : ChannelReader(core), applier_(applier) {}

  Result<void> load();
  types::ConflictTracker& tracker() { return tracker_; }
  types::ConflictContext context() const;
  bool is_due() const { return tracker_.is_due(); }
  uint64_t count() const { return tracker_.count(); }
  /// Call after Applier::finish, with no node open.
  Result<void> advance();
  uint64_t due_ms() const;  ///< Monotonic time.
  /// True if no conflict is left that the purge at `before_ms` covers.
  bool is_purged(uint64_t before_ms) const {
    return tracker_.is_empty() || (purged_ms_ >= before_ms && !cursor_);
  }

 private:
  Result<void> sweep();

  Applier& applier_;
  types::ConflictTracker tracker_;
  std::optional<Bytes> cursor_;  ///< Set during a sweep.
  uint64_t purged_ms_ = 0;       ///< The last purge when the last sweep began.
  uint64_t next_sweep_ms_ = 0;
  bool has_erased_ = false;  ///< In this sweep.
};

}  // namespace ptwop::engine
