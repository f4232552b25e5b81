// Runs and proposes this daemon's transactions on one partition, with optimistic concurrency
// control. A transaction runs on this replica's pages. It commits unless a transaction from another
// daemon precedes it in the Raft log; in that case it runs again. Later transactions do not wait
// for the outcome, but run on top of the pending changes.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sql/common/database_writer.h"
#include "sql/common/pages.h"
#include "sql/partitions/staging.h"
#include "sql/partitions/unknown_outcomes.h"
#include "sql/partitions/write_arbiter.h"
#include "sql/remote/forwarding.h"
#include "sql/sqlite/connection.h"

namespace ptwop::sqldb {

Error lost_conflict();

/// Whether two transaction IDs of a partition are equal, or only background vacuum steps lie
/// between them. Such a step keeps the first half of its base's ID.
bool same_content(BytesView id, BytesView other);

class Writer final : public DatabaseWriter {
 public:
  Writer(const SqlPorts& ports, Forwarding& forwarding, Cursors& cursors);

  /// Whether no recent request has an unknown outcome. A writer must stay cached while one has.
  bool idle() override {
    const MutexLock lock(mutex_);
    return unknown_.expire(ports_.clock.mono_ms());
  }
  std::string migration_error() override {
    const MutexLock lock(mutex_);
    return migration_error_;
  }

  void release_snapshots() override;

 private:
  /// A transaction that was proposed to the Raft group and awaits its outcome.
  struct Proposal {
    SqlTask task;
    Bytes id;
    /// The response or SQL error. It is valid only if no other write came first.
    Result<std::string> answer;
    uint64_t number = 0;  ///< In `pages_`, or 0 if it has no pending changes there.
    size_t bytes = 0;     ///< Total size of the proposed operations.
    /// It changes the schema or much data. After a conflict it runs again under the AdvisoryLock.
    bool bulk = false;
    uint64_t schema = 0;       ///< The schema version after it.
    bool vacuum_next = false;  ///< A background vacuum step follows its commit.
    /// If its idempotency key has another fingerprint, the one to look up next (attempts.h).
    Bytes other_fingerprint = {};
  };

  std::shared_ptr<Writer> shared() { return std::static_pointer_cast<Writer>(shared_from_this()); }
  void start() override PTWOP_REQUIRES(mutex_);
  bool is_running() const override PTWOP_REQUIRES(mutex_) { return running_; }
  Error timeout_error(const SqlTask& task) const override PTWOP_REQUIRES(mutex_);
  void on_added(SqlTask& task) override PTWOP_REQUIRES(mutex_) {
    if (task.kind == SqlTask::Kind::begin) task.claim = arbiter_.reserved();
  }
  void on_timer() override PTWOP_REQUIRES(mutex_);
  bool others_wait() const override PTWOP_REQUIRES(mutex_);
  std::optional<LockHolder> holder_elsewhere() const override PTWOP_REQUIRES(mutex_) {
    return arbiter_.other_holder();
  }

  // These two functions of `arbiter_` are thread-safe. The second reads the disk, so it must not
  // hold `mutex_`.
  void claim_lock(SqlTask& task) const PTWOP_LOCKS_UNCHECKED { arbiter_.claim_lock(task); }
  Result<bool> may_start(const SqlTask& task) const PTWOP_LOCKS_UNCHECKED {
    return arbiter_.may_start(task, pages_->stored());
  }

  const SqlTask* next_task() const PTWOP_REQUIRES(mutex_);
  bool must_drain() const PTWOP_REQUIRES(mutex_);
  void update_lease() PTWOP_REQUIRES(mutex_);
  bool wait_for_lease(SqlTask& task);
  void retry(SqlTask task) PTWOP_REQUIRES(mutex_);
  void run();
  bool begin(SqlTask& task, uint64_t applied);
  void pause(SqlTask task);
  void resume(const Result<std::string>& caught_up);
  Result<bool> migrate(SqlTask& task);
  bool has_failed_before(const SqlTask& task) const;
  void execute(SqlTask task);
  void propose_empty(SqlTask task);
  void start_recalls() PTWOP_REQUIRES(mutex_);
  void open(SqlTask task);
  void run_in_tx(SqlTask task);
  void yield_lease_if_due() PTWOP_REQUIRES(mutex_);
  Result<std::string> run_statements(const SqlTask& task, sql::Changes& changes);
  Proposal new_proposal(SqlTask task, std::string answer = {}) const {
    return {std::move(task), ports_.entropy.bytes(types::kSqlIdBytes), std::move(answer)};
  }
  void propose(Proposal proposal, const sql::Changes& changes) {
    propose(std::move(proposal), changes, pages_->schema());
  }
  void propose(Proposal proposal, const sql::Changes& changes, uint64_t schema);
  void propose_staged(Proposal proposal, types::SqlWrite write,
                      std::shared_ptr<const sql::Pages> database);
  using OnOutcome = std::function<void(const Result<engine::ProposalResult>&)>;
  enum class IfMissing : uint8_t { create, fail };  ///< What to do if there is no such partition.
  static IfMissing if_missing(const SqlTask& task);
  void submit(const SqlTask& task, std::vector<Bytes> ops, IfMissing missing, OnOutcome done);
  void check(const SqlTask& task, const types::SqlWrite& empty, IfMissing missing, OnOutcome done,
             std::function<void()> proceed);
  void look_up(const SqlTask& task, Bytes key, Bytes fingerprint, OnOutcome done);
  void on_staged_outcome(Proposal proposal, const Result<engine::ProposalResult>& result);
  void on_outcome(Proposal proposal, const Result<engine::ProposalResult>& result);
  /// The last two concern an earlier attempt with the same idempotency key.
  enum class Outcome : uint8_t { error, conflict, committed, committed_earlier, failed_earlier };
  static Outcome outcome_of(const Proposal& proposal, const Result<engine::ProposalResult>& result);
  static bool runs_again(const SqlTask& task, Outcome outcome);
  void end_flight(Proposal& proposal, Outcome outcome) PTWOP_REQUIRES(mutex_);
  void respond(const Proposal& proposal, Outcome outcome, const engine::ProposalResult& result);
  void vacuum_after(const SqlTask& task);
  bool forward_if_contended(SqlTask& task);
  void on_forwarded(SqlTask task, std::optional<Result<std::string>> response);

  Forwarding& forwarding_;
  /// The only interactive transaction that may be open or in flight.
  std::string last_tx_ PTWOP_GUARDED_BY(mutex_);
  UnknownOutcomes unknown_ PTWOP_GUARDED_BY(mutex_);
  WriteArbiter arbiter_ PTWOP_GUARDED_BY(mutex_){ports_};
  bool paused_ PTWOP_GUARDED_BY(mutex_) = false;  ///< The next task waits for the lock.
  /// The schema version whose migration lost a conflict; it runs again under the lock.
  uint64_t contested_version_ PTWOP_GUARDED_BY(mutex_) = 0;
  /// The schema version whose staged commit failed, and the error. migrate() takes it.
  std::optional<std::pair<uint64_t, Error>> staging_error_ PTWOP_GUARDED_BY(mutex_);
  /// Tasks that lost a conflict and must run again, in their original order.
  std::vector<SqlTask> retries_ PTWOP_GUARDED_BY(mutex_);
  bool running_ PTWOP_GUARDED_BY(mutex_) = false;
  /// The proposals in flight cannot commit. No task starts until all of them have returned.
  bool conflicted_ PTWOP_GUARDED_BY(mutex_) = false;
  size_t in_flight_ PTWOP_GUARDED_BY(mutex_) = 0;
  size_t in_flight_bytes_ PTWOP_GUARDED_BY(mutex_) = 0;
  uint64_t applied_ PTWOP_GUARDED_BY(mutex_) = 0;
  std::string migration_error_ PTWOP_GUARDED_BY(mutex_);

  // The members below belong to the thread that executes run().
  sql::Connection connection_{ports_.clock, true};
  std::shared_ptr<PendingPages> pages_ = std::make_shared<PendingPages>();
  bool cache_valid_ = false;  ///< The connection's cache is consistent with `pages_`.
  std::weak_ptr<Staging> staging_;
  uint64_t last_number_ = 0;
  Bytes migration_;  ///< ID of the last transaction on kMigrations that migrate() has handled.
  /// The last failed migration: the transaction ID of kMigrations then, and the version.
  std::pair<Bytes, uint64_t> failed_;
};

}  // namespace ptwop::sqldb
