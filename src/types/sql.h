// The `sql` channel type: one SQLite database per partition, replicated as page changes through a
// Raft log (consensus_type.h). One operation carries the changes of a transaction:
//   ["pages", request, partition, base, id, part, more, schema, count, [[page, offset, bytes]…],
//       rows, what, answer]
// - It commits only if `base` is the id of the partition's last transaction (empty if none).
// - A large transaction is split into parts. All but the last set `more`, and they commit together.
// - `what` is the request's fingerprint and `answer` the client's response. The idempotency key
//   `request` is recorded only if `answer` is not empty.
// - The ranges may be replaced by the name of a staging partition whose last transaction is `id`.
//   Its pages then become this partition's, and the staging partition is removed.
// - `rows` is used only for change feeds. It is null if anything may have changed. Otherwise it
//   lists [table, key] for a row, or [table] for any row of the table. `key` is the list of primary
//   key values, or the rowid if the table has no primary key.
#pragma once
#include "types/consensus_type.h"

namespace ptwop::types {

const ConsensusType& sql_type();

inline constexpr size_t kSqlPageBytes = 4096;
inline constexpr size_t kSqlIdBytes = 16;
/// Approximate amount of changed page data in one part of a transaction.
inline constexpr size_t kSqlPartBytes = 700 << 10;
/// Partition names with this prefix are reserved for internal use, like SQLite's table names.
inline constexpr std::string_view kSqlReserved = "sqlite_";
/// Prefix of staging partitions, which collect a database over many transactions before it is
/// installed atomically. A staging partition expires kSqlStagingMs after its last transaction.
inline constexpr std::string_view kSqlStaging = "sqlite_passing_";
inline constexpr uint64_t kSqlStagingMs = 600'000;
/// If an operation lists more rows than this, change feeds report the whole partition as changed.
inline constexpr size_t kSqlRowsMax = 2000;
/// A larger response is not stored for retries of the request.
inline constexpr size_t kSqlAnswerBytesMax = 60 << 10;

/// Replacement bytes for part of a page. Page numbers start at 1.
struct SqlRange {
  uint32_t page = 0, offset = 0;
  BytesView bytes;
};
struct SqlWrite {
  Bytes request;
  std::string partition;
  Bytes base, id;
  uint32_t part = 0;  ///< Index of this part, from 0.
  bool more = false;
  uint64_t schema = 0;
  uint32_t count = 0;  ///< Number of pages after the transaction.
  std::vector<SqlRange> ranges;
  std::string from;                        ///< Staging partition that replaces `ranges`.
  std::optional<std::vector<Bytes>> rows;  ///< Changed rows (DAG-CBOR); nullopt: any.
  Bytes what;
  std::string answer;
};
/// Encodes a "pages" operation. One without changes only checks that `base` is still current.
/// Applying it yields [id, answer]. If its idempotency key was used before, these are the values of
/// the earlier transaction.
Bytes sql_pages_op(const SqlWrite& write);

struct SqlHead {
  Bytes id;  ///< Id of the last transaction; empty if there was none.
  uint32_t count = 0;
  uint64_t schema = 0;  ///< Schema version set by `sql.migrate`.
  std::string place;    ///< Storage name of its pages: its own, or that of its staging partition.
};
Result<SqlHead> sql_head(const StateReader& state, std::string_view partition);
/// Returns a page of kSqlPageBytes bytes. A page that was never written reads as zeros.
Result<Bytes> sql_page(const StateReader& state, std::string_view place, uint32_t number);

}  // namespace ptwop::types
