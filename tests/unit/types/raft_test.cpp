#include "types/raft.h"

#include <doctest/doctest.h>

#include "base/limits.h"
#include "ipld/dag_cbor.h"
#include "support/memory_state.h"

using namespace ptwop;
using namespace ptwop::types;

namespace {

Bytes number(uint64_t value) { return ipld::CborWriter().unsigned_integer(value).take(); }

/// Operations one after the other, by one writer.
struct Order {
  Result<CommandResult> apply(const Bytes& op, uint64_t group_ms = 0) {
    return apply_command(raft_type(), state, {{}, 1000, group_ms}, op);
  }
  CommandResult put(const std::string& key, uint64_t value, uint64_t ttl_ms = 0,
                    uint64_t group_ms = 0) {
    RaftTxn txn;
    txn.then = {{RaftStep::Kind::put, key, number(value), ttl_ms}};
    const auto outcome = apply(raft_txn_op("", txn), group_ms);
    REQUIRE(outcome.ok());
    return *outcome;
  }
  uint64_t version(const std::string& key) {
    const auto entry = raft_get(state, key);
    REQUIRE(entry.ok());
    return *entry ? (*entry)->version : 0;
  }
  /// What a leader says at this time.
  void expire(uint64_t group_ms) {
    const auto batch = expiry_batch(state, group_ms);
    REQUIRE(batch.ok());
    for (const Bytes& op : batch->ops) CHECK(apply(op, group_ms).ok());
  }
  test::MemoryState state;
};

}  // namespace

TEST_CASE("a transaction is whole, and its steps see each other") {
  Order order;
  order.put("a", 1);
  RaftTxn txn;
  txn.conditions = {{"a", 1}, {"b", 0}};
  txn.then = {{RaftStep::Kind::put, "b", number(2), 0},
              {RaftStep::Kind::get, "b", {}, 0},
              {RaftStep::Kind::del, "a", {}, 0},
              {RaftStep::Kind::del, "none", {}, 0},
              {RaftStep::Kind::get, "a", {}, 0}};
  txn.otherwise = {{RaftStep::Kind::get, "a", {}, 0}};
  auto outcome = order.apply(raft_txn_op("", txn));
  REQUIRE(outcome.ok());
  CHECK(outcome->held);
  REQUIRE(outcome->results.size() == 5);
  CHECK(outcome->results[0].version == 2);
  CHECK(outcome->results[1].value == number(2));
  CHECK(outcome->results[2].version == 2);  // all writes share it
  CHECK(outcome->results[3].version == 0);
  CHECK(outcome->results[4].version == 0);
  CHECK(order.version("b") == 2);
  CHECK(order.version("a") == 0);
  outcome = order.apply(raft_txn_op("", txn));
  REQUIRE(outcome.ok());
  CHECK_FALSE(outcome->held);
  CHECK(order.put("c", 1).results[0].version == 3);
}

TEST_CASE("a request is carried out once, and answers the same for a day") {
  Order order;
  RaftTxn txn;
  txn.conditions = {{"a", 0}};
  txn.then = {{RaftStep::Kind::put, "a", number(1), 0}};
  txn.otherwise = {{RaftStep::Kind::get, "a", {}, 0}};
  const Bytes op = raft_txn_op("once", txn);
  CHECK(order.apply(op)->held);
  CHECK(order.apply(op)->held);
  CHECK(order.apply(op)->results[0].version == 1);
  CHECK_FALSE(order.apply(raft_txn_op("other", txn))->held);
  CHECK_FALSE(order.apply(raft_txn_op("other", txn))->held);
  const uint64_t later = limits::kRequestKeptMs + 1;
  CHECK(order.apply(raft_txn_op("new", txn), later).ok());
  const auto again = order.apply(op, later);
  CHECK_FALSE(again->held);  // it was forgotten
}

TEST_CASE("a used idempotency key refuses other values, unless 0.7.0 has recorded it") {
  Order order;
  const auto op = [](uint64_t value) {
    return raft_txn_op("key", {.then = {{RaftStep::Kind::put, "a", number(value), 0}}});
  };
  const Bytes first = encode(*order.apply(op(1)));
  CHECK(order.apply(op(2)).error().code == Code::invalid_params);
  CHECK(encode(*order.apply(op(1))) == first);

  const Bytes fingerprint = (*order.state.get(Space::index, "rkey"))->substr(0, 8);
  REQUIRE(order.state.put(Space::index, "rkey", fingerprint + first));
  CHECK(encode(*order.apply(op(2))) == first);
  CHECK((*raft_get(order.state, "a"))->value == number(1));
}

TEST_CASE("what has a time to live ends at one place in the order, never early") {
  Order order;
  order.put("a", 1, 100, 1000);
  order.put("b", 1, 0, 1000);
  CHECK(*next_expiry_time(order.state) == 1100);
  order.expire(1099);
  CHECK(order.version("a") == 1);
  order.put("a", 2, 500, 1050);
  order.expire(1200);
  CHECK(order.version("a") == 3);  // the first end is not that of the second
  order.expire(1550);
  CHECK(order.version("a") == 0);
  CHECK(order.version("b") == 2);
  CHECK(*next_expiry_time(order.state) == UINT64_MAX);
}

TEST_CASE("one at a time has a lock") {
  Order order;
  const auto first = order.apply(lock_op("", "l", 100, true), 10);
  REQUIRE(first.ok());
  CHECK(first->held);
  const uint64_t token = first->lock.token;
  CHECK(first->lock.expires_ms == 110);
  const auto second = order.apply(lock_op("r", "l", 100, false), 20);
  CHECK_FALSE(second->held);
  CHECK(second->lock.expires_ms == 110);
  CHECK(order.apply(renew_op("l", token, 0), 50)->lock.expires_ms == 150);
  CHECK_FALSE(order.apply(renew_op("l", token + 1, 0), 50)->held);
  order.expire(149);
  CHECK(find_lock(order.state, "l")->has_value());
  order.expire(150);
  CHECK_FALSE(find_lock(order.state, "l")->has_value());
  // It waited, so that it was refused is not remembered.
  const auto third = order.apply(lock_op("r", "l", 100, true), 160);
  CHECK(third->held);
  CHECK(third->lock.token > token);
  CHECK_FALSE(order.apply(unlock_op("l", token), 170)->held);
  CHECK(order.apply(unlock_op("l", third->lock.token), 170)->held);
  CHECK(*next_expiry_time(order.state) == UINT64_MAX);
}

TEST_CASE("a lock that was asked for twice is held as long as it is") {
  Order order;
  const Bytes op = lock_op("once", "l", 100, true);
  const uint64_t token = order.apply(op)->lock.token;
  CHECK(order.apply(op)->held);
  CHECK(order.apply(renew_op("l", token, 500), 50)->held);
  CHECK(order.apply(op, 60)->lock.expires_ms == 550);
  CHECK(order.apply(unlock_op("l", token), 70)->held);
  CHECK(order.apply(op, 80).error().code == Code::not_holder);
  CHECK(order.apply(lock_op("", "l", 100, true), 90)->held);
  CHECK(order.apply(op, 95).error().code == Code::not_holder);  // it is somebody else's now
  RaftTxn txn;
  txn.then = {{RaftStep::Kind::put, "a", number(1), 0}};
  CHECK_FALSE(order.apply(raft_txn_op("once", txn)).ok());  // the id was for something else
  CHECK(order.version("a") == 0);
}

TEST_CASE("only what may write is remembered, and not all that it got") {
  Order order;
  const Bytes large = ipld::CborWriter().bytes(Bytes(100'000, 'x')).take();
  RaftTxn txn;
  txn.then = {{RaftStep::Kind::put, "a", large, 0}, {RaftStep::Kind::get, "a", {}, 0}};
  CHECK(order.apply(raft_txn_op("put", txn))->results[1].value == large);
  const auto again = order.apply(raft_txn_op("put", txn));
  REQUIRE(again.ok());
  CHECK(again->results[1].value.empty());
  CHECK(again->results[1].version == 1);
  txn.then.erase(txn.then.begin());
  const test::MemoryState before = order.state;
  CHECK(order.apply(raft_txn_op("get", txn)).ok());
  CHECK(order.state == before);
}

TEST_CASE("what ends together is said in parts that fit") {
  Order order;
  for (int i = 0; i < 800; ++i) order.put(std::string(1000, 'k') + std::to_string(i), 1, 10);
  order.expire(20);
  CHECK(order.state.state.size() > 0);
  order.expire(20);
  CHECK(order.state.state.empty());
}

TEST_CASE("what is no operation changes nothing") {
  Order order;
  order.put("a", 1);
  const test::MemoryState before = order.state;
  RaftTxn txn;
  txn.then = {{RaftStep::Kind::put, "a", number(1), 0}};
  const Bytes good = raft_txn_op("", txn);
  for (size_t size = 0; size < good.size(); ++size)
    CHECK_FALSE(order.apply(good.substr(0, size)).ok());
  txn.then[0].key.clear();
  CHECK_FALSE(order.apply(raft_txn_op("", txn)).ok());
  CHECK_FALSE(order.apply(ipld::CborWriter().array(1).text("other").take()).ok());
  CHECK(order.state == before);
  // It would answer more than a page.
  const Bytes large = ipld::CborWriter().bytes(Bytes(limits::kValueBytesMax / 2, 'x')).take();
  txn.then = {{RaftStep::Kind::put, "a", large, 0},
              {RaftStep::Kind::get, "a", {}, 0},
              {RaftStep::Kind::get, "a", {}, 0},
              {RaftStep::Kind::get, "a", {}, 0}};
  const auto refused = order.apply(raft_txn_op("", txn));
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().code == Code::too_large);
  CHECK(order.state == before);
}

TEST_CASE("who follows is told of all places that an operation may change") {
  RaftTxn txn;
  txn.then = {{RaftStep::Kind::put, "a", number(1), 0}, {RaftStep::Kind::get, "b", {}, 0}};
  txn.otherwise = {{RaftStep::Kind::del, "c", {}, 0}};
  std::vector<Touched> touched;
  raft_type().add_touched({}, raft_txn_op("", txn), touched);
  CHECK(touched == std::vector<Touched>{{"a"}, {"c"}});
}
