// Balances a channel's partitions across its voters. If one daemon stores much more than another,
// the main group's leader proposes moving one partition and checks again later. That partition's
// leader carries out the move (Partitions::maintain).
#pragma once
#include "engine/consensus/group.h"
#include "types/placement.h"

namespace ptwop::engine {

class Rebalancer : ChannelReader {
 public:
  Rebalancer(const ChannelCore& core, Group& main) : ChannelReader(core), main_(main) {}
  void tick();
  uint64_t due_ms() const { return check_at_ms_; }

 private:
  static constexpr uint64_t kCheckMs = 600'000;

  using Named = std::pair<std::string, types::Placement>;
  /// Returns a move in progress, or else the best new one. Returns nullopt if no move would help.
  Result<std::optional<Named>> find() const;

  Group& main_;
  uint64_t check_at_ms_ = world_.now_ms() + kCheckMs;
};

}  // namespace ptwop::engine
