// Periodic housekeeping: deletes expired idempotency keys, and logs counts of rejected peer data.
#pragma once
#include "engine/turn/world.h"

namespace ptwop::engine {

class Maintenance {
 public:
  explicit Maintenance(World& world) : world_(world) {}
  void tick();

 private:
  void sweep_requests();
  void log_refusals();

  World& world_;
  uint64_t sweep_at_ms_ = 0;
  Bytes sweep_from_;
  uint64_t refusals_at_ms_ = 0;
  std::map<std::string, uint64_t> refused_logged_;
};

}  // namespace ptwop::engine
