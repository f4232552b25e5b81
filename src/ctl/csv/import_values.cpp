#include "ctl/csv/import_values.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/csv/cell_rule.h"
#include "ctl/csv/cells.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using Type = ImportColumn::Type;

/// True for a number, a date or "12 kg", but not for a heading such as "Sales 2024".
bool starts_like_number(const std::string& cell) {
  const std::string_view text = trimmed_cell(cell);
  return plain_number(text, '.') || has_digit(text.substr(0, 1));
}

bool is_numeric(const ImportColumn& column) { return column.type == Type::number; }

}  // namespace

ImportValues::ImportValues(const ImportOptions& options, const ImportLayout& layout)
    : options_(options),
      columns_(layout.stored_columns()),
      separator_(layout.format.separator),
      may_be_header_(!layout.header && !options.header && options.skip == 0) {}

Result<void> ImportValues::inspect(const CsvRow& row) {
  if (options_.as_is) return {};
  for (size_t i = 0; i < columns_.size(); ++i)
    if (is_numeric(columns_[i]) && !tagged_value(row.cells[i])) PTWOP_CHECK(inspect_number(row, i));
  // Words in every numeric column of the first row are headings with other names, or a title.
  if (std::exchange(may_be_header_, false) && word_ &&
      std::ranges::none_of(row.cells, starts_like_number))
    return about(*word_, fmt::format("is not a number, and the line does not name the columns of "
                                     "{}. Add --header if it has the headings, --header-line N if "
                                     "line N has them, or --no-header if it is data.",
                                     clean(options_.table)));
  return {};
}

Result<void> ImportValues::inspect_number(const CsvRow& row, size_t index) {
  const std::string_view text = trimmed_cell(row.cells[index]);
  const auto remember = [&](std::optional<Cell>& first) {
    if (!first) first = cell_at(row, index);
  };
  if (text.empty()) return {};
  const auto point = options_.decimal == ',' ? std::nullopt : plain_number(text, '.');
  const auto comma = options_.decimal == '.' ? std::nullopt : plain_number(text, ',');
  if (!point && !comma) {
    if (has_digit(text) && options_.decimal)
      return about(cell_at(row, index),
                   fmt::format("is not a number with a decimal {}. Correct it, or use --as-is "
                               "instead to store it as text.",
                               options_.decimal == '.' ? "point" : "comma"));
    remember(word_);
  } else if (!point || !comma) {
    remember(point ? needs_point_ : needs_comma_);
  } else if (*point != *comma) {
    remember(two_readings_);
    // 1.234 is an ordinary number, except with semicolons: spreadsheets use those where the comma
    // is the decimal mark.
    if (separator_ == ';' || text.find(',') != text.npos) remember(ambiguous_);
  }
  return {};
}

Result<void> ImportValues::settle() {
  if (options_.decimal && std::ranges::none_of(columns_, is_numeric))
    return wrong(
        "--decimal applies to numeric columns, and the import fills none. Add --type "
        "COLUMN=number, "
        "or create {} with INTEGER or REAL columns first.",
        clean(options_.table));
  if (needs_point_ && needs_comma_)
    return about(*needs_comma_,
                 fmt::format("needs a comma as the decimal mark, but {} on line {} needs a point. "
                             "Use one format for all numbers.",
                             needs_point_->shown, needs_point_->line));
  if (ambiguous_ && !needs_point_ && !needs_comma_)
    return about(*ambiguous_,
                 "is ambiguous: its mark may separate decimals or thousands. Name the decimal mark "
                 "with --decimal point or --decimal comma.");
  decimal_ = options_.decimal.value_or(needs_comma_ ? ',' : '.');
  return {};
}

std::optional<json::Value> ImportValues::tagged_value(const std::string& cell) const {
  if (!options_.typed || !is_tagged(cell)) return std::nullopt;
  return lossless_value(cell, {});
}

json::Value ImportValues::convert(CsvRow& row, size_t index, bool quotes_all) const {
  const ImportColumn& column = columns_[index];
  std::string& cell = row.cells[index];
  if (options_.as_is) return text_value(std::move(cell));
  if (auto tagged = tagged_value(cell)) return std::move(*tagged);
  const Type type = column.type;
  const std::string_view text = trimmed_cell(cell);
  if (type == Type::number) {
    if (text.empty() && !column.required) return {};
    auto number = plain_number(text, decimal_);
    if (!number) return text_value(std::move(cell));
    // fit_cell() converts the text, and needs its sign, zeros and exponent as they were written.
    if (text.starts_with('+')) number->insert(0, 1, '+');
    if (const size_t mark = number->find('e'); mark != text.npos && (*number)[mark + 1] != '-')
      number->replace(mark, text.npos, text.substr(text.find_first_of("eE")));
    return text_value(std::move(*number));
  }
  const bool has_type = type == Type::boolean || type == Type::date || type == Type::time;
  const bool is_bare = options_.typed && (!row.in_quotes[index] || (quotes_all && has_type));
  if (is_bare && cell.empty() && !column.required) return {};
  if (is_bare && type != Type::text) {
    auto value = lossless_value(cell, {separator_, options_.decimal});
    if (value && (value->is(json::Kind::integer) || value->is(json::Kind::real) ||
                  value->is(json::Kind::boolean)))
      return std::move(*value);
  }
  return text_value(std::move(cell));
}

std::optional<LoadFinding> ImportValues::finding() const {
  if (options_.decimal || !needs_comma_) return std::nullopt;
  const std::string other =
      two_readings_ ? fmt::format(", even {} on line {}", two_readings_->shown, two_readings_->line)
                    : "";
  const std::string what = fmt::format(
      "has a decimal comma, so all numbers are read that way{}. --decimal comma confirms that.",
      other);
  return LoadFinding{about(*needs_comma_, what).message, two_readings_.has_value()};
}

ImportValues::Cell ImportValues::cell_at(const CsvRow& row, size_t index) const {
  return {row.line, cell_in_column(row.cells[index], columns_[index].name)};
}

Error ImportValues::about(const Cell& cell, std::string_view what) const {
  return csv_error(options_.source.path, cell.line, fmt::format("{} {}", cell.shown, what));
}

}  // namespace ptwop::ctl
