#include "ctl/bulk/text_cursor.h"

#include "ctl/csv/file.h"

namespace ptwop::ctl {

bool TextCursor::skip_blanks() {
  while (more() && (peek() == ' ' || peek() == '\t' || peek() == '\n')) take();
  return more();
}

bool TextCursor::skip(char c) {
  if (!skip_blanks() || peek() != c) return false;
  take();
  return true;
}

Result<void> TextCursor::status() const {
  if (!reader_) return reader_.error();
  if (!decoded_ && text_.empty()) return csv_error(path_, line_, decoded_.error().message);
  return {};
}

bool TextCursor::refill() {
  text_.clear();
  at_ = 0;
  while (text_.empty() && reader_ && decoded_ && !ended_) {
    const auto chunk = reader_->next();
    if (!chunk) {
      reader_ = chunk.error();
      break;
    }
    ended_ = chunk->empty();
    decoded_ = ended_ ? decoder_.finish(text_) : decoder_.add(*chunk, text_);
  }
  return !text_.empty();
}

}  // namespace ptwop::ctl
