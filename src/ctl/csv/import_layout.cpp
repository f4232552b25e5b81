#include "ctl/csv/import_layout.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/bytes.h"
#include "ctl/csv/cells.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kSampleRows = 50, kSampleBytes = 256 << 10;

/// The first rows of a file, read in one format.
struct CsvSample {
  CsvFormat format;
  std::vector<CsvRow> rows;       ///< Without empty rows.
  std::vector<uint64_t> indexes;  ///< For each row, the number of rows above it, empty or not.
  std::optional<Error> error;     ///< The parse error that ended the sample, if any.
};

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

/// Whether a space follows every separator. The row must have been read with `trim`.
bool is_padded(const CsvRow& row) {
  const size_t trailing = row.cells.back().empty() ? 1 : 0;
  return row.indented > 0 && row.indented + trailing + 1 >= row.cells.size();
}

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
                                         LoadFindings& findings) {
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
      return wrong(
          "{0}: the separator could be {1} or {2}. Add --separator {1} or --separator {2}.", path,
          first, second);
    findings.push_back(LoadFinding::refusal(fmt::format(
        "{}, line {}: the cells are split at commas, but --separator {} would also fit. "
        "--separator comma confirms the commas.",
        path, commas.rows[0].line, second)));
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
        findings.push_back(LoadFinding::refusal(fmt::format(
            "{}, line {}: the file is read as one column. If this line is a title above "
            "{}-separated cells, add --header-line {}. --separator comma confirms the one column.",
            path, sample.rows[0].line, separator_name(sample.format.separator),
            sample.rows[1].line)));
    return &commas;
  }
  // The rows differ in width. Use the most frequent separator, so that errors name the right row.
  return &*std::ranges::max_element(samples, {}, [](const CsvSample& sample) {
    return std::ranges::count_if(sample.rows, has_separator);
  });
}

/// Returns the sample for the file's separator. That is the first of: the option, a `sep=` line,
/// the separator that yields the table's column names, the separator that yields rows of equal
/// width. Fails if several fit equally well. Reports a doubtful choice in `findings`.
Result<CsvSample> detect_separator(const ImportOptions& options, ImportColumns columns,
                                   LoadFindings& findings) {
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
  PTWOP_TRY(const CsvSample* chosen, choose_by_shape(samples, options, columns, findings));
  return *chosen;
}

bool is_number_cell(const std::string& cell) {
  return plain_number(trimmed_cell(cell), '.') || plain_number(trimmed_cell(cell), ',');
}

class LayoutDetector {
 public:
  LayoutDetector(const ImportOptions& options, ImportColumns columns)
      : options_(options), columns_(columns) {}

  Result<ImportLayout> run() {
    PTWOP_TRY(sample_, detect_separator(options_, columns_, layout_.findings));
    // Any of these rows may be the headings. The data is read again later.
    for (CsvRow& row : sample_.rows)
      for (std::string& cell : row.cells)
        if (options_.apostrophes && cell.starts_with('\'')) cell.erase(0, 1);
    if (sample_.rows.empty())
      return sample_.error.value_or(wrong("{} has no rows.", options_.source.path));
    const CsvRow& first = sample_.rows[0];
    layout_.format = sample_.format;
    layout_.skip = options_.skip;
    const CsvRow& fullest = *std::ranges::max_element(sample_.rows, {}, filled_cells);
    if (&fullest != &first && options_.header_line == 0) layout_.fullest_line = fullest.line;

    PTWOP_CHECK(columns_.empty() ? for_new_table() : for_existing_table());
    if (!(layout_.header ? is_padded(*layout_.header)
                         : std::ranges::all_of(sample_.rows, is_padded)))
      layout_.format.trim = false;
    if (layout_.format.trim)
      doubt(layout_.header ? *layout_.header : first,
            "a space follows each separator, so the spaces around all cells are removed. --as-is "
            "keeps them.");
    if (layout_.header && layout_.skip > 0 && !options_.header)
      doubt(*layout_.header,
            fmt::format("these headings are never imported, so --skip leaves out {} below them. "
                        "Write --header --skip {} if that is intended.",
                        layout_.skip == 1 ? "the row" : fmt::format("{} rows", layout_.skip),
                        layout_.skip));
    return std::move(layout_);
  }

 private:
  using Use = ImportField::Use;

  Error refuse(const CsvRow& row, std::string_view what) const {
    return csv_error(options_.source.path, row.line, what);
  }
  /// Refuses the file, unless the load is forced.
  void doubt(const CsvRow& row, std::string_view what) {
    layout_.findings.push_back(LoadFinding::refusal(refuse(row, what).message));
  }
  void set_header(const CsvRow& row) {
    layout_.header = row;
    layout_.format.first_line = row.line;
  }
  void store_by_position() {
    for (const ImportColumn& column : columns_) layout_.fields.push_back({Use::stored, column});
  }

  Result<void> check_duplicates() const {
    std::set<std::string> names;
    // Only the names of a table's columns ignore case.
    for (const ImportColumn& column : layout_.stored_columns())
      if (!names.insert(options_.table.empty() ? column.name : lower(column.name)).second)
        return refuse(*layout_.header,
                      fmt::format("the heading {} appears twice. Rename one, or add --no-header if "
                                  "the line is data, or --header-line N if it is a title.",
                                  shown_cell(column.name)));
    return {};
  }

  Result<void> for_new_table() {
    const CsvRow& first = sample_.rows[0];
    if (options_.header == false) {
      for (size_t i = 1; i <= first.cells.size(); ++i)
        layout_.fields.push_back({Use::stored, {fmt::format("c{}", i)}});
      return {};
    }
    set_header(first);
    // pandas and R write their row labels into a first column without a heading.
    const bool has_labels = std::ranges::any_of(
        sample_.rows, [](const CsvRow& row) { return !trimmed_cell(row.cells[0]).empty(); });
    for (const std::string& cell : first.cells) {
      const std::string name(options_.as_is ? cell : trimmed_cell(cell));
      const bool stored = !name.empty() || options_.as_is || (layout_.fields.empty() && has_labels);
      const Use otherwise = options_.ignore_extra ? Use::ignored : Use::unnamed;
      layout_.fields.push_back({stored ? Use::stored : otherwise, {name}});
    }
    if (layout_.stored_columns().empty()) return refuse(first, "all headings are empty.");
    const auto number = std::ranges::find_if(first.cells, is_number_cell);
    if (number != first.cells.end() && !options_.header)
      doubt(first, fmt::format("it is taken as the headings, although {} is a number. If it is "
                               "data, add --no-header. --header confirms the headings.",
                               shown_cell(*number)));
    return check_duplicates();
  }

  /// The index of the sample row that names the most columns, if any row looks like headings.
  std::optional<size_t> find_header() const {
    std::optional<size_t> best;
    size_t most = 0;
    const size_t candidates = options_.header_line != 0 ? 1 : sample_.rows.size();
    for (size_t i = 0; i < candidates; ++i) {
      const CsvRow& row = sample_.rows[i];
      const HeadingMatch match = match_headings(row, columns_);
      // A data row can contain a column's name by chance, so later rows need more evidence.
      const bool plausible =
          (match.known > 1 && match.known > match.unknown) ||
          (i == 0 && (match.unknown == 0 || std::ranges::none_of(row.cells, is_number_cell)));
      if (plausible && match.known > most) {
        most = match.known;
        best = i;
      }
    }
    return !best && options_.header ? 0 : best;
  }

  Result<void> for_existing_table() {
    const auto index = options_.header == false ? std::nullopt : find_header();
    if (!index) {
      store_by_position();
      if (!options_.header && options_.skip == 0 &&
          std::ranges::none_of(sample_.rows[0].cells, is_number_cell))
        doubt(sample_.rows[0],
              fmt::format("it does not name the columns of {}, so it is imported as data. "
                          "--header leaves it out; --no-header confirms that it is data.",
                          clean(options_.table)));
      return {};
    }
    const CsvRow& header = sample_.rows[*index];
    set_header(header);
    layout_.fullest_line = 0;

    // As in sqlite3, --skip counts the header, unless the options declare it.
    const uint64_t above = sample_.indexes[*index];
    const bool from_top = !options_.header;
    if (from_top) layout_.skip -= std::min(layout_.skip, above + 1);
    if (*index > 0 && !(from_top && options_.skip >= above)) PTWOP_CHECK(skip_titles(*index));
    return map_headings(header, options_.header || (from_top && options_.skip > above));
  }

  /// Accepts the rows above the header as titles if they are at most half as full as the header.
  Result<void> skip_titles(size_t header_index) {
    const CsvRow& header = sample_.rows[header_index];
    for (const CsvRow& row : std::span(sample_.rows).first(header_index))
      if (2 * filled_cells(row) > filled_cells(header))
        return refuse(header, fmt::format("it looks like headings, but line {} above it looks like "
                                          "data. Add --header-line {} to skip the lines above, or "
                                          "--no-header to import all lines.",
                                          row.line, header.line));
    doubt(header, fmt::format("the lines above these headings are taken as a title and left out. "
                              "--header-line {} confirms that.",
                              header.line));
    return {};
  }

  /// `declared`: the user said that the row is not data, so its headings may have other names.
  Result<void> map_headings(const CsvRow& header, bool declared) {
    const HeadingMatch match = match_headings(header, columns_);
    bool in_order = header.cells.size() == columns_.size();
    for (size_t i = 0; in_order && i < columns_.size(); ++i)
      in_order = !match.columns[i] || match.columns[i] == &columns_[i];
    if (declared && in_order && !options_.ignore_extra) {
      store_by_position();
      return {};
    }
    std::vector<std::string> unknown, missing;
    for (size_t i = 0; i < header.cells.size(); ++i) {
      if (match.columns[i]) {
        layout_.fields.push_back({Use::stored, *match.columns[i]});
        continue;
      }
      const bool ignored = options_.ignore_extra || options_.is_generated(header.cells[i]);
      layout_.fields.push_back({ignored ? Use::ignored : Use::unnamed, {}});
      if (options_.is_generated(header.cells[i])) continue;
      if (!trimmed_cell(header.cells[i]).empty() && unknown.size() < 10)
        unknown.push_back(shown_cell(header.cells[i]));
    }
    for (const ImportColumn& column : columns_)
      if (std::ranges::find(match.columns, &column) == match.columns.end())
        missing.push_back(shown_cell(column.name));
    const std::string no_heading = fmt::format("no heading names {}", fmt::join(missing, ", "));
    if (match.known == 0 || (!unknown.empty() && !options_.ignore_extra))
      return refuse(
          header,
          fmt::format("{} has no column for the heading{} {}{}. Rename the headings, or add {}{}"
                      "--no-header if the line is data.",
                      clean(options_.table), unknown.size() == 1 ? "" : "s",
                      fmt::join(unknown, ", "), missing.empty() ? "" : ", and " + no_heading,
                      match.known > 0 ? "--ignore-extra to leave those cells out, or " : "",
                      in_order && !declared ? "--header to import by position, or " : ""));
    if (!missing.empty())
      layout_.findings.push_back(LoadFinding::warning(
          refuse(header, no_heading + ", so the default value is used.").message));
    return check_duplicates();
  }

  const ImportOptions& options_;
  ImportColumns columns_;
  CsvSample sample_;
  ImportLayout layout_;
};

}  // namespace

Result<ImportLayout> detect_layout(const ImportOptions& options, ImportColumns columns) {
  return LayoutDetector(options, columns).run();
}

}  // namespace ptwop::ctl
