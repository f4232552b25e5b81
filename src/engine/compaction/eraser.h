// Erases the lists that an admin has compacted, a few nodes per turn. Runs on every replica. See
// "The check before erasing" in README.md.
#pragma once
#include <map>
#include <optional>
#include <set>

#include "engine/compaction/disk_space.h"
#include "engine/compaction/invalid_compactions.h"
#include "engine/compaction/node_check.h"
#include "engine/compaction/pending_compactions.h"
#include "engine/compaction/sums.h"

namespace ptwop::engine {

class Eraser : WritingPart {
 public:
  Eraser(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer, SetAside set_aside)
      : WritingPart(core, stamps, applier, writer), set_aside_(std::move(set_aside)) {}

  /// Call when the control lists have changed.
  void look();
  /// Call when a list has new nodes, or its valid range has changed.
  void note_changed(const list::ListId& id);
  void note_imported() { pending_.note_imported(); }
  void advance();
  uint64_t due_ms() const;  ///< Monotonic time.

  const PendingCompactions& pending() const { return pending_; }
  /// True while a list is being erased, or is about to be.
  bool is_busy() const { return busy_; }
  /// By this monotonic time, the erasures whose `compact` has become invalid are taken back.
  uint64_t taken_back_by_ms() const {
    return invalid_.due_ms() == UINT64_MAX ? 0 : invalid_.due_ms();
  }
  /// The channel can be read as of this time or later.
  uint64_t since_ms() const { return since_ms_; }
  /// Nullopt if no compaction of the list is pending. Otherwise why the list cannot be erased now,
  /// as in RetainedList, or "" if it can.
  std::optional<std::string_view> obstacle(const list::ListId& id) const;

  /// The lists whose next node is neither proven nor readable, and so needs a receipt.
  std::vector<list::ListId> unconfirmed_lists() const;
  /// Returns about `bytes_max` of the nodes that such a list would lose next.
  Result<std::vector<access::Repeated>> unconfirmed_nodes(const list::ListId& id,
                                                          size_t bytes_max) const;
  /// Call when a receipt has arrived for these nodes.
  void confirm(const std::vector<access::Repeated>& nodes);

 private:
  using Entry = PendingCompactions::Entry;
  /// How the positions that a compaction names compare with this replica's list.
  struct Proof {
    uint64_t number = 0;   ///< The nodes up to this one lie on the compacted branch.
    bool matches = false;  ///< Some named position is here.
    bool differs = false;  ///< A later one has another node here.
    bool has_end = false;
  };
  /// What is known about the list that is being erased.
  struct Job {
    Entry entry;
    bool is_summed = false;  ///< Totals replace the list.
    uint64_t proven = 0;     ///< The nodes up to this one lie on the compacted branch.
    bool has_end = false;    ///< The compacted end is here, so any later nodes are a tail.
    /// Further nodes count as proven if they are not later than the compacted end.
    bool proven_by_time = false;
    bool has_last_valid = false;  ///< This replica holds the branch that a revocation names.
    bool trusted = false;         ///< The admin's judgement of proven nodes still holds.
    bool resets_followers = false;
    uint64_t horizon_ms = 0;
    uint64_t unapplied_ms = 0;  ///< PendingCompactions::unapplied_ms, in this turn.

    /// A revocation covers only the branch that its admin held.
    bool voids_unproven(const ListRecord& list) const {
      return list.limit != UINT64_MAX && !has_last_valid;
    }
  };
  /// Why a list cannot be erased further, and the numbers of the nodes that are next, in order.
  struct Stall {
    std::string_view why;
    uint64_t next = 0, last = 0;
  };

  bool is_ready(const Entry& entry, const PendingCompactions::Covered& covered) const;
  Result<void> erase_ready();
  bool awaits_earlier(const Entry& entry) const;
  Result<Proof> prove(const Entry& entry, const ListState& list) const;
  Result<Job> begin(const Entry& entry);
  /// These return true when they are done, and false if they have stalled or run out of budget.
  Result<bool> erase_list(const Job& job);
  Result<bool> erase_unproven(const Job& job, ListState& list);
  Result<bool> erase_proven(const Job& job, ListState& list, uint64_t last);
  /// Checks one node and calls `erase`, unless it needs a receipt: then it returns false.
  Result<bool> retire(const Job& job, const ListRecord& list, const list::Node& node, bool proven,
                      const std::function<void()>& erase);
  /// Call only when something is erased: until then, the missing deletions may still arrive.
  void note_skipped(const Job& job);
  void wait();

  /// Updates FeedState::dropped.
  void update_dropped();

  const SetAside set_aside_;
  PendingCompactions pending_{core_};
  Sums sums_{core_, applier_, set_aside_};
  InvalidCompactions invalid_{core_, applier_, writer_, sums_, set_aside_};
  DiskSpace disk_space_{core_};
  Throttle throttle_{world_, applier_};
  std::optional<Job> job_;
  std::map<list::ListId, Stall> stalls_;
  std::set<ipld::Cid> confirmed_;
  bool busy_ = false;
  bool has_news_ = true;  ///< Something may have arrived since readiness was last checked.
  uint64_t since_ms_ = 0;
  uint64_t ready_at_ms_ = 0;   ///< A compaction waits for the clock until this monotonic time.
  uint64_t next_drop_ms_ = 0;  ///< Wall-clock time of the next change to FeedState::dropped.
};

}  // namespace ptwop::engine
