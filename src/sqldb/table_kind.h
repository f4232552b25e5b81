// What a table of one database is like, as far as it matters to who asks several of them as one.
// Internal to this room.
#pragma once
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "ipld/dag_cbor.h"
#include "sql/connection.h"

namespace ptwop::sqldb {

/// A table as some partitions have it.
struct Kind {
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
  bool operator==(const Kind&) const = default;

  bool has_rowid() const { return row == "rowid" || row == "_rowid_" || row == "oid"; }
  /// Null if there is no such column.
  const Column* find(const std::string& column) const {
    const auto found = std::ranges::find_if(
        columns, [&](const auto& its) { return lower(its.name) == lower(column); });
    return found == columns.end() ? nullptr : &*found;
  }
  bool has(const std::string& column) const { return find(column) != nullptr; }
};

/// Nothing where the database has no such table. For a view, ViewColumns completes the result.
/// `bounds` outlives the transaction.
Result<std::optional<Kind>> kind_of(sql::Connection& connection, const sql::Bounds& bounds,
                                    const std::string& table);
/// Columns by which it finds rows at once.
Result<std::set<std::string>> looked_up(sql::Connection& connection, const sql::Bounds& bounds,
                                        const std::string& table);

/// [[[name, affinity, collation]…], row, [looked up…]]; of a table that there is not: null.
void write_kind(ipld::CborWriter& out, const std::optional<Kind>& kind,
                const std::set<std::string>& looked_up);
std::optional<Kind> read_kind(ipld::CborReader& in, std::set<std::string>& looked_up);

}  // namespace ptwop::sqldb
