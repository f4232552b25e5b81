// Lets pure computation use several cores, without making its caller depend on threads.
#pragma once
#include <cstddef>
#include <functional>

namespace ptwop {

using IndexedWork = std::function<void(size_t index)>;

/// Calls `work` once for each index below `count`, and returns when all calls have returned. The
/// calls may run at the same time, so each may change only the result for its own index.
using ForEach = std::function<void(size_t count, const IndexedWork& work)>;

/// The ForEach that uses only the calling thread.
inline void for_each_in_order(size_t count, const IndexedWork& work) {
  for (size_t index = 0; index < count; ++index) work(index);
}

}  // namespace ptwop
