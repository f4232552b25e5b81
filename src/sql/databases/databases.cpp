#include "sql/databases/databases.h"

#include <algorithm>

#include "access/identity.h"
#include "base/answers.h"
#include "engine/engine.h"
#include "sql/common/attempts.h"
#include "sql/derived/tables_writer.h"

namespace ptwop::sqldb {
namespace {

/// Idle writers stay cached, with their SQLite connections, until there are this many writers.
constexpr size_t kWritersKept = 8;
/// The outcome of a commit can be looked up for this many recent interactive transactions.
constexpr size_t kBegunKept = 10'000;

void dispatch_query(const SqlTask& task, std::function<void()> job) {
  if (!task.dispatch(std::move(job)))
    task.done(fail(Code::overloaded, "Too many queries are waiting. Retry later."));
}

}  // namespace

void Databases::start() {
  ports_.submit([this](engine::Engine& engine) {
    engine.watch_journals([this](const engine::ChannelRef& channel) { deriver(channel)->wake(); });
  });
}

std::shared_ptr<Deriver> Databases::deriver(const engine::ChannelRef& channel) {
  const MutexLock lock(derivers_mutex_);
  if (const auto known = derivers_.find(channel->number); known != derivers_.end())
    return known->second;
  std::erase_if(derivers_, [](const auto& item) { return item.second->has_left(); });
  return derivers_[channel->number] = std::make_shared<Deriver>(ports_, channel);
}

Result<SharedView> Databases::current_view(const engine::ChannelRef& channel, uint64_t until_ms,
                                           const std::function<bool()>& ending) {
  if (SharedView view = deriver(channel)->current()) return view;
  const auto answers = std::make_shared<Answers<SharedView>>(1);
  deriver(channel)->catch_up(until_ms, [waiting = std::weak_ptr(answers)](const auto& view) {
    if (const auto still = waiting.lock()) still->bring(0, view);
  });
  PTWOP_TRY(auto all, answers->wait(ending));
  return std::move(*all[0]);
}

SharedView Databases::stored_view(const engine::ChannelRef& channel) {
  const auto view = deriver(channel)->view_of(ports_.store.as_now());
  return view && view->is_complete() ? std::make_shared<tables::View>(*view) : nullptr;
}

void Databases::query_derived(SqlTask task) {
  const auto shared = std::make_shared<const SqlTask>(std::move(task));
  const auto respond = [this, shared, its = deriver(shared->channel)](Result<SharedView> view) {
    if (!view && view.error().code == Code::disk_full && shared->stale)
      if (SharedView stored = stored_view(shared->channel)) view = std::move(stored);
    const auto response = view ? readers_.query(*shared, *view) : view.error();
    if (view) its->note(response);
    shared->done(response);
  };
  dispatch_query(*shared, [this, shared, respond] {
    const auto its = deriver(shared->channel);
    if (const SharedView view = its->current()) return respond(view);
    its->catch_up(shared->until_ms, [shared, respond](const Result<SharedView>& view) {
      dispatch_query(*shared, [respond, view] { respond(view); });
    });
  });
}

void Databases::query(SqlTask task) {
  if (task.channel->is_derived()) return query_derived(std::move(task));
  if (!task.stale && !readers_.may_skip_engine(task)) return query_via_engine(std::move(task));
  dispatch_query(task, [this, task] {
    const auto response = readers_.query_without_engine(task);
    response ? task.done(*response) : query_via_engine(task);
  });
}

void Databases::query_via_engine(SqlTask task) {
  ports_.submit([this, task = std::move(task)](engine::Engine& engine) {
    const engine::GroupRef of = group_of(task.channel, task.partition);
    if (!task.local && !engine.has_group(of)) return forwarding_.run(task);
    const auto on_ready = [this, task,
                           me = engine.identity().key()](const Result<std::string>& at) {
      if (!at) return task.done(at.error());
      dispatch_query(task, [this, task, me, at = *at] { task.done(readers_.query(task, at, me)); });
    };
    const uint64_t now = ports_.clock.mono_ms();
    task.stale ? engine.applied(of, on_ready)
               : engine.read_barrier(of, task.wait_left_ms(now), on_ready);
  });
}

void Databases::run(SqlTask task) {
  if (task.kind == SqlTask::Kind::query || task.is_read_only)
    return cursors_.run_in_turn(std::move(task), [this](SqlTask one) { query(std::move(one)); });
  if (run_if_read_only(task)) return;
  if (task.client_left && task.tx.empty() && !task.request.empty())
    return run_attempts(ports_, std::move(task), [this](SqlTask one) { run(std::move(one)); });
  const auto writer = writer_for(task);
  writer ? (*writer)->add(std::move(task)) : task.done(writer.error());
}

/// Returns false unless `task` continues or ends a read-only transaction.
bool Databases::run_if_read_only(SqlTask& task) {
  if (task.tx.empty() || task.kind == SqlTask::Kind::recall) return false;
  const auto snapshot = read_transactions_.use(task);
  if (!snapshot) return false;
  if (!*snapshot)
    task.done(snapshot->error());
  else if (task.kind == SqlTask::Kind::exec)
    dispatch_query(task, [this, task, its = **snapshot] { task.done(readers_.exec(task, its)); });
  else
    task.done(task.kind == SqlTask::Kind::commit ? with_token("{", (*snapshot)->at)
                                                 : R"({"ended":true})");
  return true;
}

/// Also completes `task`: a `begin` gets its `tx`, and a task of a transaction its database.
Result<std::shared_ptr<DatabaseWriter>> Databases::writer_for(SqlTask& task) {
  const MutexLock lock(mutex_);
  // Not not_found, after which the clients would run the transaction again.
  if (ended_.contains(task.tx) &&
      (task.kind == SqlTask::Kind::exec || task.kind == SqlTask::Kind::commit))
    return fail(Code::not_permitted,
                "An admin has ended this transaction with sql.unlock. Nothing was written.");
  if (const auto begun = begun_.find(task.tx); begun != begun_.end()) {
    PTWOP_CHECK(task.join_database(begun->second.first, begun->second.second));
  } else if (!task.tx.empty() && task.kind != SqlTask::Kind::recall) {
    return no_tx();
  }
  // A writer with work in progress has other references.
  if (writers_.size() >= kWritersKept)
    std::erase_if(writers_, [](const auto& item) {
      return item.second.use_count() == 1 && item.second->idle();
    });
  auto& writer = writers_[{task.channel->number, task.partition}];
  if (!writer)
    writer = task.channel->is_derived() ? tables_writer(ports_, cursors_, deriver(task.channel))
                                        : std::make_shared<Writer>(ports_, forwarding_, cursors_);
  if (task.kind == SqlTask::Kind::begin) {
    task.tx = hex(ports_.entropy.bytes(kTxBytes));
    begun_[task.tx] = {task.channel, task.partition};
    last_begun_.push_back(task.tx);
    if (last_begun_.size() > kBegunKept) forget_oldest_tx();
  }
  return writer;
}

/// Skips the transactions that are still open or waiting.
void Databases::forget_oldest_tx() {
  const auto oldest =
      std::ranges::find_if(last_begun_, [this](const std::string& tx) PTWOP_REQUIRES(mutex_) {
        const auto& [channel, partition] = begun_.at(tx);
        const auto writer = writers_.find({channel->number, partition});
        return writer == writers_.end() || !writer->second->is_using(tx);
      });
  begun_.erase(*oldest);  // At least the newest is not in use yet.
  ended_.erase(*oldest);
  last_begun_.erase(oldest);
}

void Databases::release_snapshots() {
  cursors_.clear();
  read_transactions_.clear();
  forwarding_.served_rows().clear();
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, writer] : writers_) writer->release_snapshots();
  }
  const MutexLock lock(derivers_mutex_);
  for (const auto& [number, its] : derivers_) its->release_snapshots();
}

std::string Databases::migration_error(uint32_t channel, const std::string& partition) {
  const MutexLock lock(mutex_);
  const auto writer = writers_.find({channel, partition});
  return writer == writers_.end() ? "" : writer->second->migration_error();
}

std::map<std::string, LockHolder> Databases::lock_holders(uint32_t channel) {
  const MutexLock lock(mutex_);
  std::map<std::string, LockHolder> holders;
  for (const auto& [name, writer] : writers_)
    if (auto holder = name.first == channel ? writer->lock_holder() : std::nullopt)
      holders[name.second] = std::move(*holder);
  return holders;
}

std::optional<std::string> Databases::end_transaction(uint32_t channel,
                                                      const std::string& partition) {
  const MutexLock lock(mutex_);
  const auto writer = writers_.find({channel, partition});
  const auto begin = writer == writers_.end() ? std::nullopt : writer->second->end_transaction();
  if (!begin) return std::nullopt;
  ended_.insert(begin->tx);
  return begin->client;
}

}  // namespace ptwop::sqldb
