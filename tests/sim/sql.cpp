// Databases of a `sql` channel on several replicas, in virtual time and from one seed: clients
// write and read at random while much goes wrong. At the end all replicas have the same bytes, and
// plain SQLite does the same transactions in the same order.
// seeds_main.h describes the command line.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

#include "network_digest.h"
#include "seeds_main.h"
#include "sql_clients.h"
#include "sql_replicas.h"

using namespace ptwop;
using namespace ptwop::sim;

namespace {

constexpr uint64_t kFaultsMs = 60'000;
constexpr uint64_t kLateMs = 30'000;  ///< So long after that a database may still end.
constexpr uint64_t kLookMs = 1'000;   ///< So often replicas are compared.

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
  out.digest = mix_bytes(digest_of(replicas.network()), replicas.rows(0, kMain));
  out.acknowledged = static_cast<uint64_t>(std::ranges::count(
      clients.history().all, SqlHistory::Fate::done, &SqlHistory::Transaction::fate));
  if (out.failed)
    out.text = fmt::format("seed {} FAILED {}\nreplay: {} --seed {} --trace\n", seed,
                           replicas.failure, program_invocation_name, seed);
  return out;
}

}  // namespace

int main(int argc, char** argv) {
  const auto summary = [](const SeedResult& sum) {
    return fmt::format("{} transactions done", sum.acknowledged);
  };
  return seeds_main(argc, argv, {"Simulates databases of sql channels", 40, run_seed, summary});
}
