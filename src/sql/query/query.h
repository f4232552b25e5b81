// Read-only SQL queries over channels. SQLite runs them on virtual tables (channel_table.h,
// partitions.h). A query reads all local data from one snapshot of the store.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/json.h"
#include "engine/common/directory.h"
#include "sql/common/cursors.h"
#include "sql/query/members_table.h"

namespace ptwop::sqldb {
class Databases;
class Forwarding;
}  // namespace ptwop::sqldb

namespace ptwop::query {

/// The snapshot and the channels that a query may read.
struct Channels {
  std::shared_ptr<const engine::StoreReader> store;
  std::map<std::string, engine::ChannelRef> by_name;  ///< The readable channels, by name.
  /// Reaches remote partitions. If null, they are left out.
  const sqldb::Forwarding* forwarding = nullptr;
  /// Supplies the databases of `tables` channels. If null, they have no tables.
  sqldb::Databases* databases = nullptr;
  /// Instead of failing, leave out a partition that no reachable daemon holds, and read a table
  /// that a newer version of the app has changed.
  bool allows_stale = false;
  /// By channel number: the error of a query that names this channel.
  std::map<uint32_t, Error> incomplete;
  /// Returns the rows of `ptwop_members` that the client may see. It is called only while a query
  /// that names the table is prepared. If it is null, there is no such table.
  std::function<std::vector<MemberRow>()> members = nullptr;
  /// Estimates how many rows an index selects. If null, a scan never leaves its index.
  const engine::StateStore* sizes = nullptr;
  std::string temp_folder = {};  ///< Large sorts overflow to encrypted files there.
};

/// A client's query. The text and the JSON values need to live only until it is prepared.
struct ClientQuery {
  std::string_view sql;
  const json::Value* args = nullptr;     ///< An array, an object or null.
  const json::Value* session = nullptr;  ///< As in rpc-schema/common.json, or null.
  bool has_cursor = false;               ///< The client may read more than the first page.
};

using sql::Bounds;
using sqldb::OpenQuery;

/// Prepares a query. Fails with invalid_params (an SQL error, with its offset), timed_out,
/// too_large or an error of the store.
Result<std::unique_ptr<OpenQuery>> open_query(const Channels& channels, const ClientQuery& query,
                                              const Bounds& bounds, const Clock& clock);

/// Like open_query(), for `channels` that have a single channel. The database describes it like an
/// ordinary table, in sqlite_schema and in PRAGMAs, so that drivers can inspect it.
Result<std::unique_ptr<OpenQuery>> open_query_on_one(const Channels& channels,
                                                     const ClientQuery& query, const Bounds& bounds,
                                                     const Clock& clock);

/// Like open_query(), on all partitions of a `sql` channel as one database. Each table has an extra
/// first column, `partition`. Arguments are bound as for a single partition. If a table differs
/// between partitions, the first page also has `differs`. With Channels::allows_stale, remote
/// partitions are read without a read barrier.
Result<std::unique_ptr<OpenQuery>> open_query_on_partitions(const Channels& channels,
                                                            const engine::ChannelRef& channel,
                                                            const ClientQuery& query,
                                                            const Bounds& bounds,
                                                            const Clock& clock);

}  // namespace ptwop::query
