// Membership of a Raft group (group.h): pending requests to add or remove voters, and automatic
// voter maintenance.
#pragma once
#include <functional>
#include <set>
#include <vector>

#include "engine/consensus/proposals.h"
#include "raft/core.h"

namespace ptwop::engine {

class Voters : GroupPart {
 public:
  Voters(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// Fails all pending changes.
  ~Voters();
  bool idle() const { return changes_.empty(); }

  /// Queues a request to add `id` (as a learner first) or remove it. Calls `done` with a position
  /// token once the change is committed. Errors: invalid_params (no quorum would remain),
  /// no_majority, outcome_unknown.
  void change(raft::Core& core, const list::PublicKey& id, VoterChange how, uint64_t timeout_ms,
              Done<std::string> done);
  /// Sends pending changes to the leader, or proposes them if this replica leads. Retries
  /// periodically.
  void send_to_leader(raft::Core& core, uint64_t group_ms, Outgoing& out);
  /// Handles another replica's change request. The sender must be an admin or, for a partition's
  /// group, a writer. Any member may remove itself.
  void on_message(raft::Core& core, uint64_t group_ms, const list::PublicKey& from,
                  BytesView message);
  /// Completes the changes that took effect and fails those that timed out. `why` returns the
  /// reason the group is unavailable, or "".
  void complete(const raft::Core& core, const list::At& applied,
                const std::function<std::string()>& why);
  /// Leader only. Removes voters whose role was revoked or reduced to `read`. A leader without the
  /// read key transfers leadership to an up-to-date voter whose role allows reading.
  void maintain(raft::Core& core, uint64_t group_ms);

  /// Leader only. Replaces a member that has been silent for a day with a candidate from `by()`.
  void replace_lost(raft::Core& core, uint64_t group_ms,
                    const std::function<std::vector<list::PublicKey>()>& by);

  /// Call for every Raft message that arrives.
  void heard(const raft::Message& message);

 private:
  struct Change {
    list::PublicKey id;
    VoterChange how = VoterChange::add;
    uint64_t retry_at_ms = 0, until_ms = 0;
    /// When the other voters were first polled, for VoterChange::remove. 0 without a leader.
    uint64_t polled_ms = 0;
    /// The replicas that have responded since the request and can vote.
    std::set<list::PublicKey> running;
    bool sent = false;  ///< The leader may have received it.
    Done<std::string> done;
  };

  static bool keeps_quorum(const raft::Core& core, const Change& change);
  Error quorum_at_risk(const raft::Core& core, const Change& change) const;
  bool took_effect(const raft::Core& core, const Change& change) const;
  void propose_change(raft::Core& core, uint64_t group_ms, const list::PublicKey& from,
                      const list::PublicKey& id, bool add);
  static void remove_member(raft::Core& core, uint64_t group_ms, const list::PublicKey& id);

  std::vector<Change> changes_;
};

}  // namespace ptwop::engine
