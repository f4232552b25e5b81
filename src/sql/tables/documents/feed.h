// Turns the change feed of a `tables` channel, which reports documents, into that of a `sql`
// channel.
#pragma once
#include "engine/channel/change_feed.h"
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

/// `view` must have the documents from which the changes were read. Changes to the schema become
/// one change of the whole partition. Rows without a table are left out: its definition is such a
/// change.
Result<std::vector<engine::PlaceChange>> as_row_changes(
    const View& view, const std::vector<engine::PlaceChange>& changes);

}  // namespace ptwop::tables
