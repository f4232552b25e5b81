// Refuses a transaction before the daemon runs out of memory. The memory in use is measured, so a
// caller estimates only what it is about to allocate.
#pragma once
#include <cstdint>
#include <string>

#include "base/result.h"

namespace ptwop::sql {

/// Returns how many more bytes this process may use. That is the least that is left of the
/// machine's memory and swap, of the limit of each enclosing cgroup, of RLIMIT_DATA and of
/// RLIMIT_AS. A limit that cannot be read does not count. Tests pass a folder with `proc` and `sys`
/// as `root`.
uint64_t free_memory(const std::string& root = {});

/// Fails with too_large unless `bytes` are free, beyond a reserve for the daemon's other work. The
/// caller must then roll its transaction back. It reads several files, so call it once per MiB or
/// so. Thread-safe.
Result<void> check_free_memory(uint64_t bytes);

/// Calls check_free_memory() at intervals, for work that keeps something for each row.
class RowMemory {
 public:
  Result<void> add_row() {
    return ++rows_ % kRowsPerCheck == 0 ? check_free_memory(rows_ * kGrowthBytes) : Result<void>();
  }

 private:
  /// A vector with an element for each row can double its capacity at any time.
  static constexpr uint64_t kRowsPerCheck = 2048, kGrowthBytes = 128;
  uint64_t rows_ = 0;
};

}  // namespace ptwop::sql
