#include "seeds_main.h"

#include <fmt/format.h>
#include <sodium.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <thread>

#include "base/mutant.h"
#include "mutant_list.h"
#include "seed_options.h"

namespace ptwop::sim {
namespace {

constexpr unsigned kSeedSecondsMax = 100;

/// Several at a time; until one fails, where `one` is enough.
std::optional<SeedResult> run_seeds(const Simulator& simulator, uint64_t from, uint64_t count,
                                    bool one, const std::function<void(const SeedResult&)>& done) {
  std::optional<SeedResult> failed;
  const uint64_t last = from + count;
  Pool(std::max(1u, std::thread::hardware_concurrency()), kSeedSecondsMax)
      .run(
          [&](uint64_t& seed) {
            seed = from;
            return !(one && failed) && from++ < last;
          },
          [&](uint64_t seed) { return simulator.run_seed(seed, false); },
          [&](const SeedResult& result) {
            if (result.failed && !failed) failed = result;
            done(result);
          });
  return failed;
}

#ifdef PTWOP_MUTANTS
/// The first seed that fails.
std::optional<std::string> first_failure(const Simulator& simulator, uint64_t from,
                                         uint64_t count) {
  const auto by = run_seeds(simulator, from, count, true, [](const SeedResult&) {});
  return by ? std::optional(by->text.substr(0, by->text.find('\n'))) : std::nullopt;
}
#endif

}  // namespace

int seeds_main(int argc, char** argv, const Simulator& simulator) {
  SeedOptions seeds(simulator.seeds);
  std::optional<uint64_t> seed;
  bool trace = false;
  CLI::App app(simulator.description);
  app.add_option("--seed", seed, "this one");
  seeds.add_to(app);
  app.add_flag("--trace", trace, "print all that happens");
#ifdef PTWOP_MUTANTS
  std::string mutant, mutants;
  app.add_option("--mutant", mutant, "with this bug");
  app.add_option("--mutants", mutants, "with each bug of this list");
#endif
  CLI11_PARSE(app, argc, argv);
  if (sodium_init() < 0) return 1;
  // Engines on failing disks have much to say.
  if (!trace && !std::freopen("/dev/null", "w", stderr)) return 1;
#ifdef PTWOP_MUTANTS
  active_mutant = mutant;
  if (!mutants.empty())
    return run_mutants(mutant_names(mutants), seeds.count, [&] {
      return first_failure(simulator, seeds.first_for_mutants(), seeds.count);
    });
#endif
  if (seed && trace) {
    const SeedResult result = simulator.run_seed(*seed, true);
    fmt::print("{}\n", result.failed ? result.text : "it is well");
    return result.failed;
  }
  const uint64_t from = seed.value_or(seeds.first()), count = seed ? 1 : seeds.count;
  size_t failed = 0;
  SeedResult sum;
  run_seeds(simulator, from, count, false, [&](const SeedResult& result) {
    failed += result.failed;
    sum.acknowledged += result.acknowledged;
    sum.compacted += result.compacted;
    sum.excerpts += result.excerpts;
    seeds.report_digest(result.seed, result.digest);
    fmt::print("{}", result.text);
    std::fflush(stdout);
  });
  fmt::print("{}\n[suite] {} passed, {} failed, 0 skipped\n", simulator.summary(sum),
             count - failed, failed);
  return failed || !count;
}

}  // namespace ptwop::sim
