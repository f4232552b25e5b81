// Applies a Raft group's committed entries to its state (group.h). The result is the same on every
// replica that has the read key.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "engine/consensus/proposals.h"
#include "raft/entry.h"
#include "types/consensus_type.h"

namespace ptwop::engine {

class StateMachine : GroupPart {
 public:
  StateMachine(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// The cast is safe: only channels of a consensus type have a group (Engine::Impl::make_channel).
  const types::ConsensusType& type() const {
    return static_cast<const types::ConsensusType&>(*core_.view->type.load());
  }

  /// The last applied position. It lags behind the commit index while a read key is missing.
  const list::Position& position() const { return at_; }
  uint64_t number() const { return at_.number; }
  void set(const list::Position& at) { at_ = at; }
  /// Applies `entry` and completes the local requests in it (see Proposals::complete for `alone`).
  /// Returns false if the entry's read key has not arrived, if it makes this replica outdated,
  /// or if an error aborted the turn.
  bool apply(const raft::Entry& entry, Proposals& proposals, bool alone);
  /// True if the next entry holds an operation that this version does not know. Nothing more is
  /// applied, and requests fail with `outdated`, until the daemon is upgraded.
  bool outdated() const { return outdated_; }
  /// Call after a commit. Has the store compact the group's rows once enough pages were deleted.
  void reclaim_space();

  /// See Channel::last_write_ms. The state has only the time of each member's last proposal. So
  /// expiries, locks and changes of roles count as writes if they precede the start or a snapshot.
  std::optional<uint64_t> last_write_ms(const list::PublicKey& member) const;

  /// Continues from a snapshot at `at`. Any placement or expiry time may have changed. `fork` is
  /// the result of `find_fork` (lineage.h).
  void begin_at(const list::Position& at, std::optional<uint64_t> fork) {
    at_ = at;
    wrote_ms_.clear();
    placed_.any = true;
    placed_.fork = fork;
    next_expiry_ms_ = 0;
  }

  /// Group time of the next TTL expiry: 0 if unknown, UINT64_MAX if there is none.
  uint64_t next_expiry_ms() const { return next_expiry_ms_; }
  void find_next_expiry();
  void look_again_at(uint64_t group_ms) { next_expiry_ms_ = group_ms; }

  /// The partitions whose placement changed in this turn.
  struct PlacementChanges {
    std::set<std::string> names;
    bool any = false;              ///< Partitions not in `names` may have changed too.
    std::optional<uint64_t> fork;  ///< The writes after this version were discarded.
  };
  PlacementChanges take_placement_changes() { return std::exchange(placed_, {}); }
  /// Returns and clears other members' control nodes (role and key changes) applied in this turn.
  std::vector<Bytes> take_roles() { return std::exchange(roles_, {}); }

 private:
  /// Returns false if the node makes this replica outdated.
  Result<bool> apply_node(const raft::Entry& entry, const list::Node& node,
                          const std::vector<Bytes>& ops, Proposals& proposals, bool alone);
  /// `last` is the timestamp of the writer's previous proposal.
  void note_write(const list::Node& node, const std::vector<Bytes>& ops, uint64_t last);
  void note_expiry(uint64_t at_ms) { next_expiry_ms_ = std::min(next_expiry_ms_, at_ms); }

  list::Position at_;
  uint64_t next_expiry_ms_ = 0;
  uint64_t freed_bytes_ = 0;  ///< Deleted since space was last reclaimed.
  bool outdated_ = false;
  std::vector<Bytes> roles_;
  PlacementChanges placed_;
  /// The last write of data by each member of which a proposal has been applied since the start.
  std::map<list::PublicKey, uint64_t> wrote_ms_;
};

}  // namespace ptwop::engine
