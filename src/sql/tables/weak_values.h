// With `schema=own`, seeds and backfills write weak values, which apply only where the row has no
// other. Each such write adds one member, named by types::kWeakPrefix and its time, whose value is
// an object of cells. The oldest wins, so no weak value overwrites anything.
// StoredCell (row.h) reads them, and these functions write them.
#pragma once
#include <set>

#include "base/clock.h"
#include "sql/tables/row.h"

namespace ptwop::tables {

/// Returns a name for weak values that are written now.
std::string weak_name(const Clock& clock, Entropy& entropy);
/// Returns a patch that adds the cells of `object` as weak values. A seed also creates the row.
Bytes weak_patch(const std::string& name, BytesView object, bool is_seed);
/// An update replaces a column's weak values with this checksum of one byte, so that a purge can
/// erase them, and a late migration can still tell that it repeats a backfill.
Bytes erased_cell(BytesView cell);
/// Returns the patch that does so for those members, or an empty string if they have none.
Bytes erasing_patch(BytesView object, const std::set<std::string_view>& members);
/// The same for the weak values that have lost to a concurrent write.
Bytes erasing_patch(BytesView object);
/// Returns `object` with the values of `old` for which `table` has no column.
Bytes with_unknown_members(const Definition& table, BytesView object, BytesView old);

}  // namespace ptwop::tables
