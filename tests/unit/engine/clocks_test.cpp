// Clocks that are wrong by hours: a write replaces what its writer had seen, on every replica, and
// what was answered is what the next read shows (types/lww.h).
#include <doctest/doctest.h>

#include "access/body.h"
#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "list/node.h"
#include "replicas.h"
#include "types/kv.h"
#include "types/lww.h"

using namespace ptwop;
using test::Network;

namespace {

constexpr int64_t kHour = 3'600'000;

Bytes number(uint64_t n) { return ipld::CborWriter().unsigned_integer(n).take(); }
Bytes put(const std::string& key, uint64_t n, std::optional<uint64_t> expires_ms = {}) {
  return types::kv_put_op(key, number(n), expires_ms);
}

struct Clocks {
  Network net{3, 7};
  std::vector<engine::ChannelRef> refs;

  explicit Clocks(bool is_public = true, const std::string& role = "write") {
    refs.push_back(net[0].create("c", "kv", is_public));
    for (size_t i = 1; i < net.size(); ++i) {
      refs.push_back(net[i].join(refs[0]->address, "c"));
      REQUIRE(net[0].grant("c", net[i].did(), role).ok());
    }
    net.run_ms(3'000);
  }
  Result<engine::Written> write(size_t i, std::vector<Bytes> ops) {
    return net[i].write("c", types::kv_type(), std::move(ops));
  }
  /// What reads show: a number, or "none".
  std::string value(size_t i, const std::string& key = "k") {
    const auto entry = types::kv_get(engine::StateView(net[i].store(), refs[i]->number), key);
    REQUIRE(entry.ok());
    return !*entry || (*entry)->deleted
               ? "none"
               : std::to_string(ipld::CborReader((*entry)->value).unsigned_integer());
  }
  std::string values(const std::string& key = "k") {
    return value(0, key) + " " + value(1, key) + " " + value(2, key);
  }
  /// The operations of each data node that `i` holds (of a public channel), and how many carry
  /// stamps.
  std::vector<std::pair<std::vector<Bytes>, size_t>> nodes(size_t i) {
    std::vector<std::pair<std::vector<Bytes>, size_t>> out;
    for (const auto& [key, block] : net[i].store().dump(engine::Table::nodes, refs[i]->number)) {
      const auto node = list::decode(block);
      if (node->list.control) continue;
      const auto ops = access::unframe_ops(node->body);
      out.emplace_back(*ops, std::ranges::count_if(*ops, [](const Bytes& op) {
        return types::read_stamp(op).stamp != 0;
      }));
    }
    return out;
  }
};

}  // namespace

TEST_CASE("a clock that is an hour behind: what is written replaces what was there") {
  Clocks c;
  REQUIRE(c.write(0, {put("k", 1), put("d", 1)}).ok());
  c.net.run_ms(1'000);
  c.net[1].clock_offset_ms = -kHour;
  SUBCASE("while it runs") {}
  SUBCASE("since its start") { c.net[1].restart(); }
  REQUIRE(c.write(1, {put("k", 2)}).ok());
  CHECK(c.value(1) == "2");
  REQUIRE(c.write(1, {types::kv_del_op("d")}).ok());
  CHECK(c.value(1, "d") == "none");
  REQUIRE(c.write(1, {put("k", 3)}).ok());
  CHECK(c.value(1) == "3");
  c.net.run_ms(1'000);
  CHECK(c.values() == "3 3 3");
  CHECK(c.values("d") == "none none none");
  // Also after its clock was set, and after a restart.
  c.net[1].clock_offset_ms = 0;
  c.net[1].restart();
  REQUIRE(c.write(1, {put("k", 4)}).ok());
  c.net.run_ms(1'000);
  CHECK(c.values() == "4 4 4");
}

TEST_CASE("a clock that was two hours ahead for a moment leaves nothing behind") {
  Clocks c;
  REQUIRE(c.write(0, {put("k", 1)}).ok());
  c.net.run_ms(1'000);
  c.net[1].clock_offset_ms = 2 * kHour;
  REQUIRE(c.write(1, {put("k", 2)}).ok());
  c.net[1].clock_offset_ms = 0;
  REQUIRE(c.write(1, {put("k", 3)}).ok());
  CHECK(c.value(1) == "3");
  c.net.run_ms(limits::kSeenWaitMs + 2'000);  // the others wait so long for what it had seen
  CHECK(c.values() == "3 3 3");
  REQUIRE(c.write(2, {put("k", 4)}).ok());
  c.net.run_ms(2'000);
  CHECK(c.values() == "4 4 4");
  for (size_t i = 0; i < 3; ++i) c.net[i].clock_offset_ms = 2 * kHour;  // they go by
  c.net.run_ms(5'000);
  CHECK(c.nodes(0).size() == 4);  // the second write came after all
  CHECK(c.values() == "4 4 4");
}

TEST_CASE("a clock that is right writes what it always wrote") {
  Clocks c;
  for (uint64_t n = 0; n < 20; ++n) {
    REQUIRE(c.write(n % 3, {put("k", n)}).ok());
    c.net.run_ms(n % 7);
  }
  REQUIRE(c.write(0, {types::kv_del_op("k")}).ok());
  for (const auto& [ops, stamps] : c.nodes(0)) CHECK(stamps == 0);
  CHECK(put("k", 7, 9) == Bytes("\x84\x63put\x61k\x07\x09"));
  CHECK(types::kv_del_op("k") == Bytes("\x82\x63"
                                       "del\x61k"));
}

TEST_CASE("writes with stamps share no node with others") {
  Clocks c;
  REQUIRE(c.write(0, {put("k", 1)}).ok());
  c.net.run_ms(1'000);
  c.net[1].clock_offset_ms = -kHour;
  const auto submit = [&](std::vector<Bytes> ops) {
    c.net[1]->write("c", types::kv_type(), std::move(ops), "",
                    [](const auto& r) { CHECK(r.ok()); });
  };
  submit({put("a", 1)});
  submit({put("k", 2)});
  submit({put("b", 1), put("k", 3), put("k", 4)});  // one client's: all or nothing
  submit({put("a", 2)});
  c.net[1]->turn();
  CHECK(c.value(1) == "4");
  CHECK(c.value(1, "a") == "2");
  size_t together = 0;
  for (const auto& [ops, stamps] : c.nodes(1)) {
    CHECK((stamps == 0 || std::ranges::find(ops, put("a", 1)) == ops.end()));
    if (std::ranges::find(ops, put("b", 1)) != ops.end()) together = stamps;
  }
  CHECK(together >= 2);
  c.net.run_ms(1'000);
  CHECK(c.values() == "4 4 4");
}

TEST_CASE("stamps count towards a write's size") {
  Clocks c;
  std::vector<Bytes> ops;
  size_t bytes = 0;
  for (uint64_t n = 0; bytes < limits::kBatchBytesMax - 100; bytes += ops.back().size())
    ops.push_back(put("key " + std::to_string(n++), 1));
  REQUIRE(c.write(1, ops).ok());
  c.net[1].clock_offset_ms = -kHour;
  const auto refused = c.write(1, ops);
  REQUIRE(!refused.ok());
  CHECK(refused.error().code == Code::too_large);
  REQUIRE(c.write(1, {put("key 1", 2)}).ok());  // and all goes on
  CHECK(c.value(1, "key 1") == "2");
  CHECK(c.value(1, "key 2") == "1");
}

TEST_CASE("who sees nothing replaces what it sent itself") {
  Clocks c(false, "send");
  REQUIRE(c.write(1, {put("k", 1)}).ok());
  c.net.run_ms(1'000);
  CHECK(c.value(0) == "1");
  for (uint64_t n = 2; n < 6; ++n) {
    c.net[1].clock_offset_ms -= kHour;
    c.net[1].restart();
    REQUIRE(c.write(1, {put("k", n), put("k", 10 * n)}).ok());
    c.net.run_ms(2'000);
    CHECK(c.value(0) == std::to_string(10 * n));
  }
}

TEST_CASE("what an older version took for void counts once this one reads its data") {
  Clocks c;
  REQUIRE(c.write(0, {put("k", 1)}).ok());
  c.net.run_ms(1'000);
  test::MemoryStore before;
  before.copy_from(c.net[2].store());
  c.net[1].clock_offset_ms = -kHour;
  REQUIRE(c.write(1, {put("k", 2)}).ok());
  c.net.run_ms(1'000);
  REQUIRE(c.value(2) == "2");
  // An older version passes over such a node: it holds it, and its state is that of before.
  const uint32_t number = c.refs[2]->number;
  engine::Changes changes{{engine::Change::Kind::erase,
                           engine::Table::meta,
                           engine::meta_key(engine::Meta::stamps, number),
                           {}}};
  for (const auto table : {engine::Table::state, engine::Table::index}) {
    changes.push_back(
        {engine::Change::Kind::erase_prefix, table, engine::channel_prefix(number), {}});
    for (const auto& [key, value] : before.dump(table, number))
      changes.push_back(
          {engine::Change::Kind::put, table, engine::channel_prefix(number) + key, value});
  }
  test::MemoryStore older;
  older.copy_from(c.net[2].store());
  REQUIRE(older.commit(changes, true).ok());
  c.net[2].restart_from(older);
  CHECK(c.value(2) == "2");
  for (int again = 0; again < 2; ++again) {
    for (const auto table : {engine::Table::state, engine::Table::index})
      CHECK(c.net[2].store().dump(table, number) ==
            c.net[0].store().dump(table, c.refs[0]->number));
    c.net[2].restart();
  }
}

TEST_CASE("what expires is known by its time, also in the data of an older version") {
  Clocks c;
  const uint64_t expires_ms = 1'700'000'000'000 + c.net.now_ms + 60'000;
  REQUIRE(c.write(0, {put("k", 1, expires_ms), put("l", 2)}).ok());
  const uint32_t number = c.refs[0]->number;
  const auto rows = c.net[0].store().dump(engine::Table::index, number);
  REQUIRE(rows.size() == 1);  // the write of "k" and "l" left no other
  test::MemoryStore older;
  older.copy_from(c.net[0].store());
  const Bytes stamps = engine::meta_key(engine::Meta::stamps, number);
  REQUIRE(older
              .commit({{engine::Change::Kind::erase_prefix,
                        engine::Table::index,
                        engine::channel_prefix(number),
                        {}},
                       {engine::Change::Kind::put, engine::Table::meta, stamps, Bytes(8, '\0')}},
                      true)
              .ok());
  c.net[0].restart_from(older);
  CHECK(c.net[0].store().dump(engine::Table::index, number) == rows);
}

TEST_CASE("a value with a time to live expires by the clock, whatever stamp it carries") {
  Clocks c;
  c.net[1].clock_offset_ms = 2 * kHour;
  REQUIRE(c.write(1, {put("k", 1)}).ok());
  c.net[1].clock_offset_ms = 0;
  const uint64_t expires_ms = 1'700'000'000'000 + c.net.now_ms + 60'000;
  REQUIRE(c.write(1, {put("k", 2, expires_ms)}).ok());
  const auto entry = types::kv_get(engine::StateView(c.net[1].store(), c.refs[1]->number), "k");
  CHECK((*entry)->live(expires_ms - 1));
  CHECK_FALSE((*entry)->live(expires_ms));
}
