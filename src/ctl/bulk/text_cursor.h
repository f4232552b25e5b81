// Reads a UTF-8 or UTF-16 source byte by byte as UTF-8, with bounded memory.
#pragma once
#include <optional>
#include <string>

#include "ctl/csv/source.h"
#include "ctl/decode.h"

namespace ptwop::ctl {

/// CRLF and CR are read as LF. An error ends the text early, and `status` then returns it.
class TextCursor {
 public:
  explicit TextCursor(const CsvSource& source)
      : path_(source.path), reader_(SourceReader::open(source)) {}

  /// Whether there is another byte. It must have returned true before `peek` or `take` is called.
  bool more() { return at_ < text_.size() || refill(); }
  char peek() const { return text_[at_] == '\r' ? '\n' : text_[at_]; }
  char take() {
    const char c = peek();
    ++at_;
    if ((c & 0xc0) != 0x80) ++indent_;
    if (c == '\n') {
      ++line_;
      indent_ = 0;
    }
    return c;
  }
  /// Skips white space, including line ends. Returns `more()`.
  bool skip_blanks();
  /// Skips white space, and then takes `c` if it is next.
  bool skip(char c);
  Result<void> status() const;

  const std::string& path() const { return path_; }
  size_t line() const { return line_; }
  /// The number of characters that were taken from the current line.
  size_t indent() const { return indent_; }

 private:
  bool refill();

  std::string path_;
  Result<SourceReader> reader_;
  Decoder decoder_;
  Result<void> decoded_;  ///< An error lies at the end of `text_`.
  std::string text_;
  size_t at_ = 0, line_ = 1, indent_ = 0;
  bool ended_ = false;
};

}  // namespace ptwop::ctl
