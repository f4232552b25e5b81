// Keeps the pages that a query reads again and again, as a lookup through an index does when the
// table exceeds SQLite's own cache. Reading a page from the store takes five times as long as from
// a file. Not thread-safe.
#pragma once
#include <unordered_map>
#include <vector>

#include "base/bytes.h"

namespace ptwop::sql {

class PageCache {
 public:
  PageCache() = default;
  ~PageCache() { clear(); }
  PageCache(const PageCache&) = delete;
  PageCache& operator=(const PageCache&) = delete;

  /// Returns null if the page is not kept.
  const Bytes* find(uint32_t number) const;
  /// Call after each read of a page that is not kept. Keeps the page if it was read before, unless
  /// the caches of all queries together have 64 MiB, or a quarter of the free memory.
  void note_read(uint32_t number, const Bytes& page);
  /// Call when the pages change, or the query pauses.
  void clear();

 private:
  size_t reads_ = 0, pages_max_ = 0;
  std::vector<bool> was_read_;  ///< By page number, modulo its size.
  std::unordered_map<uint32_t, Bytes> pages_;
};

}  // namespace ptwop::sql
