// The SQL shell's output formats.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/json.h"
#include "ctl/csv/writer.h"

namespace ptwop::ctl {

enum class SqlMode : uint8_t {
  answer,  ///< The daemon's result as one line of JSON.
  list,    ///< Cells separated by |.
  column,
  table,
  box,
  csv,
  spreadsheet,
  json,  ///< One JSON object per row.
  line,  ///< One line per cell.
  raw,   ///< Like `list`, but without column names. A single blob is printed unchanged.
};

/// Parses the argument of `.mode`. Returns nothing for an unknown name.
std::optional<SqlMode> sql_mode(std::string_view name);

/// The position of a page in a result that takes several responses.
struct SqlPage {
  bool first = true, last = true;
};

/// Formats a page as its part of one JSON object, which has no `cursor`. The members other than
/// `columns` and `rows` are those of the last page.
std::string result_json(const json::Value& answer, SqlPage page);

/// Formats a page of a result of sql.query. The pages of the JSON modes add up to one document; the
/// aligned modes draw one table per page. If `terminal` is set, control characters are escaped.
/// `csv` formats the two CSV modes; pass the same writer for all results of one output.
std::string sql_rows(const json::Value& answer, SqlMode mode, bool headings, bool terminal,
                     CsvWriter& csv, SqlPage page = {});

/// Lays out `words` like ls(1), in as many columns as fit into a width of `columns` characters.
std::string in_columns(const std::vector<std::string>& words, size_t columns);

}  // namespace ptwop::ctl
