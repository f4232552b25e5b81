#include "ctl/csv/file.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {

Result<CsvFile> CsvFile::open(const CsvSource& source, CsvFormat format) {
  PTWOP_TRY(SourceText text, SourceText::open(source, Decoder::Mode::verbatim));
  return CsvFile(std::move(text), source, format);
}

Result<std::optional<CsvRow>> CsvFile::next() {
  for (;;) {
    auto row = reader_.next();
    if (!row) return wrong("{}, {}", path_, row.error().message);
    if (*row) {
      for (const std::string& cell : (*row)->cells)
        if (!valid_utf8(cell))
          return csv_error(
              path_, (*row)->line,
              fmt::format("{} is not valid UTF-8.{}", shown_cell(cell), kEncodingAdvice));
      return row;
    }
    if (!read_) return csv_error(path_, reader_.line(), read_.error().message);
    if (text_.ended()) return row;
    std::string piece;
    read_ = text_.read(piece);
    reader_.add(piece);
    if (read_ && text_.ended()) reader_.finish();
  }
}

Error csv_error(const std::string& path, size_t line, std::string_view what) {
  return wrong("{}, line {}: {}", path, line, what);
}

std::string shown_cell(std::string_view cell) { return '"' + cut(clean(cell), 40) + '"'; }

std::string_view trimmed_cell(std::string_view cell) {
  constexpr std::array<std::string_view, 4> kBlanks = {" ", "\t", "\xc2\xa0", kByteOrderMark};
  const auto visible = [](char c) { return c > ' ' && c <= '~'; };
  if (!cell.empty() && visible(cell.front()) && visible(cell.back())) return cell;
  for (size_t before = 0; before != cell.size();) {
    before = cell.size();
    for (const std::string_view blank : kBlanks) {
      if (cell.starts_with(blank)) cell.remove_prefix(blank.size());
      if (cell.ends_with(blank)) cell.remove_suffix(blank.size());
    }
  }
  return cell;
}

size_t filled_cells(const CsvRow& row) {
  return static_cast<size_t>(std::ranges::count_if(
      row.cells, [](const std::string& cell) { return !trimmed_cell(cell).empty(); }));
}

}  // namespace ptwop::ctl
