// Reads the rows of a CSV file as UTF-8, with bounded memory.
#pragma once
#include <optional>
#include <string>

#include "ctl/csv/reader.h"
#include "ctl/csv/source_text.h"

namespace ptwop::ctl {

class CsvFile {
 public:
  /// Fails as SourceText::open does.
  static Result<CsvFile> open(const CsvSource& source, CsvFormat format);
  /// Returns nothing at the end of the file. Errors name the file and the line.
  Result<std::optional<CsvRow>> next();

 private:
  CsvFile(SourceText text, const CsvSource& source, CsvFormat format)
      : text_(std::move(text)), path_(source.path), reader_(format, source.row_mib) {}

  SourceText text_;
  std::string path_;
  CsvReader reader_;
  Result<void> read_;  ///< An error is reported after the rows that precede it.
};

/// An error of the form "PATH, line N: WHAT".
Error csv_error(const std::string& path, size_t line, std::string_view what);
/// A cell in double quotes, shortened and safe to print.
std::string shown_cell(std::string_view cell);
/// Strips spaces, tabs, no-break spaces and byte-order marks from both ends.
std::string_view trimmed_cell(std::string_view cell);
/// The number of cells that contain more than white space.
size_t filled_cells(const CsvRow& row);
/// Whether the row has only separators and white space, as a spreadsheet saves an empty row.
inline bool is_empty_row(const CsvRow& row) { return !row.quoted && filled_cells(row) == 0; }

}  // namespace ptwop::ctl
