#include "engine/turn/transaction.h"

#include <doctest/doctest.h>

#include <random>

#include "memory_store.h"

using namespace ptwop;
using engine::Table;

TEST_CASE("a filter knows every key that it was given, and few others") {
  engine::KeyFilter filter;
  const auto key = [](int i) { return "key-" + std::to_string(i); };
  for (int i = 0; i < 200'000; ++i) filter.add(key(i));
  int others = 0;
  for (int i = 0; i < 200'000; ++i) {
    REQUIRE(filter.may_have(key(i)));
    others += filter.may_have(key(-1 - i));
  }
  CHECK(others < 2'000);
}

TEST_CASE("a key that the filter does not know is not looked for; what is written is found") {
  test::MemoryStore store;
  engine::Transaction txn(store);
  engine::KeyFilter filter;
  engine::ChannelState state(txn, 1, &filter);
  using types::Space;
  txn.put(Table::state, engine::state_key(1, "a"), "before the filter");
  CHECK_FALSE(state.get(Space::state, "a")->has_value());
  REQUIRE(state.put(Space::state, "a", "1").ok());
  CHECK(**state.get(Space::state, "a") == "1");
  REQUIRE(state.erase(Space::state, "a").ok());
  CHECK_FALSE(state.get(Space::state, "a")->has_value());
  REQUIRE(state.put(Space::index, "b", "2").ok());
  CHECK(**state.get(Space::index, "b") == "2");
}

TEST_CASE(
    "a scan shows what is pending in place of what is stored, in both directions, for any bounds") {
  std::mt19937 random(7);
  for (int round = 0; round < 300; ++round) {
    test::MemoryStore store;
    engine::Transaction txn(store);
    std::map<Bytes, Bytes> expect;
    for (int i = 0; i < 12; ++i) {
      const Bytes key = std::to_string(random() % 20);
      (void)store.commit({{engine::Change::Kind::put, Table::state, key, "s"}}, true);
      expect[key] = "s";
    }
    for (int i = 0; i < 12; ++i) {
      const Bytes key = std::to_string(random() % 20);
      if (random() % 2) {
        txn.put(Table::state, key, "p");
        expect[key] = "p";
      } else {
        txn.erase(Table::state, key);
        expect.erase(key);
      }
    }
    Bytes from = std::to_string(random() % 20), until = std::to_string(random() % 20);
    if (until < from) std::swap(from, until);
    for (const bool reverse : {false, true}) {
      const size_t limit = 1 + random() % 8;
      std::vector<std::pair<Bytes, Bytes>> want(expect.lower_bound(from),
                                                expect.lower_bound(until)),
          got;
      if (reverse) std::reverse(want.begin(), want.end());
      if (want.size() > limit) want.resize(limit);
      (void)txn.scan(Table::state, from, until, reverse, [&](BytesView key, BytesView value) {
        got.emplace_back(key, value);
        return got.size() < limit;
      });
      CHECK(got == want);
    }
    (void)store.commit(txn.take(), true);
    for (const auto& [key, value] : expect) CHECK(*store.get(Table::state, key) == value);
    CHECK(store.size(Table::state) == expect.size());
  }
}

TEST_CASE("rows of a state that are erased by prefix are gone in the same turn") {
  using types::Space;
  test::MemoryStore store;
  engine::Transaction txn(store);
  engine::ChannelState state(txn, 1);
  for (const char* const key : {"a", "p1", "p2", "q"}) REQUIRE(state.put(Space::index, key, "old"));
  REQUIRE(store.commit(txn.take(), true));
  REQUIRE(state.put(Space::index, "p3", "pending"));
  REQUIRE(state.erase_prefix(Space::index, "p"));
  REQUIRE(state.put(Space::index, "p2", "new"));
  for (int turn = 0; turn < 2; ++turn) {
    std::string all;
    REQUIRE(state.scan(Space::index, {}, {}, false, [&](BytesView key, BytesView value) {
      all.append(key).append("=").append(value).append(" ");
      return true;
    }));
    CHECK(all == "a=old p2=new q=old ");
    CHECK_FALSE(state.get(Space::index, "p1")->has_value());
    REQUIRE(store.commit(txn.take(), true));
  }
}

TEST_CASE("a job's changes lie over the turn's, and replace them when the job ends") {
  constexpr auto kTable = engine::Table::index;
  const auto rows_of = [&](const auto& reader) {
    std::string all;
    REQUIRE(reader.scan(kTable, {}, {}, false, [&](BytesView key, BytesView value) {
      CHECK(**reader.get(kTable, key) == value);
      all.append(key).append("=").append(value).append(" ");
      return true;
    }));
    return all;
  };
  // The smaller set of changes is merged into the larger one.
  for (const bool turn_is_larger : {false, true}) {
    test::MemoryStore store;
    engine::Transaction txn(store), job(store);
    for (const char* const key : {"a", "b", "p1"}) txn.put(kTable, key, "stored");
    REQUIRE(store.commit(txn.take(), true));
    for (const char* const key : {"b", "c", "d", "p2"}) txn.put(kTable, key, "turn");
    for (char last = '0'; turn_is_larger && last <= '9'; ++last)
      txn.erase(kTable, Bytes{'x', last});

    txn.exchange(job, true);
    txn.put(kTable, "c", "job");
    txn.erase(kTable, "d");
    txn.erase_prefix_now(kTable, "p");
    txn.put(kTable, "p3", "job");
    const std::string expected = "a=stored b=turn c=job p3=job ";
    CHECK(rows_of(txn) == expected);
    txn.exchange(job, false);
    CHECK(rows_of(txn) == "a=stored b=turn c=turn d=turn p1=stored p2=turn ");

    txn.absorb(job);
    CHECK(job.empty());
    CHECK(rows_of(txn) == expected);
    REQUIRE(store.commit(txn.take(), true));
    CHECK(rows_of(store) == expected);
  }
}
