#include "sql/derived/tables_writer.h"

#include <fmt/format.h>

#include "engine/common/large_commit.h"
#include "engine/common/records.h"
#include "engine/engine.h"
#include "sql/common/attempts.h"
#include "sql/tables/transaction.h"
#include "types/idempotency.h"
#include "types/sql.h"

namespace ptwop::sqldb {
namespace {

int64_t fingerprint_of(const SqlTask& task) {
  return static_cast<int64_t>(read_be64(ipld::sha256(task.statements)));
}

Result<std::optional<engine::Written>> recorded(const engine::StoreReader& store,
                                                const SqlTask& task, const std::string& key) {
  PTWOP_TRY(const auto row,
            store.get(engine::Table::meta, engine::request_key(task.channel->number, key)));
  if (!row) return std::optional<engine::Written>();
  PTWOP_TRY(engine::RequestRecord record, engine::decode_request(*row));
  return std::optional(std::move(record.written));
}

/// Returns the response to a request whose idempotency key has the record `earlier`.
Result<std::string> replay(const SqlTask& task, const engine::Written& earlier) {
  const std::string response = earlier.result.id.value_or("");
  if (response == kFailedRequest) return failed_before();
  if (earlier.result.value != fingerprint_of(task)) return types::key_reused();
  if (response.empty())
    return fail(Code::too_large,
                "This request has already committed, but its response was too large to store, or "
                "has been purged.");
  return with_token(response, earlier.at);
}

class TablesWriter final : public DatabaseWriter {
 public:
  TablesWriter(const SqlPorts& ports, Cursors& cursors, std::shared_ptr<Deriver> deriver)
      : DatabaseWriter(ports, cursors),
        deriver_(std::move(deriver)),
        transaction_(ports.clock, ports.entropy, capacity()) {}

  void release_snapshots() override {
    const MutexLock lock(mutex_);
    transaction_.rollback();
    view_.reset();
  }

 private:
  std::shared_ptr<TablesWriter> shared() {
    return std::static_pointer_cast<TablesWriter>(shared_from_this());
  }

  /// The size of a transaction's rows is known only at its commit, so a very large one runs out of
  /// pages first. Its error names the lower limit, which a migration does not have.
  sql::Capacity capacity() {
    sql::Capacity capacity = transaction_capacity(ports_, 0);
    const size_t mib = capacity.written_pages * sql::kPageBytes >> 20;
    capacity.too_many_pages = [this, mib]() -> std::optional<Error> {
      if (is_migration_) return std::nullopt;
      const tables::OpBatch batch(splits_);
      const sql::Effects& statement = transaction_.connection().last_statement();
      if (statement.inserts && !statement.defines) return batch.too_large(batch.byte_limit());
      // Small operations, such as deletions, can change many pages.
      return batch.too_large(
          fmt::format("change {} MiB of the database and {}", mib, batch.byte_limit()));
    };
    return capacity;
  }

  void start() override PTWOP_REQUIRES(mutex_) {
    const auto self = shared();
    std::erase_if(recalls_, [&](const SqlTask& task) PTWOP_REQUIRES(mutex_) {
      if (is_open(task.tx) || runs_task_of(task.tx)) return false;
      ports_.run([self, task] { self->recall(task); });
      return true;
    });
    if (std::deque<SqlTask>& queue = tx_ ? tx_->queued : waiting_; !task_ && !queue.empty()) {
      task_ = std::move(queue.front());
      queue.pop_front();
      if (tx_) tx_->client.on_request(*task_);
      ports_.run([self, in_tx = tx_.has_value()] { in_tx ? self->run_in_tx() : self->catch_up(); });
    }
    if (tx_ || !waiting_.empty()) arm_timer();
  }

  bool is_running() const override PTWOP_REQUIRES(mutex_) { return task_.has_value(); }
  bool runs_task_of(const std::string& tx) const override PTWOP_REQUIRES(mutex_) {
    return task_ && task_->tx == tx;
  }

  Error timeout_error(const SqlTask&) const override PTWOP_REQUIRES(mutex_) {
    return {Code::timed_out,
            fmt::format(
                "The write lock is held by another client of this daemon{}. Nothing was written.",
                tx_ ? " (" + tx_->begun_by.client + ')' : ""),
            std::string(kLockedData)};
  }

  void recall(const SqlTask& task) {
    const auto earlier = recorded(ports_.store, task, task.tx);
    if (!earlier || !*earlier) return task.done(earlier ? no_tx() : earlier.error());
    task.done(with_token("{", (*earlier)->at));
  }

  /// For the thread that runs the task. The result is valid until that thread calls finish().
  const SqlTask& running_task() {
    const MutexLock lock(mutex_);
    return *task_;
  }

  // The others run `task_`, and end with a call of finish().
  /// `is_repeated`: the task has run, but its rows changed before it could commit.
  void catch_up(bool is_repeated = false) {
    const uint64_t now_ms = ports_.clock.mono_ms();
    if (running_task().abandoned() || now_ms >= running_task().until_ms)
      return finish(Error{Code::timed_out,
                          is_repeated
                              ? "The transaction timed out, because its rows changed before "
                                "it could commit. Nothing was written. Run it again."
                              : "The transaction timed out behind other transactions of "
                                "this daemon. Nothing was written. Run it again.",
                          std::string(kLockedData)});
    if (const SharedView view = deriver_->current()) return begin(view);
    deriver_->catch_up(running_task().until_ms, [self = shared()](const Result<SharedView>& view) {
      self->ports_.run([self, view] { view ? self->begin(*view) : self->finish(view.error()); });
    });
  }

  void begin(const SharedView& view) {
    const SqlTask& task = running_task();
    if (!task.request.empty()) {
      const auto earlier = recorded(ports_.store, task, task.request);
      if (!earlier || *earlier) return finish(earlier ? replay(task, **earlier) : earlier.error());
    }
    splits_ = task.splits || task.channel->has(types::Feature::own_schema);
    is_migration_ = task.is_migration;
    if (const auto begun = transaction_.begin(
            view, {task.splits, task.is_migration, task.skips_triggers, task.file_version},
            bounds_of(task));
        !begun)
      return finish(begun.error());
    {
      const MutexLock lock(mutex_);
      view_ = view;
      if (task.kind == SqlTask::Kind::begin)
        tx_.emplace(task, ports_.clock.mono_ms(), ports_.transaction_limit_ms);
    }
    if (task.kind == SqlTask::Kind::begin) return finish(fmt::format(R"({{"tx":"{}"}})", task.tx));
    const auto response = run_all(task, transaction_.connection(),
                                  std::bind_front(&tables::Transaction::run, &transaction_));
    if (response) return commit(*response + ',');
    transaction_.rollback();
    submit({}, response);
  }

  void run_in_tx() {
    if (running_task().kind == SqlTask::Kind::commit) return commit("{");
    if (running_task().kind == SqlTask::Kind::rollback) {
      transaction_.rollback();
      return finish(std::string(R"({"ended":true})"));
    }
    finish(run_interactive(running_task(), transaction_.connection(),
                           std::bind_front(&tables::Transaction::run, &transaction_)));
  }

  void commit(std::string response) {
    auto commit = transaction_.commit(bounds_of(running_task()));
    if (!commit) return submit({}, commit.error());
    if (!transaction_.connection().in_transaction())
      return submit(std::move(*commit), std::move(response));
    const auto go_on = [self = shared(), response](const Result<std::string>& stored) {
      self->ports_.run([self, response, stored] {
        if (stored) return self->commit(response);
        self->transaction_.rollback();
        const bool repeats =
            stored.error().code == Code::other_version && self->running_task().tx.empty();
        repeats ? self->catch_up(true) : self->finish(stored);
      });
    };
    ports_.submit(
        [channel = running_task().channel, part = std::move(*commit), go_on](auto& engine) mutable {
          engine.commit_rows(channel, std::move(part), go_on);
        });
  }

  /// Has the engine store the transaction, and its outcome if a client may ask for that again.
  void submit(engine::RowCommit commit, Result<std::string> response) {
    const SqlTask& task = running_task();
    if (response) {
      commit.request = task.tx.empty() || commit.ops.empty() ? task.request : task.tx;
      commit.response = {response->size() > types::kSqlAnswerBytesMax ? "" : *response,
                         fingerprint_of(task)};
    } else if (response.error().code == Code::invalid_params && !task.request.empty() &&
               records_failure(task.request)) {
      commit.request = task.request;
      commit.response.id = kFailedRequest;
    } else {
      return finish(response);
    }
    const auto self = shared();
    const auto respond = [self, response,
                          is_large = engine::is_large(commit)](const Result<std::string>& at) {
      if (!at && at.error().code == Code::other_version) {
        if (self->running_task().tx.empty())
          return self->ports_.run([self] { self->catch_up(true); });
        self->transaction_.repeat_keys();
      }
      if (!at || !response) return self->finish(at ? response : at);
      std::string committed = with_token(*response, *at);
      if (!is_large) return self->finish(committed);
      {
        const MutexLock lock(self->mutex_);
        self->view_.reset();  // The snapshot would keep the old version of each row in the store.
      }
      // Otherwise the client's next request would time out while the rows are being applied.
      self->deriver_->catch_up(self->running_task().until_ms,
                               [self, committed = std::move(committed)](const Result<SharedView>&) {
                                 self->finish(committed);
                               });
    };
    ports_.submit(
        [channel = task.channel, commit = std::move(commit), respond](auto& engine) mutable {
          engine.commit_rows(channel, std::move(commit), respond);
        });
  }

  void finish(const Result<std::string>& response) {
    MutexLock lock(mutex_);
    const SqlTask task = *std::exchange(task_, std::nullopt);
    if (tx_) tx_->keep_alive(ports_.clock.mono_ms());
    if (tx_ && !transaction_.connection().in_transaction()) close();
    if (!tx_) view_.reset();
    start();
    lock.unlock();
    deriver_->note(response);
    task.done(response);
  }

  const std::shared_ptr<Deriver> deriver_;

  std::optional<SqlTask> task_ PTWOP_GUARDED_BY(mutex_);  ///< The running one.
  /// Of the transaction that is open or being committed.
  SharedView view_ PTWOP_GUARDED_BY(mutex_);

  tables::Transaction transaction_;             ///< Belongs to the thread that runs `task_`.
  bool splits_ = false, is_migration_ = false;  ///< Of `transaction_`.
};

}  // namespace

std::shared_ptr<DatabaseWriter> tables_writer(const SqlPorts& ports, Cursors& cursors,
                                              std::shared_ptr<Deriver> deriver) {
  return std::make_shared<TablesWriter>(ports, cursors, std::move(deriver));
}

}  // namespace ptwop::sqldb
