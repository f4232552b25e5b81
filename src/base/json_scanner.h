// A cursor over JSON text that is known to be valid. It allocates nothing for what it skips.
#pragma once
#include <string_view>

#include "base/json.h"

namespace ptwop::json {

class Scanner {
 public:
  explicit Scanner(std::string_view text) : text_(text) {}

  /// Skips white space and returns the next character, or '\0' at the end.
  char peek() {
    while (at_ < text_.size() && blank(text_[at_])) ++at_;
    return at_ < text_.size() ? text_[at_] : '\0';
  }
  /// Consumes `c` if it is next.
  bool take(char c) {
    if (peek() != c) return false;
    ++at_;
    return true;
  }
  /// Inside an array or object: consumes a comma if there is one, and returns true if an element
  /// follows. Otherwise consumes the closing bracket.
  bool more() {
    take(',');
    return !take(']') && !take('}') && at_ < text_.size();
  }
  /// Consumes the next value and returns its source text.
  std::string_view value();
  /// Consumes the next value, which is not an array or object, and decodes it.
  Value scalar();
  /// Consumes a member's name and the colon after it, and returns the decoded name.
  std::string name();

 private:
  static bool blank(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }
  void skip_string();
  void skip_brackets();

  std::string_view text_;
  size_t at_ = 0;
};

}  // namespace ptwop::json
