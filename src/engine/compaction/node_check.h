// The check before erasing (README.md): a part is needed if some row differs with and without it.
// Needed parts become orphans.
#pragma once
#include "engine/channel/applier.h"
#include "engine/channel/row_snapshot.h"
#include "engine/compaction/claims.h"

namespace ptwop::engine {

class NodeCheck : ChannelPart {
 public:
  using Parts = std::vector<Applier::Part>;

  /// Deletions before `horizon_ms` may go. So may `log` entries that are too old at
  /// `entries_at_ms`.
  NodeCheck(ChannelCore& core, Applier& applier, uint64_t horizon_ms, uint64_t entries_at_ms)
      : ChannelPart(core),
        applier_(applier),
        horizon_ms_(horizon_ms),
        entries_at_ms_(entries_at_ms) {}

  uint64_t horizon_ms() const { return horizon_ms_; }

  /// Undoes an applied node with the operations `ops`, and calls `erase` to delete it from its
  /// list. Keeps its needed parts, except values written before `keep_from_ms`.
  Result<void> remove(const list::Node& node, const std::vector<Bytes>& ops, uint64_t keep_from_ms,
                      const std::function<void()>& erase);
  /// Deletes an orphan, unless it is needed and `keep` is set. Returns true if it stays.
  Result<bool> remove_orphan(const access::Repeated& orphan, bool keep);
  /// For a node that is not applied here: keeps its needed parts, except values written before
  /// `keep_from_ms`. Returns false if that excluded a needed part.
  Result<bool> add(const list::Node& node, const Parts& parts, uint64_t keep_from_ms);
  /// Keeps all parts of a node that is not applied here, without a check.
  Result<void> add_unchecked(const Parts& parts);
  /// True if a part that is not applied here would change a visible row.
  Result<bool> would_show(const Applier::Part& part);

 private:
  using Step = std::function<void()>;
  /// Runs `step`, which applies or undoes `part`, and returns the effect.
  Result<RowChanges> observe(const list::Node& part, const std::vector<Bytes>& ops,
                             const Step& step);
  /// The same for the step that makes `part` an orphan, or ends that.
  Result<RowChanges> observe_orphan(const list::Node& part, const std::vector<Bytes>& ops,
                                    bool orphan) {
    return observe(part, ops, [&] { set_orphan(part, orphan); });
  }
  /// Puts the claims for a part that is erased with the node `holder`.
  Result<void> note_erased(const Applier::Part& part, const list::Node& holder);
  bool matters(const RowChanges& changes) const {
    return changes.visible ||
           (changes.deletion_stamp && changes.deletion_stamp >> 16 >= horizon_ms_);
  }
  /// Runs `undo`, and reverses it if the part is needed and `keep` is set. Returns true if so.
  Result<bool> remove_part(const list::Node& part, const std::vector<Bytes>& ops, bool keep,
                           const Step& undo);
  void set_orphan(const list::Node& part, bool orphan);

  Applier& applier_;
  Claims claims_{core_, applier_};
  const uint64_t horizon_ms_, entries_at_ms_;
};

}  // namespace ptwop::engine
