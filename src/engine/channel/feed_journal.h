// Records which lists changed in which order, so that a feed cursor need not name them all. The
// journal is local and derived: losing it only resets followers. See "Change feed" in ../README.md.
//
// It is a sequence of generations. Each holds the positions at which up to kGenerationLists lists
// were when it began. All other lists did not change during it.
#pragma once
#include <vector>

#include "engine/channel/core.h"

namespace ptwop::engine {

struct FeedGeneration {
  uint64_t number = 0;
  /// The sum of the hash tags of all lists when it began. It tells apart the generations of another
  /// replica, or of an older copy of this one.
  uint64_t tag_sum = 0;
  list::ClockMap before;
};

/// Returns a generation without lists if it is not stored.
Result<FeedGeneration> read_feed_generation(const StoreReader& store, uint32_t channel,
                                            uint64_t number);

class FeedJournal : ChannelPart {
 public:
  static constexpr size_t kGenerationLists = 64;
  /// Channels with fewer lists have no journal, because their cursors are short anyway.
  static constexpr size_t kListsMin = 128;
  static constexpr uint64_t kGenerationsKept = 4'096;

  explicit FeedJournal(ChannelCore& core) : ChannelPart(core) {}

  /// Call after Lists::load. Erases a journal that has missed changes.
  Result<void> load();
  /// Call with the result of each Lists::save.
  void record(const std::vector<ListMove>& moves);

 private:
  void add(const list::ListId& list, const list::Position& before);

  FeedGeneration open_;  ///< Its number is 0 while there is no journal.
  uint64_t tag_sum_ = 0;
};

}  // namespace ptwop::engine
