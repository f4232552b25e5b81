// Chooses the lists to scan, and acts on the result: a writer's daemon writes excerpts, and an
// admin's daemon compacts. One list at a time, over several turns. See "The life of a list" in
// README.md.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/compaction/eraser.h"
#include "engine/compaction/liveness_scan.h"

namespace ptwop::engine {

class Compactor : WritingPart {
 public:
  Compactor(ChannelCore& core, Stamps& stamps, Applier& applier, Writer& writer,
            const Eraser& eraser)
      : WritingPart(core, stamps, applier, writer), eraser_(eraser) {}

  void advance();
  /// Call once the channel is loaded.
  Result<void> start();
  /// Call when the settings or a side list have changed.
  void look_again() {
    if (!job_) throttle_.wake();
  }
  /// Monotonic time.
  uint64_t due_ms() const {
    return takes_part() && !eraser_.is_busy() ? throttle_.due_ms() : UINT64_MAX;
  }
  /// True if every list has been swept up to `cutoff_ms`, as far as that is possible here.
  bool has_swept(uint64_t cutoff_ms) const { return swept_ms_ >= cutoff_ms && !eraser_.is_busy(); }
  /// The largest lists that are due for removal but still stored, with the reasons.
  std::vector<RetainedList> staying() const;
  /// The time of the last purge, if this daemon has not scanned its writes for that purge because
  /// no admin is online. Otherwise 0.
  uint64_t purge_awaiting_admin_ms() const;

 private:
  /// Why a list is scanned, the most urgent reason first.
  enum class Pass : uint8_t { sweep, sweep_again, space };
  enum class Step : uint8_t { scan, write_excerpts, write_copies };
  struct Job {
    list::At end;
    ListRecord list;  ///< As it was at the start.
    Pass pass = Pass::space;
    ScanRecord scans;
    types::RetentionWindow window;
    std::unique_ptr<LivenessScan> scan;
    std::unique_ptr<ListTotals> totals;  ///< In place of `scan`, where rows are sums.
    Step step = Step::scan;
    uint64_t asked_ms = 0;  ///< When the members were asked what they hold (monotonic time).
    std::map<list::ListId, uint64_t> written;  ///< Up to where the copies and tombstones are.
  };

  /// A list whose copies are written, and whose `compact` is not.
  struct Prepared {
    Job job;  ///< Without its scan.
    access::CompactOp op;
    std::optional<Bytes> sums;
  };

  // Choosing lists, defined in compactor_choice.cpp.
  bool is_admin() const { return membership_->is_admin(world_.me.key()); }
  bool takes_part() const;
  /// The history window, or the time that a node may wait for its dependencies if that is longer.
  uint64_t window_ms() const;
  /// True for a while after a start, if this replica was away for long.
  bool is_catching_up() const;
  /// The last purge that this daemon should act on by now, or 0.
  uint64_t due_purge_ms() const;
  uint64_t cutoff_ms() const;
  Result<ScanRecord> scans_of(const list::ListId& id) const;
  /// True if the list has ended, and has no node younger than `age_ms`.
  bool is_over(const list::ListId& id, const ListRecord& list, uint64_t age_ms) const;
  /// True if the list has nodes of this daemon, or copies of some.
  bool has_own_nodes(const list::ListId& id, const ListRecord& list) const;
  /// True if this daemon is no admin, and has not heard from one for a long time.
  bool is_admin_away() const;
  /// Why no list can be scanned here, as in RetainedList. Empty if some can.
  std::string_view obstacle() const;
  /// True if the list has valid nodes that this replica could not apply.
  bool is_unread(const ListRecord& list) const;
  std::optional<Pass> due_pass(const list::ListId& id, const ListRecord& list,
                               const ScanRecord& scans) const;
  /// Returns a job without its window, if the list is due and can be scanned.
  Result<std::optional<Job>> due_job(const list::ListId& id) const;
  Result<void> fill_queue();
  types::RetentionWindow window_of(Pass pass) const;
  Result<std::optional<Job>> choose();
  void rest();

  // Working on one list.
  Result<void> work();
  bool is_valid(const Job& job) const;
  /// True if the list is too small to be compacted for its space. Decrypts nothing.
  Result<bool> is_too_small(const Job& job);
  Result<void> scan(Job& job);
  /// In place of `scan`, where totals replace a list.
  Result<void> add_up(Job& job);
  Result<void> decide(Job& job);
  /// Why no excerpts may be written now, as in RetainedList. Empty if they may.
  std::string_view excerpt_obstacle(const Job& job) const;
  Result<void> write_excerpts(Job& job);
  Result<void> write_copies(Job& job);
  /// Re-appends what `make` returns for each of `parts`, and removes them. Returns false if the
  /// budget ran out first.
  template <class T, class Make>
  Result<bool> reappend(Job& job, Liveness::Parts<T>& parts, Make make);
  /// Ends the job, and adds it to `prepared_`.
  Result<void> prepare_compact(Job& job);
  /// True if the next list must wait until those in `prepared_` are erased.
  bool must_write_compacts() const;
  Result<void> write_compacts();
  Result<std::vector<list::Position>> checkpoints(const Job& job) const;
  /// Ends the job, and records when the list is due again. `why` is as in ScanRecord.
  void finish(std::string_view why);
  void record_scan(Job& job, std::string_view why);
  /// Makes every list due for a sweep.
  void sweep_anew();
  /// Makes the lists in which dead values stayed due again.
  Result<void> retry_lingering();

  const Eraser& eraser_;
  Throttle throttle_{world_, applier_};
  std::optional<Job> job_;
  /// Each change of the control lists costs time for all lists, so these are written together.
  std::vector<Prepared> prepared_;
  std::vector<list::ListId> queue_;  ///< Lists that were due, the most urgent last.
  uint64_t queue_cutoff_ms_ = 0;
  std::set<list::ListId> lingering_;  ///< Includes all lists whose ScanRecord has a `why`.
  /// Lists that need no scan for space while they end at this node.
  std::map<list::ListId, uint64_t> too_small_;
  uint64_t swept_ms_ = 0;
  std::optional<uint64_t> last_write_ms_;  ///< The latest node that was stored at the start.
  uint64_t rests_until_ms_ = 0;  ///< By the wall clock, which may jump ahead of the throttle's.
  bool awaits_admin_ = false;    ///< The rest ends when an admin is heard.
};

}  // namespace ptwop::engine
