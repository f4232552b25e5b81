// Finds what one list still needs, over several turns. It reads the list newest first, because most
// operations are superseded within their own list.
#pragma once
#include <map>
#include <set>

#include "engine/channel/applier.h"
#include "engine/compaction/throttle.h"

namespace ptwop::engine {

/// What it takes to compact a list.
struct Liveness {
  /// Parts, by the number of the list's node that holds them.
  template <class T>
  using Parts = std::map<std::pair<uint64_t, ipld::Cid>, T>;
  struct Excerpt {
    std::vector<uint32_t> needed;       ///< The indices of the operations to keep.
    std::map<uint32_t, Bytes> reduced;  ///< Smaller forms of some of them.
  };

  Parts<size_t> copies;     ///< The parts to re-append whole, and their sizes.
  Parts<Excerpt> excerpts;  ///< Those of `copies` that this daemon can replace with excerpts.
  std::set<Bytes> tombstones;
  std::set<Bytes> resets;  ///< Tombstones that a sweep writes even if the list stays.
  /// Up to which node other lists hold copies or excerpts, and superseding writes.
  std::map<list::ListId, uint64_t> carriers, after;

  size_t bytes = 0;           ///< Of the list.
  size_t remaining = 0;       ///< Of the copies and tombstones...
  size_t least = 0;           ///< ...and the same if all writers made excerpts.
  bool frees_values = false;  ///< Compaction would erase a dead value, or keep one from returning.
  /// Why dead values would stay, as in RetainedList. Empty if none would.
  std::string_view lingering;
};

class LivenessScan : ChannelPart {
 public:
  /// Scans the list up to `end`, which must be applied.
  LivenessScan(ChannelCore& core, const Applier& applier, const list::At& end,
               const types::RetentionWindow& window);
  /// Returns true when it is done. Fails with `no_read_key` if a node cannot be read.
  Result<bool> advance(Throttle& throttle);
  Liveness& result() { return result_; }

 private:
  /// The verdicts on the operations of one part.
  struct Findings {
    Liveness::Excerpt excerpt;
    std::vector<Bytes> tombstones;
    std::set<uint32_t> dead;         ///< The operations that are not needed, or not in full...
    std::set<uint32_t> dead_values;  ///< ...and those that hold dead values.
    bool hides = false;
  };

  /// Judges the last of `parts_`. Returns false if it must be called again.
  Result<bool> judge_part(Throttle& throttle);
  /// False if the part must be copied whatever it holds.
  Result<bool> can_judge(const list::Node& part) const;
  Result<void> judge_adopted(const types::OpId& id, BytesView op, types::Verdict& verdict) const;
  /// Records that erasing relies on `write`. Returns false if `compact` cannot name it.
  Result<bool> rely_on(const types::OpId& write);
  /// Decides what becomes of the judged part.
  Result<void> conclude(const Applier::Part& part);
  /// Returns the operations of `excerpt` if it has all that `part` needs.
  Result<std::optional<std::vector<Bytes>>> check_excerpt(const Applier::Part& part,
                                                          const list::Node& excerpt);
  /// Names a carrier of `copy` in another list. Returns false if there is no usable one.
  Result<bool> use_carrier(const list::Node& copy);
  /// Records the dead operations that survive in `ops`, a form of the judged part.
  void note_survivors(const std::vector<Bytes>& ops, std::string_view why);
  /// A hash of the row that an operation of the judged part touches.
  size_t row_hash(uint32_t index) const;
  /// Copies the deletions that hide a dead operation which survives.
  void keep_hiding_deletions();
  void copy_whole(const list::Node& part, size_t least);

  const Applier& applier_;
  const list::At end_;
  const uint64_t since_ms_;
  const ChannelState state_;
  const std::unique_ptr<types::NodeSource> source_;
  const std::unique_ptr<types::Judge> judge_;
  Liveness result_;
  /// A part that can go, unless a dead operation on one of its rows survives.
  struct Deletion {
    size_t size = 0;
    bool frees_values = false;
    std::vector<size_t> rows = {};
  };
  Liveness::Parts<Deletion> deletions_;
  std::set<size_t> surviving_rows_;

  uint64_t number_;                   ///< The node that is being scanned...
  uint64_t time_ = 0;                 ///< ...its time...
  std::vector<Applier::Part> parts_;  ///< ...and its remaining parts.
  size_t judged_ = 0;                 ///< Of the last part's operations, counted from its end.
  Findings findings_;
  std::optional<Place> relied_on_;  ///< The last node that `rely_on` recorded.
};

}  // namespace ptwop::engine
