// Arguments and results of client requests to `raft` and `sql` channels.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "engine/common/done.h"
#include "engine/common/problem.h"
#include "types/raft.h"

namespace ptwop::engine {

/// Identifies one Raft group of a channel.
struct GroupRef {
  std::string channel;  ///< The channel's name or address.
  /// A partition with its own Raft group, or empty for the channel's main group.
  std::string partition;
  GroupRef(std::string its_channel, std::string its_partition = {})
      : channel(std::move(its_channel)), partition(std::move(its_partition)) {}
  GroupRef(const char* its_channel) : channel(its_channel) {}
};

enum class VoterChange : uint8_t {
  add,
  remove,  ///< Refused unless a quorum of the remaining voters responds.
  force_remove,
};

struct ProposalResult {
  std::string at;  ///< Position token of the write.
  types::CommandResult outcome;
  /// Upper bound on the group's current clock. An expiry time minus this value is a safe lower
  /// bound on the time remaining.
  uint64_t group_ms = 0;
};

/// The state of this daemon's request for a group's write lease (consensus/write_queue.h).
struct LeaseStatus {
  enum class State : uint8_t {
    waiting,
    held,         ///< Also, this replica has applied the writes of all earlier holders.
    unavailable,  ///< The request has failed.
  };
  State state = State::waiting;
  std::string holder;  ///< The did:key of the other daemon that holds it, if that is known.
  bool others_wait = false;
  /// Changes whenever an earlier holder may not know that its lease has ended.
  uint8_t generation = 0;
  bool operator==(const LeaseStatus&) const = default;
};

struct LeaseRequest {
  ClosedFlag released;          ///< Ends the request or the lease.
  Done<LeaseStatus> on_change;  ///< Called for every change.
  bool creates_partition = false;
  uint64_t timeout_ms = 0;  ///< For finding or creating the partition.
};

struct DiscardedWrites {
  /// Keys and values, sorted by key. An unset value means that the key was deleted.
  std::vector<std::pair<std::string, std::optional<Bytes>>> entries;
  bool more = false;
};

struct GroupStatus {
  struct Voter {
    std::string id;  ///< The voter's did:key.
    std::string state;
    /// Unix time of the last contact. Unset if this replica cannot know it.
    std::optional<uint64_t> last_seen_ms;
    std::optional<HealthProblem::Kind> problem;  ///< Unset if the voter is healthy.
  };
  std::string leader;  ///< The leader's did:key, or empty if no leader is known.
  uint64_t term = 0, committed = 0, applied = 0;
  uint64_t group_ms = 0;  ///< This replica's estimate of the group's clock (GroupClock).
  std::vector<Voter> voters;
  std::string why_not;  ///< Why writes are impossible now. Empty if they are possible.
  /// True if Raft messages use pubsub, which is slow, for lack of peer streams.
  bool by_topic = false;
  /// True if Engine::discarded_writes has entries to return.
  bool discarded_writes = false;
  /// True if this replica has stopped at an operation that this version does not know.
  bool outdated = false;
  uint64_t voter_count = 0, healthy_voters = 0;  ///< Learners are not counted.
  /// How many more voters can fail before the group loses its quorum.
  uint64_t failures_tolerated = 0;
  std::vector<HealthProblem> problems;  ///< Those that block writes come first.

  /// Returns the main reason why writes fail, or null.
  const HealthProblem* blocker() const {
    return !problems.empty() && problems.front().blocks_writes ? &problems.front() : nullptr;
  }
};

/// The result of a health check of a `raft` or `sql` channel.
struct ChannelHealth {
  std::string name;
  bool is_writer = false;  ///< This daemon's role lets it write to the channel.
  /// The status of the group that was checked. For the main group, `problems` also covers the
  /// partitions.
  GroupStatus status;
  /// The number of partitions with a group of their own, and how many of them cannot be written.
  uint64_t partitions = 0, partitions_unavailable = 0;
};

/// The result of a health check of the whole daemon.
struct Health {
  /// True if the store accepts writes, and so does every group that this daemon may write to.
  bool can_write = true;
  std::vector<HealthProblem> problems;
  std::vector<ChannelHealth> channels;
};

struct PartitionStatus {
  std::string name;
  std::vector<std::string> voters;   ///< The voters' did:keys.
  std::optional<GroupStatus> group;  ///< Unset if this daemon does not hold the partition.
  /// True if a stream to one of its voters is open (see Engine::forward).
  bool reached = false;
};

}  // namespace ptwop::engine
