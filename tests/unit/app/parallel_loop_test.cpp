#include "app/parallel_loop.h"

#include <doctest/doctest.h>

#include <latch>
#include <vector>

namespace ptwop::app {
namespace {

TEST_CASE("a parallel loop returns once every index has been visited exactly once") {
  for (const unsigned cores : {0U, 1U, 2U, 100U}) {
    ParallelLoop loop(cores);
    for (size_t count = 0; count < 200; ++count) {
      std::vector<int> visits(count);
      loop(count, [&](size_t index) { ++visits[index]; });
      REQUIRE(visits == std::vector(count, 1));
    }
  }
}

TEST_CASE("a parallel loop runs one call per core at the same time") {
  ParallelLoop loop(4);
  std::latch all_started(4);
  loop(4, [&](size_t) { all_started.arrive_and_wait(); });
  CHECK(all_started.try_wait());
}

}  // namespace
}  // namespace ptwop::app
