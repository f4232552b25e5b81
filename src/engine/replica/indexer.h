// Builds and drops the secondary indexes of a channel, a bounded part in each turn.
#pragma once
#include "engine/channel/applier.h"
#include "engine/compaction/throttle.h"
#include "types/doc_index_builder.h"
#include "types/owned_paths.h"

namespace ptwop::engine {

class Indexer : ChannelReader {
 public:
  Indexer(const ChannelCore& core, const Applier& applier)
      : ChannelReader(core), applier_(applier), throttle_(core.world, applier) {}

  /// Resumes the work that was pending when the daemon stopped or a commit failed.
  Result<void> load() {
    if (!core_.type()) return {};
    if (world_.failed_commit) throttle_.rest(kIndexRetryMs);
    if (core_.type()->is_signed()) {
      PTWOP_TRY(has_path_index_, types::is_path_index_complete(applier_.state()));
    }
    return types::has_paths(*core_.type()) ? builder_.load(applier_.state()) : Result<void>();
  }

  /// See DocIndexBuilder::change. Any error other than invalid_params breaks the turn.
  Result<void> change(const std::string& path, bool drop) {
    ChannelState state = applier_.state();
    auto changed = builder_.change(state, path, drop);
    if (!changed && changed.error().code != Code::invalid_params) core_.break_turn(changed.error());
    throttle_.wake();
    turn_.sync_with_commit();
    return changed;
  }

  /// Call once per turn.
  void advance() {
    if (!is_pending() || turn_.broken || !throttle_.begin()) return;
    ChannelState state = applier_.state();
    const auto spend = [this](size_t bytes) {
      throttle_.spend(1, bytes);
      return throttle_.has_budget();
    };
    if (core_.type()->is_signed()) {
      const auto complete = types::build_path_index(state, spend);
      has_path_index_ = core_.ok_or_break(complete) && *complete;
    } else {
      core_.break_if_failed(builder_.advance(*core_.type(), state, spend));
    }
    // Otherwise another client's write would have to sync all earlier steps.
    turn_.sync_with_commit();
  }

  uint64_t due_ms() const { return is_pending() ? throttle_.due_ms() : UINT64_MAX; }

  IndexStatus status() const {
    const types::DocIndexes& indexes = builder_.indexes();
    return {indexes.ready, indexes.building, builder_.done(), builder_.total()};
  }

 private:
  /// A failed commit also fails the other requests of its turn, so it is not repeated at once.
  static constexpr uint64_t kIndexRetryMs = 5'000;

  bool is_pending() const {
    return core_.type() && core_.type()->is_signed() ? !has_path_index_
                                                     : builder_.indexes().pending;
  }

  const Applier& applier_;
  types::DocIndexBuilder builder_;
  bool has_path_index_ = false;  ///< The index of an `owned` channel is complete.
  Throttle throttle_;
};

}  // namespace ptwop::engine
