// Recovers from forks in this daemon's own lists. A fork arises when two copies of a data folder
// append to the same list, for example after a restore. Nodes after the fork are invalid, so they
// are re-appended to a new list (access/again.h). An admin can do the same for another writer's
// list, which is called settling it.
#pragma once
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "engine/channel/writer.h"

namespace ptwop::engine {

class ForkRecovery : WritingPart {
 public:
  using WritingPart::WritingPart;

  /// Call when a list's valid range has shrunk. Starts recovery if it is a fork in an own list.
  void note_cut(const list::ListId& id, const ListState& state);
  /// Queues a stray: a node from another branch of one of this daemon's lists.
  void take(list::Node stray);
  bool follows(const list::ListId& id) const { return own_cuts_.contains(id); }
  /// True if nodes are waiting to be re-appended.
  bool waits() const;
  /// Re-appends the available control or data nodes, up to a byte limit, and returns true if
  /// there were any. Control nodes go first, because they can change this daemon's access.
  bool repeat(bool control);
  /// Call after the eraser has run. Ends the recovery of forks whose nodes it has erased.
  void skip_erased();
  /// Requests the other branches of this daemon's forked lists from peers that hold them.
  void seek();
  /// When `seek` next has something to request (monotonic time).
  uint64_t seek_due_ms() const;
  size_t strays() const { return strays_[false].size() + strays_[true].size(); }

  /// Makes the local branch of another writer's forked list valid up to node `upto`, by
  /// re-appending it to this daemon's list. Returns the position of the last node written. Errors:
  /// not_found (no such list, or no fork in that range), invalid_params, no_read_key.
  Result<Settled> settle(const list::ListId& id, uint64_t upto);

 private:
  struct OwnCut {
    uint64_t next = 0;  ///< The next node of the local branch to consider for re-appending.
    /// The first node number still to request from other branches.
    uint64_t seek_from = 0;
    uint64_t seek_at_ms = 0;  ///< Monotonic time of the next request.
    uint64_t seek_after_ms = 0;
    std::set<list::Position> known;  ///< Heads of the branches that are fully stored here.
    /// Strays already re-appended, each mapped to the hash tag of its predecessor.
    std::map<list::Position, uint64_t> done;
  };
  bool may_write(bool control) const;
  /// The head of the peer's branch, unless that branch is known to be stored here.
  std::optional<list::Position> unknown_head(const list::ListId& id, const sync::Peer& peer) const;
  bool has_unknown_head(const list::ListId& id) const;
  /// Adds to `out` the entries needed to re-append `node`. Returns false if that is not possible
  /// yet.
  bool repeat(const list::Node& node, std::vector<access::Repeated>& out);
  Result<bool> repeated_by_us(const list::At& at) const;
  Result<uint64_t> lacking(const list::ListId& list, const ListRecord& record,
                           list::Position end) const;

  std::map<list::ListId, OwnCut> own_cuts_;  ///< This daemon's forked lists.
  /// Queued nodes from other branches: [0] data, [1] control.
  std::array<std::deque<list::Node>, 2> strays_;
};

}  // namespace ptwop::engine
