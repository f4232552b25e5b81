// Who keeps the partitions of a channel: where somebody has much more than another one, the leader
// of the channel's order has one of them move, and looks again after a while. What it says the
// partition's leader carries out (Partitions::maintain).
#pragma once
#include "engine/consensus/group.h"
#include "types/placement.h"

namespace ptwop::engine {

class Rebalancer : ChannelPart {
 public:
  Rebalancer(ChannelCore& core, Group& main)
      : ChannelPart(core), main_(main), look_at_ms_(core.world.now_ms() + kLookMs) {}
  void tick();
  uint64_t due_ms() const { return look_at_ms_; }

 private:
  static constexpr uint64_t kLookMs = 600'000;

  using Named = std::pair<std::string, types::Placement>;
  /// What moves, or is to. Nothing: all is well.
  Result<std::optional<Named>> find() const;

  Group& main_;
  uint64_t look_at_ms_;
};

}  // namespace ptwop::engine
