// TTLs in a Raft group whose daemons restart, in virtual time.
#include <doctest/doctest.h>

#include "replicas.h"
#include "types/raft.h"

using namespace ptwop;

namespace {

constexpr uint64_t kTtlMs = 120'000;
constexpr int64_t kYearMs = 365 * 24 * test::kHourMs;

/// A channel "c" in which every replica votes.
struct Expiring : test::Network {
  Expiring(size_t count, uint64_t seed) : Network(count, seed, {}, true) {
    const auto channel = at(0).create("c", "raft");
    for (size_t i = 1; i < count; ++i) {
      at(i).join(channel->address, "c");
      REQUIRE(at(0).grant("c", at(i).did(), "write").ok());
      run_ms(500);
    }
    for (size_t i = 1; i < count; ++i) {
      at(0)->set_voter("c", at(i).did(), engine::VoterChange::add, 30'000,
                       [](const auto& r) { CHECK(r.ok()); });
      at(0)->turn();
      run_ms(8'000);
    }
  }
  test::Replica& at(size_t i) { return (*this)[i]; }

  /// Writes a key with a TTL, and returns whether that was acknowledged.
  bool put(size_t who, const std::string& key, uint64_t ttl_ms, size_t bytes = 1) {
    types::RaftTxn txn;
    txn.then = {{types::RaftStep::Kind::put, key,
                 ipld::CborWriter().bytes(at(who).entropy().bytes(bytes)).take(), ttl_ms}};
    std::optional<bool> written;
    at(who)->propose("c", nullptr, types::raft_txn_op("", txn), 10'000,
                     [&](const auto& r) { written = r.ok(); });
    at(who)->turn();
    REQUIRE(run_until(20'000, [&] { return written.has_value(); }));
    return *written;
  }
  /// Writes the key "k", which `check_expiry` watches.
  void start_ttl(size_t who) {
    due_ms = now_ms + kTtlMs;
    REQUIRE(put(who, "k", kTtlMs));
  }
  bool has_key(size_t who) {
    const engine::StateView state(at(who).store(), at(who)->directory().find("c")->state);
    return types::raft_get(state, "k")->has_value();
  }
  /// Checks that the key lasts for its whole TTL, and at most `late_ms` longer.
  void check_expiry(size_t who, uint64_t late_ms) {
    REQUIRE(now_ms < due_ms);
    run_ms(due_ms - now_ms - 1);
    CHECK(has_key(who));
    run_ms(late_ms);
    CHECK(!has_key(who));
  }
  /// Returns the leader, which is not `but`.
  size_t leader(size_t but = SIZE_MAX) {
    size_t found = SIZE_MAX;
    REQUIRE(run_until(30'000, [&] {
      for (size_t i = 0; i < size(); ++i) {
        at(i)->group_status("c", [&, i](const auto& r) {
          if (i != but && r->leader == at(i).did()) found = i;
        });
        at(i)->turn();
      }
      return found != SIZE_MAX;
    }));
    return found;
  }
  /// Hands the leadership on until `who` has it.
  void elect(size_t who) {
    for (int round = 0; round < 30; ++round) {
      const size_t old = leader();
      if (old == who) return;
      at(old).set_online(false);
      leader(old);
      at(old).set_online(true);
      run_ms(1'500);
    }
    FAIL("the replica was never elected");
  }

  uint64_t due_ms = 0;
};

}  // namespace

TEST_CASE("a TTL continues through frequent restarts, whatever the wall clock says") {
  for (const size_t count : {size_t{1}, size_t{3}}) {
    Expiring net(count, count);
    net.start_ttl(0);
    for (int round = 0; round < 30; ++round) {
      net.run_ms(500);
      for (size_t i = 0; i < count; ++i) {
        net.at(i).clock_offset_ms = i == 0 ? (round % 3 - 1) * kYearMs : 0;
        net.at(i).restart();
      }
    }
    net.check_expiry(0, 1'500);
  }
}

TEST_CASE("keys that expire together delay the next key by round trips, not by ticks" *
          doctest::test_suite("slow")) {
  for (const size_t count : {size_t{1}, size_t{3}}) {
    Expiring net(count, count);
    const size_t leader = net.leader();
    for (int first = 0; first < 20'000; first += 1000) {
      types::RaftTxn txn;
      for (int i = first; i < first + 1000; ++i)
        txn.then.push_back({types::RaftStep::Kind::put, std::to_string(i), "\x01", kTtlMs - 1});
      net.at(leader)->propose("c", nullptr, types::raft_txn_op("", txn), 10'000,
                              [](const auto& r) { CHECK(r.ok()); });
    }
    net.at(leader)->turn();
    net.start_ttl(leader);
    net.check_expiry(leader, 800);
  }
}

TEST_CASE("a reboot delays a TTL by at most a tenth of the time that was left") {
  Expiring net(1, 1);
  net.start_ttl(0);
  net.run_ms(kTtlMs / 2);
  net.at(0).clock_offset_ms = kYearMs;
  net.at(0).reboot();
  net.check_expiry(0, kTtlMs / 10);
}

TEST_CASE("voters that reboot one after another lose no time") {
  Expiring net(3, 2);
  net.start_ttl(0);
  for (size_t round = 0; round < 12; ++round) {
    net.run_ms(7'000);
    net.at(round % 3).reboot();
  }
  net.check_expiry(0, 1'500);
}

TEST_CASE("a voter that received a TTL late does not start it over as leader") {
  for (const bool by_snapshot : {false, true}) {
    Expiring net(3, 3);
    const size_t leader = net.leader(), late = (leader + 1) % 3;
    net.at(late).set_online(false);
    net.start_ttl(leader);
    for (int i = 0; by_snapshot && i < 10; ++i) REQUIRE(net.put(leader, "large", 0, 500'000));
    net.run_ms(30'000);
    net.at(late).set_online(true);
    net.at(late).restart();
    REQUIRE(net.run_until(20'000, [&] { return net.has_key(late); }));
    net.run_ms(3'000);
    net.elect(late);
    net.check_expiry(late, 1'500);
  }
}

TEST_CASE("the timestamp of a discarded entry does not shorten a TTL") {
  Expiring net(3, 4);
  const size_t old = net.leader(), one = (old + 1) % 3, two = (old + 2) % 3;
  REQUIRE(net.put(old, "first", 0));
  // Without a pending TTL nothing saves the time, so the others lose this minute when they reboot.
  net.run_ms(60'000);
  net.at(old).set_side(1);
  REQUIRE(!net.put(old, "discarded", 0));
  for (const size_t i : {one, two}) net.at(i).reboot();
  net.start_ttl(net.leader(old));
  net.at(old).set_side(0);
  net.at(old).restart();
  REQUIRE(net.run_until(20'000, [&] { return net.has_key(old); }));
  net.elect(old);
  net.check_expiry(old, 5'000);
}
