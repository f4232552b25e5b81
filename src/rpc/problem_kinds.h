// The values that the `kind` of a problem can have in the result of system.health.
#pragma once
#include "engine/common/problem.h"

namespace ptwop::rpc {

inline constexpr auto kProblemKinds = engine::HealthProblem::kKindNames;

}  // namespace ptwop::rpc
