// Rows as the SQL shell shows them.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/json.h"
#include "ctl/csv_writer.h"

namespace ptwop::ctl {

enum class SqlMode : uint8_t {
  answer, /* one line of JSON, as the daemon answered */
  list,   /* cells with | between them */
  column,
  table,
  box,
  csv,
  spreadsheet,
  json, /* an object a row */
  line, /* a line a cell */
  raw,  /* as list, but without headings, and bytes as they are */
};

/// What `.mode` takes; nothing: none is called so.
std::optional<SqlMode> sql_mode(std::string_view name);

/// What sql.query answered. For a `terminal` nothing in it acts on one. `csv` formats the two CSV
/// modes; pass the same writer for all results of one output.
std::string sql_rows(const json::Value& answer, SqlMode mode, bool headings, bool terminal,
                     CsvWriter& csv);

/// Words beside each other, as many as fit.
std::string in_columns(const std::vector<std::string>& words, size_t columns);

}  // namespace ptwop::ctl
