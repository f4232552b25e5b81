// Prepares a channel with `schema=own` for a purge.
#pragma once
#include "sql/tables/documents/op_batch.h"
#include "types/type.h"

namespace ptwop::tables {

/// A purge erases only what a write has replaced. This adds the writes that replace the weak values
/// which have lost, from the id `from` on. It returns the id at which to continue, or nullopt.
Result<std::optional<Bytes>> replace_lost_weak_values(const types::StateReader& state,
                                                      const Bytes& from, OpBatch& batch);

}  // namespace ptwop::tables
