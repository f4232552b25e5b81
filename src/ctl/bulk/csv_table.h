// Reads the rows of a CSV file as JSON objects, with one type per column.
#pragma once
#include <string>
#include <vector>

#include "ctl/bulk/json_rows.h"
#include "ctl/bulk/load_options.h"
#include "ctl/bulk/row_form.h"
#include "ctl/csv/cells.h"
#include "ctl/csv/import_values.h"
#include "ctl/progress.h"

namespace ptwop::ctl {

class CsvTable {
 public:
  /// Reads the whole file once, to find its layout and the type of each column. `options` must
  /// outlive the table. `target` has the columns of an existing SQL table. Errors name the line and
  /// the remedy.
  static Result<CsvTable> survey(const LoadOptions& options, ChannelKind kind, ImportColumns target,
                                 StatusLine& status);

  /// Visits each row, after setting `position` to the --skip that continues after it. An empty cell
  /// has no member, unless it is the row's value or is for a SQL table.
  Result<void> read(const RowVisitor& visit, uint64_t& position) const;
  const ImportLayout& layout() const { return layout_; }
  /// The columns for a new SQL table.
  std::vector<ImportColumn> columns() const { return layout_.stored_columns(); }
  /// The flags that state what was detected, each after a space.
  std::string detected_flags() const;
  const RowForm& form() const { return form_; }
  /// Warnings about how the file was understood.
  const std::vector<std::string>& notes() const { return notes_; }

 private:
  struct Column {
    std::string name;
    CellType type = CellType::json;
    bool declared = false;  ///< The type does not depend on the cells.
    // Found by the survey, if not declared:
    uint64_t filled = 0, numbers = 0;
    size_t text_line = 0;  ///< The line of the first cell that made it a text column.
    std::string text_cell;
  };

  CsvTable(const LoadOptions& options, ImportLayout layout);
  Result<void> declare_types(ChannelKind kind, bool has_types);
  /// One pass over the rows, with their cells normalized. Returns the warnings about them.
  Result<std::vector<std::string>> each_row(
      const std::function<Result<void>(CsvRow& row, uint64_t position)>& visit) const;
  Result<void> survey_rows(StatusLine& status,
                           const std::function<Result<void>(CsvRow& row)>& visit);
  Result<void> survey_values(bool new_table, StatusLine& status);
  void inspect(const CsvRow& row);
  void remove_apostrophe(std::string& cell) const {
    if (options_.apostrophes && cell.starts_with('\'')) cell.erase(0, 1);
  }
  Result<json::Value> convert(const Column& column, std::string cell) const;

  const LoadOptions& options_;
  ImportLayout layout_;
  NumberStyle style_;
  std::vector<Column> columns_;
  RowForm form_;
  std::optional<ImportValues> values_;  ///< Converts the cells for a SQL table.
  std::vector<std::string> notes_;
};

}  // namespace ptwop::ctl
