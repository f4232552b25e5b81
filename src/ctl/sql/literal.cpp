#include "ctl/sql/literal.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/bytes.h"
#include "ctl/render.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Text with more control characters than this is written in hex. Each `||char(N)||` deepens the
/// expression, and SQLite limits the depth.
constexpr ptrdiff_t kControlCharactersMax = 100;

/// SQLite rounds some decimal numbers wrongly. Powers of two scale an integer without rounding.
std::string exact_real(double real) {
  constexpr int kDigits = std::numeric_limits<double>::digits, kStepMax = 62;
  int exponent = 0;
  const double fraction = std::frexp(real, &exponent);
  std::string out =
      fmt::format("CAST({} AS REAL)", static_cast<int64_t>(std::ldexp(fraction, kDigits)));
  exponent -= kDigits;
  for (int left = std::abs(exponent); left > 0; left -= kStepMax)
    out += fmt::format("{}{}", exponent > 0 ? '*' : '/', int64_t{1} << std::min(left, kStepMax));
  return out;
}

bool is_hidden_control(char c) {
  return static_cast<unsigned char>(c) < ' ' && c != '\n' && c != '\t';
}

}  // namespace

std::string sql_select_marked(std::string_view column) {
  return fmt::format(
      "CASE typeof({0}) WHEN 'blob' THEN CAST('b'||{0} AS BLOB) WHEN 'text' THEN 't'||{0} ELSE {0} "
      "END",
      column);
}

std::string sql_select_for_literal(std::string_view column) {
  // A real arrives as SQLite's own literal if that reads back the same, and else as a number.
  return fmt::format(
      "iif(typeof({0}) = 'real' AND abs({0}) < 9e999 AND CAST(quote({0}) AS REAL) = {0}, "
      "'r'||quote({0}), {1})",
      column, sql_select_marked(column));
}

std::string sql_literal(const json::Value& selected) {
  if (selected.is(json::Kind::null)) return "NULL";
  if (selected.is(json::Kind::real)) return exact_real(selected.real);
  if (!selected.is(json::Kind::string) && !selected.is(json::Kind::object))
    return to_json(selected);
  const std::string marked = selected.is(json::Kind::string) ? selected.text : raw_text(selected);
  const std::string_view value = std::string_view(marked).substr(marked.empty() ? 0 : 1);
  if (marked.starts_with('b')) return "x'" + hex(value) + "'";
  return marked.starts_with('r') ? std::string(value) : sql_text_literal(value);
}

/// Control characters are written by number: an editor would change CR, and NUL ends a statement.
std::string sql_text_literal(std::string_view text) {
  if (!valid_utf8(text) || std::ranges::count_if(text, is_hidden_control) > kControlCharactersMax)
    return "CAST(x'" + hex(text) + "' AS TEXT)";
  std::string out = "'";
  for (const char c : text) {
    if (is_hidden_control(c))
      out += fmt::format("'||char({})||'", static_cast<int>(c));
    else
      out.append(c == '\'' ? 2 : 1, c);
  }
  return out + "'";
}

}  // namespace ptwop::ctl
