// What changed in a channel since somebody looked, as that one has to be told: each place once, as
// it is now. On any thread.
#pragma once
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/channel/history.h"

namespace ptwop::engine {

/// How far somebody is. It says all that is needed to go on: nothing is kept here for them.
struct FeedCursor {
  /// The clocks on the wall by which it was told what has expired: where one was set back, such may
  /// be there again.
  uint64_t wall_ms = 0;
  uint64_t latest_ms = 0;       ///< 0, with `expired`: some was told that had not expired yet.
  list::ClockMap clock;         ///< How far of each list (the tags do not matter).
  std::optional<Bytes> listed;  ///< While all that is there is told: up to this row.
  Bytes expired;                ///< Of what expired at `wall_ms`: told up to this row.
  /// So many rows were told of the node after the position in this list, or (`back`: it is being
  /// taken back) of the one at it.
  list::ListId partly;
  uint64_t rows = 0;
  bool back = false;
  /// While there is more: what was told is of this clock, of which not all was told yet.
  list::ClockMap ahead;

  static FeedCursor nothing(const WatchView& now, uint64_t wall_ms) {
    return {.wall_ms = wall_ms, .clock = now.clock, .listed = Bytes()};
  }
  /// Some of what was told ahead counts no more, or does again, and nothing here says which places
  /// that was; or the clock on the wall was set back, and what had expired by then, or was too old
  /// to be shown, is there again; or nothing is left here of what expired since. All has to be told
  /// anew.
  bool lost(const WatchView& now, const ChannelView& channel, uint64_t wall_now_ms) const;
};

struct PlaceChange {
  std::string place;
  std::optional<std::string> part;  ///< What PartReader says of it; nothing: it is about all there.
  std::optional<types::VisibleValue> shown;  ///< Nothing: it is gone.
  std::optional<list::PublicKey> writer;  ///< Of the latest write there, where that is known.
  uint64_t time_ms = 0;
};

/// Knows what the parts of places are (types::Touched), where a type has such.
class PartReader {
 public:
  virtual ~PartReader() = default;
  /// As it is now: members of a JSON object, each after a comma.
  virtual std::string read(const std::string& place, BytesView part) = 0;
  /// It has taken long enough: what follows is for the next page.
  virtual bool late() const = 0;
};

class ChangeFeed {
 public:
  /// `parts`: null where places have none. `most`: changes at a time.
  ChangeFeed(const ChannelView& channel, WatchView now, PartReader* parts, std::string prefix,
             size_t most, uint64_t now_ms)
      : type_(*channel.type.load()),
        now_(std::move(now)),
        state_(now_.history->state()),
        parts_(parts),
        prefix_(std::move(prefix)),
        most_(most),
        now_ms_(now_ms) {}

  /// From `at` on, which follows. False: there is more.
  Result<bool> tell(FeedCursor& at);
  const std::vector<PlaceChange>& told() const { return told_; }
  /// When (by the clock on the wall) the next thing expires; `until_ms` where none does before.
  Result<uint64_t> next_expiry_ms(uint64_t until_ms) const;

 private:
  using Written = History::Written;
  bool full() const;
  Result<void> tell_place(BytesView row, const std::optional<Bytes>& stored, const Written* by);
  void tell_part(const types::Touched& touched);
  Result<bool> list_all(FeedCursor& at);
  Result<bool> tell_written(FeedCursor& at);
  Result<bool> tell_list(FeedCursor& at, const list::ListId& list, uint64_t target);
  Result<bool> tell_node(FeedCursor& at, const list::ListId& list, const Written& written,
                         bool back);
  Result<bool> tell_expired(FeedCursor& at);

  const types::Type& type_;
  const WatchView now_;
  const std::unique_ptr<types::StateReader> state_;
  PartReader* const parts_;
  const std::string prefix_;
  const size_t most_;
  const uint64_t now_ms_;
  std::vector<PlaceChange> told_;
  std::set<types::Touched> touched_;  ///< All that was told.
  size_t bytes_ = 0;
  size_t read_ = 0;  ///< Bytes of nodes.
};

}  // namespace ptwop::engine
