// Finds data that a reader has stored and cannot decrypt.
#pragma once
#include <optional>

#include "engine/common/problem.h"

namespace ptwop::engine {

class Channel;

/// Reports the lists of a readable CRDT channel that have stopped at a node whose key is missing.
/// Queries still succeed in that state, so nothing else tells the user.
std::optional<HealthProblem> missing_key_problem(Channel& channel, uint64_t wall_ms);
/// How a reader gets a key of the channel at `address`.
std::string missing_key_advice(std::string_view address);

}  // namespace ptwop::engine
