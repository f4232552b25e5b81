// The options with which every simulator selects its seeds:
//
//   --from S      the first seed; by default $PTWOP_SEED, or 1
//   --count N     the number of seeds; by default $PTWOP_SEEDS, or the simulator's own number
//   --digests     prints a digest of each run, which is the same with every compiler
//
// No simulator picks a seed by chance: the same command and environment give the same runs.
#pragma once
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <optional>

#include "../support/seeds.h"

namespace ptwop::sim {

struct SeedOptions {
  explicit SeedOptions(uint64_t default_count) : count(test::seeds(default_count)) {}

  void add_to(CLI::App& app) {
    app.add_option("--from", from, "the first seed (default: $PTWOP_SEED, or 1)");
    app.add_option("--count", count, "the number of seeds (default: $PTWOP_SEEDS, if set)")
        ->capture_default_str();
    app.add_flag("--digests", digests, "print a digest of each run");
  }

  uint64_t first() const { return from.value_or(test::first_seed()); }
  /// Ignores $PTWOP_SEED, because a mutant could survive other seeds by chance.
  uint64_t first_for_mutants() const { return from.value_or(1); }

  void report_digest(uint64_t seed, uint64_t digest) const {
    if (digests) fmt::print("seed {} digest {:016x}\n", seed, digest);
  }

  std::optional<uint64_t> from;
  uint64_t count;
  bool digests = false;
};

}  // namespace ptwop::sim
