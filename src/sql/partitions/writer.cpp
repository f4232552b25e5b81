#include "sql/partitions/writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "engine/engine.h"

namespace ptwop::sqldb {
namespace {

/// A migration may run this long, or until the deadline of the task that triggered it.
constexpr uint64_t kMigrateMs = 60'000;
constexpr uint64_t kLockBarrierMs = 1'000;
/// No new transaction starts while more than this many bytes are in flight for the partition.
constexpr size_t kInFlightBytesMax = 32 << 20;
/// A writer yields its thread to other partitions after this many tasks.
constexpr int kTasksPerRun = 16;

}  // namespace

Writer::Writer(const SqlPorts& ports, Forwarding& forwarding, Cursors& cursors)
    : DatabaseWriter(ports, cursors), forwarding_(forwarding) {
  connection_.set_capacity(transaction_capacity(ports, ports.staged_above_bytes / sql::kPageBytes));
}

void Writer::release_snapshots() {
  connection_.rollback();
  pages_->end();
  if (const auto staging = staging_.lock()) staging->release_pages();
}

void Writer::retry(SqlTask task) {
  conflicted_ = true;
  task.start_waiting(ports_.clock.mono_ms());
  retries_.push_back(std::move(task));
}

const SqlTask* Writer::next_task() const {
  if (!retries_.empty()) return &retries_.front();
  return waiting_.empty() ? nullptr : &waiting_.front();
}

/// Releases or requests the lease between transactions. It covers only the tasks that were waiting
/// when it was requested, so that no daemon starves. A writer that waits for the AdvisoryLock must
/// not hold it, or two daemons could deadlock.
void Writer::update_lease() {
  if (running_ || tx_ || in_flight_ > 0) return;
  const SqlTask* const next = paused_ ? nullptr : next_task();
  if (next && arbiter_.covers(*next)) return;
  if (!next || !arbiter_.awaits_lease()) {
    arbiter_.release_lease();
    if (!next || !next->needs_lease()) return;
    arbiter_.request_lease(*next,
                           [writer = std::weak_ptr(shared())](uint64_t number, const auto& status) {
                             const auto self = writer.lock();
                             if (!self) return;
                             const MutexLock lock(self->mutex_);
                             self->arbiter_.update_lease(number, status);
                             self->start();
                           });
  }
  for (SqlTask& task : retries_) arbiter_.cover(task);
  for (SqlTask& task : waiting_) arbiter_.cover(task);
}

/// Whether the proposals in flight must return before the next task starts. They must if they
/// cannot commit, if they are too large, or if the next task (`begin`, `recall`) may see only
/// committed state. Also true while the writer waits for a lock.
bool Writer::must_drain() const {
  if (const SqlTask* const next = next_task(); next && arbiter_.blocks(*next)) return true;
  if (paused_ || arbiter_.awaits_forwarded(waiting_.empty() ? nullptr : &waiting_.front()))
    return true;
  if (in_flight_ == 0 || conflicted_ || in_flight_bytes_ > kInFlightBytesMax) return in_flight_ > 0;
  return !recalls_.empty() || (!waiting_.empty() && waiting_.front().kind == SqlTask::Kind::begin);
}

/// Schedules run() if a task can start and run() is not active.
void Writer::start() {
  if (tx_ || next_task() || !recalls_.empty() || arbiter_.reserved()) arm_timer();
  start_recalls();
  update_lease();
  const bool idle = tx_ ? tx_->queued.empty() : must_drain() || (!conflicted_ && waiting_.empty());
  if (running_ || idle) return;
  running_ = true;
  ports_.run([self = shared()] { self->run(); });
}

void Writer::run() {
  for (int count = 0;; ++count) {
    MutexLock lock(mutex_);
    if (tx_ && !tx_->queued.empty()) {
      SqlTask next = std::move(tx_->queued.front());
      tx_->queued.pop_front();
      tx_->client.on_request(next);
      tx_->keep_alive(ports_.clock.mono_ms());
      lock.unlock();
      run_in_tx(std::move(next));
      continue;
    }
    if (!tx_ && conflicted_ && in_flight_ == 0) {
      conflicted_ = cache_valid_ = false;
      migration_.clear();
      pages_->discard();
      std::ranges::move(retries_ | std::views::reverse, std::front_inserter(waiting_));
      retries_.clear();
    }
    if (tx_ || must_drain() || waiting_.empty() || count >= kTasksPerRun) {
      running_ = false;
      start();
      return;
    }
    SqlTask next = std::move(waiting_.front());
    waiting_.pop_front();
    const uint64_t applied = applied_;
    lock.unlock();
    if (begin(next, applied)) {
      if (next.kind == SqlTask::Kind::begin) {
        open(std::move(next));
        continue;
      }
      execute(std::move(next));
    }
    pages_->end();
  }
}

/// Takes a new snapshot for `task` and applies pending migrations. Returns false if the task must
/// not run now because it was abandoned, failed, queued again or forwarded.
bool Writer::begin(SqlTask& task, uint64_t applied) {
  if (task.abandoned()) return false;
  if (ports_.clock.mono_ms() >= task.until_ms) {
    const MutexLock lock(mutex_);
    task.done(timeout_error(task));
    return false;
  }
  const auto since = pages_->begin(
      std::make_unique<StoredPages>(ports_.store.as_now(), task.channel->number, task.partition),
      applied);
  if (!since) {
    task.done(since.error());
    return false;
  }
  if (*since == PendingPages::Since::ours_lost) {
    const MutexLock lock(mutex_);
    conflicted_ = true;
    waiting_.push_front(std::move(task));
    return false;
  }
  if (task.background && !pages_->stored().is_local()) return false;  // it was moved or dropped
  if (task.kind == SqlTask::Kind::exec && !task.local && !pages_->stored().is_local()) {
    forwarding_.run(std::move(task));
    return false;
  }
  cache_valid_ &= *since == PendingPages::Since::nothing;
  if (has_failed_before(task)) {
    task.done(failed_before());
    return false;
  }
  if (wait_for_lease(task) || forward_if_contended(task)) return false;
  Result<bool> ready = may_start(task);
  if (ready && *ready) ready = migrate(task);
  if (!ready) {
    const MutexLock lock(mutex_);
    task.done(unknown_.error_for(task, ready.error()));
    return false;
  }
  if (!*ready) pause(std::move(task));
  return *ready;
}

/// Queues `task` again, and returns true, if it must request the lease first.
bool Writer::wait_for_lease(SqlTask& task) {
  task.found_mark = WriteArbiter::requires_lease(pages_->last()) &&
                    !task.partition.starts_with(types::kSqlReserved);
  const MutexLock lock(mutex_);
  if (!arbiter_.blocks(task)) return false;
  waiting_.push_front(std::move(task));
  return true;
}

/// Queues `task` again, and starts no task for a moment. The read barrier keeps the Raft group
/// awake, so that the lock of a dead holder expires.
void Writer::pause(SqlTask task) {
  const engine::GroupRef group = group_of(task.channel, task.partition);
  const MutexLock lock(mutex_);
  paused_ = true;
  waiting_.push_front(std::move(task));
  ports_.submit([self = shared(), group](engine::Engine& engine) {
    engine.read_barrier(group, kLockBarrierMs, [self](const Result<std::string>& at) {
      self->ports_.after(kPollMs, [self, at] { self->resume(at); });
    });
  });
}

void Writer::resume(const Result<std::string>& caught_up) {
  const MutexLock lock(mutex_);
  paused_ = false;
  if (!caught_up && !is_timeout(caught_up.error()))
    for (const SqlTask& task : std::exchange(waiting_, {}))
      task.done(unknown_.error_for(task, caught_up.error()));
  start();
}

/// Applies the channel's new schema versions to the partition. If one fails, the partition stays at
/// the previous version, and `migration_error_` records the reason. Returns false if `task` must
/// wait, for the lock or for a staged migration to commit.
Result<bool> Writer::migrate(SqlTask& task) {
  PTWOP_TRY(const Bytes last, pages_->stored().last_migration());
  // Only sql.migrate repeats a migration that has failed.
  if (task.kind == SqlTask::Kind::migrate && failed_.second != 0) {
    migration_.clear();
    failed_ = {};
  }
  if (last == migration_ || task.partition.starts_with(types::kSqlReserved)) return true;
  PTWOP_TRY(const Migrations all,
            read_migrations(pages_->stored().store(), task.channel->number, ports_.clock));
  std::string why;
  for (auto next = all.upper_bound(pages_->schema()); next != all.end(); ++next) {
    if (failed_ == std::pair(last, next->first)) {  // do not retry: a failure can take a minute
      const MutexLock lock(mutex_);
      why = migration_error_;
      break;
    }
    MutexLock lock(mutex_);
    const bool contested = contested_version_ == next->first;
    const auto not_staged = std::exchange(staging_error_, std::nullopt);
    lock.unlock();
    if (contested && !task.claim && pages_->stored().is_local()) {
      claim_lock(task);
      return false;
    }
    const uint64_t until_ms = ports_.clock.mono_ms() + kMigrateMs;
    SqlTask own{.kind = SqlTask::Kind::migrate,
                .channel = task.channel,
                .partition = task.partition,
                .statements = next->second,
                .until_ms = std::max(task.until_ms, until_ms),
                .abandoned = [&] { return ports_.clock.mono_ms() >= until_ms && task.abandoned(); },
                .done = [](const Result<std::string>&) {},
                .claim = task.claim,
                .background = true};
    sql::Changes changes;
    const bool failed = not_staged && not_staged->first == next->first;
    const auto done = failed ? not_staged->second : run_statements(own, changes);
    if (!done) {
      why = fmt::format("version {}: {}", next->first, done.error().message);
      failed_ = {last, next->first};
      break;
    }
    own.abandoned = [] { return false; };
    if (changes.database) own.until_ms = ports_.clock.mono_ms() + kBulkMs;
    propose(new_proposal(std::move(own)), changes, next->first);
    if (changes.database) return false;
  }
  migration_ = last;
  const MutexLock lock(mutex_);
  migration_error_ = why;
  return true;
}

void Writer::on_timer() {
  arbiter_.on_timer();
  std::erase_if(retries_,
                [this](const SqlTask& task) PTWOP_REQUIRES(mutex_) { return fail_if_late(task); });
  yield_lease_if_due();
}

Error Writer::timeout_error(const SqlTask& task) const {
  const std::string& holder = arbiter_.lease().holder;
  Error error{Code::timed_out,
              "The transaction timed out, possibly because of conflicting writes or a schema "
              "change in progress.",
              std::string(kLockedData)};
  if (tx_) {
    error.message = fmt::format(
        "The write lock is held by another client of {} ({}), whose transaction has been open for "
        "{} ms.",
        task.local ? "the daemon that ran this request" : "this daemon", tx_->begun_by.client,
        tx_->age_ms(ports_.clock.mono_ms()));
  } else if (!holder.empty()) {
    error.message = fmt::format("The write lock is held by a client of the daemon {}.", holder);
    error.data += fmt::format(R"(,"holder":"{}")", holder);
  } else if (arbiter_.has_no_leader()) {
    error = fail(Code::no_majority,
                 "No leader granted the write lock in time. ptwopctl doctor shows whether the "
                 "quorum is lost.");
  }
  error.message += " Nothing was written.";
  return unknown_.error_for(task, error);
}

// --- single-call transactions --------------------------------------------------------------------

/// Proposes a transaction without changes. For a `begin` it is a fence, which gets a new ID.
void Writer::propose_empty(SqlTask task) {
  propose(new_proposal(std::move(task), "{"),
          {.count = pages_->count(), .ranges = {}, .rows = std::vector<Bytes>()});
}

void Writer::execute(SqlTask task) {
  // `migrate` has no statements to run. It proposes an empty transaction, whose
  // outcome shows whether the earlier work has committed.
  if (task.kind != SqlTask::Kind::exec) return propose_empty(std::move(task));
  Proposal proposal = new_proposal(std::move(task));
  sql::Changes changes{.count = pages_->count()};
  proposal.answer = run_statements(proposal.task, changes);
  if (!proposal.answer && proposal.answer.error().code != Code::invalid_params) {
    cache_valid_ = false;
    const MutexLock lock(mutex_);
    return proposal.task.done(unknown_.error_for(proposal.task, proposal.answer.error()));
  }
  propose(std::move(proposal), changes);
}

Result<std::string> Writer::run_statements(const SqlTask& task, sql::Changes& changes) {
  PTWOP_CHECK(connection_.begin(pages_, std::exchange(cache_valid_, true)));
  auto out = run_all(task, connection_);
  if (!out) {
    connection_.rollback();
    return out;
  }
  PTWOP_TRY(changes, connection_.commit(bounds_of(task)));
  return *out += ',';
}

}  // namespace ptwop::sqldb
