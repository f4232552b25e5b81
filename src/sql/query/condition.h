// A condition that SQLite offers to a virtual table, so that the table can skip rows. SQLite checks
// every row again: a table may return too many rows, but never too few.
//
// SQLite does not tell the table the affinity of the other operand. If that is numeric, text that
// looks like a number is compared as that number (https://sqlite.org/datatype3.html).
#pragma once
#include <sqlite3.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "sql/query/sql_text.h"

namespace ptwop::query {

/// Every text that looks like a number sorts before this one, in all built-in collations.
inline constexpr std::string_view kAfterNumericText = ":";

struct Condition {
  int index = 0;  ///< Index into sqlite3_index_info::aConstraint.
  int column = 0;
  std::string_view comparison;  ///< =, <, <=, > or >=
  std::string collation;        ///< In lower case.
  bool is_list = false;         ///< IN: the operand holds all values.
  bool is_literal = false;

  /// For xBestIndex: converts constraint `index`, or returns nullopt if it cannot be used. `column`
  /// is the name of the constrained column.
  static std::optional<Condition> offered(sqlite3_index_info* info, int index,
                                          const std::string& column, const SqlText& query);
  /// In xBestIndex: requests the operand as xFilter's argument number `argument`, from 1.
  void request(sqlite3_index_info* info, int argument) const;

  bool is_equality() const { return comparison == "="; }
  bool is_lower_bound() const { return comparison.starts_with('>'); }
  /// In xFilter: visits the operand's values except NULL, which matches no row. A value is valid
  /// during its visit only. Returns SQLite's result code.
  int each_value(sqlite3_value* operand, const std::function<void(sqlite3_value*)>& visit) const;
  /// Whether text that looks like a number may satisfy the condition although it does not as text.
  bool may_match_numeric_text(sqlite3_value* value) const;
};

}  // namespace ptwop::query
