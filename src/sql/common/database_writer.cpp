#include "sql/common/database_writer.h"

#include <cassert>

namespace ptwop::sqldb {

Error no_tx() {
  return fail(Code::not_found,
              "This transaction is not open. Its uncommitted changes are discarded. A restart of "
              "the daemon ends a transaction, and so does a statement with OR ROLLBACK. It also "
              "expires after 60 s or, if other writers are waiting, after 5 s in total or 1 s "
              "without a statement. One that changes the schema or more than 1 MiB may take 10 "
              "minutes in total. An IMMEDIATE or read-only one lasts until its client is gone, "
              "or for the daemon's transaction-limit.");
}

void DatabaseWriter::add(SqlTask task) {
  const MutexLock lock(mutex_);
  on_added(task);
  if (is_open(task.tx) && task.kind != SqlTask::Kind::recall)
    tx_->queued.push_back(std::move(task));
  else
    enqueue(std::move(task));
  start();
}

/// A commit of a transaction that is no longer open becomes a lookup of its outcome.
void DatabaseWriter::enqueue(SqlTask task) {
  if (task.kind == SqlTask::Kind::commit) task.kind = SqlTask::Kind::recall;
  if (task.kind == SqlTask::Kind::recall) return recalls_.push_back(std::move(task));
  if (!task.tx.empty() && task.kind != SqlTask::Kind::begin) return task.done(no_tx());
  waiting_.push_back(std::move(task));
}

void DatabaseWriter::close() {
  assert(tx_);
  std::deque<SqlTask> late = std::move(tx_->queued);
  tx_.reset();
  for (SqlTask& task : late) enqueue(std::move(task));
}

bool DatabaseWriter::is_using(const std::string& tx) {
  const MutexLock lock(mutex_);
  return is_open(tx) || runs_task_of(tx) || std::ranges::count(waiting_, tx, &SqlTask::tx) > 0;
}

std::optional<LockHolder> DatabaseWriter::lock_holder() {
  const MutexLock lock(mutex_);
  return tx_ ? tx_->as_holder(ports_.clock.mono_ms(), is_running()) : holder_elsewhere();
}

std::optional<SqlTask> DatabaseWriter::end_transaction() {
  const MutexLock lock(mutex_);
  if (!tx_) return std::nullopt;
  tx_->is_ended = true;
  return tx_->begun_by;
}

std::function<void()> DatabaseWriter::keep_alive_of(const std::string& tx) {
  return [writer = weak_from_this(), tx] {
    const auto self = writer.lock();
    if (!self) return;
    const MutexLock lock(self->mutex_);
    if (self->is_open(tx)) self->tx_->keep_alive(self->ports_.clock.mono_ms());
  };
}

Result<std::string> DatabaseWriter::run_interactive(SqlTask task, sql::Connection& connection,
                                                    const RunStatement& run) {
  const auto is_expired = [&] {
    const MutexLock lock(mutex_);
    if (tx_) tx_->is_bulk |= connection.is_bulk();
    return tx_expired();
  };
  task.abandoned = [&, left = std::move(task.abandoned)] { return is_expired() || left(); };
  auto rest = std::make_unique<SpooledCursor>(ports_.temp_folder, keep_alive_of(task.tx));
  auto out = run_all(task, connection, run, task.cursor ? &rest->spool : nullptr);
  const bool has_expired = is_expired();
  if (!out) {
    Error error = out.error();
    if (error.code == Code::timed_out && has_expired)
      return Error{Code::timed_out, no_tx().message, error.data + R"(,"expired":true)"};
    if (error.code == Code::invalid_params && !connection.in_transaction())
      error.data += error.data.empty() ? R"("rolled_back":true)" : R"(,"rolled_back":true)";
    return error;
  }
  *out += '}';
  if (task.cursor && rest->spool.used()) cursors_.add(*task.cursor, std::move(rest), *out);
  return out;
}

void DatabaseWriter::arm_timer() {
  if (!std::exchange(timer_set_, true))
    ports_.after(kPollMs, [self = shared_from_this()] { self->check_timeouts(); });
}

bool DatabaseWriter::fail_if_late(const SqlTask& task) const {
  if (task.wait_left_ms(ports_.clock.mono_ms()) > 0) return false;
  task.done(timeout_error(task));
  return true;
}

/// Fails the late tasks, and rolls back an expired transaction, whose client may have gone.
void DatabaseWriter::check_timeouts() {
  const MutexLock lock(mutex_);
  timer_set_ = false;
  if (tx_) tx_->has_blocked |= others_wait();
  const auto is_late = std::bind_front(&DatabaseWriter::fail_if_late, this);
  std::erase_if(waiting_, is_late);
  on_timer();
  std::erase_if(recalls_, is_late);
  if (!is_running() && tx_expired()) {
    SqlTask end = tx_->begun_by;
    end.kind = SqlTask::Kind::rollback;
    end.done = [](const Result<std::string>&) {};
    tx_->queued.push_front(std::move(end));
  }
  start();
}

}  // namespace ptwop::sqldb
