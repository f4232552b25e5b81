// Voters whose data folders are copies, and the operator's confirmation that they were only moved.
#include <doctest/doctest.h>

#include "partition_fixture.h"

using namespace ptwop;

namespace {

Result<bool> confirm_move(test::Places& net, size_t i) {
  std::optional<Result<bool>> outcome;
  net.later(i, 1, [&](engine::Engine& engine) {
    engine.confirm_move("c", 20'000, [&](Result<bool> result) { outcome = std::move(result); });
  });
  REQUIRE(net.run_until(60'000, [&] { return outcome.has_value(); }));
  return *outcome;
}

}  // namespace

TEST_CASE("moved voters continue only after a confirmation, which does not cover a backup") {
  test::Places net(3, 3, 1);
  REQUIRE(net.write(0, "paris", "", "a") == 1);
  net.run_ms(10'000);
  net.at(2).set_online(false);
  net.at(0).restart_as_copy();
  bool is_restored = false;
  SUBCASE("both are moved") {}
  SUBCASE("one is restored, and then moved") { is_restored = true; }
  if (is_restored) net.at(1).restart(true);
  net.at(1).restart_as_copy();
  net.at(1).restart();
  CHECK(net.write(0, "paris", "a", "b", 10'000) != 1);
  const auto confirmed = confirm_move(net, 0);
  if (is_restored) {
    CHECK(confirmed.error().code == Code::no_majority);
    CHECK_FALSE(*confirm_move(net, 1));
  } else {
    CHECK(*confirmed);
    CHECK(net.write(1, "paris", "a", "c") == 1);
  }
}

TEST_CASE("one moved voter of three needs no confirmation") {
  test::Places net(3, 3, 2);
  REQUIRE(net.write(0, "paris", "", "a") == 1);
  net.at(0).restart_as_copy();
  net.run_ms(30'000);
  CHECK(net.write(0, "paris", "a", "b") == 1);
  net.run_ms(30'000);
  CHECK_FALSE(*confirm_move(net, 0));
}
