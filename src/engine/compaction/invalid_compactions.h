// Takes back the erasure of a list whose `compact` is no longer valid. See "Recovery" in README.md.
#pragma once
#include <algorithm>
#include <map>

#include "engine/channel/writer.h"
#include "engine/compaction/sums.h"
#include "engine/compaction/take_back.h"

namespace ptwop::engine {

class InvalidCompactions : ChannelPart {
 public:
  InvalidCompactions(ChannelCore& core, Applier& applier, Writer& writer, Sums& sums,
                     SetAside set_aside)
      : ChannelPart(core),
        applier_(applier),
        writer_(writer),
        sums_(sums),
        set_aside_(std::move(set_aside)) {}

  /// Call when the control lists have changed, and after `take_back` has returned true.
  void look();
  /// When `take_back` is due (monotonic time), or UINT64_MAX.
  uint64_t due_ms() const {
    return since_ms_.empty() ? UINT64_MAX : oldest()->second + kTakeBackMs;
  }
  /// Forgets one list, so that it is fetched again. Returns false if it must be called again.
  Result<bool> take_back(uint64_t horizon_ms, Throttle& throttle);

 private:
  /// A `compact` that only a fork has cut off is re-appended within this time.
  static constexpr uint64_t kTakeBackMs = 30'000;

  using Times = std::map<list::ListId, uint64_t>;
  TakeBack judge(const list::ListId& id, const ListRecord& list) const;
  /// Erases the rest of the list. Returns false if it must be called again.
  Result<bool> keep_as_orphans(const list::ListId& id, ListState& state, uint64_t horizon_ms,
                               Throttle& throttle);
  Times::const_iterator oldest() const {
    return std::ranges::min_element(since_ms_, {}, &Times::value_type::second);
  }

  Applier& applier_;
  Writer& writer_;
  Sums& sums_;
  const SetAside set_aside_;
  Times since_ms_;  ///< The lists to take back, and since when (monotonic time).
};

}  // namespace ptwop::engine
