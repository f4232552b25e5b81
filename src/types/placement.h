// Which partitions of an ordered channel have an order, and voters, of their own
// (engine/consensus/partitions). The channel's own order has it, as operations
//   ["place", partition, version, [voter…], bytes, kept, move]   `version`: of what it replaces;
//       0: there is none. `move`: [to, from], or [].
// Without voters the partition ends.
#pragma once
#include <functional>
#include <optional>
#include <vector>

#include "types/consensus_type.h"

namespace ptwop::types {

inline constexpr std::string_view kPlace = "place";

struct Placement {
  uint64_t made = 0;     ///< Its version when it began: another one of that name is another.
  uint64_t version = 0;  ///< Of who votes, as it was said last.
  std::vector<list::PublicKey> voters;
  uint64_t bytes = 0;  ///< About.
  bool kept = false;   ///< Somebody said where it is to be: it stays there.
  /// Its voter `from` is to give its place to `to`.
  struct Move {
    list::PublicKey to, from;
    bool operator==(const Move&) const = default;
  };
  std::optional<Move> move;
};
/// Says all of it anew, in the place of this version.
Bytes placement_op(std::string_view partition, const Placement& now);
/// The partition that such an operation is about; empty: it is another one.
std::string_view placement_in(BytesView op);
/// `in` stands behind the word. `held`: it is so now. The result has its version.
Result<CommandResult> place(CommandStep& step, ipld::CborReader& in);

/// Nothing: it has none of its own.
Result<std::optional<Placement>> placement(const StateReader& state, std::string_view partition);
/// Those after this name, in order, until `visit` says false.
Result<void> each_placement(
    const StateReader& state, std::string_view after,
    const std::function<bool(std::string_view partition, const Placement&)>& visit);

}  // namespace ptwop::types
