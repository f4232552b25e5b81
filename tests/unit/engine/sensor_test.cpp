// A sensor that joined with carry=false.
#include <ranges>

#include "engine/common/sync_state.h"
#include "engine/sensor/kept_lists.h"
#include "erasure_fixture.h"
#include "nat_routes.h"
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

TEST_CASE("carry=false: the sensor keeps only its own lists and the membership") {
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
    CHECK(net.data_nodes() == 7);
    CHECK(net[2].info("c").only_here == 0);
    for (const int key : {100, 105, 106}) CHECK(shows(net[0], key));

    net.run_ms(test::kHourMs / 2);
    const size_t before = net.published.size();
    net.run_ms(test::kHourMs);
    CHECK(net.published.size() - before < 20);
    CHECK(net.data_nodes() == 7);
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
  net[2].free_bytes = 0;
  REQUIRE(becomes(net, 2 * kOneMinuteMs, [&] { return net.data_nodes() == 1; }));
  REQUIRE(net[0].grant("c", net[2].did(), "write").ok());
  net.run_ms(kOneMinuteMs);
  CHECK(net.values(2) == net.values(0));
  CHECK(net[2].info("c").carries);
}

TEST_CASE("carry=false: a confirmed list goes once it is compacted") {
  WithSensor net(0);
  net.keep(kOneMinuteMs);
  net.report(100);
  net[2].restart();
  net.report(101);
  net.run_ms(10'000);
  REQUIRE(net.data_nodes() == 2);
  net.apply(0, {del_op(100)});
  net.pass(2 * kOneDayMs);
  CHECK(becomes(net, 5 * kOneMinuteMs, [&] { return net.data_nodes() == 1; }));
  CHECK(shows(net[0], 101));
}

TEST_CASE("carry=false: a short disk loses the oldest confirmed lists, and no others") {
  using engine::KeptLists;
  WithSensor net(0);
  for (int list = 1; list <= 5; ++list) {
    if (list == 4) net[2].set_online(false);
    net[2].restart();
    for (int node = 0; node < list; ++node) net.report(100 + list);
    net.run_ms(10'000);
  }
  net[2].free_bytes = KeptLists::kFreeBytesMin - 1;
  REQUIRE(becomes(net, 2 * kOneMinuteMs, [&] { return net.data_nodes() < 15; }));
  CHECK(net.data_nodes() == 2 + 3 + 4 + 5);
  net[2].free_bytes = 0;
  net.run_ms(5 * kOneMinuteMs);
  CHECK(net.data_nodes() == 3 + 4 + 5);  // The confirmation of an open list is not stored.
}

TEST_CASE("carry=false: confirmed lists take at most 64 MiB" * doctest::test_suite("slow")) {
  WithSensor net(0);
  std::string noise(700 << 10, '\0');
  for (int reading = 0; reading < 130; ++reading) {
    for (char& letter : noise) letter = static_cast<char>(net.random());
    const Bytes value = ipld::CborWriter().bytes(noise).take();
    REQUIRE(net[2].write("c", types::kv_type(), {types::kv_put_op("k", value, {})}).ok());
    net.run_ms(1'000);
  }
  net.run_ms(2 * kOneMinuteMs);
  CHECK(net[2].info("c").only_here == 0);
  CHECK(net.data_nodes() == 130 - 2 * 24);  // A list ends after 24 such nodes.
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
  net[1].free_bytes = 0;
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

namespace {

/// Replica 0 is the admin, replica 1 a hub and replica 2 a sensor. Replica 3 can become a second
/// hub. Only the hubs accept connections.
struct BehindHub : test::Network {
  explicit BehindHub(size_t sensors = 1) : Network(3 + sensors, 7, {}, true) {
    add_hub(1);
    for (size_t i = 2; i < size(); ++i) {
      if (i == 3) continue;
      (*this)[i].join(address, "c", {.via = {nat.address_of(1)}, .carry = false});
      REQUIRE((*this)[0].grant("c", (*this)[i].did(), "send").ok());
    }
    run_ms(kOneMinuteMs);
  }
  void add_hub(size_t i) {
    (*this)[i].join(address, "c");
    REQUIRE((*this)[0].grant("c", (*this)[i].did(), "send").ok());
    (*this)[0].join(address, "c", {.via = {nat.address_of(i)}});
    run_ms(10'000);
  }
  std::string report() {
    const auto written = (*this)[2].write("c", types::kv_type(), {put_op(++readings, "reading")});
    REQUIRE(written.ok());
    return written->at;
  }
  /// Each reading gets a list of its own. Returns the sensor's traffic for the last one.
  uint64_t wake(int times) {
    for (int i = 0; i < times; ++i) {
      (*this)[2].restart();
      run_ms(2'000);
      report();
      run_ms(8'000);
    }
    const engine::EngineStats stats = (*this)[2]->stats();
    return stats.bytes_received + stats.bytes_sent;
  }
  bool is_confirmed(const std::string& at, const std::string& peer, uint64_t timeout_ms) {
    std::optional<bool> result;
    (*this)[2]->wait("c", {at}, timeout_ms, peer, [&](const auto& done) { result = done.ok(); });
    REQUIRE(run_until(timeout_ms + 1'000, [&] { return result.has_value(); }));
    return *result;
  }
  bool office_has_all() {
    return std::ranges::all_of(std::views::iota(1, readings + 1),
                               [this](int key) { return shows((*this)[0], key); });
  }
  bool listens() { return !(*this)[2].topics().empty(); }

  test::NatRoutes nat{*this, {1, 3}};
  const std::string address = (*this)[0].create("c", "kv")->address;
  int readings = 0;
};

}  // namespace

TEST_CASE("hubs: kept lists cost a waking sensor nothing, and refill a hub that has lost them") {
  BehindHub net;
  test::MemoryStore backup;
  backup.copy_from(net[1].store());
  net.nat.switch_off(0);
  const std::string first = net.report();
  const uint64_t early = net.wake(3);
  CHECK(net.wake(120) < early * 11 / 10);
  net.nat.switch_off(2);
  net[2].restart();
  CHECK(net[2].info("c").only_here == 1);
  CHECK(net.is_confirmed(first, "any", 1'000));
  SUBCASE("it is restored") { net[1].restart_from(backup, true); }
  SUBCASE("it joins again, and catches up with the admin") {
    net[1]->leave("c", [](const auto& left) { CHECK(left.ok()); });
    net.run_ms(1'000);
    net[1].join(net.address, "c");
  }
  net[0].set_online(true);
  net.run_ms(kOneMinuteMs);
  REQUIRE_FALSE(net[1]->directory().find("c")->first_sync);
  net[2].set_online(true);
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.office_has_all(); }));
  CHECK(becomes(net, kOneMinuteMs, [&] { return net[2].info("c").only_here == 0; }));
  net.wake(1);
  CHECK(net.wake(1) < early * 11 / 10);
}

TEST_CASE("hubs: a sensor learns of a second hub, and dials it only when the first fails") {
  BehindHub net(20);  // More than a member has contacts.
  SUBCASE("it is online") {
    net.add_hub(3);
    CHECK_FALSE(net.nat.is_connected(2, 3));
  }
  SUBCASE("its link is off meanwhile") {
    net.nat.switch_off(2);
    net.add_hub(3);
    net[2].set_online(true);
    net.run_ms(10'000);
  }
  net.nat.cut_power(1);
  CHECK(net.is_confirmed(net.report(), "any", 30'000));
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.office_has_all() && !net.listens(); }));
}

TEST_CASE("hubs: a sensor without a peer is not caught up") {
  BehindHub net;
  REQUIRE(engine::sync_state(net[2].info("c")) == engine::SyncState::caught_up);
  net.nat.switch_off(1);
  net.run_ms(5'000);
  CHECK(engine::sync_state(net[2].info("c")) == engine::SyncState::unknown);
  net[1].set_online(true);
  net.run_ms(10'000);
  CHECK(engine::sync_state(net[2].info("c")) == engine::SyncState::caught_up);
}

TEST_CASE("hubs: a sensor can wait for the admin behind its hub") {
  BehindHub net;
  const std::string first = net.report();
  net.wake(2);
  CHECK(net.is_confirmed(first, net[0].did(), 10'000));
  CHECK(becomes(net, 20'000, [&] { return !net.listens(); }));
}

TEST_CASE("hubs: a readmitted sensor delivers its cut-off writes, and rarely listens meanwhile") {
  BehindHub net;
  net.wake(2);
  net.nat.switch_off(2);
  for (int i = 0; i < 3; ++i) net.report();
  net[0]->revoke("c", net[2].did(), [](const auto& at) { CHECK(at.ok()); });
  REQUIRE(net[0].grant("c", net[2].did(), "send").ok());
  net.run_ms(5'000);
  net.nat.switch_off(0);
  net[2].set_online(true);
  net.run_ms(test::kHourMs / 2);
  int listening_s = 0;
  for (int second = 0; second < 3'600; ++second, net.run_ms(1'000)) listening_s += net.listens();
  CHECK(listening_s <= 4 * 61);
  CHECK(net[2].info("c").only_here == 3);

  net[0].set_online(true);
  REQUIRE(becomes(net, 16 * kOneMinuteMs, [&] { return net[2].info("c").only_here == 0; }));
  net[0]->adopt("c", {net[2]->identity().key()}, {},
                [](const auto& adopted) { CHECK(adopted->writes == 3); });
  CHECK(becomes(net, 10'000, [&] { return net.office_has_all() && !net.listens(); }));
  net[2].restart();
  CHECK(becomes(net, kOneMinuteMs,
                [&] { return net[2].info("c").cut_off.empty() && !net.listens(); }));
  CHECK(net[2].info("c").only_here == 0);
}

TEST_CASE("cut-off writes: after an adoption, their writer does not count them as only here") {
  for (const char* role : {"write", "send"}) {
    CAPTURE(role);
    Erasing net(2, 1, "kv", false, std::nullopt);
    net.join_as(1, role);
    net.apply(1, {put_op(1, "valid")});
    net[1].set_online(false);
    net.apply(1, {put_op(2, "cut off")});
    net.revoke(net[1].did());
    REQUIRE(net[0].grant("c", net[1].did(), role).ok());
    REQUIRE(net[1].info("c").only_here > 0);
    net[1].set_online(true);
    net.run_ms(kOneMinuteMs);
    net[0]->adopt("c", {net[1]->identity().key()}, {}, [](const auto& done) { CHECK(done.ok()); });
    net.run_ms(kOneMinuteMs);
    REQUIRE(shows(net[0], 2));
    CHECK(net[1].info("c").only_here == 0);
  }
}
