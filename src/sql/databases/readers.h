// Runs read-only queries on one local partition at a time. Connections stay open after a query, so
// that their cached schema and pages can be reused if the partition has not changed.
#pragma once
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "sql/common/cursors.h"
#include "sql/common/pages.h"
#include "sql/common/task.h"
#include "sql/sqlite/connection.h"
#include "sql/tables/view.h"

namespace ptwop::sqldb {

/// Thread-safe.
class Readers {
 public:
  Readers(const SqlPorts& ports, Cursors& cursors) : ports_(ports), cursors_(cursors) {}

  /// Runs the query on the store's current state. `at` is the position token for the response; the
  /// store must already include that position.
  Result<std::string> query(const SqlTask& task, const std::string& at);
  /// Runs a `stale` query on a cached connection, without a call to the engine. Returns nullopt if
  /// the caller must go through the engine: there is no such connection, the partition has changed,
  /// or the engine has not been notified for a minute that the partition is in use.
  std::optional<Result<std::string>> query_cached(const SqlTask& task);
  /// Runs the query on a `tables` channel.
  Result<std::string> query(const SqlTask& task, std::shared_ptr<const tables::View> view);

 private:
  struct Reader {
    uint32_t channel = 0;
    std::string partition;
    std::unique_ptr<sql::Connection> connection;
    Bytes seen;             ///< ID of the last transaction in the snapshot that it read.
    std::string at;         ///< The engine's position token for that snapshot.
    uint64_t until_ms = 0;  ///< `at` may be reused until this time on the monotonic clock.
  };
  Reader take(const SqlTask& task);
  Result<std::string> run_on(Reader reader, std::shared_ptr<const sql::Pages> pages,
                             const Bytes& last, const SqlTask& task);

  const SqlPorts& ports_;
  Cursors& cursors_;
  std::mutex mutex_;
  std::list<Reader> idle_;  ///< Most recently used first.
};

}  // namespace ptwop::sqldb
