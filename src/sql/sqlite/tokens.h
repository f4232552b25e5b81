// Splits SQL text into tokens. Accepts any text; SQLite reports the syntax errors.
#pragma once
#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace ptwop::sql {

struct Token {
  /// A `word` is a keyword or a bare name, and a `name` is quoted. A `blank` is whitespace or a
  /// comment, and `open` is a quote or comment without its end.
  enum class Type : uint8_t { symbol, word, name, string, number, parameter, blank, open };
  Type type = Type::symbol;
  std::string_view source;

  /// False for the token that take_token() returns at the end.
  explicit operator bool() const { return !source.empty(); }
  /// Whether it is one of these lower-case keywords or operators.
  bool is(std::initializer_list<std::string_view> words) const {
    return std::ranges::any_of(words, [this](std::string_view word) {
      return std::ranges::equal(source, word, {}, [](char c) { return lower(c); });
    });
  }
  bool is_quoted() const { return type == Type::name || type == Type::string; }
  bool is_bare() const {
    return type == Type::word || type == Type::number || type == Type::parameter;
  }
  /// The content of a name or a string.
  std::string unquoted() const;
};

bool is_word_byte(char c);

/// Returns the token that `rest`, which must not be empty, starts with.
Token first_token(std::string_view rest);

/// Removes the next token from `rest`, with the whitespace and comments before it. Returns a token
/// with an empty `source` at the end.
Token take_token(std::string_view& rest);
/// Like take_token(), but also skips empty statements.
Token take_verb(std::string_view& rest);

/// Returns the name that a bare or quoted token stands for.
inline std::string name_of(const Token& token) {
  return token.is_quoted() ? token.unquoted() : std::string(token.source);
}

/// Whether one of the tokens of `text` is one of these lower-case keywords.
inline bool has_token(std::string_view text, std::initializer_list<std::string_view> words) {
  while (const Token token = take_token(text))
    if (token.is(words)) return true;
  return false;
}

}  // namespace ptwop::sql
