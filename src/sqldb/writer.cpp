#include "sqldb/writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "base/json.h"
#include "base/limits.h"
#include "base/mutant.h"
#include "engine/engine.h"
#include "ipld/cid.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kRowsMax = 100'000, kAnswerBytesMax = 4 << 20;
/// An interactive transaction is rolled back after kOpenMsMax. If other tasks are waiting, it is
/// rolled back after kOpenMs, or after kIdleMs without a statement. kPollMs is the check interval.
constexpr uint64_t kOpenMsMax = 60'000, kOpenMs = 5'000, kIdleMs = 1'000, kPollMs = 50;
constexpr uint64_t kMigrateMs = 60'000;
/// How long a request with an unknown outcome is remembered.
constexpr uint64_t kUnknownMs = 600'000;
constexpr size_t kRangeBytes = 16;  ///< Encoding overhead of one changed range.
/// No new transaction starts while more than this many bytes are in flight for the partition.
constexpr size_t kInFlightBytesMax = 32 << 20;
/// A writer yields its thread to other partitions after this many tasks.
constexpr int kTasksPerRun = 16;

sql::Bounds bounds_of(const SqlTask& task) {
  return {kRowsMax, kAnswerBytesMax, task.until_ms, task.abandoned};
}

/// What the state machine stores under an idempotency key: the transaction's ID and its response.
struct StoredResponse {
  BytesView id;
  std::string_view answer;
};
std::optional<StoredResponse> stored_response(const types::CommandResult& outcome) {
  if (outcome.results.empty() || outcome.results[0].value.empty()) return std::nullopt;
  ipld::CborReader in(outcome.results[0].value);
  in.array(2);
  const BytesView id = in.bytes();
  const StoredResponse out{id, in.text()};
  return in.ok() ? std::optional(out) : std::nullopt;
}

}  // namespace

Error no_tx() {
  return fail(Code::not_found,
              "This transaction is not open. Its uncommitted changes are discarded. A transaction "
              "expires after 60 s or, if other writers are waiting, after 5 s in total or 1 s "
              "without a statement.");
}

/// Queues a task that is not part of the open transaction. A commit of a transaction that is no
/// longer open becomes a lookup of its outcome. The caller must hold `mutex_`.
void Writer::enqueue(SqlTask task) {
  if (task.kind == SqlTask::Kind::commit) task.kind = SqlTask::Kind::recall;
  if (!task.tx.empty() && task.kind != SqlTask::Kind::begin && task.kind != SqlTask::Kind::recall)
    return task.done(no_tx());
  waiting_.push_back(std::move(task));
}

/// Whether the proposals in flight must return before the next task starts. They must if they
/// cannot commit, if they are too large, or if the next task (`begin`, `recall`) may see only
/// committed state. The caller must hold `mutex_`.
bool Writer::must_drain() const {
  if (in_flight_ == 0 || conflicted_ || in_flight_bytes_ > kInFlightBytesMax) return in_flight_ > 0;
  return !waiting_.empty() && (waiting_.front().kind == SqlTask::Kind::begin ||
                               waiting_.front().kind == SqlTask::Kind::recall);
}

/// Schedules run() if a task can start and run() is not active. The caller must hold `mutex_`.
void Writer::start() {
  arm_timer();
  const bool idle =
      !tx_.empty() ? tx_tasks_.empty() : must_drain() || (!conflicted_ && waiting_.empty());
  if (running_ || idle) return;
  running_ = true;
  ports_.run([self = shared_from_this()] { self->run(); });
}

void Writer::run() {
  for (int count = 0;; ++count) {
    std::unique_lock lock(mutex_);
    if (!tx_.empty() && !tx_tasks_.empty()) {
      SqlTask next = std::move(tx_tasks_.front());
      tx_tasks_.pop_front();
      lock.unlock();
      run_in_tx(std::move(next));
      continue;
    }
    if (tx_.empty() && conflicted_ && in_flight_ == 0) {
      conflicted_ = cache_valid_ = false;
      migration_.clear();
      pages_->discard();
      std::ranges::move(retries_ | std::views::reverse, std::front_inserter(waiting_));
      retries_.clear();
    }
    if (!tx_.empty() || must_drain() || waiting_.empty() || count >= kTasksPerRun) {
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
    const std::scoped_lock lock(mutex_);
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
    const std::scoped_lock lock(mutex_);
    conflicted_ = true;
    waiting_.push_front(std::move(task));
    return false;
  }
  if (task.kind == SqlTask::Kind::exec && !task.local && !pages_->stored().is_local()) {
    forwarding_.run(std::move(task));
    return false;
  }
  cache_valid_ &= *since == PendingPages::Since::nothing;
  if (const auto migrated = migrate(task); !migrated) {
    task.done(migrated.error());
    return false;
  }
  return true;
}

/// Applies the channel's new schema versions to the partition. If one fails, the partition stays at
/// the previous version, and `migration_error_` records the reason.
Result<void> Writer::migrate(const SqlTask& task) {
  PTWOP_TRY(const Bytes last, pages_->stored().last_migration());
  if (last == migration_ || task.partition.starts_with(types::kSqlReserved)) return {};
  PTWOP_TRY(const Migrations all,
            read_migrations(pages_->stored().store(), task.channel->number, ports_.clock));
  std::string why;
  for (auto next = all.upper_bound(pages_->schema()); next != all.end() && why.empty(); ++next) {
    if (failed_ == std::pair(last, next->first)) {  // do not retry: a failure can take a minute
      why = migration_error_;
      break;
    }
    SqlTask own{.kind = SqlTask::Kind::migrate,
                .channel = task.channel,
                .partition = task.partition,
                .statements = next->second,
                .until_ms = ports_.clock.mono_ms() + kMigrateMs,
                .abandoned = [] { return false; },
                .done = [](const Result<std::string>&) {}};
    sql::Changes changes;
    const auto done = run_statements(own, changes);
    if (done)
      propose({std::move(own), last_number_ + 1, ports_.entropy.bytes(types::kSqlIdBytes),
               std::string()},
              changes, next->first);
    else
      why = fmt::format("version {}: {}", next->first, done.error().message);
    if (!done) failed_ = {last, next->first};
  }
  migration_ = last;
  const std::scoped_lock lock(mutex_);
  migration_error_ = why;
  return {};
}

// --- interactive transactions --------------------------------------------------------------------

void Writer::open(SqlTask task) {
  const auto begun = connection_.begin(pages_, std::exchange(cache_valid_, true));
  if (!begun) {
    pages_->end();
    return task.done(begun.error());
  }
  {
    const std::scoped_lock lock(mutex_);
    const uint64_t now = ports_.clock.mono_ms();
    tx_ = task.tx;
    tx_since_ms_ = now;
    tx_idle_ms_ = now + kIdleMs;
    open_task_ = task;
    arm_timer();
  }
  task.done(fmt::format(R"({{"tx":"{}"}})", task.tx));
}

/// Starts the timer for check_timeouts() if anything can expire. The caller must hold `mutex_`.
void Writer::arm_timer() {
  if (timer_set_ || (tx_.empty() && waiting_.empty() && retries_.empty())) return;
  timer_set_ = true;
  ports_.after(kPollMs, [self = shared_from_this()] { self->check_timeouts(); });
}

/// Fails the queued tasks whose deadline has passed, and rolls back an expired interactive
/// transaction, whose client may have gone.
void Writer::check_timeouts() {
  const std::scoped_lock lock(mutex_);
  timer_set_ = false;
  const uint64_t now = ports_.clock.mono_ms();
  const auto late = [&](const SqlTask& task) {
    if (now >= task.until_ms) task.done(timeout_error(task));
    return now >= task.until_ms;
  };
  std::erase_if(waiting_, late);
  std::erase_if(retries_, late);
  if (!tx_.empty() && !running_ && tx_expired()) {
    SqlTask end = open_task_;
    end.kind = SqlTask::Kind::rollback;
    end.done = [](const Result<std::string>&) {};
    tx_tasks_.push_front(std::move(end));
  }
  start();
}

/// Returns `error`, or outcome_unknown if an earlier attempt at the same request may still commit:
/// the failure of this attempt does not prove that nothing was written. The caller must hold
/// `mutex_`.
Error Writer::error_for(const SqlTask& task, const Error& error) const {
  const bool may_commit = task.kind == SqlTask::Kind::recall || unknown_.contains(task.request);
  if (!may_commit || PTWOP_MUTANT(unsure_is_no)) return error;
  return fail(Code::outcome_unknown,
              "The outcome is unknown: the transaction may still commit. Retry with the same "
              "\"request\" or \"tx\" to find out. Without one, check the data before you retry.");
}

/// The caller must hold `mutex_`.
Error Writer::timeout_error(const SqlTask& task) const {
  return error_for(task, fail(Code::timed_out,
                              "The transaction timed out, possibly because of conflicting writes. "
                              "Nothing was written."));
}

void Writer::run_in_tx(SqlTask task) {
  if (task.kind == SqlTask::Kind::exec) {
    std::string out;
    task.abandoned = [this, left = std::move(task.abandoned)] {
      const std::scoped_lock lock(mutex_);
      return tx_expired() || left();
    };
    const auto done = run_all(task, out);
    const std::scoped_lock lock(mutex_);
    tx_idle_ms_ = ports_.clock.mono_ms() + kIdleMs;
    if (!connection_.in_transaction()) close();
    return task.done(done ? Result<std::string>(out + '}') : done.error());
  }
  Result<sql::Changes> changes = sql::Changes{};
  if (task.kind == SqlTask::Kind::commit)
    changes = connection_.commit(bounds_of(task));
  else
    connection_.rollback();
  {
    const std::scoped_lock lock(mutex_);
    task.channel = open_task_.channel;
    task.partition = open_task_.partition;
    close();
  }
  if (!changes || task.kind == SqlTask::Kind::rollback)
    task.done(changes ? Result<std::string>(R"({"ended":true})") : changes.error());
  else
    propose({std::move(task), last_number_ + 1, ports_.entropy.bytes(types::kSqlIdBytes),
             std::string("{ ")},
            *changes);
  pages_->end();
}

/// Whether the interactive transaction has exceeded a time limit. The caller must hold `mutex_`.
bool Writer::tx_expired() const {
  const uint64_t now = ports_.clock.mono_ms(), open_ms = now - tx_since_ms_;
  const bool idle = !running_ && now >= tx_idle_ms_;
  return open_ms >= kOpenMsMax || (!waiting_.empty() && (open_ms >= kOpenMs || idle));
}

/// Ends the interactive transaction, and passes its remaining tasks to enqueue(). The caller must
/// hold `mutex_`.
void Writer::close() {
  tx_.clear();
  for (SqlTask& late : std::exchange(tx_tasks_, {})) enqueue(std::move(late));
}

// --- single-call transactions --------------------------------------------------------------------

void Writer::execute(SqlTask task) {
  // `migrate` and `recall` have no statements to run. They propose an empty transaction, whose
  // outcome shows whether the earlier work has committed.
  if (task.kind != SqlTask::Kind::exec)
    return propose({std::move(task), 0, ports_.entropy.bytes(types::kSqlIdBytes), std::string("{")},
                   {.count = pages_->count(), .ranges = {}, .rows = {}});
  Proposal proposal{std::move(task), last_number_ + 1, ports_.entropy.bytes(types::kSqlIdBytes),
                    std::string()};
  sql::Changes changes{.count = pages_->count(), .ranges = {}, .rows = {}};
  proposal.answer = run_statements(proposal.task, changes);
  if (!proposal.answer && proposal.answer.error().code != Code::invalid_params) {
    cache_valid_ = false;
    return proposal.task.done(proposal.answer.error());
  }
  propose(std::move(proposal), changes);
}

Result<std::string> Writer::run_statements(const SqlTask& task, sql::Changes& changes) {
  PTWOP_CHECK(connection_.begin(pages_, std::exchange(cache_valid_, true)));
  std::string out;
  if (const auto done = run_all(task, out); !done) {
    connection_.rollback();
    return done.error();
  }
  PTWOP_TRY(changes, connection_.commit(bounds_of(task)));
  return out += ',';
}

/// Sets `out` to the response, without its closing brace.
Result<void> Writer::run_all(const SqlTask& task, std::string& out) {
  const sql::Bounds bounds = bounds_of(task);
  PTWOP_TRY(const json::Value statements, json::parse(task.statements));
  const json::Value* const session =
      statements.items.empty() ? nullptr : statements.items.front().find("session");
  if (session && connection_.in_transaction()) connection_.resume(*session);
  out = R"({"results":[)";
  for (size_t i = 0; i < statements.items.size(); ++i) {
    const json::Value& statement = statements.items[i];
    const json::Value* const args = statement.find("args");
    if (i > 0) out += ',';
    const auto done = connection_.run(statement.find("sql")->text, args, bounds, out);
    if (!done) {
      Error error = done.error();
      if (statements.items.size() > 1)
        error.message = fmt::format("Statement {}: {}", i + 1, error.message);
      error.data += fmt::format(R"({}"statement":{})", error.data.empty() ? "" : ",", i + 1);
      return error;
    }
  }
  out += ']';
  if (session) out += R"(,"session":)" + connection_.session();
  return {};
}

void Writer::propose(Proposal proposal, const sql::Changes& changes, uint64_t schema) {
  const bool changed =
      !changes.ranges.empty() || changes.count != pages_->count() || schema != pages_->schema();
  types::SqlWrite write{.request = {},
                        .partition = proposal.task.partition,
                        .base = pages_->last(),
                        .id = proposal.id,
                        .schema = schema,
                        .count = changes.count,
                        .ranges = {},
                        .rows = std::vector<Bytes>(),
                        .what = {},
                        .answer = {}};
  std::vector<Bytes> ops;
  size_t bytes = 0;
  for (const sql::Range& range : changes.ranges) {
    if (bytes > types::kSqlPartBytes) {
      write.more = true;
      ops.push_back(types::sql_pages_op(write));
      ++write.part;
      write.ranges.clear();
      bytes = 0;
    }
    write.ranges.push_back({range.page, range.offset, range.bytes});
    bytes += range.bytes.size() + kRangeBytes;
  }
  write.more = false;
  if (changed) write.rows = changes.rows;
  if (!proposal.task.tx.empty()) {
    write.request = proposal.task.tx;
    if (proposal.task.kind == SqlTask::Kind::commit) write.answer = *proposal.answer;
  } else if (!proposal.task.request.empty()) {
    write.request = proposal.task.request;
    write.what = ipld::sha256(proposal.task.partition + '\0' + proposal.task.statements);
    write.answer = proposal.answer ? *proposal.answer : "";
    // Too large to store; on_outcome() detects the one-byte marker.
    if (write.answer.size() > types::kSqlAnswerBytesMax) write.answer.resize(1);
  }
  ops.push_back(types::sql_pages_op(write));
  for (const Bytes& op : ops) proposal.bytes += op.size();
  if (changed) {
    ++last_number_;
    if (const auto added = pages_->add(proposal.number, proposal.id, schema, changes); !added) {
      const std::scoped_lock lock(mutex_);
      conflicted_ = true;  // the changes may be partly applied to `pages_`
      return proposal.task.done(added.error());
    }
  } else {
    proposal.number = 0;
  }
  {
    const std::scoped_lock lock(mutex_);
    ++in_flight_;
    in_flight_bytes_ += proposal.bytes;
  }
  ports_.submit(
      [self = shared_from_this(), ops = std::move(ops),
       proposal = std::make_shared<Proposal>(std::move(proposal))](engine::Engine& engine) {
        const uint64_t now = self->ports_.clock.mono_ms(), until = proposal->task.until_ms;
        for (const Bytes& op : ops) {
          // The last part commits the transaction, if all earlier parts arrived.
          const bool last = &op == &ops.back();
          engine.propose(group_of(proposal->task.channel, proposal->task.partition),
                         &types::sql_type(), op, until - std::min(now, until),
                         [self, proposal, last](const Result<engine::ProposalResult>& result) {
                           if (last) self->on_outcome(std::move(*proposal), result);
                         });
        }
      });
}

void Writer::on_outcome(Proposal proposal, const Result<engine::ProposalResult>& result) {
  const bool held = result && result->outcome.held;
  const auto its = held ? stored_response(result->outcome) : std::nullopt;
  const bool repeated = held && (!its || its->id != proposal.id);  // an earlier attempt committed
  bool conflict = false;
  Error error;
  {
    const std::scoped_lock lock(mutex_);
    if (!result) error = error_for(proposal.task, result.error());
    --in_flight_;
    in_flight_bytes_ -= proposal.bytes;
    if (held && !repeated) {
      applied_ = std::max(applied_, proposal.number);
    } else {
      conflicted_ = true;
      conflict = result && !held;
    }
    if (result)
      unknown_.erase(proposal.task.request);
    else if (!proposal.task.request.empty() && result.error().code == Code::outcome_unknown)
      unknown_[proposal.task.request] = ports_.clock.mono_ms() + kUnknownMs;
    // An interactive transaction cannot be rerun: its client has acted on the results.
    if (conflict && proposal.task.kind == SqlTask::Kind::exec)
      retries_.push_back(std::move(proposal.task));
    start();
  }
  if (conflict && proposal.task.kind == SqlTask::Kind::exec) return;
  if (conflict)
    return proposal.task.done(fail(Code::other_version,
                                   "Another transaction committed first, so nothing was written. "
                                   "Begin the transaction again."));
  const auto& done = proposal.task.done;
  if (!result) return done(error);
  if (!repeated && proposal.task.kind == SqlTask::Kind::recall) return done(no_tx());
  if (!repeated && !proposal.answer) return done(proposal.answer.error());
  if (repeated && (!its || its->answer.size() < 2))
    return done(
        fail(Code::too_large,
             "This request has already committed, but its response was too large to store."));
  done(fmt::format(R"({}"at":"{}"}})", repeated ? its->answer : *proposal.answer, result->at));
}

}  // namespace ptwop::sqldb
