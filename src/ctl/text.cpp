#include "ctl/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <clocale>
#include <cwchar>

namespace ptwop::ctl {
namespace {

struct Range {
  char32_t first, last;
};
template <size_t n>
bool within(const std::array<Range, n>& ranges, char32_t c) {
  return std::ranges::any_of(ranges, [c](Range r) { return r.first <= c && c <= r.last; });
}

constexpr std::array kActive = {
    Range{0, 0x1f},        Range{0x7f, 0x9f},     Range{0x61c, 0x61c},
    Range{0x200e, 0x200f}, Range{0x2028, 0x202e}, Range{0x2066, 0x2069},
    Range{0xfeff, 0xfeff}, Range{0xfff9, 0xfffb}, Range{0xe0000, 0xe007f}};

struct Character {
  std::string_view bytes;
  char32_t code = 0;
  bool valid = false;
};

/// Takes the first character off `text`, which is not empty; a byte that is no UTF-8 is one on its
/// own.
Character take(std::string_view& text) {
  namespace utf = boost::locale::utf;
  auto end = text.begin();
  const utf::code_point code = utf::utf_traits<char>::decode(end, text.end());
  const bool valid = utf::is_valid_codepoint(code);
  const Character c{{text.begin(), valid ? end : text.begin() + 1}, code, valid};
  text.remove_prefix(c.bytes.size());
  return c;
}

void append_json_escape(std::string& out, char32_t code) {
  if (code > 0xffff) {
    code -= 0x10000;
    out += fmt::format("\\u{:04x}\\u{:04x}", 0xd800 + (code >> 10), 0xdc00 + (code & 0x3ff));
  } else {
    out += fmt::format("\\u{:04x}", static_cast<uint32_t>(code));
  }
}

std::string cleaned(std::string_view text, bool lines) {
  std::string out;
  while (!text.empty()) {
    const Character c = take(text);
    if (!c.valid)
      out += fmt::format("\\x{:02x}", static_cast<unsigned char>(c.bytes.front()));
    else if (!within(kActive, c.code) || (lines && (c.code == '\n' || c.code == '\t')))
      out += c.bytes;
    else if (c.code == '\n')
      out += "\\n";
    else if (c.code == '\t')
      out += "\\t";
    else if (c.code == '\r')
      out += "\\r";
    else
      append_json_escape(out, c.code);
  }
  return out;
}

/// wcwidth(3) needs a UTF-8 locale, which the user's may not be. A character that it does not know
/// takes one column.
size_t columns_of(const Character& c) {
  if (!c.valid || c.code < 0x80) return 1;
  static const auto kUtf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const auto before = ::uselocale(kUtf8);  // changes nothing if the locale is missing
  const int columns = ::wcwidth(static_cast<wchar_t>(c.code));
  ::uselocale(before);
  return columns < 0 ? 1 : static_cast<size_t>(columns);
}

}  // namespace

std::string clean(std::string_view text) { return cleaned(text, false); }
std::string clean_lines(std::string_view text) { return cleaned(text, true); }

std::string clean_json(std::string_view json) {
  // Outside of strings there is nothing to escape, since our JSON has no optional white space.
  std::string out;
  out.reserve(json.size());
  while (!json.empty()) {
    const size_t plain = static_cast<size_t>(
        std::ranges::find_if(json,
                             [](char byte) { return static_cast<unsigned char>(byte) >= 0x7f; }) -
        json.begin());
    out += json.substr(0, plain);
    json.remove_prefix(plain);
    if (json.empty()) break;
    const Character c = take(json);
    if (c.valid && within(kActive, c.code))
      append_json_escape(out, c.code);
    else
      out += c.bytes;
  }
  return out;
}

std::string upper(std::string_view text) {
  std::string out(text);
  for (char& c : out)
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  return out;
}

size_t width(std::string_view text) {
  size_t columns = 0;
  while (!text.empty()) columns += columns_of(take(text));
  return columns;
}

std::string padded(std::string_view text, size_t columns) {
  return std::string(text).append(columns - std::min(columns, width(text)), ' ');
}

std::vector<size_t> column_widths(std::span<const std::vector<std::string>> rows) {
  std::vector<size_t> widths;
  for (const auto& cells : rows) {
    widths.resize(std::max(widths.size(), cells.size()));
    for (size_t i = 0; i < cells.size(); ++i) widths[i] = std::max(widths[i], width(cells[i]));
  }
  return widths;
}

std::string cut(std::string_view text, size_t columns) {
  if (width(text) <= columns) return std::string(text);
  std::string out;
  size_t used = 1;  // the dots
  while (!text.empty()) {
    const Character c = take(text);
    used += columns_of(c);
    if (used > columns) break;
    out += c.bytes;
  }
  return out + "…";
}

}  // namespace ptwop::ctl
