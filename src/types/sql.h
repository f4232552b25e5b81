// `sql`: SQLite databases, each under a name (its partition), as pages that all replicas change in
// one order (consensus_type.h). Its operation:
//   ["pages", request, partition, base, id, part, more, schema, count, [[page, offset, bytes]…],
//       rows, what, answer]
//       what a transaction made of a database. It counts if `base` is the id of the last one that
//       did there (empty: there is none). A large one comes in parts, which count with the last:
//       `more` follow. `what` was asked for, and what its client was told; without that the request
//       does not count as carried out.
//       Instead of the ranges there may be another partition that is passing (below), of which `id`
//       is the last transaction: its pages become those of this one, and it is there no more.
//       `rows` is for who follows the channel, and counts for nothing else. It says what of the
//       database changed: null: any of it; or for each row [table, key], where the key is a list
//       of its primary key's values, or the rowid where the table has none; [table]: any row.
#pragma once
#include "types/consensus_type.h"

namespace ptwop::types {

const ConsensusType& sql_type();

inline constexpr size_t kSqlPageBytes = 4096;
inline constexpr size_t kSqlIdBytes = 16;
/// Of what changed in one operation, about.
inline constexpr size_t kSqlPartBytes = 700 << 10;
/// Partitions whose names begin like this are no client's: as with SQLite's tables.
inline constexpr std::string_view kSqlReserved = "sqlite_";
/// One whose name begins like this is passing: it is for a database that comes in many
/// transactions and is to count as a whole. It ends so long after the last of them.
inline constexpr std::string_view kSqlStaging = "sqlite_passing_";
inline constexpr uint64_t kSqlStagingMs = 600'000;
/// An operation that names more rows is taken for one that changed any.
inline constexpr size_t kSqlRowsMax = 2000;
/// An answer that is larger is not kept for who asks again.
inline constexpr size_t kSqlAnswerBytesMax = 60 << 10;

/// Bytes that replace those of a page; pages are counted from 1.
struct SqlRange {
  uint32_t page = 0, offset = 0;
  BytesView bytes;
};
struct SqlWrite {
  Bytes request;
  std::string partition;
  Bytes base, id;
  uint32_t part = 0;  ///< Those before it.
  bool more = false;
  uint64_t schema = 0;
  uint32_t count = 0;  ///< Pages afterwards.
  std::vector<SqlRange> ranges;
  std::string from;                        ///< Instead of them: the partition whose pages it takes.
  std::optional<std::vector<Bytes>> rows;  ///< That changed, each as DAG-CBOR; nothing: any.
  Bytes what;
  std::string answer;
};
/// One that changes nothing only says whether `base` is still the last one. The outcome's value is
/// [id, answer] of who carried the request out.
Bytes sql_pages_op(const SqlWrite& write);

struct SqlHead {
  Bytes id;  ///< Of the last transaction; empty: there was none.
  uint32_t count = 0;
  uint64_t schema = 0;  ///< The version that `sql.migrate` brought it to.
  std::string place;    ///< Where its pages lie: under its name, or that which it had before.
};
Result<SqlHead> sql_head(const StateReader& state, std::string_view partition);
/// kSqlPageBytes; zeros where nothing was written.
Result<Bytes> sql_page(const StateReader& state, std::string_view place, uint32_t number);

}  // namespace ptwop::types
