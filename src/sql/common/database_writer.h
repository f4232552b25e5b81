// The queue of one database's transactions, with their timeouts. A subclass runs the tasks.
#pragma once
#include <vector>

#include "base/mutex.h"
#include "sql/common/open_transaction.h"
#include "sql/common/statements.h"

namespace ptwop::sqldb {

/// The not_found error for a `tx` that is unknown, has ended or has expired.
Error no_tx();

/// Thread-safe. Runs one task at a time, on the threads of SqlPorts::run.
class DatabaseWriter : public std::enable_shared_from_this<DatabaseWriter> {
 public:
  virtual ~DatabaseWriter() = default;

  void add(SqlTask task);
  /// Whether the interactive transaction is open, waiting or being committed.
  bool is_using(const std::string& tx);
  std::optional<LockHolder> lock_holder();
  /// Rolls the open transaction back soon. Returns the task that began it, or nothing if none is
  /// open.
  std::optional<SqlTask> end_transaction();

  /// Whether the writer may be destroyed once nothing refers to it.
  virtual bool idle() { return true; }
  virtual std::string migration_error() { return {}; }
  /// See Databases::release_snapshots().
  virtual void release_snapshots() = 0;

 protected:
  static constexpr uint64_t kPollMs = 50;  ///< The interval at which timeouts are checked.

  DatabaseWriter(const SqlPorts& ports, Cursors& cursors) : ports_(ports), cursors_(cursors) {}

  /// Like run_all() for a task of the open transaction, within that transaction's time limits.
  /// Returns the whole response.
  Result<std::string> run_interactive(SqlTask task, sql::Connection& connection,
                                      const RunStatement& run = nullptr);

  /// Starts the tasks that can run.
  virtual void start() PTWOP_REQUIRES(mutex_) = 0;
  virtual bool is_running() const PTWOP_REQUIRES(mutex_) = 0;
  /// Whether a task of `tx` has left the queues, and is not finished.
  virtual bool runs_task_of(const std::string& /*tx*/) const PTWOP_REQUIRES(mutex_) {
    return false;
  }
  virtual Error timeout_error(const SqlTask& task) const PTWOP_REQUIRES(mutex_) = 0;
  virtual void on_added(SqlTask& /*task*/) PTWOP_REQUIRES(mutex_) {}
  /// Called every kPollMs while the timer is armed.
  virtual void on_timer() PTWOP_REQUIRES(mutex_) {}
  /// Whether another writer waits for the open transaction.
  virtual bool others_wait() const PTWOP_REQUIRES(mutex_) {
    return !std::ranges::all_of(waiting_, &SqlTask::background);
  }
  virtual std::optional<LockHolder> holder_elsewhere() const PTWOP_REQUIRES(mutex_) {
    return std::nullopt;
  }

  bool is_open(const std::string& tx) const PTWOP_REQUIRES(mutex_) {
    return tx_ && tx_->begun_by.tx == tx;
  }
  bool tx_expired() const PTWOP_REQUIRES(mutex_) {
    return tx_ && tx_->is_expired(ports_.clock.mono_ms(), is_running(), others_wait());
  }
  /// Ends the interactive transaction. Its remaining tasks fail, or look up its outcome.
  void close() PTWOP_REQUIRES(mutex_);
  void arm_timer() PTWOP_REQUIRES(mutex_);
  /// Fails the task, and returns true, if it may wait no longer.
  bool fail_if_late(const SqlTask& task) const PTWOP_REQUIRES(mutex_);

  const SqlPorts& ports_;
  Mutex mutex_;
  std::deque<SqlTask> waiting_ PTWOP_GUARDED_BY(mutex_);
  std::vector<SqlTask> recalls_ PTWOP_GUARDED_BY(mutex_);
  std::optional<OpenTransaction> tx_ PTWOP_GUARDED_BY(mutex_);

 private:
  void enqueue(SqlTask task) PTWOP_REQUIRES(mutex_);
  void check_timeouts();
  /// Returns a function that records activity of the transaction, such as reading a cursor.
  std::function<void()> keep_alive_of(const std::string& tx);

  Cursors& cursors_;
  bool timer_set_ PTWOP_GUARDED_BY(mutex_) = false;
};

}  // namespace ptwop::sqldb
