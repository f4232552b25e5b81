// Writes query results as CSV (RFC 4180). Every command that prints CSV uses this writer.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "base/json.h"

namespace ptwop::ctl {

enum class CsvStyle : uint8_t {
  /// Every cell as it is stored, for programs.
  exact,
  /// With a byte-order mark, and an apostrophe before each cell that a spreadsheet would run as a
  /// formula, convert or round. Removing one leading apostrophe restores the exact cell.
  spreadsheet,
};

/// Whether the spreadsheet style puts an apostrophe before this text.
bool is_marked_as_text(std::string_view text);

/// One output, which may consist of several results or of the pages of one result.
class CsvWriter {
 public:
  /// A terminal gets plain line ends, no byte-order mark, and control characters escaped.
  explicit CsvWriter(bool terminal) : terminal_(terminal) {}

  /// Formats the `rows` of a result, after its `columns` if `headings` is set. NULL is an empty
  /// cell. In the exact style, the first cell that looks like a formula causes one warning on
  /// standard error.
  std::string format(const json::Value& result, CsvStyle style, bool headings);
  /// The same for one row, which is an array of cells. `quoted`, unless it is empty, marks the
  /// cells that get quotes whatever they contain.
  std::string format_row(const json::Value& row, CsvStyle style,
                         const std::vector<bool>& quoted = {});

 private:
  void append_row(std::string& out, const json::Value& row, CsvStyle style,
                  const std::vector<bool>& quoted = {});
  std::string for_output(std::string rows, CsvStyle style);

  bool terminal_;
  bool started_ = false;
  bool warned_ = false;
};

}  // namespace ptwop::ctl
