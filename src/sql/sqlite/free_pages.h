// Reads a database's freelist (https://sqlite.org/fileformat.html#the_freelist).
#pragma once
#include <vector>

#include "sql/sqlite/pages.h"

namespace ptwop::sql {

/// Returns the number of free pages according to the database header.
Result<uint32_t> free_page_count(const Pages& pages);

/// Returns the sorted numbers of the freelist's leaf pages. SQLite never reads their content.
/// Fails with corrupt if the freelist does not match the header.
Result<std::vector<uint32_t>> unused_pages(const Pages& pages);

}  // namespace ptwop::sql
