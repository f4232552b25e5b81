// The part of Writer that runs a transaction of several requests, from sql.begin to its end.
#include <fmt/format.h>

#include "sql/partitions/writer.h"

namespace ptwop::sqldb {

Error lost_conflict() {
  return fail(Code::other_version,
              "Another transaction committed first, so nothing was written. Begin the transaction "
              "again. With BEGIN IMMEDIATE (immediate=true), it waits for other writers instead.");
}

void Writer::open(SqlTask task) {
  MutexLock lock(mutex_);
  const bool needs_fence = task.is_immediate && (arbiter_.needs_fence(pages_->stored().head().id) ||
                                                 arbiter_.needs_fence(pages_->last()));
  lock.unlock();
  if (needs_fence) {
    propose_empty(std::move(task));
    return pages_->end();
  }
  const auto begun = connection_.begin(pages_, std::exchange(cache_valid_, true));
  if (!begun) {
    pages_->end();
    return task.done(begun.error());
  }
  lock.lock();
  last_tx_ = task.tx;
  tx_.emplace(task, ports_.clock.mono_ms(), ports_.transaction_limit_ms);
  arm_timer();
  lock.unlock();
  task.done(fmt::format(R"({{"tx":"{}"}})", task.tx));
}

/// Writers on other daemons do not end a plain transaction. When its time is up they go first, and
/// its commit is a conflict.
void Writer::yield_lease_if_due() {
  if (!tx_ || tx_->begun_by.is_immediate || !arbiter_.lease().others_wait ||
      !tx_->is_expired(ports_.clock.mono_ms(), running_, true))
    return;
  tx_->has_yielded = true;
  arbiter_.release_lease();
}

void Writer::run_in_tx(SqlTask task) {
  if (task.kind == SqlTask::Kind::exec) {
    const auto done = std::move(task.done);
    const auto response = run_interactive(std::move(task), connection_);
    const MutexLock lock(mutex_);
    tx_->keep_alive(ports_.clock.mono_ms());
    if (!connection_.in_transaction()) close();
    return done(response);
  }
  Result<sql::Changes> changes = sql::Changes{};
  if (task.kind == SqlTask::Kind::commit)
    changes = connection_.commit(bounds_of(task));
  else
    connection_.rollback();
  {
    const MutexLock lock(mutex_);
    task.channel = tx_->begun_by.channel;
    task.partition = tx_->begun_by.partition;
    task.claim = tx_->begun_by.claim;
    task.is_immediate = tx_->begun_by.is_immediate;
    if (tx_->has_yielded && task.kind == SqlTask::Kind::commit) {
      changes = lost_conflict();
      cache_valid_ = false;
    }
    close();
  }
  if (!changes || task.kind == SqlTask::Kind::rollback)
    task.done(changes ? Result<std::string>(R"({"ended":true})") : changes.error());
  else
    propose(new_proposal(std::move(task), "{ "), *changes);
  pages_->end();
}

bool Writer::others_wait() const {
  return (tx_->begun_by.is_immediate && arbiter_.lease().others_wait) ||
         DatabaseWriter::others_wait();
}

}  // namespace ptwop::sqldb
