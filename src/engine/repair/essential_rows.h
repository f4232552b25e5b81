// What the store keeps of a channel outside the database (store/spare_rows.h).
//
// Its essential rows are its control lists, which hold the keys, the settings of its indexes, and
// the kinds that common/row_kinds.h marks as spare. Of the other kinds that exist only here, the
// store notes which are in use, so that a repair reports the loss of those and no others.
#pragma once
#include <optional>
#include <set>

#include "engine/common/row_kinds.h"

namespace ptwop::engine {

struct SpareCopy {
  Changes rows;  ///< As puts.
  /// A byte for each reported kind that has rows. Formats up to 6 have none, and fewer rows.
  std::optional<Bytes> kinds_in_use;
};

/// Returns the numbers of all channels.
Result<std::set<uint32_t>> stored_channels(const StoreReader& store);
/// Returns the rows that say which fields of a `doc` channel are indexed.
Result<Changes> index_settings(const StoreReader& store, uint32_t channel);
/// Returns a copy without rows if there is no such channel. What a damaged store cannot read comes
/// from `earlier`, so that the copy still follows the other rows. Fails if that is incomplete.
Result<SpareCopy> spare_copy(const StateStore& store, uint32_t channel,
                             const SpareCopy& earlier = {});

/// What a commit may change of the spare copies.
struct SpareChanges {
  std::set<uint32_t> channels;  ///< Their copies are outdated.
  /// The reported kinds that get rows. A copy is outdated unless it has the kind in use.
  std::set<std::pair<uint32_t, Meta>> used_kinds = {};
};
SpareChanges spare_changes(const Changes& changes);

}  // namespace ptwop::engine
