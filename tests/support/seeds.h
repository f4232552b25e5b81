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

/// Whether the suite runs in its short form, as in the quick check (tests/README.md).
inline bool is_short() { return std::getenv("PTWOP_SHORT") != nullptr; }

/// $PTWOP_SEEDS, else `count`. The short form uses a fifth of `count`, rounded up. So does the
/// address sanitizer, under which each seed takes five times as long.
inline uint64_t seeds(uint64_t count) {
  if (const char* given = std::getenv("PTWOP_SEEDS")) return std::strtoull(given, nullptr, 10);
#ifndef PTWOP_SANITIZED
  if (!is_short()) return count;
#endif
  return (count + 4) / 5;
}

/// $PTWOP_SEED, else 1.
inline uint64_t first_seed() {
  const char* given = std::getenv("PTWOP_SEED");
  return given ? std::strtoull(given, nullptr, 10) : 1;
}

}  // namespace ptwop::test
