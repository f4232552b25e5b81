// Extracts substrings from JSON text without building a tree. The input must be valid JSON.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "base/limits.h"
#include "base/result.h"

namespace ptwop::json {

/// Returns the error that parse() would return for any `text`, without building a tree. It is
/// defined beside parse().
Result<void> validate(std::string_view text, size_t depth_max = limits::kRequestDepthMax,
                      size_t first_line = 1);

/// A cursor over JSON text. It allocates nothing for what it skips.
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

/// Returns the JSON text of each element of `array`.
std::vector<std::string_view> element_texts(std::string_view array);
/// Returns the JSON text of the member `name`, or an empty view if there is none. The name may be
/// escaped in `object`.
std::string_view member_text(std::string_view object, std::string_view name);

/// Decodes a JSON string literal.
std::string characters(std::string_view string);

/// Appends what json::append would write for the parsed `text`.
void append_compact(std::string& out, std::string_view text);

}  // namespace ptwop::json
