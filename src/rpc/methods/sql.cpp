#include "types/sql.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <mutex>

#include "base/json_value.h"
#include "query/question.h"
#include "rpc/methods/batch.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/partition.h"
#include "sql/connection.h"
#include "sqldb/databases.h"
#include "sqldb/migrations.h"
#include "types/raft.h"

namespace ptwop::rpc {
namespace {

using sqldb::SqlTask;

constexpr uint64_t kRollbackMs = 5'000;
constexpr int64_t kSqlRowsMax = 100'000;
constexpr std::string_view kAllPartitions = "*";
/// So many are fetched for one question.
constexpr int64_t kMissingMax = 100;
constexpr size_t kSqlAnswerMax = 4 << 20, kStatementsMax = 1000;

Result<void> check_args(const json::Value* args) {
  if (!args || args->is(json::Kind::null) || args->is(json::Kind::array) ||
      args->is(json::Kind::object))
    return {};
  return fail(Code::invalid_params, "\"args\" is a list, or an object for :name.");
}

/// The request's `session`, or null if it has none.
Result<const json::Value*> sql_session_of(const Request& request, size_t param) {
  if (!request.has(param)) return nullptr;
  const json::Value& session = request.value(param);
  PTWOP_TRY(const auto given,
            members(session, {"foreign_keys", "last_insert_rowid", "changes", "total_changes"}));
  for (size_t i = 0; i < given.size(); ++i)
    if (given[i] && !given[i]->is(i == 0 ? json::Kind::boolean : json::Kind::integer))
      return fail(Code::invalid_params,
                  "In \"session\", \"foreign_keys\" is a boolean and the others are integers.");
  return &session;
}

/// As JSON, which takes less memory than what it is read to.
Result<std::string> statements_of(const json::Value& statements,
                                  const json::Value* session = nullptr) {
  if (statements.items.empty() || statements.items.size() > kStatementsMax)
    return fail(Code::invalid_params,
                fmt::format("\"statements\" has 1 to {} of them.", kStatementsMax));
  for (const json::Value& statement : statements.items) {
    PTWOP_TRY(const auto its, members(statement, {"sql", "args"}));
    if (!its[0] || !its[0]->is(json::Kind::string))
      return fail(Code::invalid_params, "A statement needs its \"sql\".");
    PTWOP_CHECK(check_args(its[1]));
  }
  std::string text = json::to_json(statements);
  if (session) text.insert(std::strlen("[{"), R"("session":)" + json::to_json(*session) + ',');
  return text;
}

/// Its answer is the request's.
SqlTask task_of(Request& request, uint64_t timeout_ms) {
  Backend& backend = request.backend;
  const Later later = request.later(AnswerSize::large);
  SqlTask task;
  task.until_ms = backend.clock->mono_ms() + timeout_ms;
  // A write completes even if its client closed the socket after sending it.
  const bool writes = request.method() != "sql.query" && request.method() != "sql.begin";
  task.left = [&backend, later, writes] {
    return backend.ending() || (writes ? later.cancelled() : later.left());
  };
  task.done = [later](const Result<std::string>& answer) { later.answer(answer); };
  return task;
}

/// Brings all partitions that are here to what they are now; and those here of whose daemons none
/// can be asked.
void catch_up_all(Backend& backend, const engine::ChannelRef& channel, uint64_t timeout_ms,
                  const std::function<void(const Result<std::string>&)>& go_on) {
  struct Waits {  // of the engine's thread
    size_t left;
    Result<std::string> at;
  };
  backend.submit([=, &backend](engine::Engine& engine) {
    engine.partitions(channel->address, "", SIZE_MAX, [=, &backend](auto found) {
      if (!found) return go_on(found.error());
      std::erase_if(*found, [](const auto& one) { return !one.group && one.reached; });
      const auto missing =
          std::ranges::count_if(*found, [](const auto& one) { return !one.group; });
      if (missing > kMissingMax)
        return go_on(fail(Code::too_large,
                          fmt::format("{} partitions are not on this machine, and nobody who has "
                                      "them can be asked now: name the partition, or ask where "
                                      "most of them are (sql.partitions).",
                                      missing)));
      const auto waits = std::make_shared<Waits>(Waits{found->size() + 1, std::string()});
      const auto one_is_here = [waits, go_on](const Result<std::string>& at, bool main) {
        if (waits->at && (main || !at)) waits->at = at;
        if (--waits->left == 0) go_on(waits->at);
      };
      backend.submit([=](engine::Engine& now) {
        for (const engine::PartitionStatus& one : *found)
          now.read_barrier({channel->address, one.name}, timeout_ms,
                           [one_is_here](const auto& at) { one_is_here(at, false); });
        now.read_barrier(channel->address, timeout_ms,
                         [one_is_here](const auto& at) { one_is_here(at, true); });
      });
    });
  });
}

/// A question to all partitions as one.
void ask_all(Backend& backend, const SqlTask& task, uint64_t timeout_ms) {
  const auto answer = [&backend, task](const std::string& at) -> Result<std::string> {
    const sql::Bounds bounds{task.rows, kSqlAnswerMax, task.until_ms, task.left};
    PTWOP_TRY(const json::Value statements, json::parse(task.statements));
    const json::Value& one = statements.items.front();
    std::string out;
    PTWOP_CHECK(query::ask_partitions(backend.store->as_now(), &backend.databases->elsewhere(),
                                      task.stale, task.channel, one.find("sql")->text,
                                      one.find("args"), bounds, *backend.clock, out));
    out.back() = ',';
    return out += fmt::format(R"("at":"{}"}})", at);
  };
  const auto go_on = [task, answer](const Result<std::string>& at) {
    if (!at) return task.done(at.error());
    if (!task.thread([task, answer, at = *at] { task.done(answer(at)); }))
      task.done(fail(Code::overloaded, "Too many questions wait already: ask again soon."));
  };
  if (!task.stale) return catch_up_all(backend, task.channel, timeout_ms, go_on);
  backend.submit([channel = task.channel->address, go_on](engine::Engine& engine) {
    engine.applied(channel, go_on);
  });
}

/// Migrates the partitions that this daemon holds, and answers with those where that failed. The
/// others are migrated before their next write.
void migrate_held_partitions(Backend& backend, const engine::ChannelRef& channel, uint64_t until_ms,
                             const std::string& at, const Later& later) {
  struct Progress {
    std::mutex mutex;
    size_t pending = 1;
    json::Value failed{.kind = json::Kind::array};
  };
  const auto found = sqldb::partitions_in(*backend.store, channel->number);
  if (!found) return later.fail(found.error());
  const auto progress = std::make_shared<Progress>();
  progress->pending += found->size();
  const auto one_done = [progress, later, at](const std::string& name, const std::string& reason) {
    const std::scoped_lock lock(progress->mutex);
    if (!reason.empty()) {
      json::Value& entry = progress->failed.items.emplace_back(json::object_value());
      json::set(entry, "partition", json::text_value(name));
      json::set(entry, "reason", json::text_value(reason));
    }
    if (--progress->pending > 0) return;
    json::Value result = json::object_value();
    json::set(result, "at", json::text_value(at));
    if (!progress->failed.items.empty()) json::set(result, "failed", progress->failed);
    later.result(json::to_json(result));
  };
  for (const std::string& name : *found)
    backend.databases->run(
        {.kind = SqlTask::Kind::migrate,
         .channel = channel,
         .partition = name,
         .until_ms = until_ms,
         .left = [&backend] { return backend.ending(); },
         .done =
             [&backend, channel, name, one_done](const Result<std::string>& done) {
               one_done(name, done ? backend.databases->why_behind(channel->number, name)
                                   : done.error().message);
             }});
  one_done("", "");
}

}  // namespace

Result<std::string> partition_of(const Request& request, size_t param) {
  if (!request.has(param)) return std::string("main");
  const std::string_view name = request.text(param);
  PTWOP_CHECK(check_key(name, "partition"));
  PTWOP_CHECK(check_key_size(name));
  if (name == kAllPartitions)
    return fail(Code::invalid_params, "\"*\" is all partitions, which only sql.query takes.");
  if (name.starts_with(types::kSqlReserved))
    return fail(Code::invalid_params, "Names that begin with \"sqlite_\" are not for partitions.");
  return std::string(name);
}

Result<void> sql_exec(Request& request) {
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::sql_type()));
  PTWOP_TRY(const std::string partition, partition_of(request, 2));
  PTWOP_CHECK(check_request_id(request, 3));
  PTWOP_TRY(const json::Value* const session, sql_session_of(request, 6));
  PTWOP_TRY(std::string statements, statements_of(request.value(1), session));
  SqlTask task = task_of(request, wait_of(request, 5));
  task.tx = request.text(4);
  task.channel = channel;
  if (task.tx.empty() || request.has(2)) task.partition = partition;
  task.statements = std::move(statements);
  // Not forwarded: a daemon that does not know "session" would run it with foreign keys on.
  const json::Value* const keys_on = session ? session->find("foreign_keys") : nullptr;
  task.here = keys_on && !keys_on->boolean;
  task.request = request.text(3);
  request.backend.databases->run(std::move(task));
  return {};
}

Result<void> sql_begin(Request& request) {
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::sql_type()));
  PTWOP_TRY(const std::string partition, partition_of(request, 1));
  // What is written anywhere is to be here first: it cannot run again if others have come first.
  Backend& backend = request.backend;
  const uint64_t wait_ms = wait_of(request, 2);
  SqlTask task = task_of(request, wait_ms);
  task.kind = SqlTask::Kind::begin;
  task.channel = channel;
  task.partition = partition;
  backend.submit([&backend, wait_ms, task = std::move(task)](engine::Engine& engine) {
    engine.read_barrier(sqldb::order_of(task.channel, task.partition), wait_ms,
                        [&backend, task](const Result<std::string>& there) {
                          there ? backend.databases->run(task) : task.done(there.error());
                        });
  });
  return {};
}

Result<void> sql_commit(Request& request) {
  SqlTask task = task_of(request, wait_of(request, 1));
  task.kind = SqlTask::Kind::commit;
  task.tx = request.text(0);
  request.backend.databases->run(std::move(task));
  return {};
}

Result<void> sql_rollback(Request& request) {
  SqlTask task = task_of(request, kRollbackMs);
  task.kind = SqlTask::Kind::rollback;
  task.tx = request.text(0);
  request.backend.databases->run(std::move(task));
  return {};
}

Result<void> sql_migrate(Request& request) {
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::sql_type()));
  if (request.integer(1) < 1) return fail(Code::invalid_params, "\"version\" is counted from 1.");
  PTWOP_TRY(const std::string statements, statements_of(request.value(2)));
  Backend& backend = request.backend;
  const Later later = request.later(AnswerSize::large);
  const uint64_t version = wait_of(request, 1),
                 until_ms = backend.clock->mono_ms() + wait_of(request, 3);
  backend.databases->run(
      {.channel = channel,
       .partition = std::string(sqldb::kMigrations),
       .statements = sqldb::add_migration(version, statements),
       .until_ms = until_ms,
       .left = [&backend, later] { return backend.ending() || later.cancelled(); },
       .done =
           [&backend, later, version, channel, until_ms](const Result<std::string>& answer) {
             const auto read = answer ? json::parse(*answer) : answer.error();
             if (!read) return later.fail(read.error());
             const auto& rows = read->find("results")->items.back().find("rows")->items;
             if (rows.empty())
               return later.fail(fail(
                   Code::invalid_params,
                   fmt::format("Version {} is not the next one: nothing was changed.", version)));
             if (rows[0].items[0].integer == 0)
               return later.fail(fail(
                   Code::invalid_params,
                   fmt::format("Version {} is there already, with other statements.", version)));
             backend.read([&backend, channel, until_ms, later, at = read->find("at")->text] {
               migrate_held_partitions(backend, channel, until_ms, at, later);
             });
           }});
  return {};
}

Result<void> sql_query(Request& request) {
  PTWOP_TRY(const engine::ChannelRef channel, channel_to_read(request, types::sql_type()));
  const json::Value* const given = request.has(2) ? &request.value(2) : nullptr;
  PTWOP_CHECK(check_args(given));
  std::string partition(kAllPartitions);
  if (request.text(3) != kAllPartitions) {
    PTWOP_TRY(partition, partition_of(request, 3));
  }
  PTWOP_TRY(const json::Value* const session, sql_session_of(request, 7));
  if (session && partition == kAllPartitions)
    return fail(Code::invalid_params, "\"session\" is for one partition, not for \"*\".");
  const int64_t rows = request.integer(5);
  if (rows < 1 || rows > kSqlRowsMax)
    return fail(Code::invalid_params, fmt::format("\"limit\" is 1 to {}.", kSqlRowsMax));
  Backend& backend = request.backend;
  SqlTask task = task_of(request, wait_of(request, 6));
  task.kind = SqlTask::Kind::ask;
  task.channel = channel;
  task.partition = partition;
  task.rows = static_cast<size_t>(rows);
  task.stale = request.boolean(4);
  task.thread = [&backend, guest = !request.on_socket()](std::function<void()> question) {
    return backend.ask(std::move(question), guest);
  };
  json::Writer w(task.statements);
  w.array().object().key("sql").string(request.text(1)).key("args");
  w.raw(given ? json::to_json(*given) : "null");
  if (session) w.key("session").raw(json::to_json(*session));
  w.end_object().end_array();
  if (partition == kAllPartitions)
    ask_all(backend, task, wait_of(request, 6));
  else
    backend.databases->run(std::move(task));
  return {};
}

}  // namespace ptwop::rpc
