#include "engine/compaction/throttle.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr uint64_t kSlicePauseMs = 10, kSlicesMs = 10;
constexpr size_t kSlices = 4;
/// While so many clients write at once, so many lists (of 16 MiB each) wait until it is quiet.
constexpr size_t kManyWriters = 16, kPutOffLists = 16;
constexpr uint64_t kPutOffMs = 1'000;
/// Beyond that a turn takes away so many times what it adds, and no more slices than these.
constexpr size_t kCatchUp = 3, kSlicesMax = 128;
/// Where so many wait all the same, the disk would fill up: a turn takes as long as it must.
constexpr size_t kHurryLists = 2 * kPutOffLists;

}  // namespace

size_t Throttle::take_slices() {
  const uint64_t now = began_ms_ = world_.now_ms();
  if (core_.added_ops > 0 && now >= count_ms_) {
    behind_ = waiting_();
    count_ms_ = now + kPutOffMs;
  }
  if (behind_ >= kPutOffLists && core_.added_ops > 0) {
    due_ms_ = now + kSlicePauseMs;
    const size_t slices = std::max(kCatchUp * core_.added_ops / kSliceOps,
                                   kCatchUp * core_.added_bytes / kSliceBytes);
    return std::min(slices + 1, kSlicesMax);
  }
  if (now < due_ms_) return 0;
  const bool put_off = turn_.writers >= kManyWriters;
  due_ms_ = now + (put_off ? kPutOffMs : kSlicePauseMs);
  return put_off ? 0 : kSlices;
}

bool Throttle::has_time() const { return is_urgent() || world_.now_ms() < began_ms_ + kSlicesMs; }

bool Throttle::is_urgent() const { return behind_ >= kHurryLists && core_.added_ops > 0; }

void Throttle::rest(uint64_t ms) {
  behind_ = 0;
  due_ms_ = count_ms_ = world_.now_ms() + ms;
}

}  // namespace ptwop::engine
