#include "ctl/batch_lines.h"

#include <utility>

#include "base/limits.h"

namespace ptwop::ctl {
namespace {

bool blank(char c) { return c == ' ' || c == '\t' || c == '\r'; }

}  // namespace

Result<void> BatchLines::finish() {
  finished_ = true;
  return decoder_.finish(text_);
}

/// Tracks quoting by the rules of split_words(). Comments and JSON requests never span lines.
void BatchLines::read(char c) {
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

bool BatchLines::ready() {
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

BatchText BatchLines::take() {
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

}  // namespace ptwop::ctl
