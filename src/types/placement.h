// Records which partitions of a channel have their own Raft group, and its voters
// (engine/consensus/partitions). Placements are changed in the channel's main Raft log by:
//   ["place", partition, version, [voter…], bytes, kept, move]
// `version` is that of the placement being replaced, or 0 for a new one. `move` is [to, from] or
// []. An empty voter list removes the placement.
#pragma once
#include <functional>
#include <optional>
#include <vector>

#include "types/consensus_type.h"

namespace ptwop::types {

inline constexpr std::string_view kPlace = "place";

struct Placement {
  uint64_t made = 0;     ///< Version at creation; distinguishes partitions that reuse a name.
  uint64_t version = 0;  ///< Version of the latest change to this placement.
  std::vector<list::PublicKey> voters;
  uint64_t bytes = 0;  ///< Approximate size of the partition.
  bool kept = false;   ///< Placed explicitly, so the rebalancer does not move it.
  /// A pending replacement of voter `from` by `to`.
  struct Move {
    list::PublicKey to, from;
    bool operator==(const Move&) const = default;
  };
  std::optional<Move> move;
};
/// Encodes an operation that replaces the placement, provided it still has version `now.version`.
Bytes placement_op(std::string_view partition, const Placement& now);
/// Returns the partition of a "place" operation, or an empty view for any other operation.
std::string_view placement_in(BytesView op);
/// Applies a "place" operation; `in` is positioned after its name. If the expected version matched,
/// the result has `held` set and contains the new version.
Result<CommandResult> place(CommandStep& step, ipld::CborReader& in);

/// Returns the partition's placement, or nullopt if it has no Raft group of its own.
Result<std::optional<Placement>> placement(const StateReader& state, std::string_view partition);
/// Visits the placements whose names sort after `after`, in order, until `visit` returns false.
Result<void> each_placement(
    const StateReader& state, std::string_view after,
    const std::function<bool(std::string_view partition, const Placement&)>& visit);

}  // namespace ptwop::types
