// Reads the rows of a CSV file as JSON objects, with one type per column.
#pragma once
#include <string>
#include <vector>

#include "ctl/bulk/json_rows.h"
#include "ctl/bulk/load_options.h"
#include "ctl/bulk/row_form.h"
#include "ctl/csv/cells.h"
#include "ctl/csv/detected_type.h"
#include "ctl/csv/import_values.h"
#include "ctl/progress.h"

namespace ptwop::ctl {

class CsvTable {
 public:
  /// Reads the whole file once, to find its layout and the type of each column. `options` must
  /// outlive the table. `target` has the columns of an existing SQL table. Errors name the line and
  /// the remedy.
  static Result<CsvTable> survey(const LoadOptions& options, ChannelKind kind, ImportColumns target,
                                 StatusLine& status, CellReport& report);

  /// Visits each row, after setting `position` to the --skip that continues after it. An empty cell
  /// has no member, unless it is the row's value or is for a SQL table. `report` may be null.
  Result<void> read(const RowVisitor& visit, uint64_t& position, CellReport* report) const;
  const ImportLayout& layout() const { return layout_; }
  /// The columns of a SQL table that get a value.
  std::vector<ImportColumn> columns() const { return layout_.stored_columns(); }
  /// The flags that state what was detected, each after a space.
  std::string detected_flags() const;
  const RowForm& form() const { return form_; }
  /// About the file's layout and rows. Those about cells are in the CellReport.
  const LoadFindings& findings() const { return findings_; }

 private:
  struct Column {
    std::string name;
    DetectedType detected;
    CellType type = CellType::text;
    bool declared = false;  ///< The type does not depend on the cells.
    bool is_key = false;
    bool left_out = false;  ///< It describes an exported entry, and is not part of its value.
    ImportColumn stored;    ///< For a SQL table.
  };

  CsvTable(const LoadOptions& options, ImportLayout layout);
  Result<void> declare_types(ChannelKind kind, bool has_types);
  Result<void> find_export_columns(ChannelKind kind);
  /// One pass over the rows, with their cells normalized. Returns the findings about them.
  Result<LoadFindings> each_row(
      const std::function<Result<void>(CsvRow& row, uint64_t position)>& visit) const;
  Result<void> survey_rows(StatusLine& status,
                           const std::function<Result<void>(CsvRow& row)>& visit);
  Result<void> survey_values(bool new_table, StatusLine& status);
  void inspect(const CsvRow& row);
  /// Whether the row is from a program that quotes every cell, so that quotes do not mark text.
  bool quotes_all(const CsvRow& row) const;
  /// Finds the doubts that only the CSV shows. fit_cell() finds those about a table's values.
  std::optional<Doubt> doubt_about(const CsvRow& row, size_t index, bool quotes_all) const;
  /// May move from `cell`, unless it fails. The error continues a sentence that names the cell.
  Result<json::Value> convert(const Column& column, std::string& cell) const;

  const LoadOptions& options_;
  ImportLayout layout_;
  NumberStyle style_;
  bool quotes_headings_;  ///< Also set if there are no headings.
  bool is_new_table_ = false;
  std::vector<Column> columns_;
  RowForm form_;
  std::optional<ImportValues> values_;  ///< Converts the cells for a SQL table.
  LoadFindings findings_;
};

}  // namespace ptwop::ctl
