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
};

using sql::Bounds;
using sqldb::OpenQuery;

/// Prepares a query. `args` is an array, an object or null. Fails with invalid_params (an SQL
/// error, with its offset), timed_out, too_large or an error of the store.
Result<std::unique_ptr<OpenQuery>> open_query(const Channels& channels, std::string_view sql,
                                              const json::Value* args, const Bounds& bounds,
                                              const Clock& clock);

/// Queries all partitions of a `sql` channel as one database, and appends the first page as a JSON
/// object. Each table has an extra first column, `partition`. `args` is bound as for a single
/// partition. If a table differs between partitions, the object also has `differs`. With `stale`,
/// remote partitions are read without a read barrier. Returns the query if rows remain, else null.
Result<std::unique_ptr<OpenQuery>> query_partitions(
    std::shared_ptr<const engine::StoreReader> store, const sqldb::Forwarding* forwarding,
    bool stale, const engine::ChannelRef& channel, std::string_view sql, const json::Value* args,
    const Bounds& bounds, const Clock& clock, std::string& out);

}  // namespace ptwop::query
