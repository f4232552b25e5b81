#include "sql/databases/readers.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "engine/consensus/stored_position.h"
#include "sql/common/callbacks.h"
#include "sql/common/statements.h"
#include "sql/sqlite/statement.h"
#include "sql/tables/conflicts/conflicts_table.h"

namespace ptwop::sqldb {
namespace {

/// Idle connections over all partitions; each holds up to 2 MiB.
constexpr size_t kReadersKept = 4;
/// The engine must learn that a partition is in use, and may have its own reasons to refuse a read
/// barrier. So queries skip it only for this long.
constexpr uint64_t kStaleWithoutEngineMs = 60'000, kLinearizableWithoutEngineMs = 1'000;

Result<std::optional<engine::StoredPosition>> position_in(const engine::StoreReader& store,
                                                          const SqlTask& task,
                                                          const list::PublicKey& me) {
  return engine::stored_position(store, *task.channel,
                                 group_of(task.channel, task.partition).partition, me);
}

Error write_in_read_only_transaction() {
  return fail(Code::invalid_params,
              "The transaction is read-only and runs only queries, so this statement was not run.");
}

/// A query that keeps its connection, and with it the snapshot, until its last row.
class PartitionCursor final : public OpenQuery {
 public:
  explicit PartitionCursor(std::unique_ptr<sql::Connection> connection)
      : connection_(std::move(connection)) {}

  Result<bool> append_page(const sql::Bounds& bounds, std::string& out) override {
    PTWOP_CHECK(connection_->continue_query(bounds, out));
    return connection_->has_open_query();
  }

 private:
  const std::unique_ptr<sql::Connection> connection_;
};

}  // namespace

Readers::Reader Readers::take(const SqlTask& task) {
  const MutexLock lock(mutex_);
  const auto found =
      std::ranges::find_if(idle_, [&](const Reader& reader) { return reader.serves(task); });
  if (found == idle_.end()) {
    auto connection = std::make_unique<sql::Connection>(ports_.clock, false);
    if (task.channel->is_derived())
      connection->set_setup([&its = *connection](sqlite3* handle) {
        tables::add_conflicts_table(handle, its);
        return Result<void>();
      });
    return {.channel = task.channel->number,
            .partition = task.partition,
            .connection = std::move(connection)};
  }
  Reader reader = std::move(*found);
  idle_.erase(found);
  return reader;
}

void Readers::keep(Reader reader) {
  const MutexLock lock(mutex_);
  idle_.push_front(std::move(reader));
  if (idle_.size() > kReadersKept) idle_.pop_back();
}

Result<std::string> Readers::query(const SqlTask& task, const std::string& at,
                                   const list::PublicKey& me) {
  const auto store = ports_.store.as_now();
  PTWOP_TRY(const auto pages, stored_pages(store, task.channel->number, task.partition));
  const uint64_t now_ms = ports_.clock.mono_ms();
  Reader reader = take(task);
  reader.me = me;
  reader.stale_until_ms = now_ms + kStaleWithoutEngineMs;
  if (!task.stale) {
    PTWOP_TRY(const auto position, position_in(*store, task, me));
    reader.linearizable_until_ms =
        position && position->is_latest ? now_ms + kLinearizableWithoutEngineMs : 0;
  }
  return run_on(std::move(reader), {pages, pages->head().id, at}, task);
}

Result<std::string> Readers::query(const SqlTask& task,
                                   const std::shared_ptr<const tables::View>& view) {
  return run_on(take(task), {view, be64(view->head().version), view->head().at}, task);
}

bool Readers::may_skip_engine(const SqlTask& task) {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(idle_, [&, now_ms = ports_.clock.mono_ms()](const Reader& reader) {
    return reader.may_skip_engine(task, now_ms);
  });
}

std::optional<Result<std::string>> Readers::query_without_engine(const SqlTask& task) {
  Reader reader = take(task);
  if (reader.may_skip_engine(task, ports_.clock.mono_ms())) {
    const auto store = ports_.store.as_now();
    const auto position = position_in(*store, task, reader.me);
    const auto pages = stored_pages(store, task.channel->number, task.partition);
    if (pages && position && *position && (task.stale || (*position)->is_latest))
      return run_on(std::move(reader), {*pages, (*pages)->head().id, (*position)->applied.token()},
                    task);
  }
  if (!reader.seen.empty()) keep(std::move(reader));  // A new one would displace a useful one.
  return std::nullopt;
}

Result<void> Readers::begin(Reader& reader, const Snapshot& snapshot, const SqlTask& task) const {
  if (task.conversation) task.conversation->use_query_thread();
  reader.connection->set_capacity(task.cursor ? sql::Capacity::for_queries(ports_.temp_folder)
                                              : sql::Capacity{.folder = ports_.temp_folder});
  const bool is_same = !snapshot.content.empty() && snapshot.content == reader.seen;
  if (!is_same && task.channel->is_derived()) {
    PTWOP_TRY(reader.refused,
              tables::ChangedTables::find(static_cast<const tables::View&>(*snapshot.pages)));
  }
  return reader.connection->begin(snapshot.pages, is_same);
}

/// Keeps a reader that has read `snapshot` without an error, and releases the store's snapshot.
void Readers::release(Reader reader, const Snapshot& snapshot) {
  reader.connection->rollback();
  reader.seen = snapshot.content;
  keep(std::move(reader));
}

Result<std::string> Readers::run_on(Reader reader, const Snapshot& snapshot, const SqlTask& task) {
  if (task.kind == SqlTask::Kind::begin) {
    keep(std::move(reader));
    return transactions_.open(task, snapshot);
  }
  PTWOP_TRY(const json::Value statements, json::parse_list(task.statements));
  const json::Value& one = statements.items.front();
  sql::Bounds bounds{task.rows, kPageOfRowsBytes, task.until_ms, task.abandoned};
  if (task.conversation) {
    task.conversation->set_empty_result(
        fmt::format(R"("columns":[],"rows":[],"more":true,"at":"{}")", snapshot.at));
    bounds.functions = task.conversation.get();
  }
  // The query runs to its end now if it cannot stay suspended. query.next cannot call the client.
  const bool spools = task.cursor && (task.conversation || task.cursor_place == CursorPlace());
  auto rest = spools ? std::make_unique<SpooledCursor>(ports_.temp_folder) : nullptr;
  if (rest) bounds.spool = &rest->spool;
  PTWOP_CHECK(begin(reader, snapshot, task));
  if (const json::Value* const session = one.find("session")) reader.connection->resume(*session);
  if (!task.stale)
    PTWOP_CHECK(reader.refused.check(*reader.connection, one.find("sql")->text, bounds));
  std::string out;
  PTWOP_CHECK(reader.connection->run_query(one.find("sql")->text, one.find("args"), bounds, out,
                                           {.keep_open = task.cursor && !rest}));
  out.back() = ',';
  out += fmt::format(R"("at":"{}"}})", snapshot.at);
  if (rest && rest->spool.used()) cursors_.add(*task.cursor, std::move(rest), out);
  if (reader.connection->has_open_query()) {
    PTWOP_CHECK(cursors_.add_in_turn(
        task, std::make_unique<PartitionCursor>(std::move(reader.connection)), out));
    return out;
  }
  release(std::move(reader), snapshot);
  return out;
}

Result<std::string> Readers::exec(const SqlTask& task, const Snapshot& snapshot) {
  Reader reader = take(task);
  sql::Connection& connection = *reader.connection;
  PTWOP_CHECK(begin(reader, snapshot, task));
  const auto run = [&](std::string_view sql, const json::Value* args, const sql::Bounds& bounds,
                       std::string& results) -> Result<void> {
    PTWOP_CHECK(reader.refused.check(connection, sql, bounds));
    std::string rows;
    PTWOP_CHECK(connection.run_query(sql, args, bounds, rows,
                                     {.write_error = write_in_read_only_transaction}));
    results.append(R"({"changed":0,"last_id":null,)").append(rows, 1);
    return {};
  };
  auto rest = std::make_unique<SpooledCursor>(ports_.temp_folder);
  PTWOP_TRY(std::string out, run_all(task, connection, run, task.cursor ? &rest->spool : nullptr));
  out += '}';
  if (task.cursor && rest->spool.used()) cursors_.add(*task.cursor, std::move(rest), out);
  release(std::move(reader), snapshot);
  return out;
}

}  // namespace ptwop::sqldb
