#include "ctl/sql/characters.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/locale/utf.hpp>

#include "base/bytes.h"
#include "ctl/text.h"

namespace ptwop::ctl {
namespace {

using Utf8 = boost::locale::utf::utf_traits<char>;

struct Lookalike {
  uint32_t character;
  std::string_view name, replacement;
};

/// `word` must be valid UTF-8. Quotes and dashes count only at its start: owner’s is a plain name.
std::optional<Lookalike> find_lookalike(std::string_view word) {
  for (auto at = word.begin(); at != word.end();) {
    const bool first = at == word.begin();
    const uint32_t c = Utf8::decode(at, word.end());
    if (c == 0xa0 || c == 0x202f) return Lookalike{c, "a no-break space", "a plain space"};
    if ((c >= 0x2000 && c <= 0x200b) || c == 0x2028 || c == 0x2029 || c == 0x3000)
      return Lookalike{c, "a typographic space", "a plain space"};
    if (first && ((c >= 0x2018 && c <= 0x201f) || c == 0xab || c == 0xbb || c == 0xb4))
      return Lookalike{c, "a typographic quote", "' or \""};
    if (first && (c == 0x2013 || c == 0x2014 || c == 0x2212))
      return Lookalike{c, "a typographic dash", "- or --"};
  }
  return std::nullopt;
}

size_t first_invalid_byte(std::string_view text) {
  for (auto at = text.begin(); at != text.end();) {
    const auto offset = static_cast<size_t>(at - text.begin());
    if (!boost::locale::utf::is_valid_codepoint(Utf8::decode(at, text.end()))) return offset;
  }
  return text.size();
}

}  // namespace

std::optional<BadCharacter> find_bad_character(const SqlPiece& piece) {
  const std::string_view text = piece.text;
  const auto found = [&](size_t at, std::string message) {
    return BadCharacter{piece.line + count_line_ends(text.substr(0, at)), std::move(message)};
  };
  if (text.starts_with(std::string_view("SQLite format 3\0", 16)))
    return found(0, "This is a SQLite database, not SQL text. Load it with `ptwopctl sql import`.");
  if (const size_t at = text.find('\0'); at != text.npos)
    return found(at,
                 "The line contains a NUL byte, so the statement was not run. In a string, write "
                 "'||char(0)||'. If the file is compressed or not in UTF-8, convert it first.");
  if (piece.command) return std::nullopt;  // a file name may contain any other byte
  if (!valid_utf8(text))
    return found(first_invalid_byte(text),
                 "The line is not valid UTF-8, so the statement was not run. Convert the file, for "
                 "example with `iconv -f WINDOWS-1252 -t UTF-8`.");
  if (std::ranges::all_of(text, [](char c) { return (c & 0x80) == 0; })) return std::nullopt;
  for (size_t at = 0; at < text.size();) {
    const sql::Token token = sql::first_token(text.substr(at));
    const std::string_view word = token.source;
    if (const auto bad = token.is_bare() ? find_lookalike(word) : std::nullopt)
      return found(at,
                   fmt::format("\"{}\" contains {} (U+{:04X}), which SQLite reads as a letter, "
                               "so the statement was not run. Replace it with {}. If it is "
                               "part of a name, put the name in double quotes.",
                               clean(cut(word, 40)), bad->name, bad->character, bad->replacement));
    at += token.source.size();
  }
  return std::nullopt;
}

std::string for_script(std::string_view statement) {
  std::string out;
  for (size_t at = 0; at < statement.size();) {
    const sql::Token token = sql::first_token(statement.substr(at));
    std::string text(token.source);
    if (token.type == sql::Token::Type::word && find_lookalike(text))
      text = sql_quoted_name(text);
    else if (text.starts_with("--"))
      std::replace(text.begin(), text.end() - 1, '\r', ' ');  // a last CR belongs to the line end
    out += text;
    at += token.source.size();
  }
  return out;
}

}  // namespace ptwop::ctl
