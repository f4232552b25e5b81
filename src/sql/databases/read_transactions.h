// The open read-only transactions. Each is only a snapshot: it has no SQLite connection and no
// lock, so it neither waits for a writer nor makes one wait.
#pragma once
#include <map>
#include <optional>

#include "base/mutex.h"
#include "sql/common/open_transaction.h"
#include "sql/sqlite/pages.h"

namespace ptwop::sqldb {

/// A database as it was at one moment.
struct Snapshot {
  std::shared_ptr<const sql::Pages> pages;
  Bytes content;   ///< Identifies the content of `pages`.
  std::string at;  ///< Its position token.
};

/// Thread-safe. A transaction ends at SqlPorts::transaction_limit_ms, and after a minute without a
/// request unless the socket connection of its latest request is open.
class ReadTransactions {
 public:
  explicit ReadTransactions(const SqlPorts& ports) : ports_(ports) {}

  /// Opens a transaction for the task `begin`, and returns the response. Errors: overloaded.
  Result<std::string> open(const SqlTask& begin, Snapshot snapshot);
  /// Returns the snapshot of `task.tx`, or nothing if that is not an open read-only transaction.
  /// A commit or rollback ends the transaction. Any other task gets its database and its deadline.
  std::optional<Result<Snapshot>> use(SqlTask& task);
  /// Releases all snapshots. Must be called before the store closes.
  void clear();

 private:
  struct Open {
    engine::ChannelRef channel;
    std::string partition;
    Snapshot snapshot;
    uint64_t until_ms = 0, used_ms = 0;
    TransactionClient client;

    bool is_over(uint64_t now_ms) const;
  };

  void close_expired();

  const SqlPorts& ports_;
  Mutex mutex_;
  std::map<std::string, Open> open_ PTWOP_GUARDED_BY(mutex_);  ///< By `tx`.
  bool timer_set_ PTWOP_GUARDED_BY(mutex_) = false;
};

}  // namespace ptwop::sqldb
