// Reads the rows of a JSON Lines file or of a JSON array, one at a time. Lines end with LF, CRLF or
// CR. Errors name the file and the line.
#pragma once
#include <cstdint>
#include <functional>

#include "base/json.h"
#include "ctl/csv/file.h"

namespace ptwop::ctl {

/// Receives a row and the line on which it begins. An error ends the reading, and is passed on.
using RowVisitor = std::function<Result<void>(size_t line, json::Value&& row)>;

/// Like json::parse, in bounded memory: the arrays of a long row stay folded (base/json_lazy.h).
Result<json::Value> parse_row_text(std::string_view text, size_t line);

enum class JsonShape : uint8_t {
  lines,
  array,
  either,  ///< A single line with an array, which is also valid as JSON Lines.
};

/// Decides by the start of the file. Errors are left to the functions below.
JsonShape detect_json_shape(const CsvSource& source);
/// Visits each line that is not blank.
Result<void> read_json_lines(const CsvSource& source, const RowVisitor& visit);
/// Visits each element.
Result<void> read_json_array(const CsvSource& source, const RowVisitor& visit);

}  // namespace ptwop::ctl
