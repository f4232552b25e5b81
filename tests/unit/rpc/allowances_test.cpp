// The limits on writes without a token, over hours and days of simulated time.
#include "rpc/allowances.h"

#include <doctest/doctest.h>

namespace ptwop::rpc {
namespace {

constexpr uint64_t kOneDayMs = 86'400'000;

struct SteppedClock : Clock {
  uint64_t now_ms = 20'000 * kOneDayMs;
  uint64_t wall_ms() const override { return now_ms; }
  uint64_t mono_ms() const override { return now_ms; }
};

struct Limited {
  SteppedClock clock;
  VisitorLimits limits{1000, 1'000'000, 1'000'000, 1 << 30, 1 << 30, 1 << 30};
  Allowances allowances{clock, {}};

  /// Returns the error's data, or "stored".
  std::string store(const std::string& author, uint64_t bytes = 100) {
    const auto spent = allowances.spend(limits, {"client", author, bytes});
    return spent ? "stored" : spent.error().data;
  }
};

TEST_CASE_FIXTURE(Limited, "a rate allows a minute's records at once, and then one at a time") {
  limits.author_rate = 3;
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 3; ++i) CHECK(store("a") == "stored");
    CHECK(store("a") == R"("retry_ms":20000,"limit":"author_rate")");
    clock.now_ms += 19'999;
    CHECK(store("a") == R"("retry_ms":1,"limit":"author_rate")");
    clock.now_ms += 1;
    CHECK(store("a") == "stored");
    CHECK(store("a") == R"("retry_ms":20000,"limit":"author_rate")");
    clock.now_ms += 3'600'000;
  }
}

TEST_CASE_FIXTURE(Limited, "daily limits start afresh at midnight") {
  limits.author_bytes = 100;
  limits.total_bytes = 200;
  clock.now_ms += kOneDayMs - 5;
  CHECK(store("a") == "stored");
  CHECK(store("a") == R"("retry_ms":5,"limit":"author_bytes")");
  CHECK(store("b") == "stored");
  CHECK(store("c") == R"("retry_ms":5,"limit":"total_bytes")");
  CHECK(allowances.usage(limits).exhausted);
  clock.now_ms += 5;
  CHECK(!allowances.usage(limits).exhausted);
  CHECK(store("a") == "stored");
  CHECK(allowances.usage(limits).bytes == 100);
}

TEST_CASE_FIXTURE(Limited, "restarts do not raise the daily total") {
  limits.total_bytes = 100'000;
  Allowances::Daily saved;
  uint64_t stored = 0;
  for (int restart = 0; restart < 200; ++restart) {
    Allowances run(clock, saved);
    for (int i = 0; i < 15; ++i) {
      const auto must_save = run.spend(limits, {"client", "a", 100});
      if (must_save) stored += 100;
      if (must_save && *must_save) saved = run.to_save();
    }
  }
  CHECK(stored <= limits.total_bytes);
  CHECK(stored > limits.total_bytes / 2);
}

TEST_CASE_FIXTURE(Limited, "only so many authors are remembered") {
  limits.author_bytes = 100;
  size_t others = 0;
  const auto add_authors = [&] {
    for (size_t i = 0; i < Allowances::kRemembered; ++i) store(std::to_string(++others));
  };
  CHECK(store("a") == "stored");
  add_authors();
  CHECK(store("a") != "stored");
  add_authors();
  CHECK(store("a") == "stored");
}

}  // namespace
}  // namespace ptwop::rpc
