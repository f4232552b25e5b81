// Proves from its text that a query in an INSERT trigger reads no row but the inserted one.
//
// Each use of the table must be pinned: a WHERE, ON or USING equates all columns of a unique key
// with those of the inserted row. The only other sources are subqueries, common table expressions
// without recursion, json_each and json_tree. Text that is not understood fails the proof.
#pragma once
#include "sql/tables/schema/definition.h"

namespace ptwop::tables {

/// What a trigger's query can know of the inserted row. All names are in lower case.
struct InsertedRow {
  const Definition& table;
  std::vector<std::string> columns;                ///< Including the generated ones.
  std::vector<std::set<std::string>> unique_keys;  ///< Other than the rowid.
  bool is_last_insert = false;                     ///< last_insert_rowid() returns its rowid.
};

struct RowQuery {
  /// For each result column, the inserted row's column that it equals unless it is NULL, or an
  /// empty string. The rowid is called kHiddenKey.
  std::vector<std::string> origins;
  bool reads_table = false;
  /// It always returns one row, and that consists of `origins`.
  bool is_copy = false;
};

/// Takes a SELECT or VALUES. Returns nullopt if it may read another row.
std::optional<RowQuery> trace_row_query(std::string_view query, const InsertedRow& row);

}  // namespace ptwop::tables
