// How `load` and the SQL shell's `.import` read a CSV file.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/csv/file.h"

namespace ptwop::ctl {

/// Whatever is unset is detected from the file. `load_flags` describes each option.
struct ImportOptions {
  CsvSource source;
  std::string table;  ///< Empty unless the rows are for a table.
  std::optional<char> separator, decimal;
  std::optional<bool> header, quotes;
  size_t header_line = 0;  ///< From 1; 0 if unset.
  uint64_t skip = 0;
  bool ignore_extra = false, as_is = false;
  bool apostrophes = false;  ///< The file was written with --spreadsheet.
  bool typed = false;        ///< Cells have types, as in the dump of a table (ImportValues).
  bool drops_rows = false;   ///< The table's ON CONFLICT clause drops rows without an error.
  /// The table's generated columns. A file may have them, but SQLite computes their values.
  std::vector<std::string> generated;

  bool is_generated(std::string_view heading) const {
    return std::ranges::count(generated, trimmed_cell(heading)) > 0;
  }
};

}  // namespace ptwop::ctl
