// What the store records about the databases of a `sql` channel besides their content: which are
// corrupt, and which were kept when a forced new group replaced them.
#pragma once
#include <map>
#include <string>

#include "engine/common/ports.h"

namespace ptwop::engine {

/// The outcome of SQLite's integrity check on the local copy of a partition.
struct Integrity {
  std::string partition;
  Bytes copy;         ///< `copy_id` at the time of the check.
  std::string fault;  ///< Empty if the database is intact.
};

/// Identifies the local copy of a partition. It changes when a snapshot or an import replaces the
/// database, but not with a write. It is empty if the partition is not stored here.
Result<Bytes> copy_id(const StoreReader& store, uint32_t channel, const std::string& partition);
/// Returns the change that records the outcome.
Change integrity_row(uint32_t channel, const Integrity& checked);
/// Returns the fault of each partition that failed its last check and was not replaced since.
Result<std::map<std::string, std::string>> corrupt_databases(const StoreReader& store,
                                                             uint32_t channel);

/// Returns the key of the row that keeps the state with this storage number. Its value is the
/// partition's name.
Bytes kept_database_key(uint32_t channel, uint32_t state);
/// Returns the partition of each kept database, by its storage number.
Result<std::map<uint32_t, std::string>> kept_databases(const StoreReader& store, uint32_t channel);

}  // namespace ptwop::engine
