// A SQLite virtual table that combines one table from all partitions of a `sql` channel. It passes
// the query's conditions on to each partition. Internal to this module.
#pragma once
#include <sqlite3.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sql/remote/table_kind.h"

namespace ptwop::query {

class Partitions;

struct PartitionedTable {
  Partitions* partitions;
  std::string table;
  std::vector<sqldb::TableKind> kinds;
  /// The partitions that have the table, sorted, each with its index into `kinds`.
  std::vector<std::pair<std::string, size_t>> sources;
  std::vector<sqldb::TableKind::Column> columns;  ///< The union of the columns of all `kinds`.
  std::set<std::string> indexed_columns;  ///< Those that come first in an index, in lower case.
};

/// Registers `table` with the connection as the virtual table `name`.
void add_table(sqlite3* connection, const std::string& name, PartitionedTable table);

}  // namespace ptwop::query
