// Splits the input of `ptwopctl batch` into requests. Each request is one line, unless a quoted
// string spans several lines.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "ctl/decode.h"

namespace ptwop::ctl {

/// The unparsed text of one request.
struct BatchText {
  enum class State : uint8_t {
    whole,
    too_long,      ///< Exceeds the request size limit. `text` is empty.
    never_closed,  ///< The input ended inside a quoted string.
  };
  uint64_t number = 0;  ///< The number of the request's first line, from 1.
  State state = State::whole;
  std::string text;
};

class BatchLines {
 public:
  /// Appends input. Fails if it cannot be decoded; add no more input after that.
  Result<void> add(std::string_view piece) { return decoder_.add(piece, text_); }
  Result<void> finish();

  /// Whether a complete request is available.
  bool ready();
  /// Removes and returns the next request. Requires ready().
  BatchText take();
  bool at_end() const { return finished_ && text_.empty() && !too_long_; }

 private:
  void read(char c);
  bool in_multiline_quote() const { return quote_ != 0 && quotes_word_; }

  Decoder decoder_;
  bool finished_ = false;
  std::string text_;  ///< Decoded input that take() has not returned yet.
  uint64_t number_ = 1, lines_ = 1;
  // Scanner state for the first request in `text_`:
  size_t at_ = 0;  ///< Offset of the next character to scan.
  bool too_long_ = false;
  char first_ = 0;  ///< The first non-blank character.
  char last_ = 0;
  char quote_ = 0;            ///< The open quote character, or 0.
  bool quotes_word_ = false;  ///< The open quote starts a word or value, unlike the one in `it's`.
};

}  // namespace ptwop::ctl
