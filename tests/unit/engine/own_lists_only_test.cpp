// A sensor that joined with carry=false.
#include "engine/common/sync_state.h"
#include "erasure_fixture.h"
#include "sync/replicator.h"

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

namespace {

/// Replica 0 is the admin, and replica 1 a hub. The others are sensors.
struct SensorFleet : test::Network {
  explicit SensorFleet(size_t sensors, bool streams = true) : Network(2 + sensors, 7, {}, streams) {
    const auto channel = (*this)[0].create("c", "kv");
    for (size_t i = 1; i < size(); ++i) {
      (*this)[i].join(channel->address, "c", {.carry = i == 1});
      REQUIRE((*this)[0].grant("c", (*this)[i].did(), "send").ok());
    }
    run_ms(kOneMinuteMs);
    for (size_t i = 2; i < size(); ++i) report(i);
    run_ms(kOneMinuteMs);
  }
  void report(size_t i) {
    REQUIRE((*this)[i].write("c", types::kv_type(), {put_op(++readings, "reading")}).ok());
  }
  uint64_t traffic(size_t i) {
    const engine::EngineStats stats = (*this)[i]->stats();
    return stats.bytes_received + stats.bytes_sent;
  }
  bool listens(size_t i) { return !(*this)[i].topics().empty(); }
  bool is_caught_up(size_t i) {
    return engine::sync_state((*this)[i].info("c")) == engine::SyncState::caught_up;
  }
  int readings = 0;
};

}  // namespace

TEST_CASE("sensors: a reading costs its own sensor a confirmation, and the others nothing") {
  SensorFleet net(12);
  CHECK_FALSE(net.listens(2));
  const uint64_t silent = net.traffic(2), reporting = net.traffic(3);
  for (size_t i = 3; i < net.size(); ++i) {
    net.report(i);
    net.run_ms(20);
    CHECK(shows(net[0], net.readings));
    net.run_ms(10'000);
  }
  CHECK(net.traffic(2) == silent);
  CHECK(net.traffic(3) - reporting < 3'000);  // Both the admin and the hub confirm it.
  CHECK(net[3].info("c").only_here == 0);
  CHECK(net.is_caught_up(2));
}

TEST_CASE("sensors: a carrier stops counting a list that the sensor has dropped") {
  test::Network net(2, 7, {}, true);
  net[1].join(net[0].create("c", "kv")->address, "c", {.carry = false});
  REQUIRE(net[0].grant("c", net[1].did(), "send").ok());
  net.run_ms(kOneMinuteMs);
  for (const int reading : {1, 2}) {
    net[1].restart();
    net.run_ms(10'000);
    REQUIRE(net[1].write("c", types::kv_type(), {put_op(reading, "reading")}).ok());
    net.run_ms(kOneMinuteMs);
  }
  CHECK(shows(net[0], 2));
  CHECK(net[0].info("c").only_here == 1);
}

TEST_CASE("sensors: one that has left the topic learns of its revocation, and rotates its key") {
  SensorFleet net(2);
  net[0]->revoke("c", net[2].did(), [](const auto& at) { CHECK(at.ok()); });
  net[0]->turn();
  CHECK(net.run_until(5'000, [&] { return !net[2]->directory().find("c")->writable; }));
  const auto refused = net[2].write("c", types::kv_type(), {put_op(0, "reading")});
  CHECK((!refused && refused.error().message.ends_with("the role send again")));
  net[3].rotate();
  net.run_ms(kOneMinuteMs);
  net.report(3);
  net.run_ms(kOneMinuteMs);
  CHECK(shows(net[0], net.readings));
  CHECK_FALSE(net.listens(3));
}

TEST_CASE("sensors: one without a stream to a carrier listens on the topic") {
  SensorFleet net(1);
  net[2].restart();
  CHECK_FALSE(net.listens(2));
  for (const size_t i : {0, 1}) net[i].set_side(1);
  net.run_ms(15'000);
  CHECK(net.listens(2));
  net.report(2);
  for (const size_t i : {0, 1}) net[i].set_side(0);
  net.run_ms(15'000);
  CHECK_FALSE(net.listens(2));
  CHECK(shows(net[0], net.readings));
}

TEST_CASE("sensors: one that a hub serves does not dial an admin that it cannot reach") {
  SensorFleet net(1);
  for (size_t i = 0; i < net.size(); ++i) net[i].move_to("10.0.0." + std::to_string(i));
  const std::string address = net[2]->directory().find("c")->address;
  net[2].join(address, "c", {.via = {"/ip4/10.0.0.1/tcp/4001/p2p/kubo1"}, .carry = false});
  net.run_ms(kOneMinuteMs);
  const auto dials = [&](std::string_view peer) {
    return std::ranges::count(net[2].contacts, peer, &engine::Contact::peer) > 0;
  };
  CHECK(dials("kubo0"));
  net[0].set_side(1);
  net[2].restart();
  CHECK_FALSE(dials("kubo0"));
  net.run_ms(kOneMinuteMs);
  CHECK_FALSE(dials("kubo0"));
  CHECK(dials("kubo1"));
  net[1].set_side(1);
  net.run_ms(15'000);
  CHECK(dials("kubo0"));
}

TEST_CASE("sensors: one that starts among many others on the topic catches up") {
  SensorFleet net(16, false);
  net[2].restart();
  REQUIRE(net.run_until(1'000, [&] { return net.listens(2); }));
  for (size_t i = 2; i < net.size(); ++i) {
    net.report(i);
    net.run_ms(300);
  }
  CHECK(net.run_until(30'000, [&] { return net.is_caught_up(2); }));
}

TEST_CASE("sensors: a newcomer is heard among more members than there may be strangers") {
  const sync::Holdings holdings;
  sync::Replicator replicator(holdings, 1);
  const auto admits = [&replicator](uint64_t number, bool is_member) {
    return replicator.admit(
        {.sender = list::PublicKey::from(ipld::sha256(be64(number))), .boot = 1}, is_member, 1'000,
        1'000);
  };
  for (uint64_t number = 0; number < 1'000; ++number) REQUIRE(admits(number, true));
  CHECK(admits(1'000, false));
  CHECK(replicator.peers().size() == 1'001);
}
