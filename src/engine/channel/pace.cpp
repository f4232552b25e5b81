#include "engine/channel/pace.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr uint64_t kSlicePauseMs = 10;
/// While so many clients write at once, so many lists (of 16 MiB each) wait until it is quiet.
constexpr size_t kManyWriters = 16, kPutOffLists = 16;
constexpr uint64_t kPutOffMs = 1'000;
/// Beyond that a turn takes away so many times what it adds, and no more slices than these.
constexpr size_t kCatchUp = 3, kSlicesMax = 32;

}  // namespace

size_t Pace::take_slices() {
  const uint64_t now = world_.now_ms();
  if (core_.added_ops > 0 && now >= count_ms_) {
    behind_ = waiting_() >= kPutOffLists;
    count_ms_ = now + kPutOffMs;
  }
  if (hurries()) {
    due_ms_ = now + kSlicePauseMs;
    const size_t slices = std::max(kCatchUp * core_.added_ops / kSliceOps,
                                   kCatchUp * core_.added_bytes / kSliceBytes);
    return std::clamp<size_t>(slices, 1, kSlicesMax);
  }
  if (now < due_ms_) return 0;
  const bool put_off = turn_.writers >= kManyWriters;
  due_ms_ = now + (put_off ? kPutOffMs : kSlicePauseMs);
  return put_off ? 0 : 1;
}

void Pace::rest(uint64_t ms) {
  behind_ = false;
  due_ms_ = count_ms_ = world_.now_ms() + ms;
}

}  // namespace ptwop::engine
