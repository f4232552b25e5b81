// A sensor that joined with carry=false.
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

/// Replica 0 is the admin, and replica 1 a writer with `lists` lists. Replica 2 is the sensor.
struct WithSensor : Erasing {
  explicit WithSensor(int lists, const char* type = "kv")
      : Erasing(3, 2, type, false, std::nullopt, true) {
    for (int list = 0; list < lists; ++list) {
      write(1, 3, "history");
      begin_anew((*this)[1]);
    }
    (*this)[2].join(channel->address, "c", {.carry = false});
    REQUIRE((*this)[0].grant("c", (*this)[2].did(), "send").ok());
    run_ms(30'000);
  }
  size_t data_nodes() {
    size_t count = 0;
    for (const auto& list : (*this)[2].info("c").lists) count += list.control ? 0 : list.count;
    return count;
  }
  void report(int key) {
    REQUIRE((*this)[2].write("c", types::kv_type(), {put_op(key, "reading")}).ok());
  }
};

}  // namespace

TEST_CASE("carry=false: the sensor keeps only its open list and the membership") {
  for (const int lists : {1, 12}) {
    CAPTURE(lists);
    WithSensor net(lists);
    for (int key = 100; key < 105; ++key) net.report(key);
    net.write(1, 3, "more");
    net.run_ms(10'000);
    CHECK(shows(net[0], 104));
    CHECK(net.data_nodes() == 5);
    CHECK(net[2].info("c").missing == 0);
    CHECK(net[2].info("c").only_here == 0);

    net[2].set_online(false);
    net[2].restart();  // It ends the list.
    net.report(105);
    net[2].restart();
    net.report(106);
    net.run_ms(10'000);
    CHECK(net.data_nodes() == 7);
    net[2].set_online(true);
    net.run_ms(kOneMinuteMs);
    CHECK(net.data_nodes() == 1);
    for (const int key : {100, 105, 106}) CHECK(shows(net[0], key));

    net.run_ms(test::kHourMs / 2);
    const size_t before = net.published.size();
    net.run_ms(test::kHourMs);
    CHECK(net.published.size() - before < 20);
    CHECK(net.data_nodes() == 1);
  }
}

TEST_CASE("carry=false: the sensor learns of an admin that was added while it was offline") {
  WithSensor net(12);
  net[2].set_online(false);
  REQUIRE(net[0].grant("c", net[1].did(), "admin").ok());
  net.run_ms(5'000);
  net[1]->revoke("c", net[2].did(), [](const auto& at) { CHECK(at.ok()); });
  net.run_ms(kOneMinuteMs);
  net[2].set_online(true);
  CHECK(becomes(net, kOneMinuteMs, [&] { return !net[2]->directory().find("c")->writable; }));
}

TEST_CASE("carry=false: a sensor that may read fetches everything, also what it had dropped") {
  WithSensor net(2);
  net.report(100);
  net[2].restart();
  net.report(101);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.data_nodes() == 1; }));
  REQUIRE(net[0].grant("c", net[2].did(), "write").ok());
  net.run_ms(kOneMinuteMs);
  CHECK(net.values(2) == net.values(0));
  CHECK(net[2].info("c").carries);
}

TEST_CASE("carry=false: the sensor cannot become a voter") {
  WithSensor net(0, "raft");
  net[0]->set_voter("c", net[2].did(), engine::VoterChange::add, 10'000, [](const auto&) {});
  net.run_ms(kOneMinuteMs);
  std::optional<engine::GroupStatus> status;
  net[0]->group_status("c", [&](const auto& result) { status = *result; });
  REQUIRE(becomes(net, 10'000, [&] { return status.has_value(); }));
  for (const auto& voter : status->voters)
    CHECK(voter.state == (voter.id == net[0].did() ? "leader" : "catching up"));
}
