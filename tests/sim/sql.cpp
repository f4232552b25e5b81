// Databases of a `sql` channel on several replicas, in virtual time and from one seed: clients
// write and read at random while much goes wrong. At the end all replicas have the same bytes, and
// plain SQLite does the same transactions in the same order.
//
//   sql_sim --from S --count N    the seeds S, S+1, …
//   sql_sim --seed S --trace      one of them, and what happened in it
//   sql_sim --mutants FILE        (option `mutants` only) which deliberate bugs are caught
#include <fmt/format.h>
#include <sodium.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <thread>

#include "../support/seeds.h"
#include "base/mutant.h"
#include "mutant_list.h"
#include "pool.h"
#include "sql_clients.h"
#include "sql_replicas.h"

using namespace ptwop;
using namespace ptwop::sim;

namespace {

constexpr uint64_t kFaultsMs = 60'000;
constexpr uint64_t kLateMs = 30'000;  ///< So long after that a database may still end.
constexpr uint64_t kLookMs = 1'000;   ///< So often replicas are compared.
constexpr unsigned kSeedSecondsMax = 100;

/// All replicas hold the same, and that is right.
void compare(SqlReplicas& replicas, const SqlHistory& history, const std::string& database,
             uint64_t since_ms) {
  size_t there = 0;
  for (size_t i = 0; i < SqlReplicas::kCount; ++i)
    replicas.catch_up(i, database, [&, i](const auto& answer) {
      there += answer.ok();
      if (!answer)
        replicas.say(fmt::format("{} lacks {}: {}", i, database, answer.error().message));
    });
  if (!replicas.until([&] { return there == SqlReplicas::kCount; }))
    return replicas.fail("not all catch up with " + database);
  uint64_t look_ms = 0;
  const auto equal = [&] {
    if (replicas.now_ms() < look_ms) return false;
    look_ms = replicas.now_ms() + kLookMs;
    const std::string first = replicas.rows(0, database);
    for (size_t i = 1; i < SqlReplicas::kCount; ++i)
      if (replicas.rows(i, database) != first) return false;
    return true;
  };
  if (!replicas.until(equal)) {
    std::string have;
    for (size_t i = 0; i < SqlReplicas::kCount; ++i)
      have += fmt::format(" {}", order_in(replicas.pages(i, database)).size());
    return replicas.fail(
        fmt::format("replicas differ in {}: transactions there:{}", database, have));
  }
  const std::string wrong = history.wrong_in(database, replicas.pages(0, database), since_ms);
  if (!wrong.empty()) replicas.fail(database + ": " + wrong);
}

SeedResult run_seed(uint64_t seed, bool trace) {
  SqlReplicas replicas(seed, trace);
  SqlClients clients(seed, replicas);
  Random random(mix(seed, 5));
  const auto calm = [&](uint64_t since_ms) {
    if (!replicas.until([&] { return !clients.busy() && replicas.now_ms() >= since_ms; }))
      replicas.fail("some are never answered");
  };
  replicas.set_up();
  for (const uint64_t end = replicas.now_ms() + kFaultsMs;
       replicas.now_ms() < end && replicas.failure.empty(); replicas.step()) {
    replicas.disturb();
    if (random.below(5) == 0) clients.begin();
  }
  replicas.heal();
  calm(replicas.now_ms() + kLateMs);
  const uint64_t calm_ms = replicas.now_ms();
  const auto write_and_compare = [&] {
    clients.write_all();
    calm(0);
    for (const char* const database : {kMain, kMoves, kEnds})
      compare(replicas, clients.history(), database, database == kEnds ? calm_ms : 0);
  };
  write_and_compare();
  if (replicas.roll_back()) {
    calm(replicas.now_ms() + kLateMs);
    write_and_compare();
  }

  SeedResult out;
  out.seed = seed;
  out.failed = !replicas.failure.empty();
  out.acknowledged = static_cast<uint64_t>(std::ranges::count(
      clients.history().all, SqlHistory::Fate::done, &SqlHistory::Transaction::fate));
  if (out.failed)
    out.text = fmt::format("seed {} FAILED {}\nreplay: build/tests/sim/sql_sim --seed {} --trace\n",
                           seed, replicas.failure, seed);
  return out;
}

/// Several at a time; until one fails, where `one` is enough.
std::optional<SeedResult> run_seeds(uint64_t from, uint64_t count, bool one,
                                    const std::function<void(const SeedResult&)>& done) {
  std::optional<SeedResult> failed;
  const uint64_t last = from + count;
  Pool(std::max(1u, std::thread::hardware_concurrency()), kSeedSecondsMax)
      .run(
          [&](uint64_t& seed) {
            seed = from;
            return !(one && failed) && from++ < last;
          },
          [](uint64_t seed) { return run_seed(seed, false); },
          [&](const SeedResult& result) {
            if (result.failed && !failed) failed = result;
            done(result);
          });
  return failed;
}

#ifdef PTWOP_MUTANTS
/// The first seed that fails.
std::optional<std::string> first_failure(uint64_t from, uint64_t count) {
  const auto by = run_seeds(from, count, true, [](const SeedResult&) {});
  return by ? std::optional(by->text.substr(0, by->text.find('\n'))) : std::nullopt;
}
#endif

}  // namespace

int main(int argc, char** argv) {
  uint64_t from = 1, count = test::seeds(40);
  std::optional<uint64_t> seed;
  bool trace = false;
  CLI::App app("Simulates databases of sql channels");
  app.add_option("--seed", seed, "this one");
  app.add_option("--from", from, "the first seed");
  app.add_option("--count", count, "how many; else $PTWOP_SEEDS, or 40");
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
    return run_mutants(mutant_names(mutants), count, [&] { return first_failure(from, count); });
#endif
  if (seed && trace) {
    const SeedResult result = run_seed(*seed, true);
    fmt::print("{}\n", result.failed ? result.text : "it is well");
    return result.failed;
  }
  if (seed) from = *seed, count = 1;
  size_t failed = 0;
  uint64_t done = 0;
  run_seeds(from, count, false, [&](const SeedResult& result) {
    failed += result.failed;
    done += result.acknowledged;
    fmt::print("{}", result.text);
    std::fflush(stdout);
  });
  fmt::print("{} transactions done\n[suite] {} passed, {} failed, 0 skipped\n", done,
             count - failed, failed);
  return failed || !count;
}
