// Partitions that have an order, and voters, of their own, in virtual time.
#include <doctest/doctest.h>

#include <algorithm>

#include "partition_fixture.h"
#include "types/placement.h"

using namespace ptwop;
using test::MemoryStore;
using test::Places;

namespace {

constexpr int kMajorityGone = static_cast<int>(Code::no_majority);

}  // namespace

TEST_CASE("three keep a partition, and whoever else writes there fetches it") {
  Places net(6, 4, 1);
  CHECK(net.write(0, "paris", "", "a") == 1);
  REQUIRE(net.run_until(20'000, [&] { return net.voters(5, "paris").size() == 3; }));
  CHECK(net.votes(5, "paris", 0));
  CHECK_FALSE(net.status(5, "paris").group.has_value());
  CHECK(net.write(5, "paris", "", "b") == 0);  // it did not know of the other one
  CHECK(net.write(5, "paris", "a", "b") == 1);
  CHECK(net.status(5, "paris").group.has_value());
  CHECK(net.write(1, "rome", "", "a") == 1);  // another one of the same names
  CHECK(net.write(0, "paris", "b", "c") == 1);
}

TEST_CASE("a partition goes on without those who do not vote there") {
  Places net(5, 5, 2);
  CHECK(net.write(0, "paris", "", "a") == 1);
  for (size_t i = 1; i < 5; ++i)
    if (!net.votes(0, "paris", i)) net.at(i).set_online(false);
  net.run_ms(5'000);
  CHECK(net.write(0, "paris", "a", "b") == 1);
  for (size_t i = 1; i < 5; ++i) net.at(i).set_online(!net.at(i).online());
  CHECK(net.write(0, "paris", "b", "c", 3'000) != 1);
}

TEST_CASE("who is away for a day gives its place to another one") {
  Places net(4, 4, 3);
  CHECK(net.write(0, "paris", "", "a") == 1);
  size_t lost = 0, other = 0;
  for (size_t i = 1; i < 4; ++i) (net.votes(0, "paris", i) ? lost : other) = i;
  net.at(lost).set_online(false);
  net.run_ms(5'000);
  CHECK(net.write(0, "paris", "a", "b") == 1);
  net.run_ms(120'000);
  CHECK(net.votes(0, "paris", lost));
  for (size_t i = 0; i < 4; ++i) net.at(i).clock_offset_ms += 25 * 3'600'000;
  CHECK(net.write(0, "paris", "b", "c") == 1);
  CHECK(net.run_until(
      300'000, [&] { return net.votes(0, "paris", other) && !net.votes(0, "paris", lost); }));
  net.at(lost).set_online(true);
  net.run_ms(20'000);
  CHECK(net.write(lost, "paris", "c", "d") == 1);
}

TEST_CASE("a copy from before a partition has no part in deciding what was written there") {
  Places net(3, 3, 4);
  MemoryStore old;
  old.copy_from(net.at(0).store());
  CHECK(net.write(0, "paris", "", "a") == 1);
  net.run_ms(1'000);
  net.at(2).set_online(false);
  CHECK(net.write(0, "paris", "a", "b") == 1);
  net.at(1).set_online(false);
  net.at(0).restart_from(old, true);
  net.at(2).set_online(true);
  net.run_ms(30'000);
  CHECK(net.write(2, "paris", "a", "c", 3'000) != 1);
  net.at(1).set_online(true);
  net.run_ms(30'000);
  CHECK(net.write(0, "paris", "a", "c") == 0);
  CHECK(net.write(2, "paris", "b", "c") == 1);
}

TEST_CASE("a partition whose voters are gone goes on where it was used") {
  Places net(6, 5, 6);
  CHECK(net.write(0, "paris", "", "a") == 1);
  net.run_ms(1'000);
  CHECK(net.write(5, "paris", "a", "b") == 1);
  std::vector<size_t> gone;
  for (size_t i = 1; i < 5; ++i)
    if (net.votes(0, "paris", i)) gone.push_back(i);
  REQUIRE(gone.size() == 2);
  for (const size_t i : gone) net.at(i).set_online(false);
  net.run_ms(10'000);
  CHECK(net.write(0, "paris", "b", "c", 3'000) == kMajorityGone);
  std::string said;
  const auto restore = [&](size_t who, const std::string& partition) {
    said.clear();
    net.at(who)->force_new_group({"c", partition},
                                 [&](const auto& r) { said = r ? "ok" : r.error().message; });
    net.at(who)->turn();
    REQUIRE(net.run_until(30'000, [&] { return !said.empty(); }));
  };
  restore(0, "paris");
  CHECK(said == "ok");
  CHECK(net.write(0, "paris", "b", "c") == 1);
  net.run_ms(30'000);
  CHECK(net.write(5, "paris", "c", "d") == 1);
  restore(0, "rome");
  CHECK(said.find("there is no partition") != said.npos);
}

TEST_CASE("a partition that was dropped begins anew") {
  Places net(3, 3, 5);
  CHECK(net.write(1, "paris", "", "a") == 1);
  std::string at;
  net.at(2)->end_partition({"c", "paris"}, 20'000, [&](const auto& r) { at = r ? *r : ""; });
  net.at(2)->turn();
  REQUIRE(net.run_until(30'000, [&] { return !at.empty(); }));
  net.run_ms(5'000);
  CHECK(net.voters(0, "paris").empty());
  CHECK(net.write(0, "paris", "", "b") == 1);
  CHECK(net.write(1, "paris", "b", "c") == 1);
}

TEST_CASE("a follower drops a partition in the commit that stores the partition's end") {
  for (uint64_t gap_ms = 0; gap_ms < 24; gap_ms += 2) {
    CAPTURE(gap_ms);
    Places net(3, 3, 5);
    for (const char* name : {"paris", "rome"}) REQUIRE(net.write(1, name, "", "a") == 1);
    net.run_ms(1'000);
    const auto end = [&](const char* name) {
      net.at(0)->end_partition({"c", name}, 20'000, [](const auto& at) { CHECK(at.ok()); });
      net.at(0)->turn();
    };
    // A follower that learns of a commit together with a new entry applies it after its turn.
    end("paris");
    const uint32_t number = net.at(1)->directory().find("c")->number;
    const engine::StateView state(net.at(1).store(), number);
    for (uint64_t ms = 0; types::placement(state, "paris")->has_value(); ++ms) {
      REQUIRE(ms < 5'000);
      if (ms == gap_ms) end("rome");
      net.run_ms(1);
      net.at(1)->turn();
    }
    CHECK(!net.at(1)
               .store()
               .get(engine::Table::meta, engine::meta_key(engine::Meta::partition, number, "paris"))
               ->has_value());
  }
}

TEST_CASE("a replica that has just joined can create a partition") {
  test::Places net(2, 1, 31);
  for (size_t i = 0; i < 2; ++i) {
    net.at(i)->leave("c", [](const auto& r) { CHECK(r.ok()); });
    net.run_ms(1'000);
  }
  const auto joined = net.at(1).join(net.at(0).create("c", "sql")->address, "c");
  REQUIRE(net.at(0).grant("c", net.at(1).did(), "write").ok());
  REQUIRE(net.run_until(30'000, [&] { return joined->writable.load(); }));
  CHECK(net.write(1, "p", "", "a") == 1);
}

TEST_CASE("a replica that is behind gives a new partition the channel's current voters") {
  test::Places net(4, 1, 32);
  net.at(3).set_online(false);
  for (size_t i = 1; i < 3; ++i) {
    net.at(0)->set_voter("c", net.at(i).did(), engine::VoterChange::add, 30'000,
                         [](const auto& r) { CHECK(r.ok()); });
    net.at(0)->turn();
    net.run_ms(8'000);
  }
  net.at(3).set_online(true);
  CHECK(net.write(3, "p", "", "a") == 1);
  CHECK(net.voters(3, "p").size() == 3);
}

TEST_CASE("a read of a partition that does not exist waits for no timer") {
  test::Places net(1, 1, 40);
  net.run_ms(5'000);
  bool done = false;
  net[0]->read_barrier("c", 1'000, [&](const auto&) {
    net[0]->read_barrier({"c", "new"}, 1'000, [&](const auto& r) { done = r.ok(); });
  });
  for (int turns = 0; turns < 5 && !done; ++turns) CHECK((net[0]->turn() == 0 || done));
  CHECK(done);
}
