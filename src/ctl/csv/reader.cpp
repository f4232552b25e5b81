#include "ctl/csv/reader.h"

#include <fmt/format.h>

#include <utility>

#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

Error quote_error(const std::string& what) {
  return wrong(what + " If quotes are ordinary text in this file, add --no-quotes.");
}

}  // namespace

std::string separator_name(char separator) {
  if (separator == ',') return "comma";
  if (separator == ';') return "semicolon";
  if (separator == '\t') return "tab";
  if (separator == '|') return "pipe";
  return fmt::format("'{}'", separator);
}

void CsvReader::add(std::string_view text) {
  text_.erase(0, std::exchange(at_, 0));
  text_ += text;
}

Result<std::optional<CsvRow>> CsvReader::next() {
  while (at_ < text_.size()) {
    const char c = text_[at_++];
    const bool ends_crlf = std::exchange(after_cr_, c == '\r') && c == '\n';
    const bool line_end = c == '\n' || c == '\r';
    if (line_end && !ends_crlf) ++line_;
    if (line_end && state_ != State::quoted) {
      if (in_row_) return std::optional(end_row());
    } else if (line_ >= format_.first_line) {
      PTWOP_CHECK(take(c));
    }
  }
  if (!finished_ || !in_row_) return std::optional<CsvRow>();
  if (state_ == State::quoted)
    return quote_error(
        fmt::format("line {}: a quote is opened on this line and never closed.", quote_line_));
  return std::optional(end_row());
}

Result<void> CsvReader::take(char c) {
  if (!std::exchange(in_row_, true)) row_.line = line_;
  const bool padding = format_.trim && c == ' ';
  if (state_ == State::quoted) {
    if (c == '"')
      state_ = State::after_quote;
    else
      cell_ += c;
  } else if (c == format_.separator) {
    end_cell();
  } else if (state_ == State::cell_start && padding) {
    indented_ = true;
  } else if (state_ == State::cell_start && c == '"' && format_.quotes) {
    state_ = State::quoted;
    row_.quoted = true;
    quote_line_ = line_;
  } else if (state_ == State::cell_start || state_ == State::plain) {
    state_ = State::plain;
    const size_t start = at_ - 1;  // takes the rest of the cell too, for speed
    while (at_ < text_.size() && text_[at_] != format_.separator && text_[at_] != '\n' &&
           text_[at_] != '\r')
      ++at_;
    cell_.append(text_, start, at_ - start);
  } else if (state_ == State::after_quote && c == '"') {
    state_ = State::quoted;
    cell_ += c;
  } else if (padding) {
    state_ = State::after_padding;
  } else {
    return quote_error(
        fmt::format("line {}: there is text between a closing quote{} and the next {}. Inside "
                    "quotes, write a quote as \"\".",
                    quote_line_, line_ == quote_line_ ? "" : fmt::format(" (on line {})", line_),
                    separator_name(format_.separator)));
  }
  if (row_bytes_ + cell_.size() <= row_mib_ << 20) return {};
  if (state_ == State::quoted)
    return quote_error(fmt::format(
        "line {}: a quote is opened on this line and not closed within {} MiB, the size "
        "limit of a row.",
        quote_line_, row_mib_));
  return wrong("line {}: the row is larger than the limit of {} MiB.", row_.line, row_mib_);
}

void CsvReader::end_cell() {
  if (format_.trim && state_ == State::plain) cell_.erase(cell_.find_last_not_of(' ') + 1);
  if (std::exchange(indented_, false) && !row_.cells.empty()) ++row_.indented;
  row_bytes_ += cell_.size() + 1;
  row_.cells.push_back(std::exchange(cell_, {}));
  row_.in_quotes.push_back(state_ == State::after_quote || state_ == State::after_padding);
  state_ = State::cell_start;
}

CsvRow CsvReader::end_row() {
  end_cell();
  in_row_ = false;
  row_bytes_ = 0;
  CsvRow row = std::exchange(row_, {});
  row_.cells.reserve(row.cells.size());
  return row;
}

}  // namespace ptwop::ctl
