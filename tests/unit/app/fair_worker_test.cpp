// The order in which the visitors' thread runs the jobs of several clients.
#include "app/fair_worker.h"

#include <doctest/doctest.h>

#include <latch>

namespace ptwop::app {
namespace {

TEST_CASE("clients take turns, and each client's jobs run in order") {
  std::latch queued(1);
  std::string order;
  FairWorker worker("test");
  worker.run("first", [&] { queued.wait(); });
  for (const char job : std::string("abc")) worker.run("busy", [&order, job] { order += job; });
  for (const char job : std::string("12")) worker.run("other", [&order, job] { order += job; });
  queued.count_down();
  worker.stop();
  worker.run("late", [&] { order += '!'; });
  CHECK(order == "a1b2c");
}

}  // namespace
}  // namespace ptwop::app
