// A table of a `sql` channel's databases (its partitions) as one of SQLite's, which asks each of
// them for the rows that it wants. Internal to this room.
#pragma once
#include <sqlite3.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sqldb/table_kind.h"

namespace ptwop::query {

class Partitions;

struct TableInAll {
  Partitions* partitions;
  std::string table;
  std::vector<sqldb::Kind> kinds;
  std::vector<std::pair<std::string, size_t>> places;  ///< Partitions that have it, and its kind.
  std::vector<sqldb::Kind::Column> columns;            ///< Of all kinds.
  std::set<std::string> looked_up;                     ///< Those that have an index.
};

/// From now on the connection has it, under this name.
void add_table(sqlite3* connection, const std::string& name, std::unique_ptr<TableInAll> table);

}  // namespace ptwop::query
