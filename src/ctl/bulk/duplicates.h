// Finds the rows of a load that have the key of an earlier row.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/scratch_file.h"

namespace ptwop::ctl {

struct Duplicates {
  uint64_t rows = 0;
  // The one with the lowest line, if there are any:
  std::string key;
  uint64_t line = 0, earlier_line = 0;
};

/// Splits the keys by hash into buckets in a temporary file, and searches one bucket at a time. If
/// that file cannot be written, the keys stay in memory.
class DuplicateFinder {
 public:
  void add(std::string_view key, uint64_t line);
  Result<Duplicates> find() const;

 private:
  /// A sequence of records: the line, the key's size, and the key.
  struct Bucket {
    std::vector<size_t> chunks;  ///< The earlier records, as indexes into `file_`.
    Bytes tail;
  };

  Result<ScratchFile> file_ = ScratchFile::create();
  bool writable_ = file_.ok();
  std::array<Bucket, 256> buckets_;
};

}  // namespace ptwop::ctl
