// Detects the separator of a CSV file, where its data begins, and each cell's column.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "ctl/csv/finding.h"
#include "ctl/csv/import_options.h"
#include "ctl/csv/import_table.h"

namespace ptwop::ctl {

struct ImportField {
  enum class Use : uint8_t {
    stored,
    ignored,
    unnamed,  ///< Has no heading, so it must be empty in every row.
  };
  Use use = Use::stored;
  ImportColumn column;  ///< Only if stored.
};

struct ImportLayout {
  CsvFormat format;  ///< If there is a header, it is the first row in this format.
  std::optional<CsvRow> header;
  std::vector<ImportField> fields;  ///< One per cell of a row.
  uint64_t skip = 0;                ///< Rows to leave out, below the header if there is one.
  size_t fullest_line = 0;  ///< A later line that may hold the real headings; 0 if there is none.
  LoadFindings findings;

  /// The columns that receive a value, in the order of the cells.
  std::vector<ImportColumn> stored_columns() const {
    std::vector<ImportColumn> columns;
    for (const ImportField& field : fields)
      if (field.use == ImportField::Use::stored) columns.push_back(field.column);
    return columns;
  }
};

/// Reads the first rows of the file. Fails, naming the line and the remedy, if they are ambiguous.
Result<ImportLayout> detect_layout(const ImportOptions& options, ImportColumns columns);

}  // namespace ptwop::ctl
