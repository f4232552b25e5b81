// Periodic housekeeping: keeps the trusted clock up to date, deletes expired idempotency keys, and
// logs counts of rejected peer data.
#pragma once
#include "engine/turn/world.h"

namespace ptwop::engine {

class Maintenance {
 public:
  explicit Maintenance(World& world) : world_(world) {}
  void tick();
  /// Call in every turn. Saves the trusted clock when that is due, and logs its jumps.
  void update_clock();
  void save_clock();

 private:
  void sweep_requests();
  void log_refusals();

  World& world_;
  bool in_jump_ = false;
  uint64_t sweep_at_ms_ = 0;
  Bytes sweep_from_;
  uint64_t refusals_at_ms_ = 0;
  std::map<std::string, uint64_t> refused_logged_;
};

}  // namespace ptwop::engine
