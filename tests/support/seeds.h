// How long the random tests go on.
#pragma once
#include <cstdint>
#include <cstdlib>

namespace ptwop::test {

#if defined(__SANITIZE_ADDRESS__)
#define PTWOP_SANITIZED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define PTWOP_SANITIZED 1
#endif
#endif

/// $PTWOP_SEEDS, else `count`; under the address sanitizer, where each takes five times as long, a
/// fifth of that, rounded up: all have the same memory errors to find.
inline uint64_t seeds(uint64_t count) {
  if (const char* given = std::getenv("PTWOP_SEEDS")) return std::strtoull(given, nullptr, 10);
#ifdef PTWOP_SANITIZED
  count = (count + 4) / 5;
#endif
  return count;
}

/// $PTWOP_SEED, else 1.
inline uint64_t first_seed() {
  const char* given = std::getenv("PTWOP_SEED");
  return given ? std::strtoull(given, nullptr, 10) : 1;
}

}  // namespace ptwop::test
