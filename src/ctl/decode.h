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

/// Detects UTF-8 and UTF-16, and drops a byte-order mark. Refuses UTF-32 by name. Any other input
/// passes unchanged, so the caller must check that the result is valid UTF-8.
class Decoder {
 public:
  enum class Mode : uint8_t {
    /// CRLF becomes LF. UTF-16 needs a byte-order mark, because the input may be binary data.
    lines,
    /// For SQL and CSV, whose parsers know which line ends are data: keeps line ends. Also reads
    /// UTF-16 without a byte-order mark if it begins with two Latin-1 characters.
    verbatim,
  };

  Decoder() = default;
  explicit Decoder(Mode mode) : mode_(mode) {}
  /// Appends the complete characters to `out`; on an error, those before it. The decoder is
  /// unusable after an error.
  Result<void> add(std::string_view piece, std::string& out);
  /// Marks the end of the input.
  Result<void> finish(std::string& out);

 private:
  enum class Encoding : uint8_t { unknown, utf8, utf16le, utf16be };

  Result<void> detect(bool at_end);
  Result<void> take_utf16(std::string& out);
  void append(std::string& out, std::string_view text);

  Mode mode_ = Mode::lines;
  Encoding encoding_ = Encoding::unknown;
  std::string rest_;     ///< Input that has not been decoded yet.
  bool return_ = false;  ///< The last character was \r, and is held back.
};

/// Converts from an encoding that the user named, with iconv(3). `add` and `finish` work as
/// Decoder's do.
class Transcoder {
 public:
  /// Fails if the system does not know the encoding.
  static Result<Transcoder> open(const std::string& encoding);
  Result<void> add(std::string_view piece, std::string& out);
  Result<void> finish(std::string& out);

 private:
  struct Close {
    void operator()(iconv_t handle) const { ::iconv_close(handle); }
  };
  Transcoder(iconv_t handle, std::string encoding)
      : handle_(handle), encoding_(std::move(encoding)) {}
  Error invalid() const;

  std::unique_ptr<void, Close> handle_;
  std::string encoding_;
  std::string rest_;  ///< An incomplete character.
};

}  // namespace ptwop::ctl
