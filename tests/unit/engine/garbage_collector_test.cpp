// What newer blocks of ours take the place of leaves Kubo: not at once, nothing of anybody else's,
// and none is forgotten.
#include <doctest/doctest.h>

#include <algorithm>

#include "alone.h"
#include "engine/common/meta_rows.h"
#include "list/pack.h"
#include "replicas.h"
#include "types/count.h"
#include "types/kv.h"

using namespace ptwop;
using test::kHourMs;
using test::Network;

namespace {

constexpr uint64_t kMinuteMs = 60'000;

/// A write of the size that settings and readings have.
bool put(Network& net, size_t i) {
  Bytes value(120, 'v');
  for (char& c : value) c = static_cast<char>('0' + net.random() % 64);
  ipld::CborWriter w;
  w.text(value);
  const Bytes op = types::kv_put_op("key" + std::to_string(net.random() % 50), w.out(), {});
  return net[i].write("c", types::kv_type(), {op}).ok();
}

uint64_t bytes_in_kubo(Network& net, size_t i) {
  uint64_t sum = 0;
  for (const auto& [cid, block] : net[i].blocks()) sum += block.size();
  return sum;
}

uint64_t bytes_of_nodes(Network& net, size_t i) {
  uint64_t sum = 0;
  (void)net[i].store().scan(engine::Table::nodes, "", "", false, [&](BytesView, BytesView node) {
    sum += node.size();
    return true;
  });
  return sum;
}

ipld::Cid root_of(Network& net, size_t i) {
  for (const auto& list : net[i].info("c").lists)
    if (!list.control && !list.root.empty()) return *ipld::Cid::from_text(list.root);
  return {};
}

/// All that its pins cover.
std::set<ipld::Cid> held(Network& net, size_t i) {
  std::set<ipld::Cid> out;
  for (const ipld::Cid& pin : net[i].pinned()) CHECK(test::collect(net[i].blocks(), pin, out));
  return out;
}

/// Once all is quiet there is nothing in its Kubo but what is pinned.
void check_clean(Network& net, size_t i) {
  const std::set<ipld::Cid> pinned = held(net, i);
  size_t others = 0;
  for (const auto& [cid, block] : net[i].blocks()) others += !pinned.contains(cid);
  CHECK(others == 0);
}

}  // namespace

TEST_CASE("a write every ten seconds for a day leaves a little more than its nodes in Kubo" *
          doctest::test_suite("slow")) {
  Network net(2, 1);
  const auto ref = net[0].create("c", "kv", true);
  net[1].join(ref->address, "c");
  for (int n = 0; n < 8'640; ++n) {
    REQUIRE(put(net, 0));
    net.run_ms(10'000);
  }
  for (size_t i = 0; i < 2; ++i) {
    const uint64_t nodes = bytes_of_nodes(net, i), kubo = bytes_in_kubo(net, i);
    MESSAGE("replica ", i, ": ", nodes / 1'000, " kB of nodes, ", kubo / 1'000, " kB in Kubo, ",
            net[i]->stats().blocks_put, " blocks put");
    CHECK(nodes > 3'000'000);
    CHECK(kubo <= 3 * nodes);
    CHECK(kubo <= nodes * 5 / 4);
  }
  net.run_ms(3 * kHourMs);
  for (size_t i = 0; i < 2; ++i) check_clean(net, i);
}

TEST_CASE("a root that was replaced stays for an hour, and for as long as somebody pins it") {
  Network net(1, 2);
  net[0].create("c", "kv", true);
  REQUIRE(put(net, 0));
  net.run_ms(10'000);
  const ipld::Cid read = root_of(net, 0);
  REQUIRE(read);
  REQUIRE(put(net, 0));
  net.run_ms(10'000);
  const ipld::Cid pinned = root_of(net, 0);
  REQUIRE(pinned != read);
  net[0].user_pins(pinned);
  REQUIRE(put(net, 0));
  net.run_ms(50 * kMinuteMs);
  CHECK(net[0].blocks().contains(read));
  net.run_ms(20 * kMinuteMs);
  CHECK_FALSE(net[0].blocks().contains(read));
  CHECK(net[0].blocks().contains(pinned));
  CHECK(net[0].blocks().contains(root_of(net, 0)));
  net[0].user_unpins(pinned);
  net.run_ms(10 * kHourMs);
  CHECK_FALSE(net[0].blocks().contains(pinned));
}

TEST_CASE("whatever ended when, nothing is left behind in Kubo and nothing is missing") {
  for (const uint64_t seed : {3, 4}) {
    Network net(2, seed);
    const auto ref = net[0].create("c", "kv", true);
    net[1].join(ref->address, "c");
    REQUIRE(net[0].grant("c", net[1].did(), "write").ok());
    REQUIRE(net.run_until(20'000, [&] { return net[1]->directory().find("c")->writable.load(); }));
    for (int n = 0; n < 150; ++n) {
      const size_t who = net.random() % 2;
      for (uint64_t left = net.random() % 20; left > 0; --left) REQUIRE(put(net, who));
      net.run_ms(net.random() % (net.random() % 8 ? 3'000 : 20 * kMinuteMs));
      if (net.random() % 6 == 0) net[who].restart();
      if (net.random() % 10 == 0) net[who].set_online(!net[who].online());
    }
    for (size_t i = 0; i < 2; ++i) net[i].set_online(true);
    net.run_ms(8 * kHourMs);
    for (size_t i = 0; i < 2; ++i) {
      CHECK(net[i]->stats().outbox == 0);
      REQUIRE(net[i].pinned().size() == 1);
      CHECK(held(net, i).contains(root_of(net, i)));
      check_clean(net, i);
    }
    CHECK(root_of(net, 0) == root_of(net, 1));
  }
}

TEST_CASE("a channel that was left leaves Kubo, too") {
  Network net(1, 7);
  net[0].create("c", "kv", true);
  for (int n = 0; n < 300; ++n) REQUIRE(put(net, 0));
  net.run_ms(20'000);
  CHECK(bytes_in_kubo(net, 0) > bytes_of_nodes(net, 0));
  net[0]->leave("c", [](const Result<uint64_t>& r) { CHECK(r.ok()); });
  net[0]->turn();
  net.run_ms(10'000);
  SUBCASE("while the daemon runs") {}
  SUBCASE("and the daemon ends") { net[0].restart(); }
  net.run_ms(2 * kHourMs);
  CHECK(net[0].blocks().empty());
}

namespace {

/// Kubo takes what it is given, and says so at once.
struct Told : test::Alone {
  void run_told(uint64_t ms) {
    for (const uint64_t end = mono + ms; mono < end;) {
      run_ms(1'000);
      for (const auto& [ticket, blocks] : std::exchange(puts, {})) {
        for (const engine::Block& block : blocks) put.insert(block.cid);
        engine->on_stored(ticket, true);
      }
      for (const auto& [last, next] : std::exchange(pins, {}))
        if (next) engine->on_pinned(next, true);
      engine->turn();
    }
  }
  void add_one() {
    engine->create("c", "count", true, [](const auto&) {});
    engine->write("c", types::count_type(), {types::count_add_op("k", 1)}, "",
                  [](const auto& r) { CHECK(r.ok()); });
    engine->turn();
  }
  std::set<ipld::Cid> put;
};

}  // namespace

TEST_CASE_FIXTURE(Told, "a full queue drops its oldest block, also from the store") {
  constexpr size_t kFull = 16'384;
  const auto key_of = [](size_t n) {
    return engine::meta_key(engine::Meta::unlinked_block, ipld::Cid::of(be64(n)).bytes());
  };
  engine::Changes rows(kFull);
  for (size_t n = 0; n < kFull; ++n) rows[n] = {.key = key_of(n), .value = be64(wall - (n == 0))};
  REQUIRE(disk.commit(std::move(rows), true).ok());
  start();
  add_one();
  run_ms(2'000);
  REQUIRE_FALSE(puts.empty());
  CHECK_FALSE(disk.get(engine::Table::meta, key_of(0)).value());
}

TEST_CASE_FIXTURE(Told, "what is on its way to Kubo is noted before it leaves") {
  add_one();
  log.clear();
  run_ms(2'000);
  REQUIRE_FALSE(puts.empty());
  const auto first = std::exchange(puts, {});
  CHECK(at("durable") < at("put"));
  // The process ends; the next one makes another root, of more nodes.
  add_one();
  start();
  add_one();
  run_told(20'000);
  const auto lost = std::ranges::find_if(
      first, [](const auto& batch) { return list::decode_root(batch.second.back().bytes).ok(); });
  REQUIRE(lost != first.end());
  const ipld::Cid root = lost->second.back().cid;
  CHECK_FALSE(put.contains(root));
  run_told(2 * kHourMs);
  const auto removed = [&](const ipld::Cid& cid) {
    return std::ranges::any_of(removals,
                               [&](const auto& cids) { return std::ranges::count(cids, cid) > 0; });
  };
  CHECK(removed(root));
}

TEST_CASE_FIXTURE(Told, "a Kubo that takes long over it is asked seldom") {
  for (int n = 0; n < 12; ++n) {
    add_one();
    run_told(6'000);
  }
  const auto asked = [&](uint64_t ms, uint64_t took_ms) {
    size_t times = 0;
    for (const uint64_t end = mono + ms; mono < end;) {
      run_told(1'000);
      if (removals.empty()) continue;
      REQUIRE(removals.size() == 1);  // never two at a time
      CHECK(removals[0].size() == 1);
      ++times;
      run_told(took_ms);
      engine->on_removed(std::exchange(removals, {})[0]);
      engine->turn();
    }
    return times;
  };
  CHECK(asked(50 * kMinuteMs, 0) == 0);
  const size_t times = asked(3 * kHourMs, 10'000);
  CHECK(times >= 5);
  CHECK(times <= 12);
}
