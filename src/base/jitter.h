// A small deterministic generator for timers and tie-breaking. Do not use it for secrets.
#pragma once
#include <cstdint>

namespace ptwop {

/// SplitMix64 (G. Steele, D. Lea, C. Flood, 2014; https://prng.di.unimi.it/splitmix64.c).
class Jitter {
 public:
  explicit Jitter(uint64_t seed) : state_(seed) {}
  uint64_t next() {
    uint64_t z = (state_ += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
  }
  /// Both bounds are inclusive.
  uint64_t between(uint64_t low, uint64_t high) { return low + next() % (high - low + 1); }

 private:
  uint64_t state_;
};

}  // namespace ptwop
