#pragma once
#include "seeds_main.h"

namespace ptwop::sim {

/// Simulates a `tables` channel with schema=own, whose devices upgrade at random times.
SeedResult run_own_tables(uint64_t seed, bool trace);

}  // namespace ptwop::sim
