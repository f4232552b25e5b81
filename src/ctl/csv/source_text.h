// Reads the input of `load` as UTF-8.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "ctl/csv/source.h"
#include "ctl/decode.h"

namespace ptwop::ctl {

/// Follows a message about text that is not valid UTF-8.
inline constexpr std::string_view kEncodingAdvice =
    " Name the file's encoding, for example --encoding WINDOWS-1252.";

/// One pass over a source, with bounded memory.
class SourceText {
 public:
  /// Fails if the source cannot be opened, is a known binary format such as a workbook, or needs
  /// --encoding.
  static Result<SourceText> open(const CsvSource& source, Decoder::Mode mode);

  /// Appends the next piece to `out`; on an error, the text before it. The error does not name the
  /// line. Requires !ended().
  Result<void> read(std::string& out);
  /// Whether `read` has reached the end, or has failed.
  bool ended() const { return ended_; }

 private:
  SourceText(SourceReader reader, Decoder::Mode mode)
      : reader_(std::move(reader)), decoder_(mode) {}

  SourceReader reader_;
  Decoder decoder_;
  std::optional<Bytes> first_chunk_;  ///< Until `read` takes it.
  bool ended_ = false;
};

}  // namespace ptwop::ctl
