#include "ctl/csv/writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "ctl/decode.h"
#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::string_view kDecimalDigits = "0123456789";
constexpr size_t kSpreadsheetDigitsMax = 15;  // Excel replaces further digits with zeros.

bool all_digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of(kDecimalDigits) == text.npos;
}

/// A decimal number that survives a spreadsheet digit for digit: -5 and 21.5, but not 007 or 1.10.
/// Such text is written as a number, because query.run returns stored numbers as JSON text.
bool is_plain_number(std::string_view text) {
  if (text == "-0") return false;
  if (text.starts_with('-')) text.remove_prefix(1);
  const size_t point = text.find('.');
  const std::string_view whole = text.substr(0, point);
  if (!all_digits(whole) || (whole.size() > 1 && whole.front() == '0')) return false;
  if (point == text.npos) return whole.size() <= kSpreadsheetDigitsMax;
  return all_digits(text.substr(point + 1)) && !text.ends_with('0') &&
         text.size() - 1 <= kSpreadsheetDigitsMax;
}

/// Importers may trim leading white space, and East Asian versions accept full-width signs.
bool looks_like_formula(std::string_view text) {
  constexpr std::array<std::string_view, 8> kSigns = {"=", "+", "-", "@", "＝", "＋", "－", "＠"};
  if (is_plain_number(text)) return false;
  if (text.starts_with('\t') || text.starts_with('\r')) return true;
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
  return std::ranges::any_of(kSigns, [&](std::string_view sign) { return text.starts_with(sign); });
}

/// `word` is in lower case.
bool occurs_in_numbers_or_dates(std::string_view word) {
  constexpr std::array<std::string_view, 12> kMonths = {
      "january", "february", "march",     "april",   "may",      "june",
      "july",    "august",   "september", "october", "november", "december"};
  constexpr std::array<std::string_view, 9> kOthers = {"e", "t", "z", "am", "pm",
                                                       "$", "€", "£", "¥"};
  return std::ranges::find(kOthers, word) != kOthers.end() ||
         (word.size() >= 3 && std::ranges::any_of(kMonths, [&](std::string_view month) {
            return month.starts_with(word);
          }));
}

/// Text that a spreadsheet may read as a number, date, time, boolean or error value: 007, 1e5, 1/2,
/// SEPT2, 12:30, true, #N/A. The rules depend on program and locale, so this errs towards true.
bool looks_like_typed_value(std::string_view text) {
  constexpr std::string_view kBetweenWords = "0123456789 \t\r\n.,:/+-%()'";
  const std::string small = lower(std::string(text));
  if (small == "true" || small == "false" || small == "#n/a") return true;
  if (small.starts_with('#') && (small.ends_with('!') || small.ends_with('?'))) return true;
  if (small.find_first_of(kDecimalDigits) == small.npos) return false;
  for (size_t at = small.find_first_not_of(kBetweenWords); at != small.npos;) {
    const size_t end = small.find_first_of(kBetweenWords, at);
    if (!occurs_in_numbers_or_dates(std::string_view(small).substr(at, end - at))) return false;
    at = small.find_first_not_of(kBetweenWords, end);
  }
  return true;
}

/// `text` is the cell's exact form.
bool needs_apostrophe(const json::Value& cell, std::string_view text) {
  if (cell.is(json::Kind::integer)) return !is_plain_number(text);
  if (cell.is(json::Kind::real)) return std::isinf(cell.real);
  return cell.is(json::Kind::string) ? is_marked_as_text(text) : cell.is(json::Kind::out_of_range);
}

void append_quoted_cell(std::string& out, std::string_view text) {
  out += '"';
  for (const char c : text) out.append(c == '"' ? 2 : 1, c);
  out += '"';
}

}  // namespace

bool is_marked_as_text(std::string_view text) {
  return !is_plain_number(text) &&
         (text.starts_with('\'') || looks_like_formula(text) || looks_like_typed_value(text));
}

std::string CsvWriter::format(const json::Value& result, CsvStyle style, bool headings) {
  std::string out;
  if (headings) append_row(out, member(result, "columns"), style);
  for (const json::Value& row : member(result, "rows").items) append_row(out, row, style);
  return for_output(std::move(out), style);
}

std::string CsvWriter::format_row(const json::Value& row, CsvStyle style,
                                  const std::vector<bool>& quoted) {
  std::string out;
  append_row(out, row, style, quoted);
  return for_output(std::move(out), style);
}

std::string CsvWriter::for_output(std::string rows, CsvStyle style) {
  if (terminal_) return clean_lines(rows);
  if (!std::exchange(started_, true) && style == CsvStyle::spreadsheet)
    rows.insert(0, kByteOrderMark);
  return rows;
}

void CsvWriter::append_row(std::string& out, const json::Value& row, CsvStyle style,
                           const std::vector<bool>& quoted) {
  // Spreadsheets may also split cells at semicolons and tabs.
  const std::string_view special = style == CsvStyle::exact ? ",\"\r\n" : ",\"\r\n;\t";
  for (size_t i = 0; i < row.items.size(); ++i) {
    const json::Value& cell = row.items[i];
    if (i > 0) out += ',';
    const bool is_text = cell.is(json::Kind::string);
    std::string text = is_text ? cell.text : cell.is(json::Kind::null) ? "" : to_json(cell);
    if (style == CsvStyle::spreadsheet) {
      if (needs_apostrophe(cell, text)) text.insert(0, 1, '\'');
    } else if (!warned_ && is_text && looks_like_formula(text)) {
      warned_ = true;
      warn(fmt::format(
          "a spreadsheet may run the cell \"{}\", and others like it, as a formula. The CSV is "
          "written unchanged. Use --spreadsheet for a file that will be opened in one.",
          clean(cut(text, 40))));
    }
    // Readers skip an empty line, so a row's only cell is quoted if it is empty.
    if (text.find_first_of(special) != text.npos || (text.empty() && row.items.size() == 1) ||
        (!quoted.empty() && quoted[i]))
      append_quoted_cell(out, text);
    else
      out += text;
  }
  out += terminal_ ? "\n" : "\r\n";
}

}  // namespace ptwop::ctl
