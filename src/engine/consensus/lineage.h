// Finds the writes that a replica loses when a snapshot replaces its state. That happens after a
// forced new group, and after voters were rolled back to a disk snapshot (raft/README.md).
//
// A state records which term assigned each of its versions, as runs in Space::index:
//   'T' → the last run
//   'T' first version(8) → an earlier run
// A replica on 0.7.0 passes these rows on, but adds none. So the runs can have gaps, and only a
// contradiction between two states proves anything.
#pragma once
#include <optional>
#include <utility>
#include <vector>

#include "raft/entry.h"
#include "types/type.h"

namespace ptwop::engine {

/// Records that `entry` has assigned the versions after `version_before`, if it has assigned any.
/// `tag` is that of its node.
Result<void> record_lineage(types::State& state, uint64_t version_before, const raft::Entry& entry,
                            uint64_t tag);

/// Returns the version up to which `next` has the writes of `old`, or nothing if it continues
/// `old`. If the exact version is unknown, the result is lower. Set `has_diverged` if the log of
/// `old` is known to contradict the other one.
Result<std::optional<uint64_t>> find_fork(const types::StateReader& old,
                                          const types::StateReader& next, bool has_diverged);

/// Lists the writes after a fork that `old` has and `next` lacks. Works in bounded steps, between
/// which neither state may change.
class DiscardedWriteScan {
 public:
  /// `fork` is the result of `find_fork`.
  explicit DiscardedWriteScan(std::optional<uint64_t> fork) : fork_(fork) {}

  /// Returns some more of the writes, possibly none. Each is a key of Space::state with its stored
  /// row, or with empty bytes for a deletion.
  Result<std::vector<std::pair<Bytes, Bytes>>> advance(const types::StateReader& old,
                                                       const types::StateReader& next);
  bool done() const { return phase_ == Phase::done; }
  std::optional<uint64_t> fork() const { return fork_; }

 private:
  /// First the keys that `old` wrote after the fork, then those that it deleted.
  enum class Phase : uint8_t { written, deleted, done };

  std::optional<uint64_t> fork_;
  Phase phase_ = Phase::written;
  Bytes from_;  ///< Key at which the phase resumes.
};

}  // namespace ptwop::engine
