// An incremental CSV parser (RFC 4180, with a choice of separator).
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace ptwop::ctl {

struct CsvFormat {
  char separator = ',';
  bool trim = false;      ///< Drops the spaces around cells. Spaces inside quotes always stay.
  size_t first_line = 1;  ///< Earlier lines are skipped without being parsed.
  bool quotes = true;     ///< If false, a double quote is an ordinary character.
};

struct CsvRow {
  size_t line = 1;  ///< The line on which the row begins, from 1.
  std::vector<std::string> cells;
  std::vector<bool> in_quotes;  ///< For each cell.
  bool quoted = false;          ///< At least one cell was in quotes.
  size_t indented = 0;          ///< With `trim`: the number of separators that a space followed.
};

/// The separator as a word for messages, such as "semicolon".
std::string separator_name(char separator);

/// Rows end with LF, CRLF or CR. Inside quotes, line ends are kept unchanged. Empty lines are not
/// rows.
class CsvReader {
 public:
  /// `row_mib` limits the size of a row, and so the memory that an unclosed quote takes.
  explicit CsvReader(CsvFormat format = {}, size_t row_mib = 1)
      : format_(format), row_mib_(row_mib) {}
  void add(std::string_view text);
  void finish() { finished_ = true; }
  /// Returns the next complete row, or nothing if more input is needed or the input has ended.
  /// Errors begin with "line N: ": text after a closing quote, an unclosed quote, a row that is too
  /// large. The reader is unusable after an error.
  Result<std::optional<CsvRow>> next();
  /// The line that the reader has reached.
  size_t line() const { return line_; }

 private:
  enum class State : uint8_t { cell_start, plain, quoted, after_quote, after_padding };

  Result<void> take(char c);
  void end_cell();
  CsvRow end_row();

  CsvFormat format_;
  size_t row_mib_;
  std::string text_;
  size_t at_ = 0, line_ = 1;
  bool finished_ = false, after_cr_ = false;
  // The row that is being read:
  CsvRow row_;
  std::string cell_;
  State state_ = State::cell_start;
  bool in_row_ = false, indented_ = false;
  size_t row_bytes_ = 0, quote_line_ = 0;
};

}  // namespace ptwop::ctl
