#include "ctl/csv/separator.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kSampleRows = 50, kSampleBytes = 256 << 10;

Result<CsvSample> read_sample(const CsvSource& source, CsvFormat format) {
  PTWOP_TRY(CsvFile file, CsvFile::open(source, format));
  CsvSample sample{format};
  size_t bytes = 0;
  for (uint64_t index = 0; sample.rows.size() < kSampleRows && bytes < kSampleBytes; ++index) {
    auto row = file.next();
    if (!row) sample.error = row.error();
    if (!row || !*row) break;
    if (is_empty_row(**row)) continue;
    for (const std::string& cell : (*row)->cells) bytes += cell.size() + 1;
    sample.rows.push_back(std::move(**row));
    sample.indexes.push_back(index);
  }
  return sample;
}

bool has_separator(const CsvRow& row) { return row.cells.size() > 1; }

/// Reads with `trim` if the first row that has separators is written as `a, b, c`.
Result<CsvSample> sample_with(char separator, size_t first_line, const ImportOptions& options) {
  const bool quotes = options.quotes.value_or(true);
  if (!options.as_is) {
    PTWOP_TRY(CsvSample sample, read_sample(options.source, {separator, true, first_line, quotes}));
    const auto first = std::ranges::find_if(sample.rows, has_separator);
    if (first != sample.rows.end() && is_padded(*first)) return sample;
  }
  return read_sample(options.source, {separator, false, first_line, quotes});
}

/// The separator that a first line such as `sep=;` declares for Excel.
Result<std::optional<char>> declared_separator(const CsvSource& source) {
  PTWOP_TRY(CsvFile file, CsvFile::open(source, {'\n'}));  // the whole line is one cell
  const auto row = file.next();
  if (!row || !*row || (*row)->line != 1) return std::optional<char>();
  const std::string& line = (*row)->cells[0];
  const bool declares = lower(line).starts_with("sep=") && line.size() > 4 && line[4] != '"' &&
                        line.find_first_not_of(line[4], 4) == line.npos;
  return declares ? std::optional(line[4]) : std::nullopt;
}

/// The largest number of column names in one row that consists mostly of column names.
size_t column_names_in(const CsvSample& sample, ImportColumns columns) {
  size_t most = 0;
  for (const CsvRow& row : sample.rows) {
    const HeadingMatch match = match_headings(row, columns);
    if (match.known >= match.unknown && (match.known > 1 || &row == &sample.rows.front()))
      most = std::max(most, match.known);
  }
  return most;
}

/// Whether the rows from index `from` on all have the same number of cells, and more than one.
bool is_rectangular(const CsvSample& sample, size_t from = 0) {
  if (sample.error || sample.rows.size() <= from) return false;
  const auto rows = std::span(sample.rows).subspan(from);
  return has_separator(rows[0]) && std::ranges::all_of(rows, [&](const CsvRow& row) {
           return row.cells.size() == rows[0].cells.size();
         });
}

/// Whether the commas in `other` can be separators, rather than decimal commas or text in a TSV.
bool commas_can_separate(const CsvSample& other) {
  if (other.format.separator == '\t') return false;
  const auto digit = [](char c) { return c >= '0' && c <= '9'; };
  for (const CsvRow& row : other.rows)
    for (const std::string& cell : row.cells)
      for (size_t at = cell.find(','); at != cell.npos; at = cell.find(',', at + 1))
        if (at == 0 || !digit(cell[at - 1]) || !digit(cell[at + 1])) return true;
  return false;
}

/// Chooses by the shape of the rows. `samples[0]` was read with commas.
Result<const CsvSample*> choose_by_shape(std::span<const CsvSample> samples,
                                         const ImportOptions& options, ImportColumns columns,
                                         std::vector<std::string>& notes) {
  const std::string& path = options.source.path;
  const CsvSample& commas = samples[0];
  std::vector<const CsvSample*> fitting;
  for (const CsvSample& sample : samples)
    if (is_rectangular(sample) &&
        (columns.empty() || sample.rows[0].cells.size() == columns.size()))
      fitting.push_back(&sample);
  if (fitting.size() > 1) {
    const std::string first = separator_name(fitting[0]->format.separator);
    const std::string second = separator_name(fitting[1]->format.separator);
    if (fitting[0] != &commas || !commas_can_separate(*fitting[1]))
      return wrong(fmt::format(
          "{0}: the separator could be {1} or {2}. Add --separator {1} or --separator {2}.", path,
          first, second));
    notes.push_back(fmt::format(
        "{}: the cells were split at commas, but --separator {} would also fit.", path, second));
  }
  if (!fitting.empty()) return fitting[0];

  const bool one_column = !commas.error && !commas.rows.empty() &&
                          std::ranges::none_of(commas.rows, has_separator) &&
                          std::ranges::none_of(samples, [](const CsvSample& sample) {
                            return !sample.rows.empty() && has_separator(sample.rows[0]);
                          });
  if (one_column && columns.empty()) {
    for (const CsvSample& sample : samples)
      if (is_rectangular(sample, 1))
        notes.push_back(fmt::format(
            "{}: the file was read as one column. If line {} is a title above {}-separated "
            "cells, {} with --header-line {}.",
            path, sample.rows[0].line, separator_name(sample.format.separator), options.redo(),
            sample.rows[1].line));
    return &commas;
  }
  // The rows differ in width. Use the most frequent separator, so that errors name the right row.
  return &*std::ranges::max_element(samples, {}, [](const CsvSample& sample) {
    return std::ranges::count_if(sample.rows, has_separator);
  });
}

}  // namespace

bool is_padded(const CsvRow& row) {
  const size_t trailing = row.cells.back().empty() ? 1 : 0;
  return row.indented > 0 && row.indented + trailing + 1 >= row.cells.size();
}

Result<CsvSample> detect_separator(const ImportOptions& options, ImportColumns columns,
                                   std::vector<std::string>& notes) {
  PTWOP_TRY(const auto declared, declared_separator(options.source));
  const size_t first_line = std::max<size_t>(options.header_line, declared ? 2 : 1);
  if (const auto separator = options.separator ? options.separator : declared)
    return sample_with(*separator, first_line, options);

  std::vector<CsvSample> samples;
  size_t most_names = 0, best = 0;
  for (const char separator : {',', ';', '\t', '|'}) {
    PTWOP_TRY(CsvSample sample, sample_with(separator, first_line, options));
    const size_t names = options.header == false ? 0 : column_names_in(sample, columns);
    if (names > most_names) {
      most_names = names;
      best = samples.size();
    }
    samples.push_back(std::move(sample));
  }
  if (most_names > 0 || columns.size() == 1) return std::move(samples[best]);
  PTWOP_TRY(const CsvSample* chosen, choose_by_shape(samples, options, columns, notes));
  return *chosen;
}

}  // namespace ptwop::ctl
