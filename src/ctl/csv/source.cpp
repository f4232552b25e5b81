#include "ctl/csv/source.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "ctl/progress.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

Result<ScratchFile> copy_to_temporary_file(int from, const std::string& name) {
  PTWOP_TRY(ScratchFile copy, ScratchFile::create());
  StatusLine status(::isatty(from) != 1);
  Bytes chunk(SourceReader::kChunkBytes, '\0');
  for (size_t filled = 0;;) {
    const ssize_t size = ::read(from, chunk.data() + filled, chunk.size() - filled);
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return wrong("{} cannot be read: {}.", name, std::strerror(errno));
    filled += static_cast<size_t>(size);
    if (size == 0 || filled == chunk.size())
      PTWOP_CHECK(copy.append(chunk.substr(0, std::exchange(filled, 0))));
    if (size == 0) return copy;
    status.show(fmt::format("reading: {} MiB", (copy.chunks() * chunk.size()) >> 20));
  }
}

}  // namespace

Result<void> spool_if_needed(CsvSource& source, bool standard_input) {
  files::Fd opened;
  if (standard_input) {
    source.path = "standard input";
  } else {
    struct stat info {};
    opened = files::Fd(::open(source.path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!opened || ::fstat(opened.get(), &info) != 0)
      return wrong("{} cannot be opened: {}.", source.path, std::strerror(errno));
    if (S_ISREG(info.st_mode)) return {};
  }
  PTWOP_TRY(ScratchFile copy,
            copy_to_temporary_file(standard_input ? STDIN_FILENO : opened.get(), source.path));
  source.copy = std::make_shared<ScratchFile>(std::move(copy));
  return {};
}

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
