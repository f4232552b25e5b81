// Detects the separator of a CSV file from its first rows.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "ctl/csv/import_options.h"
#include "ctl/csv/import_table.h"

namespace ptwop::ctl {

/// The first rows of a file, read in one format.
struct CsvSample {
  CsvFormat format;
  std::vector<CsvRow> rows;       ///< Without empty rows.
  std::vector<uint64_t> indexes;  ///< For each row, the number of rows above it, empty or not.
  std::optional<Error> error;     ///< The parse error that ended the sample, if any.
};

/// Whether a space follows every separator. The row must have been read with `trim`.
bool is_padded(const CsvRow& row);

/// Returns the sample for the file's separator. That is the first of: the option, a `sep=` line,
/// the separator that yields the table's column names, the separator that yields rows of equal
/// width. Fails if several fit equally well. Appends warnings to `notes`.
Result<CsvSample> detect_separator(const ImportOptions& options, ImportColumns columns,
                                   std::vector<std::string>& notes);

}  // namespace ptwop::ctl
