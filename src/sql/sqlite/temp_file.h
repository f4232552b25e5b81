// A journal, a sort file or a spool. Unwritten parts read as zeros. Not thread-safe.
#pragma once
#include "sql/sqlite/overlay.h"

namespace ptwop::sql {

class TempFile {
 public:
  /// `used` counts the blocks of all files that share `capacity`. Both must outlive this object.
  TempFile(const Capacity& capacity, std::atomic<size_t>& used)
      : capacity_(capacity), used_(used) {}
  ~TempFile() { used_ -= blocks_.size(); }
  TempFile(const TempFile&) = delete;
  TempFile& operator=(const TempFile&) = delete;

  uint64_t size() const { return size_; }
  /// Returns the block that holds the byte `at`.
  Result<Bytes> block_at(uint64_t at) const {
    return blocks_.read(static_cast<uint32_t>(at / kPageBytes));
  }

  /// Errors: too_large, disk_full, internal.
  Result<void> write(uint64_t at, BytesView bytes) {
    while (!bytes.empty()) {
      const uint64_t number = at / kPageBytes;
      if (number >= capacity_.temp_pages || used_ >= capacity_.temp_pages)
        return capacity_.no_temp_space();
      const BytesView part = bytes.substr(0, kPageBytes - at % kPageBytes);
      const size_t before = blocks_.size();
      PTWOP_CHECK(blocks_.write(static_cast<uint32_t>(number), at % kPageBytes, part,
                                capacity_.overflow_at(used_)));
      used_ += blocks_.size() - before;
      bytes.remove_prefix(part.size());
      at += part.size();
    }
    size_ = std::max(size_, at);
    return {};
  }

  Result<void> truncate(uint64_t size) {
    size_ = std::min(size_, size);
    const size_t before = blocks_.size(), end = size_ % kPageBytes;
    blocks_.truncate((size_ + kPageBytes - 1) / kPageBytes);
    used_ -= before - blocks_.size();
    const auto last = static_cast<uint32_t>(size_ / kPageBytes);
    if (!blocks_.contains(last)) return {};
    return blocks_.write(last, end, Bytes(kPageBytes - end, '\0'), {});
  }

 private:
  const Capacity& capacity_;
  std::atomic<size_t>& used_;
  Blocks blocks_;
  uint64_t size_ = 0;
};

}  // namespace ptwop::sql
