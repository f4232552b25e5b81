// A board without a clock battery, which is off for a while and then writes before it knows the
// time.
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

struct Board : Erasing {
  static constexpr size_t kOffice = 0, kBoard = 1;

  explicit Board(const std::string& role) : Erasing(2, 1, "log", true, std::nullopt) {
    (*this)[kOffice]->keep("c", {0, kOneDayMs}, [](const auto& at) { CHECK(at.ok()); });
    join_as(kBoard, role);
  }
  test::Replica& board() { return (*this)[kBoard]; }

  void switch_off_for(uint64_t ms) {
    board().set_online(false);
    now_ms += ms;
    board().clock_offset_ms -= static_cast<int64_t>(ms);
    board().clock_is_guess = true;
    board().restart();
  }
  engine::Written measure(const std::string& value, size_t times = 1) {
    return apply(kBoard,
                 std::vector(times, types::log_add_op(ipld::CborWriter().text(value).out())));
  }
  void learn_time() {
    board().clock_offset_ms = 0;
    board().clock_is_guess = false;
    board().set_online(true);
  }
  /// The entries that replica `i` holds, and the minutes since each was written.
  std::vector<std::pair<std::string, uint64_t>> ages(size_t i) {
    std::vector<std::pair<std::string, uint64_t>> out;
    const engine::StateView state((*this)[i].store(), (*this)[i]->directory().find("c")->number);
    const auto page = types::log_list(state, {}, 10'000, false);
    for (const types::LogEntry& entry : page->entries)
      out.emplace_back(ipld::CborReader(entry.value).text(),
                       (wall_ms() - entry.time_ms()) / kOneMinuteMs);
    return out;
  }
  size_t copies_kept() {
    size_t count = 0;
    const auto add = [&](BytesView, BytesView) { return ++count > 0; };
    REQUIRE(board().store().scan(engine::Table::meta, "G", "H", false, add).ok());
    return count;
  }
};

using Ages = std::vector<std::pair<std::string, uint64_t>>;

}  // namespace

TEST_CASE("redating: entries get their true time, also after several boots") {
  for (const char* role : {"write", "send"}) {
    CAPTURE(role);
    Board net(role);
    net.switch_off_for(3 * kOneDayMs);
    net.measure("first boot");
    net.switch_off_for(2 * kOneDayMs);
    net.run_ms(2 * kOneMinuteMs);
    net.measure("second boot");
    const std::string deleted = *net.measure("deleted").result.id;
    net.apply(Board::kBoard, {*types::log_del_op(deleted)});
    net.run_ms(5 * kOneMinuteMs);
    net.learn_time();
    net.measure("with a clock");
    net.run_ms(30'000);
    CHECK(net.ages(Board::kOffice) ==
          Ages{{"first boot", 7}, {"second boot", 5}, {"with a clock", 0}});
    CHECK(net.copies_kept() == 0);
  }
}

TEST_CASE("redating: a power cut during the correction loses and repeats nothing") {
  Board net("write");
  net.switch_off_for(3 * kOneDayMs);
  net.measure("early", 2'000);
  net.learn_time();
  REQUIRE(net.run_until(10'000, [&] { return net.copies_kept() < 2'000; }));
  REQUIRE(net.copies_kept() > 1);
  net.switch_off_for(kOneMinuteMs);
  net.measure("late");
  net.learn_time();
  net.run_ms(30'000);
  Ages expected(2'000, {"early", 1});
  expected.emplace_back("late", 1);
  CHECK(net.ages(Board::kOffice) == expected);
}

TEST_CASE("redating: a wait for a peer covers the corrected entries") {
  Board net("send");
  net.switch_off_for(3 * kOneDayMs);
  const std::string at = net.measure("early").at;
  const auto is_confirmed = [&] {
    std::optional<bool> reached;
    net.board()->wait("c", {at}, 20'000, "any", [&](const auto& done) { reached = done.ok(); });
    net.board()->turn();
    REQUIRE(net.run_until(30'000, [&] { return reached.has_value(); }));
    return *reached;
  };
  net.board().set_online(true);
  REQUIRE(is_confirmed());
  net.learn_time();
  net[Board::kOffice].set_online(false);
  CHECK_FALSE(is_confirmed());
  net[Board::kOffice].set_online(true);
  CHECK(is_confirmed());
  CHECK(net.ages(Board::kOffice) == Ages{{"early", 0}});
}

TEST_CASE("redating: a board that is revoked drops its copies") {
  Board net("write");
  net.switch_off_for(3 * kOneDayMs);
  net.measure("early");
  net.board().clock_offset_ms = 0;
  net.revoke(net.board().did());
  net.carry(Board::kOffice, Board::kBoard);
  net.learn_time();
  net.run_ms(30'000);
  CHECK(net.copies_kept() == 0);
}

TEST_CASE("redating: entries that are only a little early keep their IDs") {
  Board net("write");
  net.switch_off_for(kOneDayMs / 4);
  const std::string id = *net.measure("value").result.id;
  net.learn_time();
  net.run_ms(30'000);
  CHECK(net.values(Board::kOffice).size() == 1);
  CHECK(net.values(Board::kOffice).contains(id));
  CHECK(net.copies_kept() == 0);
}

TEST_CASE("redating: a board that never learns the time keeps no copy beyond keep_ms") {
  Board net("send");
  net.switch_off_for(kOneDayMs);
  net.measure("old");
  net.pass(kOneDayMs / 2);
  net.measure("new");
  CHECK(net.copies_kept() == 2);
  net.pass(3 * kOneDayMs / 4);
  CHECK(net.copies_kept() == 1);
}
