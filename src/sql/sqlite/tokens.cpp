#include "sql/sqlite/tokens.h"

#include <algorithm>

namespace ptwop::sql {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";  ///< SQLite reads it as whitespace.

bool is_sql_digit(char c) { return c >= '0' && c <= '9'; }
bool is_any_of(char c, std::string_view set) { return set.find(c) != std::string_view::npos; }

Token block_comment(std::string_view rest) {
  const size_t end = rest.find("*/", 2);
  if (end == std::string_view::npos) return {Token::Type::open, rest};
  return {Token::Type::blank, rest.substr(0, end + 2)};
}

/// Inside quotes, a doubled quote stands for one. Brackets have no such escape.
Token quoted_token(std::string_view rest, Token::Type type) {
  const bool is_bracket = rest[0] == '[';
  const char closing = is_bracket ? ']' : rest[0];
  size_t end = rest.find(closing, 1);
  while (!is_bracket && end < rest.size() - 1 && rest[end + 1] == closing)
    end = rest.find(closing, end + 2);
  if (end == std::string_view::npos) return {Token::Type::open, rest};
  return {type, rest.substr(0, end + 1)};
}

/// Returns the first byte, and the bytes of a word after it.
std::string_view leading_word(std::string_view rest) {
  return {rest.begin(), std::find_if_not(rest.begin() + 1, rest.end(), is_word_byte)};
}

std::string_view leading_number(std::string_view rest) {
  if (rest.starts_with("0x") || rest.starts_with("0X")) {  // A keyword may follow directly.
    const size_t end = rest.find_first_not_of("0123456789abcdefABCDEF_", 2);
    if (end > 2) return rest.substr(0, end);
  }
  const auto is_part = [](char c) { return is_word_byte(c) || c == '.'; };
  return {rest.begin(), std::ranges::find_if_not(rest, is_part)};
}

}  // namespace

bool is_word_byte(char c) {
  return is_sql_digit(c) || (lower(c) >= 'a' && lower(c) <= 'z') || c == '_' || c == '$' ||
         (c & 0x80) != 0;
}

Token first_token(std::string_view rest) {
  using Type = Token::Type;
  const char first = rest[0];
  // As in SQLite, a vertical tab continues whitespace, but does not begin it.
  if (is_any_of(first, " \t\n\f\r"))
    return {Type::blank, rest.substr(0, rest.find_first_not_of(" \t\n\v\f\r"))};
  if (rest.starts_with(kByteOrderMark)) return {Type::blank, rest.substr(0, kByteOrderMark.size())};
  if (rest.starts_with("--")) return {Type::blank, rest.substr(0, rest.find('\n'))};
  if (rest.starts_with("/*")) return block_comment(rest);
  if (first == '\'') return quoted_token(rest, Type::string);
  if (is_any_of(first, "\"`[")) return quoted_token(rest, Type::name);
  if (is_any_of(first, "?:@$")) return {Type::parameter, leading_word(rest)};
  if (is_sql_digit(first)) return {Type::number, leading_number(rest)};
  if (is_word_byte(first)) return {Type::word, leading_word(rest)};
  for (const std::string_view symbol : {"->>", "->", "||", "==", "!=", "<>", "<=", ">="})
    if (rest.starts_with(symbol)) return {Type::symbol, rest.substr(0, symbol.size())};
  return {Type::symbol, rest.substr(0, 1)};
}

std::string Token::unquoted() const {
  std::string out;
  for (size_t i = 1; i + 1 < source.size(); ++i) {
    out += source[i];
    if (source[i] == source.back()) ++i;
  }
  return out;
}

Token take_token(std::string_view& rest) {
  while (!rest.empty()) {
    const Token token = first_token(rest);
    rest.remove_prefix(token.source.size());
    if (token.type != Token::Type::blank && !token.source.starts_with("/*")) return token;
  }
  return {};
}

Token take_verb(std::string_view& rest) {
  Token verb = take_token(rest);
  while (verb.is({";"})) verb = take_token(rest);
  return verb;
}

}  // namespace ptwop::sql
