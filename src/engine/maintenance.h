// What is done now and then, whatever happens: old exactly-once ids are forgotten, and what was
// refused is logged.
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
