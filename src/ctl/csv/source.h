// The bytes of an input that is read several times: a regular file, or the copy of a pipe.
#pragma once
#include <memory>
#include <optional>
#include <string>

#include "ctl/scratch_file.h"

namespace ptwop::ctl {

struct CsvSource {
  std::string path;
  std::optional<std::string> encoding;  ///< A name for iconv. A byte-order mark comes first.
  /// If set, this is read, and `path` only names the source in messages.
  std::shared_ptr<const ScratchFile> copy;
  size_t row_mib = 1;  ///< The size limit of a CSV row.
};

/// Copies `source` to an encrypted temporary file, unless it is a regular file, and points it
/// there. With `standard_input`, copies that instead.
Result<void> spool_if_needed(CsvSource& source, bool standard_input);

/// One pass over a source.
class SourceReader {
 public:
  /// The size of every chunk but the last.
  static constexpr size_t kChunkBytes = 64 << 10;

  static Result<SourceReader> open(const CsvSource& source);
  /// Returns an empty chunk at the end.
  Result<Bytes> next();

 private:
  SourceReader() = default;

  std::optional<files::Input> file_;
  std::shared_ptr<const ScratchFile> copy_;
  size_t index_ = 0;  ///< Of the next chunk in `copy_`.
};

}  // namespace ptwop::ctl
