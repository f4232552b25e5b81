// A channel as a table of SQLite's (https://sqlite.org/vtab.html). Internal to this room, like all
// of SQLite.
#pragma once
#include <sqlite3.h>

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "engine/directory.h"
#include "query/sql_text.h"

namespace ptwop::sqldb {
class Elsewhere;
}

namespace ptwop::sqldb {
class Elsewhere;
}

namespace ptwop::query {

/// What the tables of one question share.
struct Moment {
  std::shared_ptr<const engine::StoreReader> store;
  const Clock& clock;
  uint64_t wall_ms = 0;
  const sqldb::Elsewhere* elsewhere = nullptr;  ///< For what is not here; null: that is left out.
  bool stale = true;                     ///< Of that what is applied where it is will do.
  uint64_t until_ms = 0;                 ///< mono
  std::function<bool()> late;            ///< It is to give up.
  std::optional<Error> failed;           ///< What a table could not read.
  SqlText text;
  std::set<std::string> without_rowid;  ///< Tables whose rowid the query must not read.
  bool reads_rowid = false;
  bool trusted = false;  ///< The statement that runs is our own: the authorizer allows it.
};

/// A column of a `doc` channel that is computed from each document.
struct UnindexedPath {
  std::string path;
  bool hidden = false;  ///< Left out of `*`.
};

/// The columns of a channel's table, as in CREATE TABLE. `indexed`: types::doc_indexed.
std::string columns_of(const types::Type& type, const std::vector<std::string>& indexed);

/// From now on the connection has the channel as a table of that name, in place of an earlier one.
/// `moment` outlives it.
void add_table(sqlite3* connection, const std::string& name, const engine::ChannelRef& channel,
               Moment& moment, std::vector<UnindexedPath> paths = {});

}  // namespace ptwop::query
