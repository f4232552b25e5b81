// The `compact` operations that this replica has not carried out yet, and whether everything that
// they rely on has arrived.
#pragma once
#include <map>
#include <vector>

#include "engine/channel/core.h"

namespace ptwop::engine {

class PendingCompactions : ChannelPart {
 public:
  struct Entry : access::Membership::Compacted {
    list::ListId list;
    uint64_t pending_since_ms = 0;  ///< Monotonic time.
  };
  /// Compacted lists whose replacements are all here, and up to which node.
  using Covered = std::map<list::ListId, uint64_t>;

  explicit PendingCompactions(ChannelCore& core) : ChannelPart(core) {}

  /// Call when the control lists have changed, or a compaction was carried out.
  void refresh();
  /// Call when a file was imported.
  void note_imported() { imported_ms_ = world_.now_ms(); }
  /// The oldest first.
  const std::vector<Entry>& all() const { return all_; }
  Covered find_covered() const;
  /// The latest cutoff of the covered lists that are due, but not applied in full. Deletions before
  /// it may be missing here. Zero if there is no such list.
  uint64_t unapplied_ms(const Covered& covered) const;
  /// True if the copies and superseding writes that it names are here, or never will be.
  bool has_replacements(const Entry& entry, const Covered& covered) const;
  /// True if a replacement was invalidated, so that the admin's judgement may no longer hold.
  Result<bool> lost_replacements(const Entry& entry) const;
  /// Asks the members what they hold, if it is time. Returns the monotonic time of the next call.
  uint64_t ask_for_copies();
  /// True if a copy that `op` names has not arrived, and is not known to be invalid.
  bool lacks_copy(const access::CompactOp& op) const;
  /// Records that a list is erased although part of its replacement is missing.
  void note_lost(const Entry& entry);
  /// Those of the recorded lists whose copies are still missing.
  std::vector<LostList> lost() const;

  /// The time that decides whether a compaction may be carried out.
  /// A sum loses nothing, and totals are wrong until it is applied, so it need not wait for a jump.
  uint64_t erase_time_ms() const {
    return core_.rules().keeps_copies ? world_.trusted_ms() : world_.wall_ms();
  }
  /// The channel's horizon (README.md).
  uint64_t horizon_ms() const;
  /// True if a compaction is stamped in the future. Other replicas have not seen it or its copies,
  /// so a compaction that relied on this replica's state would make them lose data.
  bool any_in_future() const { return latest_ms_ > world_.wall_ms() + limits::kFutureMs; }

 private:
  bool is_applied(const list::At& at) const;
  bool is_lost(const list::At& at) const;
  /// True if the entry has waited long for a node that no member reports holding.
  bool is_unavailable(const Entry& entry, const list::At& at) const;

  std::vector<Entry> all_;
  uint64_t asked_ms_ = 0;
  std::optional<uint64_t> imported_ms_;
  uint64_t latest_ms_ = 0;  ///< The timestamp of the latest compaction, pending or not.
};

}  // namespace ptwop::engine
