// The two ways to reach other replicas: direct peer streams and pubsub topics.
#pragma once
#include "engine/talk/block_exchange.h"
#include "engine/talk/lane.h"
#include "engine/talk/topics.h"

namespace ptwop::engine {

struct Transports {
  Transports(World& world, size_t topics_max)
      : releases(world), topics(topics_max), lane(world, topics, releases), blocks(world, lane) {}

  PeerReleases releases;
  Topics topics;
  Lane lane;
  BlockExchange blocks;
  uint64_t channels = 0;  ///< The number of local channels.
  uint64_t messages = 0;  ///< Incremented for every message sent.
};

}  // namespace ptwop::engine
