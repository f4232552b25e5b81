// The command line of a simulator whose runs are determined by one seed each:
//
//   PROGRAM --from S --count N    the seeds S, S+1, …; seed_options.h has the defaults
//   PROGRAM --seed S --trace      one of them, and what happened in it
//   PROGRAM --mutants FILE        (option `mutants` only) which deliberate bugs are caught
#pragma once
#include <fmt/format.h>

#include <cerrno>

#include "pool.h"
#include "random.h"

namespace ptwop::sim {

struct Simulator {
  std::string description;
  uint64_t seeds = 0;  ///< The number that runs by default.
  std::function<SeedResult(uint64_t seed, bool trace)> run_seed;
  /// Describes the work done, given the sum of all seeds' counters.
  std::function<std::string(const SeedResult& sum)> summary;
};

/// Runs one seed of a `World` that reports a failure by throwing.
template <class World>
SeedResult run_world(uint64_t seed, bool trace) {
  seed_sodium(seed);
  SeedResult out;
  out.seed = seed;
  try {
    World(seed, trace).run(out);
  } catch (const std::exception& error) {
    out.failed = true;
    out.text = fmt::format("seed {} FAILED {}\nreplay: {} --seed {} --trace\n", seed, error.what(),
                           program_invocation_name, seed);
  }
  return out;
}

/// Returns the program's exit status.
int seeds_main(int argc, char** argv, const Simulator& simulator);

}  // namespace ptwop::sim
