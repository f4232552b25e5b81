// How other replicas are reached: streams to their daemons, and topics.
#pragma once
#include "engine/talk/lane.h"
#include "engine/talk/topics.h"

namespace ptwop::engine {

struct Transports {
  Transports(World& world, size_t topics_max) : topics(topics_max), lane(world, topics) {}

  Topics topics;
  Lane lane;
  uint64_t channels = 0;  ///< How many there are.
  uint64_t messages = 0;  ///< Rises with every one that is sent.
};

}  // namespace ptwop::engine
