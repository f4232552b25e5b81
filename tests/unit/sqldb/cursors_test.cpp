#include "sql/common/cursors.h"

#include <doctest/doctest.h>

#include <utility>

#include "support/memory_store.h"

namespace ptwop::sqldb {
namespace {

struct SteppedClock final : Clock {
  uint64_t wall_ms() const override { return now_ms; }
  uint64_t mono_ms() const override { return now_ms; }
  uint64_t now_ms = 0;
};

struct CountingEntropy final : Entropy {
  void fill(unsigned char* out, size_t size) override { std::fill_n(out, size, ++count); }
  unsigned char count = 0;
};

struct CountedQuery final : OpenQuery {
  explicit CountedQuery(int& count) : open(++count) {}
  CountedQuery(const CountedQuery&) = delete;
  CountedQuery& operator=(const CountedQuery&) = delete;
  ~CountedQuery() override { --open; }
  Result<bool> append_page(const sql::Bounds&, std::string&) override { return true; }
  int& open;
};

TEST_CASE("an idle cursor releases its query, and one that is used stays open") {
  SteppedClock clock;
  CountingEntropy entropy;
  const test::MemoryStore store;
  std::function<void()> timer;
  const SqlPorts ports{
      .clock = clock,
      .entropy = entropy,
      .store = store,
      .after = [&](uint64_t, std::function<void()> job) { timer = std::move(job); }};
  const auto pass = [&](uint64_t ms) {
    clock.now_ms += ms;
    REQUIRE(timer);
    std::exchange(timer, nullptr)();
  };
  int open = 0;
  Cursors cursors(ports);
  const auto add = [&](std::unique_ptr<OpenQuery> query) {
    std::string response = R"({"more":true})";
    cursors.add({}, std::move(query), response);
    return Cursors::remove_from(response);
  };
  const std::string idle = add(std::make_unique<CountedQuery>(open));
  const std::string used = add(std::make_unique<CountedQuery>(open));
  pass(59'000);
  CHECK(open == 2);
  add(std::move(*cursors.take({}, used)));
  pass(1'000);
  CHECK(open == 1);
  CHECK(!cursors.take({}, idle));
  pass(59'000);
  CHECK(open == 0);
  CHECK(!timer);
}

}  // namespace
}  // namespace ptwop::sqldb
