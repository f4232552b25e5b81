#include "sql/sqlite/page_cache.h"

#include <algorithm>
#include <atomic>

#include "sql/sqlite/free_memory.h"
#include "sql/sqlite/pages.h"

namespace ptwop::sql {
namespace {

constexpr size_t kCachedPagesMax = (64 << 20) / kPageBytes;
/// SQLite's own cache holds this many pages, so a query with fewer reads needs no other.
constexpr size_t kReadsWithoutCache = 500;
constexpr size_t kTrackedPages = 1 << 20;

std::atomic<size_t>& cached_pages() {
  static std::atomic<size_t> count = 0;
  return count;
}

}  // namespace

const Bytes* PageCache::find(uint32_t number) const {
  const auto found = pages_.find(number);
  return found == pages_.end() ? nullptr : &found->second;
}

// A full cache evicts nothing. Queries read their pages in cycles, so the page that was used least
// recently is the next one that they need.
void PageCache::note_read(uint32_t number, const Bytes& page) {
  if (++reads_ <= kReadsWithoutCache) return;
  if (was_read_.empty()) {
    was_read_.resize(kTrackedPages);
    pages_max_ = std::min<uint64_t>(kCachedPagesMax, free_memory() / 4 / kPageBytes);
  }
  auto was_read = was_read_[number % kTrackedPages];
  if (was_read && cached_pages() < pages_max_ && pages_.emplace(number, page).second)
    ++cached_pages();
  was_read = true;
}

void PageCache::clear() {
  if (reads_ > kReadsWithoutCache) {
    cached_pages() -= pages_.size();
    decltype(pages_)().swap(pages_);
    decltype(was_read_)().swap(was_read_);
  }
  reads_ = 0;
}

}  // namespace ptwop::sql
