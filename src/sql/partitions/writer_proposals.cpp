// Writer: proposes a transaction's changes to the Raft group, and handles the outcome.
#include <fmt/format.h>

#include <algorithm>

#include "ipld/cid.h"
#include "sql/common/attempts.h"
#include "sql/partitions/propose.h"
#include "sql/partitions/writer.h"
#include "sql/sqlite/free_memory.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kRangeBytes = 16;  ///< Encoding overhead of one changed range.
constexpr size_t kBulkBytes = 1 << 20;
/// The time for sending a proposal at this rate does not count as waiting for a quorum.
constexpr size_t kSlowLineBytesPerMs = 50;
/// A schema change that leaves this many free pages starts a vacuum, in steps of the same size.
constexpr uint32_t kVacuumPages = 1000;
/// The timeout of a vacuum step, and the pause after one that had to stop other writers.
constexpr uint64_t kVacuumMs = 600'000, kVacuumPauseMs = 1'000;
constexpr size_t kContentIdBytes = types::kSqlIdBytes / 2;  ///< See same_content().

bool is_vacuum_step(const SqlTask& task) {
  return task.background && task.kind == SqlTask::Kind::exec;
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

/// Encodes `ranges` as the parts of transaction `write`. Replicas keep the old ID after a
/// transaction without changes, unless it has several parts. So a fence has two empty ones.
std::vector<Bytes> encode_parts(types::SqlWrite write, const std::vector<sql::Range>& ranges,
                                bool is_fence) {
  std::vector<Bytes> ops;
  size_t bytes = 0;
  const auto end_part = [&] {
    ops.push_back(types::sql_pages_op({.partition = write.partition,
                                       .base = write.base,
                                       .id = write.id,
                                       .part = write.part++,
                                       .more = true,
                                       .schema = write.schema,
                                       .count = write.count,
                                       .ranges = std::exchange(write.ranges, {}),
                                       .rows = std::vector<Bytes>()}));
    bytes = 0;
  };
  if (is_fence) end_part();
  for (const sql::Range& range : ranges) {
    if (bytes > types::kSqlPartBytes) end_part();
    write.ranges.push_back({range.page, range.offset, range.bytes});
    bytes += range.bytes.size() + kRangeBytes;
  }
  ops.push_back(types::sql_pages_op(write));
  return ops;
}

/// Ranges are copied for the proposal, the pending pages, the Raft log and the stored pages, and
/// again on their way into the store. A staged transaction is sent in parts. Both figures are
/// measured.
Result<void> check_memory_for(const sql::Changes& changes) {
  constexpr size_t kCopies = 10, kStagingBytes = 64 << 20;
  if (changes.database) return sql::check_free_memory(kStagingBytes);
  size_t bytes = 0;
  for (const sql::Range& range : changes.ranges) bytes += range.bytes.size() + kRangeBytes;
  return bytes < kBulkBytes ? Result<void>() : sql::check_free_memory(kCopies * bytes);
}

}  // namespace

bool same_content(BytesView id, BytesView other) {
  return id.substr(0, kContentIdBytes) == other.substr(0, kContentIdBytes);
}

/// Looks only at this replica's snapshot, to save running the statements. An error in reading it
/// is left to the proposal.
bool Writer::has_failed_before(const SqlTask& task) const {
  if (task.request.empty()) return false;
  const auto recorded = types::recorded_result(pages_->stored().state(), task.request);
  const auto response = recorded && *recorded ? stored_response(**recorded) : std::nullopt;
  return response && response->answer == kFailedRequest;
}

Writer::IfMissing Writer::if_missing(const SqlTask& task) {
  return is_vacuum_step(task) ? IfMissing::fail : IfMissing::create;
}

void Writer::propose(Proposal proposal, const sql::Changes& changes, uint64_t schema) {
  if (is_vacuum_step(proposal.task)) {
    pages_->last().copy(proposal.id.data(), kContentIdBytes);
  } else {
    const MutexLock lock(mutex_);
    arbiter_.mark(proposal.id, pages_->last(), proposal.task.is_immediate);
  }
  const bool is_fence = proposal.task.kind == SqlTask::Kind::begin;
  const bool changed = is_fence || changes.database || !changes.ranges.empty() ||
                       changes.count != pages_->count() || schema != pages_->schema();
  types::SqlWrite write{.partition = proposal.task.partition,
                        .base = pages_->last(),
                        .id = proposal.id,
                        .schema = schema,
                        .count = changes.count,
                        .rows = changed ? changes.rows : std::vector<Bytes>()};
  if (!proposal.task.tx.empty()) {
    write.request = proposal.task.tx;
    if (proposal.task.kind == SqlTask::Kind::commit) write.answer = *proposal.answer;
  } else if (!proposal.task.request.empty()) {
    write.request = proposal.task.request;
    write.what = ipld::sha256(proposal.task.partition + '\0' + proposal.task.statements);
    write.answer = proposal.answer ? *proposal.answer : "";
    // Too large to store; on_outcome() detects the one-byte marker.
    if (write.answer.size() > types::kSqlAnswerBytesMax) write.answer.resize(1);
    proposal.other_fingerprint = kFailedRequest;
    if (!proposal.answer && records_failure(write.request)) {
      std::swap(write.what, proposal.other_fingerprint);
      write.answer = kFailedRequest;
    }
  }
  const bool shrinks = changes.count < pages_->count();
  proposal.schema = schema;
  proposal.bulk = changes.database || changes.schema_changed || shrinks;
  proposal.vacuum_next =
      changes.free_pages >= kVacuumPages || (proposal.task.background && shrinks);
  const auto abandon = [&](const Error& error) {
    const MutexLock lock(mutex_);
    conflicted_ = true;  // SQLite's cache has the changes, and `pages_` may have some
    proposal.task.done(error);
  };
  if (const auto fits = check_memory_for(changes); !fits) return abandon(fits.error());
  if (changes.database)
    return propose_staged(std::move(proposal), std::move(write), changes.database);
  std::vector<Bytes> ops = encode_parts(std::move(write), changes.ranges, is_fence);
  for (const Bytes& op : ops) proposal.bytes += op.size();
  proposal.bulk |= proposal.bytes >= kBulkBytes;
  if (proposal.task.busy_ms) proposal.task.busy_ms += proposal.bytes / kSlowLineBytesPerMs;
  if (changed) {
    proposal.number = ++last_number_;
    if (const auto added = pages_->add(proposal.number, proposal.id, schema, changes); !added)
      return abandon(added.error());
  }
  {
    const MutexLock lock(mutex_);
    ++in_flight_;
    in_flight_bytes_ += proposal.bytes;
  }
  const auto its = std::make_shared<Proposal>(std::move(proposal));
  submit(its->task, std::move(ops), if_missing(its->task),
         [self = shared(), its](const Result<engine::ProposalResult>& result) {
           self->on_outcome(std::move(*its), result);
         });
}

/// Commits a large transaction: stages `database`, then proposes `write` to install the copy. An
/// empty transaction goes first, so that a request that has already committed is not copied again.
void Writer::propose_staged(Proposal proposal, types::SqlWrite write,
                            std::shared_ptr<const sql::Pages> database) {
  types::SqlWrite empty = write;
  empty.schema = pages_->schema();
  empty.count = pages_->count();
  empty.rows.emplace();
  empty.answer.clear();  // so that its idempotency key is not recorded

  pages_ = std::make_shared<PendingPages>();  // `database` still reads the old ones
  std::shared_ptr<const AdvisoryLock> awaited;
  {
    const MutexLock lock(mutex_);
    awaited = arbiter_.lock_to_await();
    ++in_flight_;
    conflicted_ = true;  // the next task waits for the outcome, and starts from the stored pages
  }
  const auto staging =
      std::make_shared<Staging>(ports_, awaited, proposal.task, write.base, std::move(database));
  staging_ = staging;
  write.from = staging->name();
  const auto self = shared();
  const auto its = std::make_shared<Proposal>(std::move(proposal));
  const auto finisher = [self, its, weak = staging_]() -> OnOutcome {
    return [self, its, copy = weak.lock()](const Result<engine::ProposalResult>& result) {
      copy->discard();
      self->on_staged_outcome(std::move(*its), result);
    };
  };
  const Staging::Done install = [self, its, finisher, empty, write = std::move(write)](
                                    const Result<std::optional<Bytes>>& id) mutable {
    const OnOutcome done = finisher();
    if (!id) return done(id.error());
    if (!*id)  // a conflict, perhaps with another attempt at the same request
      return self->check(its->task, empty, IfMissing::fail, done,
                         [done] { done(engine::ProposalResult{}); });
    its->id = write.id = **id;
    self->submit(its->task, {types::sql_pages_op(write)}, IfMissing::fail, done);
  };
  check(its->task, empty, if_missing(its->task), finisher(), [self, its, staging, install] {
    self->claim_lock(its->task);
    its->task.busy_ms = 0;
    staging->start(install);
  });
}

/// Proposes the transaction `empty`, which changes nothing. Calls `proceed` if its base is current
/// and its idempotency key is unused, and otherwise `done` with the outcome.
void Writer::check(const SqlTask& task, const types::SqlWrite& empty, IfMissing missing,
                   OnOutcome done, std::function<void()> proceed) {
  submit(task, {types::sql_pages_op(empty)}, missing,
         [self = shared(), id = empty.id, request = task.request, done = std::move(done),
          proceed = std::move(proceed)](const Result<engine::ProposalResult>& result) {
           const auto stored = result ? stored_response(result->outcome) : std::nullopt;
           if (!stored || stored->id != id) return done(result);
           {
             const MutexLock lock(self->mutex_);
             self->unknown_.erase(request);  // replicas skip a proposal that a later one overtook
           }
           proceed();
         });
}

/// Calls `done` with the outcome that is recorded under an idempotency key. The proposal has no
/// valid base, so it needs no lock, and succeeds only if the key is known. Replicas skip an earlier
/// proposal of this daemon that arrives after it.
void Writer::look_up(const SqlTask& task, Bytes key, Bytes fingerprint, OnOutcome done) {
  const Bytes id = ports_.entropy.bytes(types::kSqlIdBytes);
  const types::SqlWrite write{.request = std::move(key),
                              .partition = task.partition,
                              .base = id,
                              .id = id,
                              .rows = std::vector<Bytes>(),
                              .what = std::move(fingerprint)};
  submit(task, {types::sql_pages_op(write)}, IfMissing::create, std::move(done));
}

/// Looks up the outcome of transactions that have ended.
void Writer::start_recalls() {
  std::erase_if(recalls_, [this](const SqlTask& task) PTWOP_REQUIRES(mutex_) {
    if (task.tx == last_tx_ && (tx_ || running_ || in_flight_ > 0)) return false;
    look_up(task, task.tx, {}, [task](const Result<engine::ProposalResult>& result) {
      if (!result) return task.done(UnknownOutcomes().error_for(task, result.error()));
      if (!result->outcome.held) return task.done(no_tx());
      task.done(with_token("{", result->at));
    });
    return true;
  });
}

/// Records the failure of a staged migration, so that not every write has to wait for it again.
void Writer::on_staged_outcome(Proposal proposal, const Result<engine::ProposalResult>& result) {
  const bool failed = !result && result.error().code != Code::not_found;  // not merely dropped
  if (failed && proposal.task.kind == SqlTask::Kind::migrate) {
    const MutexLock lock(mutex_);
    staging_error_.emplace(proposal.schema, result.error());
  }
  on_outcome(std::move(proposal), result);
}

/// Proposes `ops`, and calls `done` with the outcome of the last. That one commits the transaction,
/// if all earlier parts arrived.
void Writer::submit(const SqlTask& task, std::vector<Bytes> ops, IfMissing missing,
                    OnOutcome done) {
  ports_.submit([group = group_of(task.channel, task.partition),
                 left_ms = task.response_ms(ports_.clock.mono_ms()), missing, ops = std::move(ops),
                 done = std::move(done)](engine::Engine& engine) {
    const OnOutcome ignore = [](const Result<engine::ProposalResult>&) {};
    for (const Bytes& op : ops) {
      const OnOutcome& then = &op == &ops.back() ? done : ignore;
      if (missing == IfMissing::create)
        engine.propose(group, &types::sql_type(), op, left_ms, then);
      else
        propose_if_held(engine, group, op, left_ms, then);
    }
  });
}

void Writer::on_outcome(Proposal proposal, const Result<engine::ProposalResult>& result) {
  const bool key_is_taken = !result && result.error().code == Code::invalid_params;
  if (key_is_taken && !proposal.other_fingerprint.empty()) {
    const auto again = std::make_shared<Proposal>(std::move(proposal));
    return look_up(again->task, again->task.request, std::exchange(again->other_fingerprint, {}),
                   [self = shared(), again](const auto& recorded) {
                     self->on_outcome(std::move(*again), recorded);
                   });
  }
  const Outcome outcome = outcome_of(proposal, result);
  const bool is_rerun = runs_again(proposal.task, outcome);
  Error error;
  {
    const MutexLock lock(mutex_);
    if (!result) error = unknown_.error_for(proposal.task, result.error());
    if (!result && result.error().code == Code::outcome_unknown)
      unknown_.add(proposal.task.request, ports_.clock.mono_ms());
    if (result && outcome != Outcome::failed_earlier) unknown_.erase(proposal.task.request);
    end_flight(proposal, outcome);
    if (is_rerun) retry(std::move(proposal.task));
    start();
  }
  if (is_rerun) return;
  if (result) return respond(proposal, outcome, *result);
  if (proposal.task.kind == SqlTask::Kind::begin && error.code == Code::outcome_unknown)
    error = fail(
        Code::no_majority,
        "No quorum confirmed the write lock in time. Nothing was written. Run ptwopctl doctor.");
  proposal.task.done(error);
}

Writer::Outcome Writer::outcome_of(const Proposal& proposal,
                                   const Result<engine::ProposalResult>& result) {
  if (!result) return Outcome::error;
  if (!result->outcome.held) return Outcome::conflict;
  const auto stored = stored_response(result->outcome);
  if (stored && stored->id == proposal.id) return Outcome::committed;
  if (stored && stored->answer == kFailedRequest) return Outcome::failed_earlier;
  return Outcome::committed_earlier;
}

bool Writer::runs_again(const SqlTask& task, Outcome outcome) {
  // The proposal was only a fence, and the transaction has yet to begin.
  if (task.kind == SqlTask::Kind::begin) return outcome != Outcome::error;
  if (outcome != Outcome::conflict) return false;
  // The daemon's own migrations run again before the next task.
  if (task.kind == SqlTask::Kind::migrate) return !task.background;
  // An interactive transaction cannot be rerun: its client has acted on the results.
  return task.kind == SqlTask::Kind::exec;
}

void Writer::end_flight(Proposal& proposal, Outcome outcome) {
  SqlTask& task = proposal.task;
  --in_flight_;
  in_flight_bytes_ -= proposal.bytes;
  if (outcome == Outcome::committed) {
    applied_ = std::max(applied_, proposal.number);
    return arbiter_.on_committed(task, proposal.bulk);
  }
  conflicted_ = true;
  if (outcome != Outcome::conflict || task.partition.starts_with(types::kSqlReserved)) return;
  if (task.kind == SqlTask::Kind::migrate && task.background)
    contested_version_ = proposal.schema;
  else
    arbiter_.on_conflict(task, proposal.bulk);
}

void Writer::respond(const Proposal& proposal, Outcome outcome,
                     const engine::ProposalResult& result) {
  const auto& done = proposal.task.done;
  if (outcome == Outcome::conflict) return done(lost_conflict());
  if (outcome == Outcome::failed_earlier) return done(failed_before());
  if (outcome == Outcome::committed) {
    if (proposal.vacuum_next) vacuum_after(proposal.task);
    if (!proposal.answer) return done(proposal.answer.error());
    return done(with_token(*proposal.answer, result.at));
  }
  const auto stored = stored_response(result.outcome);
  if (!stored || stored->answer.size() < 2)
    return done(
        fail(Code::too_large,
             "This request has already committed, but its response was too large to store."));
  done(with_token(stored->answer, result.at));
}

/// Sends `task` to the leader if this daemon has recently lost a conflict. Returns false if the
/// task must run here.
bool Writer::forward_if_contended(SqlTask& task) {
  {
    const MutexLock lock(mutex_);
    if (!arbiter_.try_forward(task, in_flight_)) return false;
    ++in_flight_;
  }
  const auto sent = std::make_shared<SqlTask>(std::move(task));
  forwarding_.run_on_leader(*sent, [self = shared(), sent](const auto& response) {
    self->on_forwarded(std::move(*sent), response);
  });
  return true;
}

void Writer::on_forwarded(SqlTask task, std::optional<Result<std::string>> response) {
  MutexLock lock(mutex_);
  --in_flight_;
  arbiter_.on_forwarded(response.has_value());
  if (!response) {
    retry(std::move(task));
    return start();
  }
  if (*response) {
    unknown_.erase(task.request);
  } else if (response->error().code == Code::outcome_unknown) {
    unknown_.add(task.request, ports_.clock.mono_ms());
  } else if (response->error().code != Code::invalid_params) {
    response = unknown_.error_for(task, response->error());
  }
  start();
  lock.unlock();
  task.done(*response);
}

/// Queues a step that returns free pages to the file system, on the partition of `task`.
void Writer::vacuum_after(const SqlTask& task) {
  SqlTask step{.channel = task.channel,
               .partition = task.partition,
               .statements = fmt::format(R"sql([{{"sql":"PRAGMA incremental_vacuum({})"}}])sql",
                                         kVacuumPages),
               .until_ms = ports_.clock.mono_ms() + kVacuumMs,
               .local = true,
               .abandoned = [] { return false; },
               .done = [](const Result<std::string>&) {},
               .background = true};
  ports_.after(task.claim ? kVacuumPauseMs : 0,
               [self = shared(), step = std::move(step)] { self->add(step); });
}

}  // namespace ptwop::sqldb
