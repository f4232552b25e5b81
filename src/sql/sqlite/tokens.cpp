#include "sql/sqlite/tokens.h"

namespace ptwop::sql {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";  ///< SQLite reads it as whitespace.

bool is_sql_digit(char c) { return c >= '0' && c <= '9'; }

}  // namespace

bool is_word_byte(char c) {
  return is_sql_digit(c) || (lower(c) >= 'a' && lower(c) <= 'z') || c == '_' || c == '$' ||
         (c & 0x80) != 0;
}

Token first_token(std::string_view rest) {
  using Type = Token::Type;
  const char first = rest[0];
  // As in SQLite, a vertical tab continues whitespace, but does not begin it.
  if (first == ' ' || (first >= '\t' && first <= '\r' && first != '\v'))
    return {Type::blank, rest.substr(0, rest.find_first_not_of(" \t\n\v\f\r"))};
  if (rest.starts_with(kByteOrderMark)) return {Type::blank, rest.substr(0, kByteOrderMark.size())};
  if (rest.starts_with("--")) return {Type::blank, rest.substr(0, rest.find('\n'))};
  if (rest.starts_with("/*")) {
    const size_t end = rest.find("*/", 2);
    return end == std::string_view::npos ? Token{Type::open, rest}
                                         : Token{Type::blank, rest.substr(0, end + 2)};
  }
  if (first == '"' || first == '\'' || first == '`' || first == '[') {
    const char last = first == '[' ? ']' : first;
    size_t end = rest.find(last, 1);
    while (first != '[' && end < rest.size() - 1 && rest[end + 1] == last)
      end = rest.find(last, end + 2);
    if (end == std::string_view::npos) return {Type::open, rest};
    return {first == '\'' ? Type::string : Type::name, rest.substr(0, end + 1)};
  }
  if (first == '0' && rest.size() > 2 && lower(rest[1]) == 'x') {  // A keyword may follow directly.
    const size_t end = rest.find_first_not_of("0123456789abcdefABCDEF_", 2);
    if (end > 2) return {Type::number, rest.substr(0, end)};
  }
  const bool parameter = first == '?' || first == ':' || first == '@' || first == '$';
  if (parameter || is_word_byte(first)) {
    const bool number = is_sql_digit(first);
    size_t size = 1;
    while (size < rest.size() && (is_word_byte(rest[size]) || (number && rest[size] == '.')))
      ++size;
    const Type type = number ? Type::number : Type::word;
    return {parameter ? Type::parameter : type, rest.substr(0, size)};
  }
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
