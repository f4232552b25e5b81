// A list was compacted, and what is here of it ends on another branch: an old image of its writer's
// folder went on in it. That is a fork which nobody can prove any more, since the nodes to compare
// are gone. The compacted branch counts; the other one goes, and its writer writes it again.
#pragma once
#include <set>
#include <span>

#include "engine/channel/fork_recovery.h"
#include "engine/compaction/prefetcher.h"

namespace ptwop::engine {

class DivergentBranch : ChannelPart {
 public:
  DivergentBranch(ChannelCore& core, Applier& applier, Writer& writer, ForkRecovery& repeater)
      : ChannelPart(core), applier_(applier), writer_(writer), repeater_(repeater) {}

  /// The list goes on here beyond its compacted end, but not from there.
  bool goes_beyond(const access::CompactOp& op, const ListRecord& list) const;
  /// Drops a slice of what surely is on another branch, the newest first. True: nothing is left.
  bool drop(const access::CompactOp& op, ListState& state);
  /// Of these nodes, which are about to go, those that may be on another branch are written again:
  /// by their writer, and by an admin who has proof of that branch. False: they cannot be yet.
  bool save(const access::CompactOp& op, const ListRecord& list,
            std::span<const Prefetcher::Read> nodes);

 private:
  bool is_own(const access::CompactOp& op) const;
  struct Compared {
    uint64_t same = 0;    ///< Up to there it is known to be the compacted branch…
    bool parted = false;  ///< …and further on it is known not to be.
  };
  Result<Compared> compare(const access::CompactOp& op, const ListRecord& list) const;
  bool write_again(const std::vector<list::Node>& nodes);

  Applier& applier_;
  Writer& writer_;
  ForkRecovery& repeater_;
  std::set<list::ListId> parted_;  ///< The proof goes with the nodes, before the last of them.
};

}  // namespace ptwop::engine
