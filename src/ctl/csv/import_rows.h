// Reads the data rows of a CSV file and checks their shape against the layout.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "ctl/csv/import_layout.h"

namespace ptwop::ctl {

/// One pass over the file. The options and the layout must outlive it.
class ImportRows {
 public:
  static Result<ImportRows> open(const ImportOptions& options, const ImportLayout& layout);
  /// Returns the next row with one cell per stored column, or nothing at the end. Leaves out the
  /// header, skipped rows and empty rows. Errors name the line and the remedy.
  Result<std::optional<CsvRow>> next();
  /// The number of rows read below the header. As `--skip`, it resumes after the last row returned.
  uint64_t position() const { return position_; }
  /// Complete once `next` has reached the end.
  LoadFindings findings() const;

 private:
  ImportRows(CsvFile file, const ImportOptions& options, const ImportLayout& layout)
      : file_(std::move(file)), options_(options), layout_(layout) {}
  Result<void> check_width(const CsvRow& row);
  void count_if_merged(const CsvRow& row);
  bool repeats_header(const CsvRow& row) const;
  Error refuse(const CsvRow& row, const std::string& what) const;

  CsvFile file_;
  const ImportOptions& options_;
  const ImportLayout& layout_;
  uint64_t position_ = 0, empty_rows_ = 0, merged_rows_ = 0;
  size_t width_ = 0, width_line_ = 0;  ///< The first data row's number of cells, and its line.
  size_t first_empty_line_ = 0, first_merged_line_ = 0;
  /// The line of the last row returned if it looks like a row of totals, else 0.
  size_t totals_line_ = 0;
};

}  // namespace ptwop::ctl
