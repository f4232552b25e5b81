// A channel's essential rows: its name, address and local settings, its members' addresses, where
// its partitions are stored, and its control lists, which hold the keys. A repair can neither fetch
// nor decrypt the rest without them, so the store keeps a second copy.
#pragma once
#include <set>

#include "engine/common/ports.h"

namespace ptwop::engine {

/// Returns the numbers of all channels.
Result<std::set<uint32_t>> stored_channels(const StoreReader& store);
/// Returns the rows that say which fields of a `doc` channel are indexed.
Result<Changes> index_settings(const StoreReader& store, uint32_t channel);
/// Returns the rows as puts, or none if there is no such channel.
Result<Changes> essential_rows(const StateStore& store, uint32_t channel);
/// Returns the channels whose essential rows a commit may change.
std::set<uint32_t> channels_with_new_essentials(const Changes& changes);

}  // namespace ptwop::engine
