// Splits a stream of bytes into lines, with bounded memory.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace ptwop::ctl {

struct StreamLine {
  uint64_t number = 1;
  std::string text;       ///< Without its line end or a UTF-8 byte-order mark.
  bool too_long = false;  ///< It exceeds the request size limit, and `text` is incomplete.

  bool blank() const { return !too_long && text.find_first_not_of(" \t") == std::string::npos; }
};

/// A line ends with LF, CRLF or CR.
class LineSplitter {
 public:
  /// Consumes `bytes` up to the next line end, and returns that line. If there is none, keeps the
  /// bytes as the start of a line.
  std::optional<StreamLine> next(std::string_view& bytes);
  /// Removes and returns the current line, although it has not ended.
  StreamLine take();

 private:
  StreamLine line_;
  char previous_ = 0;
};

}  // namespace ptwop::ctl
