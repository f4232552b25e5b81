// Describes a table of one partition, in enough detail to query several partitions as one table,
// and encodes that description and the table's values for other daemons.
#pragma once
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sql/sqlite/connection.h"
#include "sql/sqlite/value.h"

namespace ptwop::sqldb {

/// A table's definition. Partitions may differ in it, for example during a migration.
struct TableKind {
  struct Column {
    std::string name;
    std::string affinity;  ///< Empty: none, as for an expression in a view. Never sent to a peer.
    std::string collation;
    /// Affinity and collation are known words, and so safe to put into SQL.
    bool is_valid() const;
    bool operator==(const Column&) const = default;
  };
  std::vector<Column> columns;
  /// An expression that identifies a row: its rowid or its primary key. Empty if there is none.
  std::string row;
  bool operator==(const TableKind&) const = default;

  bool has_rowid() const { return row == "rowid" || row == "_rowid_" || row == "oid"; }
  /// Null if there is no such column.
  const Column* find(const std::string& column) const {
    const auto found = std::ranges::find_if(
        columns, [&](const auto& its) { return lower(its.name) == lower(column); });
    return found == columns.end() ? nullptr : &*found;
  }
  bool has(const std::string& column) const { return find(column) != nullptr; }
};

/// Describes `table`; returns nullopt if the partition has no such table. For a view,
/// query::Partitions completes the result. `bounds` must outlive the transaction.
Result<std::optional<TableKind>> kind_of(sql::Connection& connection, const sql::Bounds& bounds,
                                         const std::string& table);
/// Returns the lower-case names of the columns that come first in the primary key or an index.
Result<std::set<std::string>> indexed_columns(sql::Connection& connection,
                                              const sql::Bounds& bounds, const std::string& table);

/// Encodes [[[name, affinity, collation]…], row, [indexed column…]], or null for a missing table.
void write_kind(ipld::CborWriter& out, const std::optional<TableKind>& kind,
                const std::set<std::string>& indexed_columns);
std::optional<TableKind> read_kind(ipld::CborReader& in, std::set<std::string>& indexed_columns);

/// Two cases need a wrapper in strict DAG-CBOR: [bytes] is text that is not valid UTF-8, and [true]
/// and [false] are plus and minus infinity.
void write_value(ipld::CborWriter& out, const sql::Value& value);
sql::Value read_value(ipld::CborReader& in);

}  // namespace ptwop::sqldb
