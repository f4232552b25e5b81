// Exposes a channel as a SQLite virtual table (https://sqlite.org/vtab.html). Internal to this
// module.
#pragma once
#include <sqlite3.h>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "engine/common/directory.h"
#include "sql/query/sql_text.h"
#include "types/doc_index.h"

namespace ptwop::sqldb {
class Databases;
class Forwarding;
}  // namespace ptwop::sqldb

namespace ptwop::query {

/// The state that all virtual tables of one query share.
struct QueryContext {
  std::shared_ptr<const engine::StoreReader> store;
  const engine::StateStore* sizes = nullptr;  ///< See Channels::sizes.
  const Clock& clock;
  uint64_t wall_ms = 0;
  /// Reaches remote partitions. If null, they are left out.
  const sqldb::Forwarding* forwarding = nullptr;
  sqldb::Databases* databases = nullptr;  ///< See Channels::databases.
  bool stale = true;                      ///< Read remote partitions without a read barrier.
  bool allows_stale = false;              ///< See Channels::allows_stale.
  uint64_t until_ms = 0;                  ///< Deadline on the monotonic clock.
  std::function<bool()> late;             ///< Returns true if the query must abort.
  /// The error behind a failure that SQLite knows only as a result code.
  std::optional<Error> failed;
  SqlText text;
  /// Whether only the first rows of a scan may be needed. Otherwise reading and sorting all rows is
  /// faster than looking up each one in the order of an index.
  bool may_end_early = true;
  std::set<std::string> without_rowid;  ///< Tables whose rowid the query must not read.
  bool reads_rowid = false;
  /// The query's unindexed paths that no document has had a value at so far.
  std::set<std::string> unseen_paths;
  bool has_read_paths = false;
  /// The paths that are compared with a number and have had none so far, and whether they had text.
  std::map<std::string, bool> lacking_numbers;
  /// Set while an internal statement runs, which the authorizer must allow.
  bool trusted = false;

  /// Records that the query has read `cell`, which is not null, at `path`.
  void note_value(const std::string& path, const types::Cell& cell);
  /// Records `error`, and returns the result code for SQLite.
  int fail_with(const Error& error) {
    failed = error;
    return SQLITE_ERROR;
  }
};

/// A column that is computed from each document or log entry.
struct UnindexedPath {
  std::string path;
  bool hidden = false;  ///< Left out of `*`.
};

/// Returns the columns of a channel's table, as in CREATE TABLE. `indexed` holds the indexed paths
/// (types::doc_indexed).
std::string columns_of(const types::Type& type, const std::vector<std::string>& indexed);

/// Registers the channel as the virtual table `name`, replacing any earlier one of that name.
/// `context` must outlive the connection.
void add_table(sqlite3* connection, const std::string& name, const engine::ChannelRef& channel,
               QueryContext& context, std::vector<UnindexedPath> paths = {});

}  // namespace ptwop::query
