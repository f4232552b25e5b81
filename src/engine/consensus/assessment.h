// Judges the health of one Raft group from this replica's state and the other voters' reports. This
// is the only place that decides what is wrong with a group, and what to advise.
#pragma once
#include "base/loss.h"
#include "engine/channel/core.h"
#include "engine/common/consensus_results.h"
#include "raft/core.h"

namespace ptwop::engine {

/// How long a voter may take to answer a probe, or to apply what is committed, before that is a
/// problem. It is also the longest that a health check waits.
inline constexpr uint64_t kHealthWaitMs = 2'000;

/// What this daemon knows of one group without loading it.
struct GroupFacts {
  std::string partition;  ///< Empty for the main group.
  list::ListId log;
  raft::Members members;
  std::optional<ReplicaProgress> own;  ///< Unset if this daemon keeps no current replica.
  const raft::Core* core = nullptr;    ///< Null unless the group is loaded.
  /// False for an idle partition, which elects a leader when it is next used.
  bool needs_leader = false;
  bool outdated = false;      ///< This replica has stopped at an operation that it does not know.
  bool is_copy = false;       ///< See Group::is_copy.
  bool is_comparing = false;  ///< It is asking the members about their copies (copies.h).
  std::optional<Loss> loss = {};  ///< What resuming a restored group would destroy.
};

/// Returns the progress of `voter` in the group, if it is known.
std::optional<ReplicaProgress> progress_of(const ChannelCore& channel, const GroupFacts& group,
                                           const list::PublicKey& voter);

/// Returns why this daemon's store refuses writes, if it does.
std::optional<HealthProblem> storage_problem(const World& world);

/// Fills in everything but `group_ms`, `by_topic` and `discarded_writes`. `storage` is
/// `storage_problem()`.
GroupStatus assess(const ChannelCore& channel, const GroupFacts& group,
                   const std::optional<HealthProblem>& storage);

}  // namespace ptwop::engine
