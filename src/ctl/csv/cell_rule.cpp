#include "ctl/csv/cell_rule.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstdlib>

#include "base/json_lazy.h"
#include "ctl/csv/cells.h"
#include "ctl/csv/file.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using Affinity = ImportColumn::Affinity;
using Type = ImportColumn::Type;

/// A double keeps any decimal number with this many digits, and SQLite prints at least as many.
constexpr size_t kSafeDigits = 15;
/// With a plus sign, an integer of this many digits is probably a phone number.
constexpr size_t kPhoneDigitsMin = 7;

/// Completes a sentence about the cell. {0} and {1} are --type's arguments for number and for text.
std::string_view explanation(Doubt doubt) {
  switch (doubt) {
    case Doubt::rounded:
      return "is rounded, because a 64-bit number cannot hold all its digits. To keep them, store "
             "the column as text: with --type {1} in CSV, or as a string in JSON.";
    case Doubt::loses_zeros:
      return "becomes a number, without its leading zeros or plus sign. To keep them, load it into "
             "a TEXT column. In CSV, --type {0} confirms the number.";
    case Doubt::gains_zeros:
      return "is filled up with zeros, but a spreadsheet may have cut off its last digits. Save it "
             "with all its digits. In CSV, --type {0} confirms the number.";
    case Doubt::text_to_number:
      return "is stored as a number, because SQLite converts text in a column of this type. To "
             "keep the text, load it into a TEXT column. In CSV, --type {0} confirms the number.";
    case Doubt::boolean_to_text:
      return "becomes the text 1 or 0. To keep the word, write it as a string.";
    case Doubt::word_to_number:
      return "becomes the number 1 or 0. --type {1} keeps the word. If it is a boolean, write 1 or "
             "0, or use a BOOLEAN column.";
    case Doubt::real_to_text:
      return "becomes text in SQLite's own notation, as 1.10 becomes 1.1. To keep it as it is "
             "written, write it as a string.";
    case Doubt::left_out:
      return "is left out: the row has the field names of a dump, so only its value is stored. "
             "--whole-row keeps all fields, and --value value confirms the value alone.";
    case Doubt::quoted_to_value:
      return "is in quotes, but is not stored as text. --type {1} keeps the column as text, and "
             "--type {0} confirms numbers.";
    case Doubt::quoted_to_text:
      return "is stored as text, because it is in quotes and the column has no type. --type {0} "
             "converts it, and --type {1} confirms the text.";
    case Doubt::number_to_text:
      return "is stored as text, but the column has no type, so other loads can store numbers in "
             "it. --type {0} converts it. For text, use a TEXT column, or pass --type {1} in every "
             "load.";
    case Doubt::numbers_to_text:
      return "does not convert to a number without loss, so the whole column is stored as text. "
             "--type {0} converts it, --missing reads a cell such as n/a as empty, and --type {1} "
             "confirms the text.";
    case Doubt::amounts_to_text:
      return "is not a plain number, so the whole column is stored as text. To calculate with it, "
             "remove its symbols and units. --type {1} confirms the text.";
    case Doubt::grouped_to_text:
      return "is stored as text, and SQLite calculates only with the digits before its comma. "
             "--type {0} converts it, and --type {1} confirms the text.";
    case Doubt::keeps_apostrophe:
      return "keeps its apostrophe. If the file is from the web console or from --spreadsheet, "
             "load it with --spreadsheet.";
    case Doubt::keeps_formula:
      return "is stored as it is, although a spreadsheet shows only the text in its quotes. "
             "--as-is confirms it.";
    case Doubt::day_number:
      return "is stored as a number, but may be a spreadsheet's count of days. Save dates as "
             "YYYY-MM-DD. --type {0} confirms the number.";
    case Doubt::not_a_number:
      return "is not a number. It is stored as text, which sum() and avg() count as 0. In CSV, "
             "--missing reads such a cell as empty.";
    case Doubt::partly_a_number:
      return "is not a number. It is stored as text: SQLite calculates only with the digits at its "
             "start, and sorts it after all numbers. Remove its symbols and units.";
    case Doubt::not_an_integer:
      return "is not an integer. It is stored as a real number.";
    case Doubt::not_a_boolean:
      return "is not stored as 1 or 0, so it equals neither TRUE nor FALSE. Write 1 or 0.";
    case Doubt::not_a_date:
      return "is not a date of the form YYYY-MM-DD, with an optional HH:MM:SS, or there is no such "
             "day. It is not converted, so SQLite's date functions misread it.";
    case Doubt::not_a_time:
      return "is not a time of the form HH:MM or HH:MM:SS, on a 24-hour clock. It is not "
             "converted, so SQLite's date functions misread it.";
    case Doubt::empty:
      return "is empty. It is stored as empty text, which is neither NULL nor of the column's "
             "type. If the column allows NULL, --typed reads an empty CSV cell as that.";
    case Doubt::empty_key:
      return "is an empty primary key. The table keeps only one row with that key, so fill it in.";
    case Doubt::column_is_text:
      return "is stored as text, because --type cannot change the type of an existing column. Load "
             "the file into a new table.";
    case Doubt::column_is_numeric:
      return "is stored as a number, because --type and --text cannot change the type of an "
             "existing column. Load the file into a new table.";
    case Doubt::key_is_text:
      return "is stored as text in spite of --type, because keys are always text.";
  }
  return "";
}

/// Whether the cell is stored as the text that the file has. A document may hold any text, but a
/// table's column would compare and add it wrongly.
bool keeps_text(Doubt doubt) {
  return doubt == Doubt::numbers_to_text || doubt == Doubt::amounts_to_text ||
         doubt == Doubt::keeps_apostrophe || doubt == Doubt::keeps_formula ||
         doubt == Doubt::key_is_text;
}

/// Whether the column's type is one for which --type can ask for plain numbers instead.
bool allows_number(Doubt doubt) {
  return doubt == Doubt::not_a_boolean || doubt == Doubt::not_a_date || doubt == Doubt::not_a_time;
}

bool is_digit(char c) { return c >= '0' && c <= '9'; }

bool is_number(const json::Value& value) {
  return value.is(json::Kind::integer) || value.is(json::Kind::real) ||
         value.is(json::Kind::out_of_range);
}

/// The digits of a decimal number, without its exponent and the zeros at both ends.
std::string significant_digits(std::string_view text) {
  std::string digits;
  for (const char c : text.substr(0, text.find_first_of("eE")))
    if (is_digit(c) && (c != '0' || !digits.empty())) digits += c;
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits;
}

std::string_view without_spaces(std::string_view text) {
  constexpr std::string_view kSpaces = " \t\n\v\f\r";
  text.remove_prefix(std::min(text.find_first_not_of(kSpaces), text.size()));
  return text.substr(0, text.find_last_not_of(kSpaces) + 1);
}

json::Value real_value(double real) {
  if (std::isinf(real))
    return {.kind = json::Kind::out_of_range, .text = real > 0 ? "9e999" : "-9e999"};
  json::Value value{.kind = json::Kind::real, .real = real};
  json::append_real(value.text, real);
  return value;
}

/// A REAL column stores every number as a real. Other numeric columns prefer integers.
json::Value with_affinity(json::Value number, Affinity affinity) {
  if (affinity == Affinity::real && number.is(json::Kind::integer))
    return real_value(static_cast<double>(number.integer));
  if (affinity != Affinity::real && number.is(json::Kind::real) &&
      std::trunc(number.real) == number.real && std::abs(number.real) < 0x1p63)
    return integer_value(static_cast<int64_t>(number.real));
  return number;
}

/// Whether the number `stored` differs from the decimal number `text`.
bool differs(std::string_view text, const json::Value& stored) {
  if (stored.is(json::Kind::out_of_range)) return text != stored.text;
  if (stored.is(json::Kind::integer))
    return text != stored.text && is_rounded(text, static_cast<double>(stored.integer)) &&
           significant_digits(text) != significant_digits(stored.text);
  // Every digit of an integer counts, even a zero at its end.
  if (text.size() > kSafeDigits && text.find_first_of(".eE") == text.npos)
    return significant_digits(text) != significant_digits(fmt::format("{:.0f}", stored.real));
  return is_rounded(text, stored.real);
}

/// Whether the exponent of the decimal number `text` stands for digits that the text does not have.
/// That is how a spreadsheet shortens a barcode. A program's shortest form of a real is exact.
bool gains_zeros(std::string_view text) {
  const size_t mark = text.find_first_of("eE");
  if (mark == text.npos) return false;
  const size_t decimals = mark - std::min(text.find('.'), mark - 1) - 1;
  const auto exponent = sqlite_number(text.substr(mark + 1));
  return exponent && std::cmp_greater(exponent->integer, decimals) &&
         !lossless_value(std::string(text), {});
}

/// Removes two digits from the start of `text`, if they are in the range and follow `before`.
bool take_field(std::string_view& text, std::string_view before, int low, int high) {
  const size_t at = before.size();
  if (!text.starts_with(before) || text.size() < at + 2 || !is_digit(text[at]) ||
      !is_digit(text[at + 1]))
    return false;
  const int field = 10 * (text[at] - '0') + (text[at + 1] - '0');
  if (field < low || field > high) return false;
  text.remove_prefix(at + 2);
  return true;
}

/// Whether SQLite's date functions read the text as a time of day, with or without a time zone.
bool is_iso_time(std::string_view text) {
  const bool ends_day = take_field(text, "", 24, 24);
  if (!ends_day && !take_field(text, "", 0, 23)) return false;
  if (!take_field(text, ":", 0, ends_day ? 0 : 59)) return false;
  if (take_field(text, ":", 0, 59) && text.size() > 1 && text[0] == '.' && is_digit(text[1]))
    text.remove_prefix(std::min(text.find_first_not_of("0123456789", 1), text.size()));
  text = without_spaces(text);
  if (take_field(text, "+", 0, 14) || take_field(text, "-", 0, 14))
    return take_field(text, ":", 0, 59) && text.empty();
  return text.empty() || text == "Z" || text == "z";
}

/// Removes YYYY-MM-DD from the start of `text`. The month may be too short for the day.
bool take_date(std::string_view& text) {
  return take_field(text, "", 0, 99) && take_field(text, "", 0, 99) &&
         take_field(text, "-", 1, 12) && take_field(text, "-", 1, 31);
}

/// Whether the text is a day of the calendar as SQLite reads it, with or without a time.
bool is_iso_date(std::string_view text) {
  std::string_view rest = text;
  if (!take_date(rest)) return false;
  const auto field = [&](size_t at, size_t size) {
    int number = 0;
    std::from_chars(text.data() + at, text.data() + at + size, number);
    return number;
  };
  if (!(std::chrono::year(field(0, 4)) / field(5, 2) / field(8, 2)).ok()) return false;
  rest.remove_prefix(std::min(rest.find_first_not_of(" T"), rest.size()));
  return rest.empty() || is_iso_time(rest);
}

/// A date may come before the time.
bool is_time_of_day(const json::Value& stored) {
  return stored.is(json::Kind::string) && stored.text.find(':') != stored.text.npos &&
         (is_iso_time(stored.text) || is_iso_date(stored.text));
}

/// A number is a Julian day or a Unix time. One of up to five digits is neither in practice: it is
/// how a spreadsheet counts days. One such as 20240131 is a date without its hyphens.
bool is_date(const json::Value& stored) {
  if (stored.is(json::Kind::string)) return is_iso_date(stored.text);
  if (!is_number(stored)) return false;
  const std::string whole = stored.text.substr(0, stored.text.find('.'));
  if (whole.size() != 8) return whole.size() > 5;
  const std::string with_hyphens =
      fmt::format("{}-{}-{}", whole.substr(0, 4), whole.substr(4, 2), whole.substr(6));
  std::string_view text = with_hyphens;
  return !take_date(text);
}

/// Compares a stored value with the column's declared type.
std::optional<Doubt> misfit(const json::Value& stored, const ImportColumn& column) {
  const Type type = column.asked == Type::number ? Type::number : column.type;
  if (type == Type::other || type == Type::text || stored.is(json::Kind::null)) return {};
  if (stored.is(json::Kind::string) && trimmed_cell(stored.text).empty()) return Doubt::empty;
  if (type == Type::date) return is_date(stored) ? std::nullopt : std::optional(Doubt::not_a_date);
  if (type == Type::time)
    return is_time_of_day(stored) ? std::nullopt : std::optional(Doubt::not_a_time);
  if (type == Type::boolean) {
    const bool fits = stored.is(json::Kind::integer) && stored.integer >= 0 && stored.integer <= 1;
    return fits ? std::nullopt : std::optional(Doubt::not_a_boolean);
  }
  if (!is_number(stored))
    return has_digit(stored.text) ? Doubt::partly_a_number : Doubt::not_a_number;
  if (column.affinity == Affinity::integer && !stored.is(json::Kind::integer))
    return Doubt::not_an_integer;
  return {};
}

/// The text that SQLite makes of a real with at most `kSafeDigits` digits.
std::string sqlite_real_text(double real) {
  std::string text = fmt::format("{:.{}g}", real == 0 ? 0.0 : real, kSafeDigits);
  if (text.find('.') == text.npos) text.insert(std::min(text.find('e'), text.size()), ".0");
  return text;
}

FittedCell in_text_column(json::Value value, const ImportColumn& column) {
  std::optional<Doubt> doubt;
  if (column.asked == Type::number && !value.is(json::Kind::null)) doubt = Doubt::column_is_text;
  if (value.is(json::Kind::boolean))
    return {text_value(value.boolean ? "1" : "0"), Doubt::boolean_to_text};
  // SQLite would print a longer real with fewer digits.
  if (value.is(json::Kind::integer) ||
      (value.is(json::Kind::real) && significant_digits(value.text).size() > kSafeDigits))
    value = text_value(std::move(value.text));
  else if (value.is(json::Kind::out_of_range) ||
           (value.is(json::Kind::real) && value.text != sqlite_real_text(value.real)))
    doubt = Doubt::real_to_text;
  return {std::move(value), doubt};
}

FittedCell in_other_column(json::Value value, const ImportColumn& column) {
  if (value.is(json::Kind::boolean)) value = integer_value(value.boolean ? 1 : 0);
  const bool is_text = value.is(json::Kind::string);
  const bool converts = column.affinity != Affinity::none || column.asked == Type::number;
  auto number = is_number(value)      ? std::optional(value)
                : is_text && converts ? sqlite_number(value.text)
                                      : std::nullopt;
  if (!number) return {std::move(value)};
  FittedCell cell{converts ? with_affinity(std::move(*number), column.affinity)
                           : std::move(*number)};
  const std::string_view written = without_spaces(value.text);
  const bool unasked = is_text && column.asked != Type::number;
  if (differs(written, cell.value))
    cell.doubt = Doubt::rounded;
  else if (column.asked == Type::text)
    cell.doubt = Doubt::column_is_numeric;
  else if (unasked && looks_like_code(written))
    cell.doubt = Doubt::loses_zeros;
  else if (unasked && column.type == Type::other && written != cell.value.text)
    cell.doubt = Doubt::text_to_number;
  else if (unasked && column.affinity != Affinity::real && gains_zeros(written))
    cell.doubt = Doubt::gains_zeros;
  return cell;
}

}  // namespace

void CellReport::add(Doubt doubt, size_t line, const std::string& column, std::string_view cell) {
  Found& found = found_[{column, doubt}];
  if (found.count++ == 0)
    found = {line, cell_in_column(cell, column), 1, sqlite_number(cell).has_value()};
}

LoadFindings CellReport::findings(const std::string& path, bool for_table) const {
  std::multimap<size_t, LoadFinding> by_line;
  for (const auto& [key, found] : found_) {
    const std::string column = clean(key.first);
    const std::string as_number = shell_quoted(column + "=number");
    std::string text = found.cell + ' ' +
                       fmt::format(fmt::runtime(explanation(key.second)), as_number,
                                   shell_quoted(column + "=text"));
    if (found.is_number && allows_number(key.second))
      text += fmt::format(" In CSV, --type {} confirms a column of numbers.", as_number);
    if (found.count > 1) text += fmt::format(" The column has {} such cells.", found.count);
    by_line.emplace(found.line, LoadFinding{csv_error(path, found.line, text).message,
                                            for_table || !keeps_text(key.second)});
  }
  LoadFindings out;
  for (auto& [line, finding] : by_line) out.push_back(std::move(finding));
  return out;
}

std::string cell_in_column(std::string_view cell, std::string_view column) {
  return fmt::format("{} in column {}", shown_cell(cell), shown_cell(column));
}

bool looks_like_code(std::string_view number) {
  if (number.starts_with('+'))
    return number.size() > kPhoneDigitsMin && std::ranges::all_of(number.substr(1), is_digit);
  return number.size() > 1 && number[0] == '0' && is_digit(number[1]);
}

bool is_rounded(std::string_view text, double real) {
  if (text.size() <= kSafeDigits && std::isnormal(real)) return false;
  const std::string digits = significant_digits(text);
  if (digits.empty()) return false;
  // The shortest text of a real is not always its exact value, rounded.
  return digits != significant_digits(fmt::format("{}", real)) &&
         digits != significant_digits(fmt::format("{:.{}e}", real, digits.size() - 1));
}

std::optional<std::string> find_rounded(const json::Value& value) {
  if (value.is(json::Kind::real) && is_rounded(value.text, value.real)) return value.text;
  if (value.is(json::Kind::array))
    for (const json::Value& item : json::Items(value))
      if (auto found = find_rounded(item)) return found;
  if (value.is(json::Kind::object))
    for (const json::Member& field : json::Members(value))
      if (auto found = find_rounded(field.value)) return found;
  return std::nullopt;
}

std::optional<json::Value> sqlite_number(std::string_view text) {
  text = without_spaces(text);
  if (text.find_first_not_of("0123456789+-.eE") != text.npos) return std::nullopt;
  const auto plain = plain_number(text, '.');
  if (!plain) return std::nullopt;
  const char* const end = plain->data() + plain->size();
  int64_t integer = 0;
  if (const auto read = std::from_chars(plain->data(), end, integer);
      read.ec == std::errc() && read.ptr == end)
    return integer_value(integer);
  double real = 0;
  // from_chars does not tell an overflow from an underflow.
  if (std::from_chars(plain->data(), end, real).ec != std::errc())
    real = std::strtod(plain->c_str(), nullptr);
  return real_value(real);
}

Result<FittedCell> fit_cell(json::Value value, const ImportColumn& column, bool any_type) {
  FittedCell cell = column.affinity == Affinity::text ? in_text_column(std::move(value), column)
                                                      : in_other_column(std::move(value), column);
  const auto other_type = misfit(cell.value, column);
  if (other_type && column.strict && column.type == Type::number) {
    if (other_type == Doubt::empty)
      return wrong("is empty, but the column needs a number. Fill it in, or remove the row.");
    return wrong(other_type == Doubt::not_an_integer
                     ? "is not a 64-bit integer, and the column can store nothing else. Correct it."
                     : "is not a number, and the column cannot store text. Correct it.");
  }
  if (cell.value.is(json::Kind::array) || cell.value.is(json::Kind::object))
    if (find_rounded(cell.value)) cell.doubt = Doubt::rounded;
  if (!cell.doubt && !any_type) cell.doubt = other_type;
  return cell;
}

}  // namespace ptwop::ctl
