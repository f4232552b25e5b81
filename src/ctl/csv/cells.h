// Converts CSV cells to JSON values. Spreadsheets write numbers as 1,234.5 or 1.234,5 or 1 234,5.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "base/json.h"

namespace ptwop::ctl {

/// How a file writes numbers.
struct NumberStyle {
  char separator = ',';         ///< Of the cells.
  std::optional<char> decimal;  ///< The decimal mark, if the user named it.
};

/// Rewrites a number whose decimal mark is `decimal` ('.' or ',') in the form that SQLite reads.
/// Groups of three digits may be separated by the other mark, a space or an apostrophe. Returns
/// nothing if the text is not such a number. No digit is changed.
std::optional<std::string> plain_number(std::string_view text, char decimal);

/// Parses the cell as JSON. Booleans may also be spelled as Python and spreadsheets do.
Result<json::Value> parse_cell(const std::string& cell);

/// Returns the number, boolean, null, array or object that the cell spells, or nothing if it is
/// text or if converting would lose something: 007, 1.10, +1 and integers beyond 64 bits.
std::optional<json::Value> lossless_value(const std::string& cell, NumberStyle style);

/// Reads a number as spreadsheets write it. The error completes a sentence about the cell.
Result<json::Value> declared_number(std::string_view cell, NumberStyle style);

/// Whether the cell begins like DAG-JSON's bytes, or like another tagged value of a table's dump.
inline bool is_tagged(std::string_view cell) { return cell.starts_with(R"({"/":{")"); }

/// Whether the cell is a number with either decimal mark.
bool resembles_number(std::string_view cell);
/// Whether the cell is a number with a currency, a percent sign, a short unit or an accountant's
/// minus: $4.55, 4,55 EUR, 12%, 5 kg, (3.00).
bool resembles_amount(std::string_view cell);
/// Includes the full-width digits U+FF10 to U+FF19 that East Asian keyboards produce.
bool has_digit(std::string_view text);

}  // namespace ptwop::ctl
