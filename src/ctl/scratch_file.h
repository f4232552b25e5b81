// A temporary file for the user's data. It has no name, and is encrypted with a random key that
// exists only in memory.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/files.h"

namespace ptwop::ctl {

/// A list of chunks. Errors name the folder and the remedy.
class ScratchFile {
 public:
  /// Creates the file in $TMPDIR or /var/tmp.
  static Result<ScratchFile> create();

  /// Must not be called again after an error. The earlier chunks stay readable.
  Result<void> append(Bytes chunk);
  /// `index` must be less than `chunks()`.
  Result<Bytes> read(size_t index) const;
  size_t chunks() const { return offsets_.size() - 1; }

 private:
  ScratchFile() = default;
  void crypt(Bytes& chunk, size_t index) const;
  Error failure(std::string_view action) const;

  std::string folder_;
  files::Fd file_;
  Bytes key_;
  std::vector<uint64_t> offsets_ = {0};  ///< Of each chunk, and of the file's end.
};

}  // namespace ptwop::ctl
