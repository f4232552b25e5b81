// The digest of a run on a test::Network.
#pragma once
#include "../support/replicas.h"
#include "random.h"

namespace ptwop::sim {

/// Covers the time, every published message, and the state of the network's generator. Each
/// delivery and each random byte of a replica advances that generator.
inline uint64_t digest_of(const test::Network& net) {
  uint64_t digest = mix(net.now_ms, std::mt19937_64(net.random)());
  for (const auto& [channel, message] : net.published) digest = mix_bytes(digest, message);
  return digest;
}

}  // namespace ptwop::sim
