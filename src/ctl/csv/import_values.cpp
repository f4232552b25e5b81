#include "ctl/csv/import_values.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/csv/cells.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Includes the full-width digits U+FF10 to U+FF19 that East Asian keyboards produce.
bool has_digit(std::string_view text) {
  for (char last = '\x90'; last <= '\x99'; ++last)
    if (text.find(std::string("\xef\xbc") + last) != text.npos) return true;
  return text.find_first_of("0123456789") != text.npos;
}

/// True for a number, a date or "12 kg", but not for a heading such as "Sales 2024".
bool starts_like_number(const std::string& cell) {
  const std::string_view text = trimmed_cell(cell);
  return plain_number(text, '.') || has_digit(text.substr(0, 1));
}

/// An ISO date, a Julian day or a Unix time. A number of up to five digits is none of these in
/// practice: it is how a spreadsheet counts days.
bool is_sqlite_date(std::string_view text) {
  if (plain_number(text, '.')) return text.substr(0, text.find('.')).size() > 5;
  constexpr std::string_view kPattern = "0000-00-00";
  return std::ranges::equal(text.substr(0, kPattern.size()), kPattern, {},
                            [](char c) { return c >= '0' && c <= '9' ? '0' : c; });
}

}  // namespace

ImportValues::ImportValues(const ImportOptions& options, const ImportLayout& layout, bool new_table)
    : options_(options),
      columns_(layout.stored_columns()),
      separator_(layout.format.separator),
      new_table_(new_table),
      may_be_header_(!layout.header && !options.header && options.skip == 0) {}

Result<void> ImportValues::inspect(const CsvRow& row) {
  if (options_.as_is) return {};
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (tagged_value(row.cells[i])) continue;
    const std::string_view text = trimmed_cell(row.cells[i]);
    if (columns_[i].type == ImportColumn::Type::number) {
      PTWOP_CHECK(inspect_number(row, i));
    } else if (columns_[i].type == ImportColumn::Type::date) {
      if (!odd_date_ && !text.empty() && !is_sqlite_date(text)) odd_date_ = cell_at(row, i);
    } else if (new_table_ && !number_as_text_ && text.find(',') != text.npos &&
               (plain_number(text, ',') || plain_number(text, '.'))) {
      number_as_text_ = cell_at(row, i);
    }
  }
  // Words in every numeric column of the first row are headings with other names, or a title.
  const std::optional<Cell>& word = word_ ? word_ : mixed_;
  if (std::exchange(may_be_header_, false) && word &&
      std::ranges::none_of(row.cells, starts_like_number))
    return about(*word, fmt::format("is not a number, and the line does not name the columns of "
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
  if (text.empty()) {
    if (columns_[index].required && columns_[index].strict)
      return about(cell_at(row, index),
                   "is empty, but the column needs a number. Fill it in, or remove the row.");
    if (columns_[index].required) remember(empty_);
    return {};
  }
  const auto point = options_.decimal == ',' ? std::nullopt : plain_number(text, '.');
  const auto comma = options_.decimal == '.' ? std::nullopt : plain_number(text, ',');
  if (!point && !comma) {
    if (has_digit(text) && options_.decimal)
      return about(cell_at(row, index),
                   fmt::format("is not a number with a decimal {}. Correct it, or use --as-is "
                               "instead to store it as text.",
                               options_.decimal == '.' ? "point" : "comma"));
    if (columns_[index].strict)
      return about(cell_at(row, index),
                   "is not a number, and the column cannot store text. Correct it.");
    remember(has_digit(text) ? mixed_ : word_);
  } else if (!point || !comma) {
    remember(point ? needs_point_ : needs_comma_);
  } else if (*point != *comma) {
    // 1.234 is an ordinary number, except with semicolons: spreadsheets use those where the comma
    // is the decimal mark.
    if (separator_ == ';' || text.find(',') != text.npos) remember(ambiguous_);
  }
  return {};
}

Result<void> ImportValues::settle() {
  const auto numeric = [](const ImportColumn& c) { return c.type == ImportColumn::Type::number; };
  if (options_.decimal && std::ranges::none_of(columns_, numeric))
    return wrong(
        "--decimal applies to numeric columns, and the import fills none. Create {} with INTEGER "
        "or REAL columns first.",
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

json::Value ImportValues::convert(CsvRow& row, size_t index) const {
  const ImportColumn& column = columns_[index];
  std::string& cell = row.cells[index];
  if (options_.as_is) return text_value(std::move(cell));
  if (auto tagged = tagged_value(cell)) return std::move(*tagged);
  bool is_bare = options_.typed && !row.in_quotes[index];
  if (column.type == ImportColumn::Type::number) {
    const std::string_view text = trimmed_cell(cell);
    if (text.empty() && !column.required) return {};
    auto number = plain_number(text, decimal_);
    is_bare = options_.typed && number;
    if (number && !(is_bare && decimal_ == '.' && json::valid(cell))) cell = std::move(*number);
  }
  if (is_bare && cell.empty() && !column.required) return {};
  // SQLite rounds some reals wrongly when it converts them from text.
  if (is_bare && column.type != ImportColumn::Type::text) {
    const bool is_number = column.type == ImportColumn::Type::number;
    auto value = lossless_value(cell, {separator_, is_number ? '.' : options_.decimal});
    if (value && (value->is(json::Kind::integer) || value->is(json::Kind::real) ||
                  value->is(json::Kind::boolean)))
      return std::move(*value);
  }
  // The column's affinity converts any other number, so no digit is rounded on the way.
  return text_value(std::move(cell));
}

std::vector<std::string> ImportValues::notes() const {
  std::vector<std::string> out;
  const auto warn = [&](const std::optional<Cell>& cell, std::string_view what) {
    if (cell) out.push_back(about(*cell, what).message);
  };
  if (!options_.decimal)
    warn(needs_comma_, "has a decimal comma, so all numbers were read that way.");
  warn(word_, "is not a number. Such cells were stored as text, which sum() and avg() count as 0.");
  warn(mixed_,
       "is not a number. Such cells were stored as text: SQLite calculates only with their first "
       "digits, and sorts them after all numbers.");
  warn(empty_, "is empty, and the column does not allow NULL. Such cells were stored as text.");
  warn(odd_date_,
       "is not a date of the form YYYY-MM-DD. Such cells were not converted, so SQLite's date "
       "functions will not read them correctly.");
  warn(number_as_text_,
       "was stored as text, and SQLite calculates only with the digits before its comma. To store "
       "numbers, create the table with numeric columns before the import.");
  return out;
}

ImportValues::Cell ImportValues::cell_at(const CsvRow& row, size_t index) const {
  return {row.line, fmt::format("{} in column {}", shown_cell(row.cells[index]),
                                shown_cell(columns_[index].name))};
}

Error ImportValues::about(const Cell& cell, std::string_view what) const {
  return csv_error(options_.source.path, cell.line, fmt::format("{} {}", cell.shown, what));
}

}  // namespace ptwop::ctl
