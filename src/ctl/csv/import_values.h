// Reads CSV cells for a table's columns. fit_cell() then decides how they are stored.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "base/json_value.h"
#include "ctl/csv/import_layout.h"

namespace ptwop::ctl {

/// Cells stay unchanged, except in numeric columns. There an empty cell becomes NULL, and a
/// formatted number such as 1.234,5 becomes 1234.5. A file has one decimal mark, which any cell
/// may reveal: call `inspect` for every row, then `settle`, then `convert`.
///
/// With `typed`, a cell can also be a tagged value. Without quotes, an empty cell is NULL in any
/// column that allows it, and a number or boolean is one in any column that is not for text.
class ImportValues {
 public:
  /// `options` must outlive the object.
  ImportValues(const ImportOptions& options, const ImportLayout& layout);

  /// Fails on a cell that contradicts the options. Errors name the line, the value and the remedy.
  Result<void> inspect(const CsvRow& row);
  /// Chooses the decimal mark. Fails if a number such as 1,234 remains ambiguous.
  Result<void> settle();
  /// Takes the value of one cell out of the row. With `quotes_all`, quotes do not make text of a
  /// cell for a boolean, a date or a time.
  json::Value convert(CsvRow& row, size_t index, bool quotes_all) const;

  /// The decimal mark, if the result depended on the choice.
  std::optional<char> decimal() const {
    return options_.decimal || needs_comma_ || ambiguous_ ? std::optional(decimal_) : std::nullopt;
  }
  /// Names the cell that revealed a decimal comma, if one did. It is a refusal if that changes the
  /// meaning of another cell, such as 1.234.
  std::optional<LoadFinding> finding() const;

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
  bool may_be_header_;  ///< The next row is the first of the file, and may be unknown headings.
  char decimal_ = '.';
  // The first cell of each kind:
  std::optional<Cell> needs_point_, needs_comma_, two_readings_, ambiguous_, word_;
};

}  // namespace ptwop::ctl
