// Reads a damaged write-ahead log. RocksDB's own reader is not public, and gives up the rest of a
// 32 KiB block after an error. Internal to the store module.
// Format: https://github.com/facebook/rocksdb/wiki/Write-Ahead-Log-File-Format
#pragma once
#include <optional>

#include "base/bytes.h"

namespace ptwop::store {

class LogReader {
 public:
  /// `log` is the decrypted file, and must outlive the reader.
  explicit LogReader(BytesView log) : log_(log) {}

  /// Returns the next intact record, which is a rocksdb::WriteBatch, or nothing at the end.
  std::optional<Bytes> next();
  /// True once the reader has passed bytes that belong to no intact record.
  bool has_skipped() const { return skipped_; }

 private:
  BytesView log_;
  size_t offset_ = 0;
  bool skipped_ = false;
};

}  // namespace ptwop::store
