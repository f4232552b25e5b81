// Computes the changes to a channel since a client's cursor. A page reports each changed key (a
// "place") once, with its current value. Can run on any thread.
#pragma once
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/channel/history.h"
#include "types/owned_paths.h"

namespace ptwop::engine {

/// A version vector, as its difference from the one at which a generation of this replica's journal
/// began (feed_journal.h).
struct RelativeClock {
  uint64_t generation = 0, tag_sum = 0;
  list::ClockMap differences;  ///< Without tags.
};

/// The positions of a FeedCursor in a form whose size does not depend on the number of lists.
struct RelativePositions {
  RelativeClock clock;
  std::optional<RelativeClock> ahead;
  uint64_t tag_sum = 0;       ///< Of the differences in `ahead`, or else in `clock`.
  bool is_only_form = false;  ///< The cursor's own positions cover only a partial view.
};

/// A client's position in the feed. It holds everything needed to resume, so the daemon keeps no
/// state per client.
struct FeedCursor {
  /// Wall-clock time up to which expirations have been reported. If the clock is set back, expired
  /// entries may reappear.
  uint64_t wall_ms = 0;
  /// Latest wall-clock time seen by this cursor. 0 while `expired` is set means that an entry was
  /// reported that had not expired yet.
  uint64_t latest_ms = 0;
  list::ClockMap clock;  ///< Last reported node of each list. Hash tags are ignored.
  /// During the initial listing, the last row that was reported.
  std::optional<Bytes> listed;
  Bytes expired;  ///< The last reported row among those that expired exactly at `wall_ms`.
  /// Progress within a partly reported node of list `partly`: `rows` of its rows were reported. It
  /// is the node after the list's position or, if `back` is set (a rollback), the node at it.
  list::ListId partly;
  uint64_t rows = 0;
  bool back = false;
  /// While more pages remain, the version vector of the snapshot that the reported values came
  /// from. It is ahead of `clock`.
  list::ClockMap ahead;
  /// A digest of the dropped lists (WatchView::gone) that the client is known to have accounted
  /// for. `clock` no longer names them.
  uint64_t gone_digest = 0;
  /// History::traceless_ms of the last snapshot that the client read.
  uint64_t traceless_ms = 0;
  /// History::replica of that snapshot, and the sum of the hash tags in its version vector. Each is
  /// 0 if it is unknown, as in cursors that clients saved up to format 4.
  uint64_t replica = 0, tag_sum = 0;
  /// Positions that the client saw on one replica before it continued on another that lacked them.
  struct Awaited {
    /// The first 8 bytes of each list's ID, and the node number.
    std::vector<std::pair<uint64_t, uint64_t>> positions;
    uint64_t tag_sum = 0;   ///< Of those positions. 0 if it is unknown.
    uint64_t since_ms = 0;  ///< The wall-clock time at which the first of them was missed.
  } awaited = {};
  /// Set between pages, by FeedScope. It then stands for `clock`, `ahead` and their digests.
  std::optional<RelativePositions> relative = {};

  /// A cursor that starts with the initial listing. Here and in `lost` and ChangeFeed, the time
  /// must be that at which `now` was taken. A later time would hide changes made in between.
  static FeedCursor nothing(const WatchView& now, uint64_t wall_ms);
  /// A cursor at these positions. It has no time, so every expiration is reported.
  static FeedCursor from_tokens(const list::ClockMap& clock);
  /// True if the client cannot resume from this cursor and must reload everything. That happens if
  /// writes that it already saw (`ahead`) were rolled back or reapplied and the affected keys are
  /// unknown; if the wall clock was set back, so that expired entries reappeared; if retention has
  /// removed changes that it missed; if the state has changed without a node to report it from; if
  /// a restore or an old disk image has discarded or replaced changes that it saw; or if changes
  /// that it saw on another replica do not arrive.
  bool lost(const WatchView& now, const ChannelView& channel, uint64_t wall_now_ms) const;
  /// True if another replica has reported writes that have not arrived at this one yet.
  bool is_ahead_of(const WatchView& now, const ChannelView& channel) const;
};

/// Returns 0 for a list that `clock` does not name.
uint64_t number_in(const list::ClockMap& clock, const list::ListId& id);
/// Sets these positions in `clock`. The number 0 removes a list.
void overlay(list::ClockMap& clock, const list::ClockMap& positions);
/// An order-independent digest of the dropped lists, without side lists and those in `except`.
uint64_t digest_of_gone(const DroppedLists& gone, const list::ClockMap& except = {});
/// Returns the hash tag of a node, or nullopt if this replica does not know it.
Result<std::optional<uint64_t>> tag_at(const WatchView& now, const list::ListId& id,
                                       uint64_t number);

struct PlaceChange {
  std::string place;
  /// The output of PartReader for a changed part. Unset if the change covers the whole key.
  std::optional<std::string> part;
  /// The current value. Unset if the key was deleted or expired.
  std::optional<types::VisibleValue> shown;
  /// Author of the latest write to the key, if known.
  std::optional<list::PublicKey> writer;
  uint64_t time_ms = 0;
  Bytes record;          ///< The signed record in effect, if there is one.
  size_t conflicts = 0;  ///< Of a document or a row.
};

/// Reads parts of a value, for types that track changes within a value (types::Touched).
class PartReader {
 public:
  virtual ~PartReader() = default;
  /// Returns the part's current content as JSON object members, each preceded by a comma.
  virtual std::string read(const std::string& place, BytesView part) = 0;
  /// True once the time budget is spent. Remaining changes go to the next page.
  virtual bool late() const = 0;
};

class ChangeFeed {
 public:
  /// `parts` is null if the type's values have no parts. `most` is the page size in changes.
  ChangeFeed(const ChannelView& channel, WatchView now, PartReader* parts, std::string prefix,
             size_t most, uint64_t now_ms)
      : type_(*channel.type.load()),
        now_(std::move(now)),
        state_(now_.history->state(now_ms)),
        parts_(parts),
        prefix_(std::move(prefix)),
        page_size_(most),
        now_ms_(now_ms) {}

  /// Lists the keys of `range` in its order, and reports only changes to the part listed so far. If
  /// `paused`, a listing that has begun does not continue.
  void select(types::PathRange range, bool paused) {
    range_ = std::move(range);
    paused_ = paused;
  }

  /// Collects one page of changes after `at`, for `told()` to return, and advances `at`. Returns
  /// false if more changes remain.
  Result<bool> tell(FeedCursor& at);
  const std::vector<PlaceChange>& told() const { return changes_; }
  /// Wall-clock time of the next expiration, or `until_ms` if none comes earlier.
  Result<uint64_t> next_expiry_ms(uint64_t until_ms) const;

 private:
  using Written = History::Written;
  bool full() const;
  bool is_followed(const FeedCursor& at, BytesView row) const;
  Result<void> emit_row(BytesView row, const std::optional<Bytes>& stored, const Written* by);
  void emit_part(const types::Touched& touched);
  Result<bool> list_all(FeedCursor& at);
  Result<bool> list_by_path(FeedCursor& at);
  Result<bool> emit_writes(FeedCursor& at);
  Result<bool> emit_list(FeedCursor& at, const list::ListId& list, uint64_t target);
  Result<bool> emit_node(FeedCursor& at, const list::ListId& list, const Written& written,
                         bool back);
  Result<bool> emit_expired(FeedCursor& at);

  const types::Type& type_;
  const WatchView now_;
  const std::unique_ptr<types::StateReader> state_;
  PartReader* const parts_;
  const std::string prefix_;
  const size_t page_size_;
  const uint64_t now_ms_;
  std::optional<types::PathRange> range_;
  bool paused_ = false;
  std::vector<PlaceChange> changes_;
  std::set<types::Touched> touched_;  ///< Rows and parts already in this page.
  size_t bytes_ = 0;
  size_t read_ = 0;  ///< Bytes of nodes scanned so far.
};

}  // namespace ptwop::engine
