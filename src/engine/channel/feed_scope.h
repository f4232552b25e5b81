// Chooses the lists that one page of the change feed looks at, and translates between a cursor's
// positions and their short form, which refers to the journal (feed_journal.h). Can run on any
// thread.
//
// Invariant: a list that the view leaves out has not changed since the cursor's position. So
// FeedCursor and ChangeFeed work as if it did not exist.
#pragma once
#include <vector>

#include "engine/channel/change_feed.h"
#include "engine/channel/feed_journal.h"

namespace ptwop::engine {

class FeedScope {
 public:
  /// The view is then ready for a cursor that begins now.
  static Result<FeedScope> open(WatchView view, uint32_t channel);

  const WatchView& view() const { return view_; }
  /// Adds all lists to a partial view. Takes time linear in their number.
  Result<void> complete();
  /// Prepares the view for an earlier cursor, and replaces its `relative` with positions. Returns
  /// false if the journal does not have the generations that it names.
  Result<bool> resume(FeedCursor& at);
  /// Sets `at.relative`, if the channel has a journal. The cursor must not be lost.
  Result<void> set_relative(FeedCursor& at) const;

 private:
  struct Generation : FeedGeneration {
    list::ClockMap after;
  };

  FeedScope(WatchView view, uint32_t channel)
      : view_(std::move(view)), channel_(channel), all_dropped_(view_.dropped) {}

  Result<void> include(const list::ListId& id);
  /// Reads one more generation. Returns false at the start of the journal, or at a gap.
  Result<bool> read_older();
  Result<bool> read_back_to(const RelativeClock& clock);
  /// Reads the generations that hold nodes beyond `clock`.
  Result<void> read_unread(const list::ClockMap& clock);
  /// The positions when this generation began. Lists without nodes are left out.
  list::ClockMap clock_at(uint64_t generation) const;
  list::ClockMap expand(const RelativeClock& clock) const;
  RelativeClock shorten(list::ClockMap clock) const;

  WatchView view_;
  uint32_t channel_;
  std::shared_ptr<const DroppedLists> all_dropped_;
  /// The included ones. A partial view shows only these.
  std::shared_ptr<DroppedLists> dropped_ = std::make_shared<DroppedLists>();
  std::vector<Generation> generations_;  ///< The newest first.
  /// The positions of the included lists: now, and when the oldest of `generations_` began.
  list::ClockMap current_, oldest_;
};

}  // namespace ptwop::engine
