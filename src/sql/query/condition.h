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
#include "sql/sqlite/value.h"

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
                                          const std::string& column, const SqlText& query) {
    const auto& constraint = info->aConstraint[index];
    const std::string_view comparison = comparison_of(constraint.op);
    if (!constraint.usable || constraint.iColumn < 0 || comparison.empty()) return std::nullopt;
    const bool is_list = sqlite3_vtab_in(info, index, -1) != 0;
    // A COLLATE in the subquery of IN overrides the collation that SQLite reports.
    if (is_list && query.has_collate) return std::nullopt;
    sqlite3_value* literal = nullptr;
    const bool is_literal = sqlite3_vtab_rhs_value(info, index, &literal) == SQLITE_OK;
    // SQLite offers the parts of `(a, b) IN (…)` like plain equalities. If one is used, it checks
    // the rows with the wrong affinity.
    if (comparison == "=" && !is_list && !is_literal && query.may_be_in_row_value(column))
      return std::nullopt;
    return Condition{.index = index,
                     .column = constraint.iColumn,
                     .comparison = comparison,
                     .collation = lower(std::string(sqlite3_vtab_collation(info, index))),
                     .is_list = is_list,
                     .is_literal = is_literal};
  }

  /// In xBestIndex: requests the operand as xFilter's argument number `argument`, from 1.
  void request(sqlite3_index_info* info, int argument) const {
    info->aConstraintUsage[index].argvIndex = argument;
    // Given one value at a time, SQLite would check the rows with the column's affinity alone.
    if (is_list) sqlite3_vtab_in(info, index, 1);
  }

  bool is_equality() const { return comparison == "="; }
  bool is_lower_bound() const { return comparison.starts_with('>'); }

  /// In xFilter: visits the operand's values except NULL, which matches no row. A value is valid
  /// during its visit only. Returns SQLite's result code.
  int each_value(sqlite3_value* operand, const std::function<void(sqlite3_value*)>& visit) const {
    if (!is_list) {
      if (sqlite3_value_type(operand) != SQLITE_NULL) visit(operand);
      return SQLITE_OK;
    }
    sqlite3_value* value = nullptr;
    int code = sqlite3_vtab_in_first(operand, &value);
    for (; code == SQLITE_OK; code = sqlite3_vtab_in_next(operand, &value))
      if (sqlite3_value_type(value) != SQLITE_NULL) visit(value);
    return code == SQLITE_DONE ? SQLITE_OK : code;
  }

  /// Whether text that looks like a number may satisfy the condition although it does not as text.
  bool may_match_numeric_text(sqlite3_value* value) const {
    const sql::Value given = sql::Value::of(value);
    if (given.is_number()) return true;
    // As a number it is less than any text. Text literals and parameters have no numeric affinity.
    return given.is_text() && comparison.starts_with('<') && !is_literal &&
           !sqlite3_value_frombind(value) && given.bytes < kAfterNumericText;
  }

 private:
  static std::string_view comparison_of(int constraint) {
    switch (constraint) {
      case SQLITE_INDEX_CONSTRAINT_EQ:
        return "=";
      case SQLITE_INDEX_CONSTRAINT_GE:
        return ">=";
      case SQLITE_INDEX_CONSTRAINT_GT:
        return ">";
      case SQLITE_INDEX_CONSTRAINT_LE:
        return "<=";
      case SQLITE_INDEX_CONSTRAINT_LT:
        return "<";
      default:
        return {};
    }
  }
};

}  // namespace ptwop::query
