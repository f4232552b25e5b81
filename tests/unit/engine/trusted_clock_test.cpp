// One wrong clock erases nothing.
#include "engine/turn/trusted_clock.h"

#include <doctest/doctest.h>

#include "alone.h"
#include "retention_fixture.h"
#include "types/count.h"

using namespace ptwop;

namespace {

constexpr uint64_t kAnHour = 3'600'000, kADay = 24 * kAnHour, kFiveYears = 5 * 365 * kADay;

/// A machine with a TrustedClock that waits for a day, and is saved when it asks for that.
struct ClockMachine : Clock {
  uint64_t real = 1'700'000'000'000, mono = 1'000;
  uint64_t error = 0;  ///< Added to `real`, modulo 2^64.
  std::optional<engine::TrustedClock> trusted;
  Bytes saved;

  ClockMachine() { restart_after(0); }
  uint64_t wall_ms() const final { return real + error; }
  uint64_t mono_ms() const final { return mono; }

  void restart_after(uint64_t off_ms) {
    real += off_ms;
    mono = 1'000;
    trusted.emplace(*this, kADay);
    trusted->load(saved, wall_ms());
    saved = trusted->save();
  }
  void run(uint64_t ms, uint64_t step_ms = 60'000) {
    for (const uint64_t end = mono + ms;; mono += step_ms, real += step_ms) {
      if (trusted->update()) saved = trusted->save();
      if (mono >= end) return;
    }
  }
  bool trusts() const { return trusted->now_ms() == wall_ms() && !trusted->jump(); }
};

}  // namespace

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: a jump is ignored until uptime confirms it") {
  run(30 * kADay, kAnHour);
  error = kFiveYears;
  CHECK(trusted->now_ms() == real);  // even before the next update
  SUBCASE("while running") {}
  SUBCASE("across a restart") { restart_after(0); }
  run(kADay - kAnHour);
  CHECK(trusted->now_ms() == real);
  CHECK(trusted->in_new_jump());
  CHECK(trusted->jump()->ahead_ms == kFiveYears);
  CHECK(trusted->jump()->left_ms == kAnHour);
  run(kAnHour);
  CHECK(trusts());
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: jumps of less than a day add up") {
  error = 23 * kAnHour;
  run(kAnHour);
  CHECK(trusts());
  error *= 2;
  run(kADay - 60'000);
  CHECK(trusted->now_ms() == real);
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: small jumps that were confirmed do not add up") {
  for (int day = 0; day < 10; ++day) {
    error += 8 * kAnHour;
    CHECK(trusts());
    run(kADay);
  }
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: a jump that was corrected starts over") {
  for (int round = 0; round < 3; ++round) {
    error = kFiveYears;
    run(23 * kAnHour);
    CHECK(trusted->now_ms() == real);
    error = 0;
    run(60'000);
    CHECK(trusts());
  }
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: a second jump does not profit from the first") {
  restart_after(7 * kADay);
  run(23 * kAnHour);
  error = kFiveYears;
  run(2 * kAnHour);
  CHECK(trusted->now_ms() == real);
  CHECK_FALSE(trusted->in_new_jump());
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: a wrong time that was confirmed is given up") {
  error = kFiveYears;
  run(kADay);
  REQUIRE(trusts());
  error = 0;
  CHECK(trusts());
  run(kADay);
  error = kFiveYears;
  CHECK(trusted->now_ms() == real);
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: a machine that boots in 1970") {
  const auto boot_after = [this](uint64_t off_ms) {
    saved = trusted->save();
    error = 0 - real - off_ms;
    restart_after(off_ms);
    run(60'000);
    CHECK(trusted->now_ms() == 60'000);
    CHECK(trusted->latest_ms() > real - 8 * kADay);
    error = 0;
  };
  boot_after(kAnHour);
  CHECK(trusts());
  boot_after(7 * kADay);
  run(13 * kAnHour);
  CHECK_FALSE(trusts());
  boot_after(0);
  run(12 * kAnHour);
  CHECK(trusts());
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: uptime accumulates over crashes") {
  restart_after(7 * kADay);
  const uint64_t back = real;
  while (!trusts() && real < back + 2 * kADay) {
    run(30'000, 1'000);
    restart_after(0);
  }
  CHECK(real >= back + kADay);
  CHECK(real < back + 28 * kAnHour);
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: time advances on a machine that is mostly off") {
  const uint64_t began = real;
  for (int week = 0; week < 13; ++week) {
    restart_after(7 * kADay);
    run(4 * kAnHour + 600'000);
  }
  CHECK(trusted->now_ms() > began + 5 * 7 * kADay);
  CHECK(trusted->now_ms() < real);
  CHECK_FALSE(trusted->in_new_jump());
}

TEST_CASE_FIXTURE(ClockMachine, "trusted clock: only a member's clock that agrees confirms") {
  error = kFiveYears;
  for (const uint64_t other : {real, wall_ms() - kAnHour, wall_ms() + kAnHour, UINT64_MAX}) {
    trusted->on_member_clock(other);
    CHECK(trusted->now_ms() == real);
  }
  trusted->on_member_clock(wall_ms() - 60'000);
  CHECK(trusts());
}

TEST_CASE_FIXTURE(test::Alone, "an idempotency key outlives a wrong clock") {
  trust_clock_after_ms = kADay;
  start();
  engine->create("c", "count", true, [](const auto& made) { REQUIRE(made.ok()); });
  const auto add_once = [this] {
    engine->write("c", types::count_type(), {test::add()}, "id",
                  [](const auto& written) { CHECK(written.ok()); });
    engine->turn();
  };
  const uint64_t right = wall;
  SUBCASE("that is ahead") {
    add_once();
    wall += kFiveYears;
    SUBCASE("while running") {}
    SUBCASE("at the first start on the data of an older version") {
      REQUIRE(
          disk.commit({{engine::Change::Kind::erase, engine::Table::meta, "j", {}}}, true).ok());
      start();
    }
    run_ms(61'000);  // a sweep
  }
  SUBCASE("that was behind") {
    wall = 1'000;
    add_once();
    wall = right;
  }
  add_once();
  const engine::StateView state(disk, engine->directory().find("c")->number);
  CHECK(types::count_get(state, "k")->value == 1);
}

TEST_CASE("nothing is compacted by a jump until a member's clock confirms it") {
  using namespace test::forgetful;
  Forgetful net(2, 2);
  net.keep(30 * kADay);
  net.write(1, 40, "a");
  begin_anew(net[1]);
  net.write(1, 1, "b");
  REQUIRE(net.all_show(shown(net[1])));
  for (size_t i = 0; i < 2; ++i) net[i].trust_clock_after_ms = kADay;
  net[0].clock_offset_ms = 40 * kADay;
  net[0].restart();
  net.run_ms(kOneMinuteMs);
  CHECK(nodes(net[0]) > 400);
  CHECK(net[0]->stats().clock_ahead_ms > 39 * kADay);
  net[1].clock_offset_ms = 40 * kADay;
  net[1].restart();
  for (size_t i = 0; i < 2; ++i)
    CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return nodes(net[i]) < 40; }));
}

TEST_CASE("a compaction that is stamped in the future is not built upon") {
  using namespace test::forgetful;
  Forgetful net(2, 2);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "once")}).ok());
  net.write(1, 40, "a");
  REQUIRE(net.all_show(shown(net[1])));
  net[0].clock_offset_ms = kFiveYears;  // trusted at once
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
  net[0].clock_offset_ms = 0;
  net.write(1, 40, "b");
  begin_anew(net[1]);
  net.write(1, 1, "c");
  const std::string before = shown(net[1]);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(shown(net[1]) == before);
  const auto staying = net[0].info("c").staying;
  REQUIRE(staying.size() == 1);
  CHECK(staying[0].why == "future_compaction");
}
