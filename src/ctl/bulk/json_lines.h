// Reads a JSON Lines file with bounded memory.
#pragma once
#include <functional>

#include "base/json.h"
#include "ctl/csv/file.h"

namespace ptwop::ctl {

/// Receives a row and the line on which it begins. An error ends the reading, and is passed on.
using RowVisitor = std::function<Result<void>(size_t line, json::Value row)>;

/// Visits each line that is not blank. The file may be UTF-8 or UTF-16, with LF, CRLF or CR line
/// ends. Errors name the file and the line.
Result<void> read_json_lines(const CsvSource& source, const RowVisitor& visit);

}  // namespace ptwop::ctl
