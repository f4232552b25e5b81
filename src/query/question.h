// Questions in SQL over channels: SQLite asks them of tables that hold nothing themselves
// (channel_table.h, partition_table.h). All that one question sees is of one moment. It can do
// nothing but read.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/json.h"
#include "engine/directory.h"
#include "sql/bounds.h"

namespace ptwop::sqldb {
class Elsewhere;
}

namespace ptwop::query {

/// What is asked: tables by their names.
struct Channels {
  std::shared_ptr<const engine::StoreReader> store;
  std::map<std::string, engine::ChannelRef> by_name;  ///< Those that can be read.
  /// Who is asked for partitions that are not here; null: they are left out.
  const sqldb::Elsewhere* elsewhere = nullptr;
};

using sql::Bounds;

/// A query that has rows left to read. One thread at a time may use it.
class OpenQuery {
 public:
  virtual ~OpenQuery() = default;
  /// Appends the next rows as `"columns":[…],"rows":[[…],…],"more":…` and returns `more`. Must not
  /// be called again after false or an error: timed_out, too_large, invalid_params, the store's.
  virtual Result<bool> append_page(const Bounds& bounds, std::string& out) = 0;
};

/// Prepares a query. `args`: a list or an object, or null. Errors: invalid_params (a mistake in the
/// SQL, and where it is), timed_out, too_large, and the store's.
Result<std::unique_ptr<OpenQuery>> open_query(const Channels& channels, std::string_view sql,
                                              const json::Value* args, const Bounds& bounds,
                                              const Clock& clock);

/// Queries all databases of a `sql` channel as one, and appends the first page as an object. Each
/// table has an extra first column, `partition`. `args` as for one database. Where tables are not
/// alike, the object has `differs` also.
/// `stale`: of partitions that are elsewhere what is applied there will do.
Result<void> ask_partitions(std::shared_ptr<const engine::StoreReader> store,
                            const sqldb::Elsewhere* elsewhere, bool stale,
                            const engine::ChannelRef& channel, std::string_view sql,
                            const json::Value* args, const Bounds& bounds, const Clock& clock,
                            std::string& out);

}  // namespace ptwop::query
