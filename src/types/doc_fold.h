// A document's state at the start of the retention window, without its values. The judge
// (doc_judge.cpp) derives its verdicts from this.
#pragma once
#include <map>
#include <set>

#include "types/document.h"

namespace ptwop::types {

/// Applies a document's operations in rank order, up to the first one inside the window. Every
/// state that a read can still return continues from there. A default Rank means "none".
class DocFold {
 public:
  /// Continues for a bounded number of operations. Returns true once the fold is complete.
  Result<bool> advance(const StateReader& state, const NodeSource& source, std::string_view id,
                       const DocRow& row, const RetentionWindow& window);

  /// Returns the object of the `put` or patch at `rank` without the parts that later patches
  /// overwrote, or nullopt if nothing is left. Adds those patches to `by`. The object may already
  /// lack some of these parts.
  std::optional<Bytes> remainder(BytesView object, const Rank& rank, std::set<OpId>& by) const {
    return remainder_at({}, object, rank, by);
  }

  /// The number of entries held, as a measure of memory use.
  size_t size() const { return winners_.size() + removers.size() + bridges.size(); }

  Rank end;                     ///< The last operation that was folded.
  Rank over, root, del, shown;  ///< As in DocRow.
  Rank last_del;                ///< The last `del`, whether or not it is in effect.
  uint64_t root_expires_ms = 0;
  bool freed = false;  ///< `over` is the `!free` of the last holder.
  /// If `freed`, the last operation that an `over` tombstone can replace. It is below the `!free`
  /// if changes have the same stamp, because the tombstone does not hide those.
  Rank replaceable;
  bool has_real = false;  ///< The document has an operation that is not a tombstone.

  std::map<list::PublicKey, Rank> holders;  ///< Each holder's last `!hold`.
  std::set<Rank> removers;                  ///< Each `!free` and `put` that removed a holder.
  Rank last_free;                           ///< The last `!free` among them.
  /// Holds without which a `!free` of another holder could end the document, with its stamp.
  std::map<Rank, uint64_t> bridges;
  uint64_t oldest_upon = UINT64_MAX;  ///< The lowest base stamp of the patches above `root`.

  // Whether operations above `end` build on this state, even if the document is deleted.
  bool patched_later = false;
  bool holders_change_later = false;

 private:
  Result<void> fold(const NodeSource& source, const Rank& rank, DocWord word);
  Result<void> fold_patch(const NodeSource& source, const Rank& rank);
  Result<void> fold_free(const NodeSource& source, const Rank& rank);
  void end_document(const Rank& rank);
  /// Notes an operation above `end`. Returns false if no further one can matter.
  Result<bool> look_ahead(const NodeSource& source, const Rank& rank, DocWord word,
                          const RetentionWindow& window);
  std::optional<Bytes> remainder_at(const Path& path, BytesView value, const Rank& rank,
                                    std::set<OpId>& by) const;

  std::map<Path, Rank> winners_;  ///< The winning patch of each path.
  Rank cursor_;                   ///< The last operation that was visited.
  Rank first_change_;  ///< The first `put`, `!hold` or patch among those with the latest stamp.
  uint64_t patch_stamp_ = 0;  ///< Of the last patch, even a void one.
  /// The earliest time at which a `put` or `over` above `end` has replaced the document.
  uint64_t replaced_ms_ = UINT64_MAX;
  bool complete_ = false;
};

}  // namespace ptwop::types
