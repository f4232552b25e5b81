#include "ctl/csv/cells.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "base/bytes.h"
#include "ctl/csv/file.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Whether the number has a mark that may be meant differently from a decimal point. 1.234 is an
/// ordinary number, except with semicolons: spreadsheets use those where the decimal mark is a
/// comma.
bool needs_decimal_mark(std::string_view number, NumberStyle style) {
  if (number.find(',') != std::string_view::npos) return true;
  return style.separator == ';' && number.find('.') != std::string_view::npos &&
         plain_number(number, ',');
}

/// Whether `text` has just the digits that are needed to identify `real`, in either notation.
bool is_shortest_real(std::string_view text, double real) {
  if (text.ends_with(".0")) text.remove_suffix(2);
  const bool exponent = text.find('e') != std::string_view::npos;
  std::array<char, 64> digits{};
  const auto [end, error] =
      std::to_chars(digits.data(), digits.data() + digits.size(), real,
                    exponent ? std::chars_format::scientific : std::chars_format::fixed);
  return error == std::errc() && text == std::string_view(digits.data(), end);
}

bool is_lossless(const json::Value& value, const std::string& cell, NumberStyle style) {
  if (value.is(json::Kind::null)) return cell == "null";
  if (value.is(json::Kind::boolean)) return cell.size() == (value.boolean ? 4U : 5U);  // no spaces
  if (value.is(json::Kind::integer)) return value.text == cell && cell != "-0";
  if (value.is(json::Kind::real))
    return is_shortest_real(cell, value.real) &&
           (style.decimal ? style.decimal == '.' : !needs_decimal_mark(cell, style));
  return value.is(json::Kind::array) || value.is(json::Kind::object);
}

/// Removes the signs, brackets and spaces that may stand between a number and its symbol.
std::string without_signs(std::string_view text) {
  std::string out(text);
  if (std::ranges::all_of(text, [](char c) { return c >= 'A' && c <= 'z'; })) return out;
  for (const std::string_view sign : {" ", "\u00a0", "\u202f", "+", "-", "\u2212", "(", ")", "."})
    for (size_t at = out.find(sign); at != out.npos; at = out.find(sign, at))
      out.erase(at, sign.size());
  return out;
}

/// Whether the text has only digits, apart from a leading minus and one point.
bool is_simple_decimal(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  size_t points = 0;
  for (const char c : text)
    if (c == '.' ? ++points > 1 : c < '0' || c > '9') return false;
  return text.size() > points;
}

/// A percent sign, or a currency sign with at most two letters, such as US$.
bool is_symbol(std::string_view text) {
  constexpr std::array<std::string_view, 7> kSigns = {"%", "$", "£", "¥", "¢", "°", "円"};
  // U+20A0 to U+20BF are currency signs, such as the euro's.
  const bool is_currency = text.size() == 3 && text >= "\u20a0" && text <= "\u20bf";
  return is_currency || std::ranges::any_of(kSigns, [&](std::string_view sign) {
           return text.find(sign) != text.npos && text.size() <= sign.size() + 2;
         });
}

}  // namespace

std::optional<std::string> plain_number(std::string_view text, char decimal) {
  std::string out;
  const auto skip = [&](std::string_view prefix) {
    const bool found = text.starts_with(prefix);
    if (found) text.remove_prefix(prefix.size());
    return found;
  };
  const auto copy_sign = [&] {
    if (skip("-") || skip("\u2212"))
      out += '-';
    else
      skip("+");
  };
  const auto copy_digits = [&] {
    const size_t count = std::min(text.find_first_not_of("0123456789"), text.size());
    out += text.substr(0, count);
    text.remove_prefix(count);
    return count;
  };

  copy_sign();
  const bool leading_zero = text.starts_with('0');
  size_t digits = copy_digits();
  if (digits >= 1 && digits <= 3 && !leading_zero) {
    const std::array<std::string_view, 6> marks = {
        decimal == '.' ? "," : ".", " ", "\u00a0", "\u202f", "'", "\u2019"};
    const auto mark =
        std::ranges::find_if(marks, [&](std::string_view one) { return text.starts_with(one); });
    while (mark != marks.end() && skip(*mark))
      if (copy_digits() != 3) return std::nullopt;
  }
  if (skip({&decimal, 1})) {
    out += '.';
    digits += copy_digits();
  }
  if (digits == 0) return std::nullopt;
  if (skip("e") || skip("E")) {
    out += 'e';
    copy_sign();
    if (copy_digits() == 0) return std::nullopt;
  }
  if (!text.empty()) return std::nullopt;
  return out;
}

Result<json::Value> parse_cell(const std::string& cell) {
  const std::string_view text = cell;
  if (text == "True" || text == "TRUE") return boolean_value(true);
  if (text == "False" || text == "FALSE") return boolean_value(false);
  return json::parse(cell, kDepthMax);
}

std::optional<json::Value> lossless_value(const std::string& cell, NumberStyle style) {
  auto value = parse_cell(cell);
  if (!value) return std::nullopt;
  return is_lossless(*value, cell, style) ? std::optional(std::move(*value)) : std::nullopt;
}

Result<json::Value> declared_number(std::string_view cell, NumberStyle style) {
  cell = trimmed_cell(cell);
  if (!style.decimal && needs_decimal_mark(cell, style) && resembles_number(cell))
    return wrong("depends on the decimal mark. Add --decimal point or --decimal comma.");
  const auto plain = plain_number(cell, style.decimal.value_or('.'));
  if (!plain) return wrong("is not a number.");
  const char* const end = plain->data() + plain->size();
  if (plain->find_first_of(".e") == std::string::npos) {
    int64_t integer = 0;
    if (std::from_chars(plain->data(), end, integer).ec == std::errc())
      return integer_value(integer);
  } else if (json::Value real{.kind = json::Kind::real};
             std::from_chars(plain->data(), end, real.real).ec == std::errc()) {
    json::append_real(real.text, real.real);
    return real;
  }
  return wrong("is outside the range of 64-bit numbers.");
}

bool resembles_number(std::string_view cell) {
  cell = trimmed_cell(cell);
  if (cell.empty() || cell.back() < '0' || cell.back() > '9') return false;
  return is_simple_decimal(cell) || plain_number(cell, '.') || plain_number(cell, ',');
}

bool resembles_amount(std::string_view cell) {
  constexpr std::string_view kDigits = "0123456789";
  constexpr size_t kAmountBytesMax = 48, kUnitBytesMax = 3;
  if (cell.size() > kAmountBytesMax) return false;
  cell = trimmed_cell(cell);
  if (std::ranges::none_of(cell, [](char c) { return c >= '0' && c <= '9'; })) return false;
  if (resembles_number(cell)) return false;
  const size_t first = cell.find_first_of(kDigits), end = cell.find_last_of(kDigits) + 1;
  const std::string_view number = cell.substr(first, end - first), rest = cell.substr(end);
  if (!resembles_number(number)) return false;
  const std::string before = without_signs(cell.substr(0, first)), after = without_signs(rest);
  if (!before.empty() && !after.empty()) return false;
  if (before.empty() && after.empty()) return rest != ".";
  if (is_symbol(before + after)) return true;
  // Letters need a space, unlike those of a name such as A4 or 3rd.
  if (before.empty()) return after.size() <= kUnitBytesMax && trimmed_cell(rest) != rest;
  constexpr auto kCurrencies =
      std::to_array<std::string_view>({"AUD", "BRL", "CAD", "CHF", "CNY", "DKK", "EUR", "GBP",
                                       "INR", "JPY", "NOK", "PLN", "SEK", "USD", "Fr", "Rs", "kr"});
  return std::ranges::count(kCurrencies, before) > 0;
}

bool has_digit(std::string_view text) {
  if (text.find_first_of("0123456789") != text.npos) return true;
  for (char last = '\x90'; last <= '\x99'; ++last)
    if (text.find(std::string("\xef\xbc") + last) != text.npos) return true;
  return false;
}

}  // namespace ptwop::ctl
