#include "ctl/csv/source.h"

#include "ctl/values.h"

namespace ptwop::ctl {

Result<SourceReader> SourceReader::open(const CsvSource& source) {
  SourceReader reader;
  reader.copy_ = source.copy;
  if (source.copy) return reader;
  auto file = files::Input::open(source.path);
  if (!file) return wrong(file.error().message + '.');
  reader.file_ = std::move(*file);
  return reader;
}

Result<Bytes> SourceReader::next() {
  if (copy_) return index_ < copy_->chunks() ? copy_->read(index_++) : Bytes();
  Bytes chunk(kChunkBytes, '\0');
  const auto size = file_->read(chunk.data(), chunk.size());
  if (!size) return wrong(size.error().message + '.');
  chunk.resize(*size);
  return chunk;
}

}  // namespace ptwop::ctl
