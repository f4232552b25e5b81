// Finds the rows of a load that have the key of an earlier row.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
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
  void add(std::string_view key, uint64_t line) {
    Bucket& bucket = buckets_[std::hash<std::string_view>()(key) % buckets_.size()];
    append_be64(bucket.tail, line);
    append_be32(bucket.tail, static_cast<uint32_t>(key.size()));
    bucket.tail += key;
    if (bucket.tail.size() < kBucketTailBytes) return;
    writable_ = writable_ && file_->append(bucket.tail).ok();
    if (!writable_) return;
    bucket.chunks.push_back(file_->chunks() - 1);
    bucket.tail.clear();
  }

  Result<Duplicates> find() const {
    Duplicates found;
    for (const Bucket& bucket : buckets_) {
      FirstLines seen;
      for (const size_t index : bucket.chunks) {
        PTWOP_TRY(const Bytes records, file_->read(index));
        count_duplicates(records, seen, found);
      }
      count_duplicates(bucket.tail, seen, found);
    }
    return found;
  }

 private:
  static constexpr size_t kBucketTailBytes = 6 << 10;
  using FirstLines = std::unordered_map<std::string, uint64_t>;

  /// A sequence of records: the line, the key's size, and the key.
  struct Bucket {
    std::vector<size_t> chunks;  ///< The earlier records, as indexes into `file_`.
    Bytes tail;
  };

  static void count_duplicates(BytesView records, FirstLines& seen, Duplicates& found) {
    while (!records.empty()) {
      const uint64_t line = read_be64(records);
      const std::string_view key = records.substr(12, read_be32(records.substr(8)));
      records.remove_prefix(12 + key.size());
      const auto [first, is_new] = seen.emplace(key, line);
      if (is_new) continue;
      if (++found.rows == 1 || line < found.line)
        found = {found.rows, first->first, line, first->second};
    }
  }

  Result<ScratchFile> file_ = ScratchFile::create();
  bool writable_ = file_.ok();
  std::array<Bucket, 256> buckets_;
};

}  // namespace ptwop::ctl
