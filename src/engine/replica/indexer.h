// Builds and drops the secondary indexes of a channel, a bounded part in each turn.
#pragma once
#include "engine/channel/applier.h"
#include "engine/compaction/throttle.h"
#include "types/doc_index_builder.h"

namespace ptwop::engine {

class Indexer : ChannelReader {
 public:
  Indexer(const ChannelCore& core, const Applier& applier)
      : ChannelReader(core), applier_(applier), throttle_(core.world, applier) {}

  /// Resumes the work that was pending when the daemon stopped or a commit failed.
  Result<void> load();
  /// See DocIndexBuilder::change. Any error other than invalid_params breaks the turn.
  Result<void> change(const std::string& path, bool drop);
  /// Call once per turn.
  void advance();
  uint64_t due_ms() const { return is_pending() ? throttle_.due_ms() : UINT64_MAX; }
  IndexStatus status() const;

 private:
  bool is_pending() const;

  const Applier& applier_;
  types::DocIndexBuilder builder_;
  bool has_path_index_ = false;  ///< The index of an `owned` channel is complete.
  Throttle throttle_;
};

}  // namespace ptwop::engine
