#include "ctl/csv/source_text.h"

#include <array>
#include <utility>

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

Result<SourceText> SourceText::open(const CsvSource& source, Decoder::Mode mode) {
  PTWOP_TRY(SourceReader reader, SourceReader::open(source));
  PTWOP_TRY(Bytes chunk, reader.next());
  for (const BinaryFormat& binary : kBinaryFormats)
    if (chunk.starts_with(binary.signature)) return wrong("{} is {}.", source.path, binary.message);
  if (!source.encoding && needs_encoding(chunk))
    return wrong(
        "{}, line 1: it has a zero byte. Name the file's encoding, for example --encoding "
        "UTF-16LE, or --encoding UTF-8 to keep such bytes.",
        source.path);
  SourceText text(std::move(reader), mode);
  if (source.encoding) PTWOP_CHECK(text.decoder_.set_encoding(*source.encoding));
  text.first_chunk_ = std::move(chunk);
  return text;
}

Result<void> SourceText::read(std::string& out) {
  ended_ = true;
  PTWOP_TRY(const Bytes chunk,
            first_chunk_ ? Result<Bytes>(*std::exchange(first_chunk_, {})) : reader_.next());
  if (chunk.empty()) return decoder_.finish(out);
  PTWOP_CHECK(decoder_.add(chunk, out));
  ended_ = false;
  return {};
}

}  // namespace ptwop::ctl
