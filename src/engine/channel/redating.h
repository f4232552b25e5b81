// Keeps `keep_ms` from hiding the log entries of a machine whose clock is not set. Their times are
// too early by however long the machine was off, so they are appended again once that is known. See
// "A clock that is not set" in engine/README.md.
#pragma once
#include "engine/channel/applier.h"

namespace ptwop::engine {

class Writer;

class Redating : ChannelReader {
 public:
  Redating(const ChannelCore& core, const Applier& applier, Writer& writer)
      : ChannelReader(core), applier_(applier), writer_(writer) {}

  Result<void> load();
  /// Call with each node of local writes. `guessed`: its time is that of a clock that is not set.
  void note_written(const list::Node& node, const std::vector<Bytes>& ops, bool guessed);
  /// Call once per turn.
  Result<void> advance();
  uint64_t due_ms() const { return newest_ || correction_ ? due_ms_ : UINT64_MAX; }
  /// The positions that a peer needs besides `at` to show its entries. Nullopt while they are being
  /// written.
  std::optional<list::ClockMap> replacements(const list::At& at) const;

 private:
  /// The entries before `until_ms` are `shift_ms` too early.
  struct Correction {
    uint64_t until_ms = 0, shift_ms = 0;
  };
  /// The time of the newest stored entry, and the monotonic time at which it was written or loaded.
  struct Newest {
    uint64_t time_ms = 0, mono_ms = 0;
  };
  using Entries = std::vector<std::pair<types::OpId, Bytes>>;

  Bytes key(BytesView entry = {}) const {
    return meta_key(Meta::guessed_date, core_.number, entry);
  }
  /// Removes and returns some of the stored entries from before `until_ms`, oldest first.
  Result<Entries> take(uint64_t until_ms);
  uint64_t guess_ms() const { return newest_->time_ms + (world_.now_ms() - newest_->mono_ms); }
  void begin_correction();
  Result<void> append_again(const Entries& entries, uint64_t shift_ms);

  const Applier& applier_;
  Writer& writer_;
  std::optional<Newest> newest_;  ///< Unset if no entry waits for a correction to begin.
  std::optional<Correction> correction_;
  /// The last node of each list that was dated by a guess, and of each that corrects such nodes.
  list::ClockMap guessed_, corrected_;
  Bytes taken_;          ///< The ID of the last entry that `take` has returned.
  uint64_t due_ms_ = 0;  ///< Monotonic time.
};

}  // namespace ptwop::engine
