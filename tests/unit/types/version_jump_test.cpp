#include "types/version_jump.h"

#include <doctest/doctest.h>

#include "support/memory_state.h"
#include "types/consensus_type.h"

using namespace ptwop;
using namespace ptwop::types;

namespace {

constexpr uint64_t kJumpNowMs = 1'800'000'000'000, kJumpYearMs = uint64_t{366} * 86'400'000;

/// A group's state, on which the tests write and restore.
struct JumpingState {
  test::MemoryState state;

  uint64_t version() const { return *last_write_version(state); }
  void write() { REQUIRE(CommandStep{state, {}}.next_version().ok()); }
  uint64_t restore(uint64_t wall_ms) {
    REQUIRE(record_forced_restart(state, {.first = *plan_version_jump(state, 0, wall_ms)}).ok());
    return version();
  }
  void restore_with_older_release() {
    REQUIRE(record_forced_restart(state, {.first = version() + kRestartGap}).ok());
  }
};

}  // namespace

TEST_CASE("a later restore of the same copy gets a higher version") {
  for (const bool jumped_before : {false, true})
    for (const int older_restores : {0, 1, 5}) {
      JumpingState backup;
      backup.write();
      if (jumped_before) backup.restore(kJumpNowMs - 1);
      for (int i = 0; i < older_restores; ++i) backup.restore_with_older_release();
      backup.write();
      uint64_t last = backup.version();
      for (const uint64_t later_ms : {uint64_t{0}, uint64_t{1}, kJumpYearMs, 200 * kJumpYearMs}) {
        JumpingState copy = backup;
        CHECK(copy.restore(kJumpNowMs + later_ms) > last);
        copy.write();
        last = copy.version();
        CHECK(last < uint64_t{1} << 53);
        CHECK(*count_writes(copy.state) == 3);
      }
    }
}

TEST_CASE("a wrong clock neither lowers versions nor takes them past 2^53") {
  JumpingState group;
  uint64_t last = 0;
  for (const uint64_t wall_ms : {uint64_t{0}, kJumpNowMs, uint64_t{5}, UINT64_MAX, kJumpNowMs}) {
    CHECK(group.restore(wall_ms) > last);
    last = group.version();
    CHECK(last < uint64_t{1} << 53);
  }
}

TEST_CASE("the jump also passes the last log index") {
  test::MemoryState state;
  CHECK(*plan_version_jump(state, 1'000'000'000, 1) > 1'000'000'000);
}
