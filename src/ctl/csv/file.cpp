#include "ctl/csv/file.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

struct BinaryFormat {
  std::string_view signature, message;
};

constexpr std::array kBinaryFormats = {
    BinaryFormat{"PK\x03\x04", "a workbook or a ZIP archive, not CSV. Save or extract it as CSV"},
    BinaryFormat{"\xd0\xcf\x11\xe0", "an Excel workbook, not CSV. Save it as CSV"},
    BinaryFormat{"\x1f\x8b", "compressed with gzip. Decompress it first"},
    BinaryFormat{{"SQLite format 3\0", 16},
                 "a SQLite database, not CSV. Load it with `ptwopctl sql import`"},
};

}  // namespace

Result<CsvFile> CsvFile::open(const CsvSource& source, CsvFormat format) {
  PTWOP_TRY(SourceReader input, SourceReader::open(source));
  CsvFile file(std::move(input), source, format);
  PTWOP_TRY(const std::string chunk, file.file_.next());
  for (const BinaryFormat& binary : kBinaryFormats)
    if (chunk.starts_with(binary.signature)) return wrong("{} is {}.", source.path, binary.message);
  if (source.encoding) {
    const bool marked = chunk.starts_with(kByteOrderMark) || chunk.starts_with("\xff\xfe") ||
                        chunk.starts_with("\xfe\xff");
    if (marked && !lower(*source.encoding).starts_with("utf"))
      return wrong(
          "{} begins with a Unicode byte-order mark, so it is not in {}. Leave out --encoding.",
          source.path, clean(*source.encoding));
    PTWOP_TRY(file.transcoder_, Transcoder::open(*source.encoding));
  }
  file.decode(chunk);
  return file;
}

Result<std::optional<CsvRow>> CsvFile::next() {
  for (;;) {
    auto row = reader_.next();
    if (!row) return wrong("{}, {}", path_, row.error().message);
    if (*row) {
      for (const std::string& cell : (*row)->cells)
        if (!valid_utf8(cell))
          return csv_error(path_, (*row)->line,
                           fmt::format("{} is not valid UTF-8. Name the file's encoding, for "
                                       "example --encoding WINDOWS-1252.",
                                       shown_cell(cell)));
      return row;
    }
    if (undecodable_) return csv_error(path_, reader_.line(), undecodable_->message);
    if (ended_) return row;
    PTWOP_TRY(const std::string chunk, file_.next());
    decode(chunk);
  }
}

/// Passes a chunk to the parser. An empty chunk is the end of the file.
void CsvFile::decode(std::string_view chunk) {
  ended_ = chunk.empty();
  const auto check = [&](const Result<void>& done) {
    if (!done && !undecodable_) undecodable_ = done.error();
  };
  std::string converted, text;
  if (transcoder_) {
    check(ended_ ? transcoder_->finish(converted) : transcoder_->add(chunk, converted));
    chunk = converted;
  }
  check(decoder_.add(chunk, text));
  if (ended_) check(decoder_.finish(text));
  reader_.add(text);
  if (ended_ && !undecodable_) reader_.finish();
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
