// Engine::propose creates a missing partition. That is right for a client's write, but not for the
// operations that the daemon proposes on its own, which may arrive after the partition was dropped.
#pragma once
#include "engine/engine.h"
#include "types/sql.h"

namespace ptwop::sqldb {

/// Proposes `op` if this daemon holds the partition. Otherwise calls `done` at once with not_found.
inline void propose_if_held(engine::Engine& engine, const engine::GroupRef& group, const Bytes& op,
                            uint64_t timeout_ms,
                            std::function<void(const Result<engine::ProposalResult>&)> done) {
  if (engine.has_group(group))
    return engine.propose(group, &types::sql_type(), op, timeout_ms, std::move(done));
  done(fail(Code::not_found,
            "The partition was dropped or moved during the transaction. Nothing was written. "
            "sql.partitions lists the existing ones."));
}

}  // namespace ptwop::sqldb
