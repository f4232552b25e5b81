// Compaction of a channel whose rows are sums: a list is replaced by its totals (access::SumsOp).
#pragma once
#include "engine/channel/applier.h"
#include "engine/compaction/throttle.h"
#include "types/memory_rows.h"

namespace ptwop::engine {

using SumRows = std::vector<std::pair<Bytes, Bytes>>;
SumRows rows_of(const types::MemoryRows& totals);
/// Adds one node to `totals`. Fails with `no_read_key` if it has an unknown operation.
Result<void> add_up(const types::CrdtType& type, const list::Node& node,
                    const std::vector<Bytes>& ops, types::MemoryRows& totals);

/// Adds up the nodes of one list, over several turns.
class ListTotals : ChannelPart {
 public:
  /// Covers the list up to node `last`. Those up to `summed` are known only by their sum.
  ListTotals(ChannelCore& core, const Applier& applier, const list::ListId& list,
             list::Position summed, uint64_t last);

  /// Returns true when it is done. Fails with `no_read_key` if the list cannot be added up here.
  Result<bool> advance(Throttle& throttle);
  SumRows rows() const { return rows_of(totals_); }
  /// The totals leave out the nodes that the list re-appends.
  bool has_carrier() const { return has_carrier_; }
  const std::vector<uint32_t>& tags() const { return tags_; }  ///< Of the nodes that were read.
  size_t size() const { return totals_.all().size(); }
  size_t bytes() const { return bytes_; }  ///< Of the nodes that were read.

 private:
  const Applier& applier_;
  const list::ListId list_;
  const uint64_t last_;
  uint64_t next_;
  bool known_ = true;  ///< False if the sum of the first nodes is not available.
  bool has_carrier_ = false;
  std::vector<uint32_t> tags_;
  size_t bytes_ = 0;
  types::MemoryRows totals_;
};

/// The content of a control node that compacts a list of sums.
struct SummedList {
  access::CompactOp compact;
  access::SumsOp sums;
  bool lacks_key = false;  ///< The totals cannot be decrypted here, so `sums` has no rows.
};
/// Returns nothing for any other node or channel type. The node need not be valid.
std::optional<SummedList> read_summed_list(const ChannelCore& core, const list::Node& node);

/// Receives a node that is erased although nothing is known to replace it.
using SetAside = std::function<Result<void>(const list::Node&)>;

class Sums : ChannelPart {
 public:
  Sums(ChannelCore& core, Applier& applier, SetAside set_aside)
      : ChannelPart(core), applier_(applier), set_aside_(std::move(set_aside)) {}

  /// True if the list can be replaced now.
  bool is_ready(const access::CompactOp& op, const list::ListId& id) const;
  enum class Progress : uint8_t { unfinished, done, differs };
  /// Replaces what the list's nodes add to the state with the admin's totals, and deletes the
  /// nodes. Changes no sum unless it returns `done`. The nodes up to `proven` are in the totals.
  Result<Progress> replace(const access::CompactOp& op, const list::ListId& id, uint64_t proven,
                           Throttle& throttle);
  /// Discards the progress of an unfinished `replace`.
  void restart() {
    own_.reset();
    set_aside_to_ = 0;
  }
  /// Subtracts all of the list from the state, and sets the nodes after its totals aside.
  Result<void> take_back(const list::ListId& id, ListState& state);

  /// The last of the list's nodes that the state holds as a sum.
  static list::Position summed(const ListRecord& list) {
    return std::min(list.compacted, list.applied);
  }

 private:
  Result<void> add(const SumRows& rows, bool subtract);
  /// Returns true when it is done.
  Result<bool> set_unproven_aside(const access::CompactOp& op, const list::ListId& id,
                                  const ListRecord& list, Throttle& throttle);
  Result<void> set_copies_aside(const access::CompactOp& op, const list::ListId& id);

  Applier& applier_;
  const SetAside set_aside_;
  uint64_t set_aside_to_ = 0;
  std::optional<ListTotals> own_;
};

}  // namespace ptwop::engine
