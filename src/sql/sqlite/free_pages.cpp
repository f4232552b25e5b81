#include "sql/sqlite/free_pages.h"

#include <algorithm>

namespace ptwop::sql {
namespace {

constexpr size_t kFirstTrunkAt = 32, kFreeCountAt = 36;

uint32_t number_in(BytesView page, size_t offset) { return read_be32(page.substr(offset, 4)); }

}  // namespace

Result<uint32_t> free_page_count(const Pages& pages) {
  if (pages.count() == 0) return 0;
  PTWOP_TRY(const Bytes header, pages.page(1));
  return number_in(header, kFreeCountAt);
}

Result<std::vector<uint32_t>> unused_pages(const Pages& pages) {
  const Error damaged =
      fail(Code::corrupt, "The database's list of free pages is damaged. Nothing was written.");
  PTWOP_TRY(const Bytes header, pages.page(1));
  uint32_t left = number_in(header, kFreeCountAt);
  if (left > pages.count()) return damaged;
  std::vector<uint32_t> leaves;
  for (uint32_t next = number_in(header, kFirstTrunkAt); left > 0;) {
    if (next == 0 || next > pages.count()) return damaged;
    PTWOP_TRY(const Bytes trunk, pages.page(next));
    const uint32_t count = number_in(trunk, 4);
    if (count >= left || count > kPageBytes / 4 - 2) return damaged;
    for (size_t i = 0; i < count; ++i) leaves.push_back(number_in(trunk, 8 + 4 * i));
    left -= count + 1;
    next = number_in(trunk, 0);
  }
  std::ranges::sort(leaves);
  return leaves;
}

}  // namespace ptwop::sql
