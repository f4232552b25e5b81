// The engine's last check of a write that was computed from a view. A node claims to have seen all
// that its replica holds, so it would hide the conflict with a change that arrived after the view.
// Each check fails with other_version. The caller must keep the view until the engine has
// responded.
#pragma once
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

/// Checks all rows that the operations write.
engine::Admit admit_if_unchanged(const std::shared_ptr<const View>& view);
/// Checks only these rows, for a part of a migration.
engine::Admit admit_if_unchanged(const std::shared_ptr<const View>& view,
                                 std::vector<std::string> ids);
/// Also fails if any other row has arrived, and if a local transaction has changed one of the rows.
engine::Admit admit_if_nothing_arrived(const std::shared_ptr<const View>& view);

}  // namespace ptwop::tables
