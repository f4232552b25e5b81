// Converts CSV cells to the values of a table's columns.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "base/json_value.h"
#include "ctl/csv/import_layout.h"

namespace ptwop::ctl {

/// Cells stay unchanged, except in numeric columns. There an empty cell becomes NULL, and a
/// formatted number such as 1.234,5 becomes a number. A file has one decimal mark, which any cell
/// may reveal: call `inspect` for every row, then `settle`, then `convert`.
///
/// With `typed`, a cell can also be a tagged value. Without quotes, an empty cell is NULL in any
/// column that allows it, and a number or boolean is one in any column that is not for text.
class ImportValues {
 public:
  /// `options` must outlive the object.
  ImportValues(const ImportOptions& options, const ImportLayout& layout, bool new_table);

  /// Fails on a cell that SQLite would misread. Errors name the line, the value and the remedy.
  Result<void> inspect(const CsvRow& row);
  /// Chooses the decimal mark. Fails if a number such as 1,234 remains ambiguous.
  Result<void> settle();
  /// Takes the value of one cell out of the row.
  json::Value convert(CsvRow& row, size_t index) const;

  /// The decimal mark, if the result depended on the choice.
  std::optional<char> decimal() const {
    return options_.decimal || needs_comma_ || ambiguous_ ? std::optional(decimal_) : std::nullopt;
  }
  /// Warnings, one for the first cell of each kind that is stored as text.
  std::vector<std::string> notes() const;

 private:
  struct Cell {
    size_t line;
    std::string shown;  ///< The value and its column, for messages.
  };
  std::optional<json::Value> tagged_value(const std::string& cell) const;
  Result<void> inspect_number(const CsvRow& row, size_t index);
  Cell cell_at(const CsvRow& row, size_t index) const;
  Error about(const Cell& cell, std::string_view what) const;

  const ImportOptions& options_;
  std::vector<ImportColumn> columns_;
  char separator_;
  bool new_table_;
  bool may_be_header_;  ///< The next row is the first of the file, and may be unknown headings.
  char decimal_ = '.';
  // The first cell of each kind:
  std::optional<Cell> needs_point_, needs_comma_, ambiguous_, word_, mixed_, empty_, odd_date_,
      number_as_text_;
};

}  // namespace ptwop::ctl
