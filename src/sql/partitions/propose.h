// Engine::propose creates a missing partition. That is right for a client's write, but not for the
// operations that the daemon proposes on its own, which may arrive after the partition was dropped.
#pragma once
#include "engine/engine.h"
#include "sql/common/task.h"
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

/// The same from any thread, for an operation whose outcome does not matter.
inline void propose_cleanup(const SqlPorts& ports, const engine::GroupRef& group, const Bytes& op) {
  constexpr uint64_t kCleanupMs = 10'000;
  ports.submit([group, op](engine::Engine& engine) {
    propose_if_held(engine, group, op, kCleanupMs, [](const Result<engine::ProposalResult>&) {});
  });
}

}  // namespace ptwop::sqldb
