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
/// How long a transaction may stay open; and where others wait, and without a statement.
constexpr uint64_t kOpenMsMax = 60'000, kOpenMs = 5'000, kIdleMs = 1'000, kLookMs = 50;
constexpr uint64_t kMigrateMs = 60'000;
/// How long it is remembered that nobody knows whether a request counts.
constexpr uint64_t kUnknownMs = 600'000;
constexpr size_t kRangeBytes = 16;  ///< That each range costs itself.
/// Of one database on its way into the order: more than one large transaction waits.
constexpr size_t kOnWayBytesMax = 32 << 20;
/// Of one database, until others have their turn.
constexpr int kAtOnce = 16;

sql::Bounds bounds_of(const SqlTask& task) {
  return {kRowsMax, kAnswerBytesMax, task.until_ms, task.left};
}

/// What the order has of a transaction's outcome: its id, and what it answered.
struct Told {
  BytesView id;
  std::string_view answer;
};
std::optional<Told> told(const types::CommandResult& outcome) {
  if (outcome.results.empty() || outcome.results[0].value.empty()) return std::nullopt;
  ipld::CborReader in(outcome.results[0].value);
  in.array(2);
  const BytesView id = in.bytes();
  const Told out{id, in.text()};
  return in.ok() ? std::optional(out) : std::nullopt;
}

}  // namespace

Error no_tx() {
  return fail(
      Code::not_found,
      "There is no such transaction open: one may be for a minute, and where others wait for "
      "5 s, and 1 s without a statement. What was not committed is not written.");
}

/// Locked. Of a transaction that is not open any more: what became of its commit?
void Writer::wait(SqlTask task) {
  if (task.kind == SqlTask::Kind::commit) task.kind = SqlTask::Kind::recall;
  if (!task.tx.empty() && task.kind != SqlTask::Kind::begin && task.kind != SqlTask::Kind::recall)
    return task.done(no_tx());
  waiting_.push_back(std::move(task));
}

/// Locked. What is on its way has to come back first: it will not count, or the next one shows or
/// tells what has to be true at once.
bool Writer::waits() const {
  if (on_way_ == 0 || lost_ || on_way_bytes_ > kOnWayBytesMax) return on_way_ > 0;
  return !waiting_.empty() && (waiting_.front().kind == SqlTask::Kind::begin ||
                               waiting_.front().kind == SqlTask::Kind::recall);
}

/// Locked.
void Writer::start() {
  watch();
  const bool idle = !tx_.empty() ? within_.empty() : waits() || (!lost_ && waiting_.empty());
  if (running_ || idle) return;
  running_ = true;
  ports_.run([self = shared_from_this()] { self->run(); });
}

void Writer::run() {
  for (int count = 0;; ++count) {
    std::unique_lock lock(mutex_);
    if (!tx_.empty() && !within_.empty()) {
      SqlTask next = std::move(within_.front());
      within_.pop_front();
      lock.unlock();
      within(std::move(next));
      continue;
    }
    if (tx_.empty() && lost_ && on_way_ == 0) {
      lost_ = same_ = false;
      migration_.clear();
      pages_->forget();
      std::ranges::move(again_ | std::views::reverse, std::front_inserter(waiting_));
      again_.clear();
    }
    if (!tx_.empty() || waits() || waiting_.empty() || count >= kAtOnce) {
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

/// Sees the present. False: the task was answered, or waits again.
bool Writer::begin(SqlTask& task, uint64_t applied) {
  if (task.left()) return false;
  if (ports_.clock.mono_ms() >= task.until_ms) {
    const std::scoped_lock lock(mutex_);
    task.done(too_late(task));
    return false;
  }
  const auto since = pages_->begin(
      std::make_unique<Stored>(ports_.store.as_now(), task.channel->number, task.partition),
      applied);
  if (!since) {
    task.done(since.error());
    return false;
  }
  if (*since == Ahead::Since::ours_lost) {
    const std::scoped_lock lock(mutex_);
    lost_ = true;
    waiting_.push_front(std::move(task));
    return false;
  }
  if (task.kind == SqlTask::Kind::exec && !task.here && !pages_->stored().here()) {
    elsewhere_.run(std::move(task));
    return false;
  }
  same_ &= *since == Ahead::Since::nothing;
  if (const auto migrated = migrate(task); !migrated) {
    task.done(migrated.error());
    return false;
  }
  return true;
}

/// Brings the database to the channel's schema, if there is a new one. One that fails leaves it at
/// the version before.
Result<void> Writer::migrate(const SqlTask& task) {
  PTWOP_TRY(const Bytes last, pages_->stored().last_migration());
  if (last == migration_ || task.partition.starts_with(types::kSqlReserved)) return {};
  PTWOP_TRY(const Migrations all,
            read_migrations(pages_->stored().store(), task.channel->number, ports_.clock));
  std::string why;
  for (auto next = all.upper_bound(pages_->schema()); next != all.end() && why.empty(); ++next) {
    if (failed_ == std::pair(last, next->first)) {  // it may have taken a minute
      why = why_behind_;
      break;
    }
    SqlTask own{.kind = SqlTask::Kind::migrate,
                .channel = task.channel,
                .partition = task.partition,
                .statements = next->second,
                .until_ms = ports_.clock.mono_ms() + kMigrateMs,
                .left = [] { return false; },
                .done = [](const Result<std::string>&) {}};
    sql::Changes changes;
    const auto done = run_statements(own, changes);
    if (done)
      send({std::move(own), sent_ + 1, ports_.entropy.bytes(types::kSqlIdBytes), std::string()},
           changes, next->first);
    else
      why = fmt::format("version {}: {}", next->first, done.error().message);
    if (!done) failed_ = {last, next->first};
  }
  migration_ = last;
  const std::scoped_lock lock(mutex_);
  why_behind_ = why;
  return {};
}

// --- one that stays open -------------------------------------------------------------------------

void Writer::open(SqlTask task) {
  const auto begun = connection_.begin(pages_, std::exchange(same_, true));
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
    watch();
  }
  task.done(fmt::format(R"({{"tx":"{}"}})", task.tx));
}

/// Locked.
void Writer::watch() {
  if (watched_ || (tx_.empty() && waiting_.empty() && again_.empty())) return;
  watched_ = true;
  ports_.after(kLookMs, [self = shared_from_this()] { self->look_after(); });
}

/// Whoever waits is answered in time, and whoever began a transaction may be gone.
void Writer::look_after() {
  const std::scoped_lock lock(mutex_);
  watched_ = false;
  const uint64_t now = ports_.clock.mono_ms();
  const auto late = [&](const SqlTask& task) {
    if (now >= task.until_ms) task.done(too_late(task));
    return now >= task.until_ms;
  };
  std::erase_if(waiting_, late);
  std::erase_if(again_, late);
  if (!tx_.empty() && !running_ && tx_over()) {
    SqlTask end = open_task_;
    end.kind = SqlTask::Kind::rollback;
    end.done = [](const Result<std::string>&) {};
    within_.push_front(std::move(end));
  }
  start();
}

/// Locked. What is wrong now says nothing of what was asked for before.
Error Writer::refusal(const SqlTask& task, const Error& error) const {
  const bool unsure = task.kind == SqlTask::Kind::recall || unknown_.contains(task.request);
  if (!unsure || PTWOP_MUTANT(unsure_is_no)) return error;
  return fail(Code::outcome_unknown, "It may still be written: ask again to know.");
}

/// Locked.
Error Writer::too_late(const SqlTask& task) const {
  return refusal(task,
                 fail(Code::timed_out,
                      "It took too long, or others wrote all the time: nothing was written."));
}

void Writer::within(SqlTask task) {
  if (task.kind == SqlTask::Kind::exec) {
    std::string out;
    task.left = [this, left = std::move(task.left)] {
      const std::scoped_lock lock(mutex_);
      return tx_over() || left();
    };
    const auto done = run_all(task, out);
    const std::scoped_lock lock(mutex_);
    tx_idle_ms_ = ports_.clock.mono_ms() + kIdleMs;
    if (!connection_.going()) close();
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
    send({std::move(task), sent_ + 1, ports_.entropy.bytes(types::kSqlIdBytes), std::string("{ ")},
         *changes);
  pages_->end();
}

/// Locked.
bool Writer::tx_over() const {
  const uint64_t now = ports_.clock.mono_ms(), open_ms = now - tx_since_ms_;
  const bool idle = !running_ && now >= tx_idle_ms_;
  return open_ms >= kOpenMsMax || (!waiting_.empty() && (open_ms >= kOpenMs || idle));
}

/// Locked.
void Writer::close() {
  tx_.clear();
  for (SqlTask& late : std::exchange(within_, {})) wait(std::move(late));
}

// --- one by one ----------------------------------------------------------------------------------

void Writer::execute(SqlTask task) {
  // What is asked for was done before: it is answered once that has its place, or has none.
  if (task.kind != SqlTask::Kind::exec)
    return send({std::move(task), 0, ports_.entropy.bytes(types::kSqlIdBytes), std::string("{")},
                {.count = pages_->count(), .ranges = {}, .rows = {}});
  Sent sent{std::move(task), sent_ + 1, ports_.entropy.bytes(types::kSqlIdBytes), std::string()};
  sql::Changes changes{.count = pages_->count(), .ranges = {}, .rows = {}};
  sent.answer = run_statements(sent.task, changes);
  if (!sent.answer && sent.answer.error().code != Code::invalid_params) {
    same_ = false;
    return sent.task.done(sent.answer.error());
  }
  send(std::move(sent), changes);
}

Result<std::string> Writer::run_statements(const SqlTask& task, sql::Changes& changes) {
  PTWOP_CHECK(connection_.begin(pages_, std::exchange(same_, true)));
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
  if (session && connection_.going()) connection_.resume(*session);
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

void Writer::send(Sent sent, const sql::Changes& changes, uint64_t schema) {
  const bool changed =
      !changes.ranges.empty() || changes.count != pages_->count() || schema != pages_->schema();
  types::SqlWrite write{.request = {},
                        .partition = sent.task.partition,
                        .base = pages_->last(),
                        .id = sent.id,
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
  if (!sent.task.tx.empty()) {
    write.request = sent.task.tx;
    if (sent.task.kind == SqlTask::Kind::commit) write.answer = *sent.answer;
  } else if (!sent.task.request.empty()) {
    write.request = sent.task.request;
    write.what = ipld::sha256(sent.task.partition + '\0' + sent.task.statements);
    write.answer = sent.answer ? *sent.answer : "";
    if (write.answer.size() > types::kSqlAnswerBytesMax) write.answer.resize(1);  // told() knows
  }
  ops.push_back(types::sql_pages_op(write));
  for (const Bytes& op : ops) sent.bytes += op.size();
  if (changed) {
    ++sent_;
    if (const auto added = pages_->add(sent.number, sent.id, schema, changes); !added) {
      const std::scoped_lock lock(mutex_);
      lost_ = true;  // half of it may be there
      return sent.task.done(added.error());
    }
  } else {
    sent.number = 0;
  }
  {
    const std::scoped_lock lock(mutex_);
    ++on_way_;
    on_way_bytes_ += sent.bytes;
  }
  ports_.submit([self = shared_from_this(), ops = std::move(ops),
                 sent = std::make_shared<Sent>(std::move(sent))](engine::Engine& engine) {
    const uint64_t now = self->ports_.clock.mono_ms(), until = sent->task.until_ms;
    for (const Bytes& op : ops) {
      const bool last = &op == &ops.back();  // which counts if all before it are there
      engine.propose(order_of(sent->task.channel, sent->task.partition), &types::sql_type(), op,
                     until - std::min(now, until),
                     [self, sent, last](const Result<engine::ProposalResult>& ordered) {
                       if (last) self->on_ordered(std::move(*sent), ordered);
                     });
    }
  });
}

void Writer::on_ordered(Sent sent, const Result<engine::ProposalResult>& ordered) {
  const bool held = ordered && ordered->outcome.held;
  const auto its = held ? told(ordered->outcome) : std::nullopt;
  const bool repeated = held && (!its || its->id != sent.id);  // the request was carried out before
  bool again = false;
  Error error;
  {
    const std::scoped_lock lock(mutex_);
    if (!ordered) error = refusal(sent.task, ordered.error());
    --on_way_;
    on_way_bytes_ -= sent.bytes;
    if (held && !repeated) {
      applied_ = std::max(applied_, sent.number);
    } else {
      lost_ = true;
      again = ordered && !held;
    }
    if (ordered)
      unknown_.erase(sent.task.request);
    else if (!sent.task.request.empty() && ordered.error().code == Code::outcome_unknown)
      unknown_[sent.task.request] = ports_.clock.mono_ms() + kUnknownMs;
    // What ran in several calls cannot run again.
    if (again && sent.task.kind == SqlTask::Kind::exec) again_.push_back(std::move(sent.task));
    start();
  }
  if (again && sent.task.kind == SqlTask::Kind::exec) return;
  if (again)
    return sent.task.done(fail(Code::other_version,
                               "Somebody else wrote meanwhile: nothing was written; begin again."));
  const auto& done = sent.task.done;
  if (!ordered) return done(error);
  if (!repeated && sent.task.kind == SqlTask::Kind::recall) return done(no_tx());
  if (!repeated && !sent.answer) return done(sent.answer.error());
  if (repeated && (!its || its->answer.size() < 2))
    return done(fail(Code::too_large,
                     "This was carried out before, and what it answered was too much to be kept."));
  done(fmt::format(R"({}"at":"{}"}})", repeated ? its->answer : *sent.answer, ordered->at));
}

}  // namespace ptwop::sqldb
