#include "ctl/bulk/duplicates.h"

#include <unordered_map>

namespace ptwop::ctl {
namespace {

constexpr size_t kBucketTailBytes = 6 << 10;

using FirstLines = std::unordered_map<std::string, uint64_t>;

void count_duplicates(BytesView records, FirstLines& seen, Duplicates& found) {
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

}  // namespace

void DuplicateFinder::add(std::string_view key, uint64_t line) {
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

Result<Duplicates> DuplicateFinder::find() const {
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

}  // namespace ptwop::ctl
