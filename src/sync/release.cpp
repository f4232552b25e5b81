#include "sync/release.h"

#include <fmt/format.h>

namespace ptwop::sync {

constinit const Release kThisRelease{PTWOP_VERSION};

Release Release::of(uint64_t count) {
  if (count < uint64_t{1} << 49) return since::kFirst;
  if (count < uint64_t{1} << 50) return since::kCompaction;
  if (count < since::kNumbered.first_count()) return since::kQuiet;
  Release release = since::kNumbered;
  release.code_ = count >> kCounterBits;
  return release;
}

std::string Release::text() const {
  return fmt::format("{}.{}.{}", code_ >> 12, (code_ >> 5) % 128, code_ % 32);
}

}  // namespace ptwop::sync
