#include "ctl/csv/import_rows.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/text.h"

namespace ptwop::ctl {
namespace {

bool is_totals_label(std::string_view cell) {
  cell = trimmed_cell(cell);
  if (cell.empty() || (cell.back() >= '0' && cell.back() <= '9')) return false;
  std::string label = lower(std::string(cell.substr(0, 16)));
  if (label.ends_with(':')) label.pop_back();
  return label == "total" || label == "totals" || label == "grand total" || label == "sum";
}

}  // namespace

Result<ImportRows> ImportRows::open(const ImportOptions& options, const ImportLayout& layout) {
  PTWOP_TRY(CsvFile file, CsvFile::open(options.source, layout.format));
  if (layout.header) PTWOP_CHECK(file.next());
  ImportRows rows(std::move(file), options, layout);
  if (layout.header) rows.count_if_merged(*layout.header);
  return rows;
}

Result<std::optional<CsvRow>> ImportRows::next() {
  for (;;) {
    PTWOP_TRY(auto row, file_.next());
    if (!row) return row;
    count_if_merged(*row);
    if (++position_ <= layout_.skip) continue;
    if (!options_.as_is && is_empty_row(*row)) {
      if (empty_rows_++ == 0) first_empty_line_ = row->line;
      continue;
    }
    PTWOP_CHECK(check_width(*row));
    if (!options_.as_is && repeats_header(*row))
      return refuse(*row, "it repeats the headings. Remove the line, or add --as-is to import it.");
    totals_line_ = !options_.as_is && is_totals_label(row->cells[0]) ? row->line : 0;

    size_t stored = 0;
    for (size_t i = 0; i < row->cells.size(); ++i) {
      const auto use =
          i < layout_.fields.size() ? layout_.fields[i].use : ImportField::Use::unnamed;
      if (use == ImportField::Use::stored) {
        if (stored < i) {
          row->in_quotes[stored] = row->in_quotes[i];
          row->cells[stored] = std::move(row->cells[i]);
        }
        ++stored;
      } else if (use == ImportField::Use::unnamed && !trimmed_cell(row->cells[i]).empty()) {
        return refuse(
            *row,
            fmt::format("cell {} contains {}, but has no {}.", i + 1, shown_cell(row->cells[i]),
                        layout_.header ? "heading. Add a heading, or --ignore-extra "
                                         "to leave such cells out"
                                       : "column"));
      }
    }
    row->in_quotes.resize(stored);
    row->cells.resize(stored);
    return row;
  }
}

/// All data rows must be equally wide: an unquoted separator would otherwise shift cells unnoticed.
/// They may differ from the header in empty cells at the end.
Result<void> ImportRows::check_width(const CsvRow& row) {
  const size_t cells = row.cells.size(), fields = layout_.fields.size();
  if (width_ == 0) {
    const bool fits =
        cells >= fields
            ? std::ranges::all_of(std::span(row.cells).subspan(fields),
                                  [](const std::string& c) { return trimmed_cell(c).empty(); })
            : std::ranges::none_of(
                  std::span(layout_.fields).subspan(cells),
                  [](const ImportField& field) { return field.use == ImportField::Use::stored; });
    width_ = fits ? cells : fields;
    width_line_ = row.line;
  }
  if (cells == width_) return {};
  if (row.line == first_merged_line_)
    return refuse(row,
                  "a quote joins several lines into a row of the wrong width. If quotes are "
                  "ordinary text in this file, add --no-quotes.");
  const std::string expected =
      width_ != fields ? fmt::format("line {} has {}", width_line_, width_)
      : layout_.header ? fmt::format("the header on line {} has {}", layout_.header->line, fields)
                       : fmt::format("{} has {}", clean(options_.table), counted(fields, "column"));
  return refuse(
      row, fmt::format("it has {}, but {}. The separator is {}: put a cell that "
                       "contains it in double quotes, or set another with --separator.",
                       counted(cells, "cell"), expected, separator_name(layout_.format.separator)));
}

/// Files with tabs or pipes are often written without quoting. Two stray quotes in one column then
/// join their lines into a row of the right width, with a whole row's separators in one cell.
void ImportRows::count_if_merged(const CsvRow& row) {
  if (!row.quoted || options_.quotes.has_value()) return;
  const char separator = layout_.format.separator;
  if ((separator == ',' || separator == ';') && !lower(options_.source.path).ends_with(".tsv"))
    return;
  const bool merged = std::ranges::any_of(row.cells, [&](const std::string& cell) {
    return cell.find_first_of("\r\n") != cell.npos &&
           std::ranges::count(cell, separator) + 1 >= std::ssize(row.cells);
  });
  if (merged && merged_rows_++ == 0) first_merged_line_ = row.line;
}

bool ImportRows::repeats_header(const CsvRow& row) const {
  return layout_.header && row.cells.size() > 1 &&
         std::ranges::equal(row.cells, layout_.header->cells, {}, trimmed_cell, trimmed_cell);
}

Error ImportRows::refuse(const CsvRow& row, const std::string& what) const {
  if (row.line > layout_.fullest_line) return csv_error(options_.source.path, row.line, what);
  return csv_error(options_.source.path, row.line,
                   fmt::format("{0} If the file begins with a title and the headings are on line "
                               "{1}, add --header-line {1}.",
                               what, layout_.fullest_line));
}

LoadFindings ImportRows::findings() const {
  LoadFindings out;
  const auto at = [&](size_t line, std::string_view what) {
    return csv_error(options_.source.path, line, what).message;
  };
  if (empty_rows_ > 0)
    out.push_back(LoadFinding::warning(
        at(first_empty_line_,
           fmt::format("this empty row is left out ({} in all). --as-is keeps empty rows.",
                       empty_rows_))));
  if (merged_rows_ > 0)
    out.push_back(LoadFinding::refusal(
        at(first_merged_line_,
           fmt::format("a quote merges several lines into this row ({} in all). If they are "
                       "separate rows, add --no-quotes. --quotes confirms that they are one.",
                       merged_rows_))));
  if (totals_line_ != 0)
    out.push_back(LoadFinding::refusal(
        at(totals_line_,
           "the last row looks like a row of totals, and is imported as data. Remove the line, or "
           "confirm it with --as-is.")));
  return out;
}

}  // namespace ptwop::ctl
