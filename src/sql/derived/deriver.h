// Keeps the derived database of one `tables` channel up to date, and hands out views of it.
#pragma once
#include <memory>

#include "base/mutex.h"
#include "sql/common/task.h"
#include "sql/tables/derivation/derivation.h"

namespace ptwop::sqldb {

using SharedView = std::shared_ptr<const tables::View>;

/// Thread-safe. Runs one step at a time, on the threads of SqlPorts::run.
class Deriver : public std::enable_shared_from_this<Deriver> {
 public:
  Deriver(const SqlPorts& ports, engine::ChannelRef channel)
      : ports_(ports), channel_(std::move(channel)) {}

  /// Returns a view of `store`, whose pages may be behind. Reads the disk.
  Result<tables::View> view_of(tables::View::Store store) const {
    return tables::View::open(std::move(store), channel_, schemas_);
  }
  /// Returns a view of the store if its pages are current, and otherwise null. Reads the disk.
  SharedView current() const;
  /// Calls `ready` with a current view that includes every write applied before this call. Fails
  /// with timed_out at `until_ms`. A view is passed only on a thread of SqlPorts::run.
  using Ready = std::function<void(const Result<SharedView>&)>;
  void catch_up(uint64_t until_ms, Ready ready);
  /// Catches up soon, so that the next client need not wait.
  void wake(uint64_t in_ms = 100);

  /// Takes the outcome of a request on a view. If it has found damage, the pages are built again.
  void note(const Result<std::string>& outcome) {
    if (!outcome && needs_rebuild(outcome.error())) rebuild(outcome.error().message);
  }
  void rebuild(std::string_view why);
  /// Returns why the last step failed, or an empty string.
  std::string failure() {
    const MutexLock lock(mutex_);
    return failure_;
  }

  /// Fails with `outdated` if a definition needs a newer SQLite. Reads the disk.
  Result<void> check_definitions();

  bool has_left() const { return has_left_; }
  /// See Databases::release_snapshots(). Also drops the waiters, whose callbacks own this object.
  void release_snapshots();

 private:
  struct Waiter {
    uint64_t until_ms;
    Ready ready;
    bool is_covered = false;  ///< It was waiting before the current step took its snapshot.
  };
  /// A step whose pages are being stored.
  struct Step {
    tables::View view;
    tables::DerivationStep result;
    uint64_t version = 0;  ///< Of the head, after the parts that were sent.
    size_t sent_pages = 0;
  };

  bool is_current(const tables::View& view) const;
  bool needs_rebuild(const Error& error) const;
  void wake_at(uint64_t at_ms);
  void start() PTWOP_REQUIRES(mutex_);
  void later(std::function<Result<void>()> work);
  Result<void> derive();
  Result<void> store_part();
  Result<void> end_step();
  /// Makes the writes of upkeep.h, and then finishes with a view that includes them.
  Result<void> settle(tables::View view);
  void end_upkeep(const Result<std::string>& stored);
  /// Sets what `status` and `doctor` say about the channel.
  void report_state(const tables::View& view) const;
  void log_upkeep_failure(const Error& error) const;
  void finish(const Result<SharedView>& outcome);
  void expire_waiters();

  const SqlPorts& ports_;
  const engine::ChannelRef channel_;
  const std::shared_ptr<tables::SchemaCache> schemas_ = std::make_shared<tables::SchemaCache>();
  std::atomic<bool> has_left_ = false, is_damaged_ = false;
  /// Set once the pages and notes are known to fit this release and its SQLite.
  mutable std::atomic<bool> fits_release_ = false;
  /// Clients wait while the pages may need upkeep, so that they do not see its parts.
  std::atomic<bool> is_unsettled_ = channel_->has(types::Feature::own_schema);

  Mutex mutex_;
  std::vector<Waiter> waiters_ PTWOP_GUARDED_BY(mutex_);
  bool is_running_ PTWOP_GUARDED_BY(mutex_) = false;
  bool is_woken_ PTWOP_GUARDED_BY(mutex_) = false;
  bool is_polling_ PTWOP_GUARDED_BY(mutex_) = false;
  bool is_requested_ PTWOP_GUARDED_BY(mutex_) =
      false;  ///< Another step must follow the current one.
  std::string failure_ PTWOP_GUARDED_BY(mutex_);

  // These belong to the thread that runs the step.
  std::optional<Step> step_;
  bool indexes_first_ = false;
  SharedView settling_;  ///< The view from which the upkeep in progress was planned.
  int upkeep_rounds_ = 0;
};

}  // namespace ptwop::sqldb
