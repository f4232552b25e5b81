// Compaction of a channel whose rows are sums: a list is replaced by its totals (access::SumsOp).
#pragma once
#include "engine/channel/applier.h"
#include "engine/compaction/throttle.h"
#include "types/memory_rows.h"

namespace ptwop::engine {

/// Adds up the nodes of one list, over several turns.
class ListTotals : ChannelPart {
 public:
  using Rows = std::vector<std::pair<Bytes, Bytes>>;
  /// Covers the list up to node `last`. The first `summed` nodes are known only by their sum.
  ListTotals(ChannelCore& core, const Applier& applier, const list::ListId& list, uint64_t summed,
             uint64_t last);

  /// Returns true when it is done. Fails with `no_read_key` if the list cannot be added up here.
  Result<bool> advance(Throttle& throttle);
  Rows rows() const;
  size_t size() const { return totals_.all().size(); }
  size_t bytes() const { return bytes_; }  ///< Of the nodes that were read.

 private:
  const Applier& applier_;
  const list::ListId list_;
  const uint64_t last_;
  uint64_t next_;
  bool known_ = true;  ///< False if the sum of the first nodes is not available.
  size_t bytes_ = 0;
  types::MemoryRows totals_;
};

/// What a control node says when it compacts a list of sums.
struct SummedList {
  access::CompactOp compact;
  access::SumsOp sums;
};
/// Returns nothing for any other node, or if the key is missing. The node need not be valid.
std::optional<SummedList> read_summed_list(const list::Node& node,
                                           const access::Membership& membership);

class Sums : ChannelPart {
 public:
  Sums(ChannelCore& core, const Applier& applier) : ChannelPart(core), applier_(applier) {}

  /// True if the list can be replaced now.
  bool is_ready(const access::CompactOp& op, const list::ListId& id) const;
  enum class Progress : uint8_t { unfinished, done, differs };
  /// Replaces what the list's nodes add to the state with the admin's totals, and deletes the
  /// nodes. Changes nothing unless it returns `done`. `has_end`: the compacted end is here.
  Result<Progress> replace(const access::CompactOp& op, const list::ListId& id, bool has_end,
                           Throttle& throttle);
  /// Discards the progress of an unfinished `replace`.
  void restart() { own_.reset(); }
  /// Subtracts the totals of the list's first `summed` nodes from the state.
  Result<void> take_back(const list::ListId& id, uint64_t summed);

  /// The number of the list's nodes that the state holds as a sum.
  static uint64_t summed(const ListRecord& list) {
    return std::min(list.compacted.number, list.applied.number);
  }

 private:
  Result<void> add(const ListTotals::Rows& rows, bool subtract);

  const Applier& applier_;
  std::optional<ListTotals> own_;
};

}  // namespace ptwop::engine
