// Serves the tables and rows of local partitions to daemons that query all partitions of a channel
// (sql/query/rows.h). A query stays open between pages and reads one snapshot. Requests and
// responses are strict DAG-CBOR:
//   ["table", name, stale]          the table's description (table_kind.h)
//   ["rows", sql, [value…], stale]  the first page: [cursor, [[value…]…]]
//   ["next", cursor]                the next page; the cursor of the last page is 0
#pragma once
#include <atomic>
#include <memory>

#include "engine/common/forwarding.h"
#include "sql/common/suspended_queries.h"
#include "sql/sqlite/bounds.h"
#include "sql/sqlite/connection.h"

namespace ptwop::sqldb {

/// False if this daemon has no copy of the partition, or one that has applied nothing yet.
Result<bool> has_arrived(const engine::StoreReader& store, const engine::ChannelView& channel,
                         const std::string& partition);

class ServedRows {
 public:
  explicit ServedRows(const SqlPorts& ports);

  /// Returns whether the request may skip the read barrier, or nullopt if it is not one of the
  /// requests above.
  static std::optional<bool> stale(BytesView request);
  /// Runs the request and returns its result. Blocks while the query runs. Thread-safe.
  Result<Bytes> answer(const engine::IncomingRequest& call);
  /// Closes the queries that wait for their next page. Must be called before the store closes.
  void clear() { open_.clear(); }

 private:
  /// The first page is small, because a query may need only a few rows. Each later page is four
  /// times as large, up to the maximum.
  static constexpr size_t kFirstPageBytes = 8 << 10, kPageBytesMax = 512 << 10;
  struct Open {
    explicit Open(const Clock& clock) : connection(clock, false, true) {}

    sql::Bounds bounds;
    sql::Connection connection;
    sql::Statement rows;  ///< Must be destroyed before `connection`.
    size_t page_bytes = kFirstPageBytes;
  };

  sql::Bounds bounds_of(const engine::IncomingRequest& call) const;
  Result<Bytes> page(const engine::IncomingRequest& call, std::unique_ptr<Open> its);

  const SqlPorts& ports_;
  SuspendedQueries<std::pair<list::PublicKey, uint64_t>, Open> open_;  ///< By daemon and cursor.
  std::atomic<uint64_t> last_cursor_ = 0;
};

}  // namespace ptwop::sqldb
