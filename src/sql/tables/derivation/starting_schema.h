// An admin can publish its schema record (own_schema.h). A device that has no record yet starts
// from that one, and runs only the later migrations.
#pragma once
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

/// Fails with not_admin unless this daemon may publish its schema.
Result<void> check_may_share_schema(const engine::ChannelView& channel);
/// Returns the operation that publishes the view's record.
Result<Bytes> starting_schema_op(const View& view);
/// Returns the newest valid record that an admin has published, or an empty string. Fails with
/// `outdated` if there is none that this SQLite can read, but one for a newer SQLite.
Result<Bytes> find_starting_schema(const View& view);
/// Whether the channel has rows, while this device has neither a record nor one to start from.
Result<bool> has_rows_without_schema(const View& view);

}  // namespace ptwop::tables
