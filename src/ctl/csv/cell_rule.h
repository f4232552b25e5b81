// The rule for all targets of `load`: a cell is stored as the file means it, or `load` refuses the
// file, and names the row and the column.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/json.h"
#include "ctl/csv/finding.h"
#include "ctl/csv/import_table.h"

namespace ptwop::ctl {

/// How a stored value may differ from what the file means.
enum class Doubt : uint8_t {
  // The value changes:
  rounded,
  loses_zeros,       ///< 02134 or +4930123456 becomes a number.
  gains_zeros,       ///< 4.00639E+12 becomes 4006390000000.
  text_to_number,    ///< Text such as 1.10 or 12e3, in a column whose type is not for numbers.
  boolean_to_text,   ///< true becomes "1".
  word_to_number,    ///< The CSV cell true becomes 1, in a column that is not for booleans.
  real_to_text,      ///< The JSON number 1.10 becomes "1.1".
  left_out,          ///< A field is dropped, because its row only resembles a row of a dump.
  quoted_to_value,   ///< A cell in quotes becomes a number, boolean or null.
  quoted_to_text,    ///< A number stays text, in a file that quotes every cell.
  number_to_text,    ///< 19.90 or 02134 stays text, in a column without a type.
  numbers_to_text,   ///< The cell makes a column of numbers a text column.
  amounts_to_text,   ///< The same, for a cell such as $4.55.
  grouped_to_text,   ///< `.import` stores 1,5 in a new text column.
  keeps_apostrophe,  ///< The mark that --spreadsheet puts before text.
  keeps_formula,     ///< ="007"
  day_number,        ///< 45322 under a heading such as `date`.
  // The value does not fit the column's declared type:
  not_a_number,
  partly_a_number,
  not_an_integer,
  not_a_boolean,
  not_a_date,
  not_a_time,
  empty,
  empty_key,
  // --type cannot take effect:
  column_is_text,
  column_is_numeric,
  key_is_text,
};

/// Collects the doubtful cells of one input: for each column and reason, the first and a count.
class CellReport {
 public:
  void add(Doubt doubt, size_t line, const std::string& column, std::string_view cell);
  /// One finding for each, in the order of their lines. All are refusals, except those about text
  /// that is stored unchanged outside a table.
  LoadFindings findings(const std::string& path, bool for_table) const;

 private:
  struct Found {
    size_t line = 0;
    std::string cell;
    uint64_t count = 0;
    bool is_number = false;
  };
  std::map<std::pair<std::string, Doubt>, Found> found_;
};

/// The start of every message about a cell: "12 kg" in column "weight".
std::string cell_in_column(std::string_view cell, std::string_view column);

/// Whether a number is written like a postcode or a phone number.
bool looks_like_code(std::string_view number);
/// Whether `real` differs from the decimal number `text` within the digits that `text` has.
bool is_rounded(std::string_view text, double real);
/// Returns the text of the first number in `value` that is stored with other digits.
std::optional<std::string> find_rounded(const json::Value& value);
/// Returns the number that SQLite's numeric affinity makes of `text`, or nothing if it stays text.
std::optional<json::Value> sqlite_number(std::string_view text);

struct FittedCell {
  json::Value value;  ///< What SQLite stores, so binding it changes nothing more.
  std::optional<Doubt> doubt;
};

/// Applies the column's affinity to `value`, and compares the outcome with the value and with the
/// declared type. With `any_type`, the user wants the value even if it has another type. Fails if
/// the column cannot store it; the error completes a sentence about the cell.
Result<FittedCell> fit_cell(json::Value value, const ImportColumn& column, bool any_type);

}  // namespace ptwop::ctl
