// Converts text from the encodings in which people save it to UTF-8.
#pragma once
#include <iconv.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

namespace ptwop::ctl {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";  ///< In UTF-8.

/// Whether `bytes`, the start of an input, has no byte-order mark but a zero byte in its first
/// line. Such an input is not UTF-8 text, although it may be valid UTF-8.
bool needs_encoding(std::string_view bytes);

/// Converts with iconv(3), from the encoding of a byte-order mark or else from a named one, and
/// drops the mark. Any other input passes unchanged, so the caller must check that the result is
/// valid UTF-8.
class Decoder {
 public:
  enum class Mode : uint8_t {
    /// CRLF becomes LF. Refuses an input that needs_encoding(), unless one is named.
    lines,
    /// For SQL and CSV, whose parsers know which line ends are data.
    verbatim,
  };

  Decoder() = default;
  explicit Decoder(Mode mode) : mode_(mode) {}
  /// Names the encoding, before the first `add`. Fails if the system does not know it.
  Result<void> set_encoding(const std::string& encoding);
  /// Appends the complete characters to `out`; on an error, those before it. The decoder is
  /// unusable after an error.
  Result<void> add(std::string_view piece, std::string& out);
  /// Marks the end of the input.
  Result<void> finish(std::string& out);

 private:
  struct Close {
    void operator()(iconv_t handle) const { ::iconv_close(handle); }
  };

  Result<void> decode(bool at_end, std::string& out);
  Result<void> take_mark();
  Result<void> check_first_line();
  /// Converts `rest_`. With `flush`, emits the letter that some encodings hold back instead.
  Result<void> convert(bool flush, std::string& out);
  void append(std::string& out, std::string_view text);

  Mode mode_ = Mode::lines;
  std::string encoding_;
  std::unique_ptr<void, Close> converter_;  ///< Null if the input passes unchanged.
  std::string rest_;                        ///< Input that has not been decoded yet.
  bool started_ = false;                    ///< It is known whether the input has a mark.
  bool in_first_line_ = true;
  bool return_ = false;  ///< The last character was \r, and is held back.
};

}  // namespace ptwop::ctl
