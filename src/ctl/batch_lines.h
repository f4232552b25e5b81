// Splits the input of `ptwopctl batch` into requests. Each request is one line, unless a quoted
// string spans several lines.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/limits.h"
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
  Result<void> finish() {
    finished_ = true;
    return decoder_.finish(text_);
  }

  /// Whether a complete request is available.
  bool ready() {
    for (; at_ < text_.size(); ++at_) {
      // The decoder has replaced CRLF, so a CR outside quotes is a line end of its own.
      if (text_[at_] != '\n' && (text_[at_] != '\r' || in_multiline_quote())) {
        read(text_[at_]);
      } else if (in_multiline_quote()) {
        ++lines_;
        last_ = 0;
      } else {
        return true;
      }
    }
    if (text_.size() > limits::kRequestBytesMax) {
      too_long_ = true;
      text_.clear();
      at_ = 0;
    }
    return finished_ && (too_long_ || !text_.empty());
  }

  /// Removes and returns the next request. Requires ready().
  BatchText take() {
    BatchText out{number_, BatchText::State::whole, text_.substr(0, at_)};
    if (too_long_ || out.text.size() > limits::kRequestBytesMax)
      out = {number_, BatchText::State::too_long, ""};
    else if (in_multiline_quote())
      out.state = BatchText::State::never_closed;
    text_.erase(0, at_ + 1);
    number_ += std::exchange(lines_, 1);
    at_ = 0;
    too_long_ = false;
    first_ = last_ = quote_ = 0;
    return out;
  }

  bool at_end() const { return finished_ && text_.empty() && !too_long_; }

 private:
  static bool blank(char c) { return c == ' ' || c == '\t' || c == '\r'; }

  /// Tracks quoting by the rules of split_words(). Comments and JSON requests never span lines.
  void read(char c) {
    const char before = std::exchange(last_, c);
    if (first_ == 0 && !blank(c)) first_ = c;
    if (first_ == '#' || first_ == '{') return;
    const bool escaped = before == '\\' && quote_ != '\'';
    if (escaped) {
      if (c == '\\') last_ = 0;  // an escaped backslash does not escape the next character
    } else if (c == quote_) {
      quote_ = 0;
    } else if (quote_ == 0 && (c == '\'' || c == '"')) {
      quote_ = c;
      quotes_word_ = before == 0 || blank(before) || before == '=';
    }
  }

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
