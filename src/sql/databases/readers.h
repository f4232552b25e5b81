// Runs read-only queries on one local partition at a time. Connections stay open after a query, so
// that their parsed schema and cached pages can be reused.
#pragma once
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "sql/common/cursors.h"
#include "sql/common/pages.h"
#include "sql/common/task.h"
#include "sql/databases/read_transactions.h"
#include "sql/sqlite/connection.h"
#include "sql/tables/versions/app_behind.h"

namespace ptwop::sqldb {

/// Thread-safe. In place of a query, a task may be the `begin` of a read-only transaction.
class Readers {
 public:
  Readers(const SqlPorts& ports, Cursors& cursors, ReadTransactions& transactions)
      : ports_(ports), cursors_(cursors), transactions_(transactions) {}

  /// Runs the query on the store's current state, after the engine has given the position token
  /// `at` for it. `me` is this daemon's key.
  Result<std::string> query(const SqlTask& task, const std::string& at, const list::PublicKey& me);
  /// Whether query_without_engine() is likely to succeed. Does not read the store.
  bool may_skip_engine(const SqlTask& task);
  /// Runs a query that is `stale`, or whose Raft group has no other voter. Returns nullopt for any
  /// other, and if the engine has not recently served a query on this partition.
  std::optional<Result<std::string>> query_without_engine(const SqlTask& task);
  /// Runs the query on a `tables` channel.
  Result<std::string> query(const SqlTask& task, const std::shared_ptr<const tables::View>& view);
  /// Runs the statements of an `exec` in a read-only transaction.
  Result<std::string> exec(const SqlTask& task, const Snapshot& snapshot);

 private:
  struct Reader {
    uint32_t channel = 0;
    std::string partition;
    std::unique_ptr<sql::Connection> connection;
    Bytes seen;                     ///< Identifies the content of the snapshot that it read.
    tables::ChangedTables refused;  ///< In that snapshot.
    list::PublicKey me;
    /// Until when queries may skip the engine, on the monotonic clock.
    uint64_t stale_until_ms = 0, linearizable_until_ms = 0;

    bool serves(const SqlTask& task) const {
      return channel == task.channel->number && partition == task.partition;
    }
    bool may_skip_engine(const SqlTask& task, uint64_t now_ms) const {
      return serves(task) && now_ms < (task.stale ? stale_until_ms : linearizable_until_ms);
    }
  };
  Reader take(const SqlTask& task);
  void keep(Reader reader);
  void release(Reader reader, const Snapshot& snapshot);
  Result<void> begin(Reader& reader, const Snapshot& snapshot, const SqlTask& task) const;
  Result<std::string> run_on(Reader reader, const Snapshot& snapshot, const SqlTask& task);

  const SqlPorts& ports_;
  Cursors& cursors_;
  ReadTransactions& transactions_;
  Mutex mutex_;
  std::list<Reader> idle_ PTWOP_GUARDED_BY(mutex_);  ///< Most recently used first.
};

}  // namespace ptwop::sqldb
