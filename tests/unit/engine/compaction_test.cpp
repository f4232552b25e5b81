// Lists go, and nobody sees a difference.
#include <doctest/doctest.h>

#include "access/again.h"
#include "access/body.h"
#include "engine/blocks/archive.h"
#include "engine/channel/change_feed.h"
#include "engine/turn/transaction.h"
#include "ipld/dag_json.h"
#include "messages.h"
#include "replicas.h"
#include "retention_fixture.h"
#include "seeds.h"
#include "types/count.h"
#include "types/doc.h"
#include "types/keys.h"
#include "types/kv.h"
#include "types/log.h"
#include "types/past.h"

using namespace ptwop;
using test::Network;
using test::Replica;
using namespace test::forgetful;

TEST_CASE("what was overwritten goes from every replica, and all else stays as it was") {
  Forgetful net(3, 3);
  const std::string before = net.compact(1);
  CHECK(net.all_show(before));
  for (size_t i = 0; i < 3; ++i) {
    CAPTURE(i);
    CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[i]) < 40; }));
    net[i].restart();
    CHECK(shown(net[i]) == before);
  }
  SUBCASE("its writer goes on, and nothing of it is lost when they are revoked") {
    net.write(1, 1, "c");
    const std::string after = shown(net[1]);
    CHECK(after != before);
    CHECK(net.all_show(after));
    net[0]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
    net.run_ms(10'000);
    CHECK(shown(net[0]) == after);
    CHECK(shown(net[2]) == after);
  }
}

TEST_CASE("a list is erased while many clients write at once") {
  Forgetful net(1, 1);
  net.write(0, 40, "a");
  begin_anew(net[0]);
  net.write(0, 1, "b");
  net.run_ms(kOneMinuteMs - 2'000);
  REQUIRE(net[0]->stats().lists_compacted == 0);
  for (const uint64_t end = net.now_ms + 15'000; !net[0]->stats().lists_compacted; net.run_ms(5)) {
    REQUIRE(net.now_ms < end);
    for (int client = 0; client < 16; ++client)
      net[0]->write("c", types::kv_type(), {put_op(client, "c")}, "", [](const auto&) {});
  }
}

TEST_CASE("where too many lists wait, they go at the pace of those who write" *
          doctest::test_suite("slow")) {
  constexpr size_t kLists = 40, kOps = 2'000, kTurns = 1'500, kClients = 16;
  Forgetful net(1, 1);
  for (size_t list = 0; list < kLists; ++list) {
    std::vector<Bytes> ops;
    while (ops.size() < kOps) ops.push_back(put_op(0, std::to_string(net.random())));
    REQUIRE(net[0].write("c", types::kv_type(), ops).ok());
    begin_anew(net[0]);
  }
  net.run_ms(15'000);
  net.keep(0);
  for (size_t turn = 0; turn < kTurns; ++turn, ++net.now_ms) {
    for (size_t client = 0; client < kClients; ++client)
      net[0]->write("c", types::kv_type(), {put_op(1, "c")}, "", [](const auto&) {});
    net[0]->turn();
  }
  CHECK(net.overwritten(0) < kLists / 2 * kOps + kTurns * kClients);
}

TEST_CASE("they keep that pace with one client who writes much at once" *
          doctest::test_suite("slow")) {
  constexpr size_t kLists = 80, kOps = 1'000, kTurns = 100;
  Forgetful net(1, 1);
  const auto write = [&](int key) {
    std::vector<Bytes> ops;
    while (ops.size() < kOps) ops.push_back(put_op(key, std::to_string(net.random())));
    REQUIRE(net[0].write("c", types::kv_type(), ops).ok());
  };
  for (size_t list = 0; list < kLists; ++list, begin_anew(net[0])) write(0);
  net.run_ms(15'000);
  net.keep(0);
  for (size_t turn = 0; turn < kTurns; ++turn, net.now_ms += 20) write(1);
  CHECK(net.overwritten(0) < (kLists / 2 + kTurns) * kOps);
}

TEST_CASE("nothing goes that is younger than the history") {
  Forgetful net(1, 1);
  net.write(0, 40, "a");
  begin_anew(net[0]);
  net.write(0, 1, "b");
  const size_t before = nodes(net[0]);
  net.run_ms(kOneMinuteMs - 1'000);
  CHECK(nodes(net[0]) == before);
  CHECK(net[0].info("c").only_here == 410);
  CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
  CHECK(net[0].info("c").only_here == 10);
}

TEST_CASE("a deletion stays as long as what it hides") {
  Forgetful net(2, 2);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "in a list that goes on")}).ok());
  net.run_ms(1'000);
  REQUIRE(net[0].write("c", types::kv_type(), {types::kv_del_op("k77")}).ok());
  CHECK(net.all_show(net.compact(0)));
  CHECK(copies(net[0]) == 1);  // The deletion hides a write in another list.
}

TEST_CASE("a list of which nothing is left is not named by lists that begin later") {
  Forgetful net(1, 1);
  const auto write = [&](int key) {
    const auto at =
        list::At::from_token(net[0].write("c", types::kv_type(), {put_op(key, "")})->at);
    const Bytes row = engine::node_key(net.channel->number, at->list, at->position.number);
    return *list::decode(**net[0].store().get(engine::Table::nodes, row));
  };
  bool copied = false;
  SUBCASE("all of it was overwritten") {}
  SUBCASE("but one of which something was written again is") { copied = true; }
  const list::ListId first = write(copied ? 77 : 0).id;
  const auto is_named = [&] {
    return std::ranges::count(write(0).seen, first, &list::At::list) == 1;
  };
  net.compact(0);
  net.run_ms(1'000);
  CHECK(is_named());
  net[0].restart();
  CHECK(is_named());
  begin_anew(net[0]);
  CHECK(is_named() == copied);
  net[0].restart();
  CHECK(is_named() == copied);
}

TEST_CASE("lists grow with the history that is kept") {
  Forgetful net(1, 1);
  const Bytes op = put_op(0, std::string(200 << 10, 'v'));
  const auto fill_list = [&] {  // gives its length
    for (uint64_t length = 0;;) {
      const auto written = net[0].write("c", types::kv_type(), {op, op, op, op});
      REQUIRE(written.ok());
      const uint64_t number = list::At::from_token(written->at)->position.number;
      if (number < length) return length;
      length = number;
      REQUIRE(length < 100);
    }
  };
  const uint64_t least = fill_list();
  for (int list = 0; list < 7; ++list) CHECK(fill_list() == least);
  CHECK(fill_list() > least);
  net.now_ms += 2 * kOneMinuteMs;
  CHECK(fill_list() == least);
}

TEST_CASE("who says how long a channel keeps its past is told whose daemons may not follow") {
  Forgetful net(2, 2);
  net.run_ms(1'000);
  const auto other = std::move(*access::Identity::from_seed(Bytes(32, 'o')));
  const std::vector named{access::did_from(other.key())};
  REQUIRE(net[0].grant("c", named[0], "write").ok());
  const auto unready = [&] {
    engine::UnreadyMembers out;
    net[0]->keep("c", {0, {}}, [&](const auto& set) { out = set->unready; });
    net[0]->turn();
    CHECK(net[0].info("c").older == out.older);
    return out;
  };
  const auto hear = [&](uint64_t boot, sync::Release release) {
    const ipld::Cid& channel = net.channel->cid;
    net.inject(channel,
               test::signed_message(other, channel, boot, 1, sync::Nodes{}, nullptr, release));
    net.run_ms(1'000);
  };
  CHECK(unready().unheard == named);
  CHECK(unready().older.empty());
  hear(1, sync::Release("0.6.0"));
  CHECK(unready().unheard.empty());
  CHECK(unready().older == named);
  hear(2, sync::kOldestPeer);
  CHECK(unready().older.empty());
}

TEST_CASE("who comes later is spared what is gone, and lacks nothing") {
  Forgetful net(3, 2);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "still there")}).ok());
  const std::string before = net.compact(1);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return nodes(net[1]) < 40; }));
  net.let_in(2);
  CHECK(net.run_until(5'000, [&] { return shown(net[2]) == before; }));
  CHECK(net[2]->stats().nodes_received < 100);
  CHECK(becomes(net, 30'000, [&] { return net[2].info("c").missing == 0; }));
  CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[2]) < 40; }));
}

TEST_CASE("who comes later is not held up by each list that the channel ever had" *
          doctest::test_suite("slow")) {
  constexpr int kLists = 400, kAdds = 10;
  Forgetful net(3, 1, "count");
  net.keep(0);
  const std::string key = net.filled("") + net.filled("");
  for (int list = 0; list < kLists; ++list, net[0].restart())
    for (int n = 0; n < 2 * kAdds; ++n)
      REQUIRE(net[0].write("c", types::count_type(), {types::count_add_op(key, 1)}).ok());
  REQUIRE(becomes(net, 5 * kOneMinuteMs, [&] { return nodes(net[0]) < kLists + 5 * kAdds; }));
  const auto has_all = [&](size_t i) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    return net.run_until(2'000,
                         [&] { return types::count_get(state, key)->value == 2 * kAdds * kLists; });
  };
  net.let_in(1);
  CHECK(has_all(1));
  // Also who heard of them all before they had a key.
  net[2].join(net.channel->address, "c");
  REQUIRE(
      becomes(net, kOneMinuteMs, [&] { return net[2]->stats().lists_compacted >= kLists - 1; }));
  REQUIRE(net[0].grant("c", net[2].did(), "read").ok());
  REQUIRE(net.run_until(30'000, [&] { return net[2]->directory().find("c")->readable.load(); }));
  CHECK(has_all(2));
}

TEST_CASE("what was overwritten takes the room of the history, not of what is there") {
  Forgetful net(1, 1);
  net.write(0, 1, "a");
  const engine::ChannelInfo once = net[0].info("c");
  net.write(0, 20, "b");
  CHECK(net[0].info("c").state_bytes < once.state_bytes * 11 / 10);
  CHECK(net[0].info("c").nodes_bytes > once.nodes_bytes * 10);
}

TEST_CASE("the store is asked for the space of rows that went, but later if far more stay") {
  Forgetful net(1, 1);
  bool many_stay = false;
  SUBCASE("few stay") {}
  SUBCASE("many stay") { many_stay = true; }
  for (int key = 10; many_stay && key < 1'010; ++key)
    REQUIRE(net[0].write("c", types::kv_type(), {put_op(key, net.filled(""))}).ok());
  begin_anew(net[0]);
  const auto requests = [&] {
    return std::ranges::count(net[0].store().reclaimed, engine::Table::state);
  };
  for (int round = 0; round < 2; ++round) {  // The first request never waits.
    net.write(0, 20, "a");
    begin_anew(net[0]);
    net.write(0, 1, "b");
    net.run_ms(2 * kOneMinuteMs);
    REQUIRE(net[0]->stats().lists_compacted == 1);
  }
  CHECK(requests() == (many_stay ? 1 : 2));
  net[0].restart();
  net.pass(kOneDayMs / 4, 1);
  CHECK(requests() == 2);
}

TEST_CASE("nodes that are blocks of their own leave Kubo with their list") {
  Forgetful net(1, 1);
  const auto large_blocks = [&] {
    return std::ranges::count_if(net[0].blocks(),
                                 [](const auto& block) { return block.second.size() > 65'536; });
  };
  for (int n = 0; n < 4; ++n) {
    std::string value;
    while (value.size() < 200'000) value += std::to_string(net.random());
    REQUIRE(net[0].write("c", types::kv_type(), {put_op(0, value)}).ok());
  }
  net.write(0, 1, "a");
  net.run_ms(10'000);
  REQUIRE(large_blocks() == 4);
  begin_anew(net[0]);
  net.write(0, 1, "b");
  CHECK(becomes(net, 2 * test::kHourMs, [&] { return large_blocks() == 0; }));
}

TEST_CASE("a list leaves Kubo though the daemon stopped just as it began to go") {
  Forgetful net(1, 1);
  const auto written = net[0].write("c", types::kv_type(), {put_op(0, "")});
  const list::ListId list = list::At::from_token(written->at)->list;
  net.write(0, 40, "a");
  begin_anew(net[0]);
  net.write(0, 1, "b");
  net.run_ms(kOneMinuteMs - 1'000);
  const auto in_kubo = [&] {
    net[0].collect_garbage();
    size_t bytes = 0;
    for (const auto& [cid, block] : net[0].blocks()) bytes += block.size();
    return bytes;
  };
  const size_t before = in_kubo();
  const Bytes first = engine::node_key(net.channel->number, list, 1);
  for (const uint64_t end = net.now_ms + kOneMinuteMs;
       *net[0].store().get(engine::Table::nodes, first); net.run_ms(1))
    REQUIRE(net.now_ms < end);
  net[0].restart();
  CHECK(becomes(net, kOneMinuteMs, [&] { return in_kubo() < before / 4; }));
}

TEST_CASE("who was away meanwhile is heard") {
  Forgetful net(3, 3);
  net.write(1, 1, "first");
  REQUIRE(net.all_show(shown(net[1])));
  net[2].set_online(false);
  const std::string before = net.compact(1);
  net.write(2, 1, "away");
  const std::string after = shown(net[2]);
  CHECK(after != before);
  net[2].set_online(true);
  CHECK(net.all_show(after));
  CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[2]) < 60; }));
  CHECK(shown(net[2]) == after);
}

TEST_CASE("a list stays where what took its place is not here yet") {
  Forgetful net(3, 3);
  net.write(1, 40, "a");
  begin_anew(net[1]);
  const std::string before = shown(net[1]);
  REQUIRE(net.all_show(before));
  net[2].set_online(false);
  net.write(1, 1, "b");
  REQUIRE(becomes(net, 3 * kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
  net.hear_admin(2);
  net.run_ms(30'000);
  CHECK(shown(net[2]) == before);
  CHECK(nodes(net[2]) > 400);
  net[2].set_online(true);
  CHECK(net.all_show(shown(net[1])));
  CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[2]) < 40; }));
}

TEST_CASE("who may not read any more keeps what they show") {
  Forgetful net(3, 3);
  net.write(1, 40, "a");
  begin_anew(net[1]);
  const std::string before = shown(net[1]);
  REQUIRE(net.all_show(before));
  net[0]->revoke("c", net[2].did(), [](const auto& at) { CHECK(at.ok()); });
  net.run_ms(5'000);
  net.write(1, 1, "b");
  REQUIRE(becomes(net, 3 * kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
  net.run_ms(30'000);
  CHECK(shown(net[2]) == before);
}

TEST_CASE("what has expired for an admin whose clock is ahead stays until it has for others") {
  Forgetful net(2, 2);
  net[0].clock_offset_ms = 4 * kOneMinuteMs;
  const uint64_t expires_ms = net[1].clock().wall_ms() + 5 * kOneMinuteMs / 2;
  REQUIRE(net[1].write("c", types::kv_type(), {types::kv_put_op("k77", "\x01", expires_ms)}).ok());
  net.write(1, 40, "a");
  begin_anew(net[1]);
  net.write(1, 1, "b");
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
  CHECK(net[1].clock().wall_ms() < expires_ms);
  CHECK(shown(net[1]).find("k77") != std::string::npos);
  CHECK(becomes(net, 4 * kOneMinuteMs, [&] { return nodes(net[1]) < 40; }));
  CHECK(net[1].clock().wall_ms() >= expires_ms);
  CHECK(shown(net[1]).find("k77") == std::string::npos);
}

TEST_CASE("a write replaces what its writer forgot before its clock was set back") {
  Forgetful net(2, 2);
  net.keep_tombstones(0);
  net[0].clock_offset_ms = 4 * kOneMinuteMs;  // so the other one keeps the list for longer
  const Bytes expired = types::kv_put_op("k77", ipld::CborWriter().text("first").out(), 1);
  REQUIRE(net[0].write("c", types::kv_type(), {expired}).ok());
  REQUIRE(net.all_show(net.compact(0)));
  net[0].clock_offset_ms = -static_cast<int64_t>(test::kHourMs);
  SUBCASE("") {}
  SUBCASE("after a start") { net[0].restart(); }
  REQUIRE(net[0].write("c", types::kv_type(), {put_op(77, "again")}).ok());
  CHECK(net.all_show(shown(net[0])));
  CHECK(nodes(net[1]) > 400);
}

TEST_CASE("what an admin wrote again of a list that is gone stays when they are revoked") {
  Forgetful net(4, 4);
  REQUIRE(net[0].grant("c", net[1].did(), "admin").ok());
  net.run_ms(1'000);
  net[0].set_online(false);  // so the next admin does it, ten minutes later
  REQUIRE(net[2].write("c", types::kv_type(), {put_op(77, "still there")}).ok());
  net.write(2, 40, "a");
  begin_anew(net[2]);
  net.write(2, 1, "b");
  const std::string before = shown(net[2]);
  REQUIRE(becomes(net, 15 * kOneMinuteMs, [&] { return nodes(net[3]) < 40; }));
  REQUIRE(shown(net[3]) == before);
  net.run_ms(10'000);  // nobody has that list any more
  for (size_t i = 0; i < net.size(); ++i) net[i].collect_garbage();
  net[2].set_online(false);
  net[0]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
  net[0]->turn();
  net[0].set_online(true);
  for (int i = 0; i < 200; ++i, net.run_ms(50)) REQUIRE(shown(net[3]) == before);
  CHECK(!net[1]->directory().find("c")->writable);
  // Who never had it gets it from an admin who did.
  REQUIRE(net[0].grant("c", net[3].did(), "admin").ok());
  CHECK(becomes(net, 5 * kOneMinuteMs, [&] { return shown(net[0]) == before; }));
}

TEST_CASE("who believed an admin that was revoked shows what the others show" *
          doctest::test_suite("slow")) {
  Forgetful net(4, 4);
  REQUIRE(net[0].grant("c", net[1].did(), "admin").ok());
  REQUIRE(net[3].write("c", types::kv_type(), {put_op(77, "still there")}).ok());
  SUBCASE("of the admin's list nothing counts") {}
  SUBCASE("some of it counts") { net.write(1, 1, "a"); }
  bool many = false;
  SUBCASE("a node of it has thousands of operations") { many = true; }
  net.run_ms(1'000);
  const std::string before = shown(net[0]);
  net[0].set_online(false);
  if (many) net.write_many(1, "d");
  net.write(1, 40, "b");
  begin_anew(net[1]);
  net.write(1, 1, "c");
  REQUIRE(becomes(net, 15 * kOneMinuteMs, [&] { return nodes(net[3]) < 40; }));
  net[0]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
  net[0]->turn();
  net[0].set_online(true);
  for (const size_t i : {0u, 2u, 3u}) {
    CHECK(becomes(net, kOneMinuteMs, [&] { return shown(net[i]) == before; }));
    CHECK(becomes(net, kOneMinuteMs, [&] { return net[i].info("c").missing == 0; }));
  }
}

TEST_CASE("what only a revoked admin had overwritten is there again, though its list was gone") {
  Forgetful net(4, 4);
  REQUIRE(net[0].grant("c", net[1].did(), "admin").ok());
  const auto write_all = [&](size_t i, const std::string& value) {
    for (int key = 0; key < 100; ++key)
      REQUIRE(net[i].write("c", types::kv_type(), {put_op(key, value)}).ok());
    net.run_ms(1'000);
  };
  write_all(3, net.filled("a"));
  begin_anew(net[3]);
  REQUIRE(net[3].write("c", types::kv_type(), {put_op(777, "still there")}).ok());
  net.run_ms(1'000);
  const std::string before = shown(net[0]);
  net[0].set_online(false);
  write_all(1, "b");
  REQUIRE(becomes(net, 15 * kOneMinuteMs, [&] { return nodes(net[2]) < 120; }));
  net[0]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
  net[0]->turn();
  CHECK(shown(net[0]) == before);
  SUBCASE("") {}
  SUBCASE("after a start") { net[2].restart(); }
  net[0].set_online(true);
  for (const size_t i : {0u, 2u, 3u})
    CHECK(becomes(net, kOneMinuteMs, [&] { return shown(net[i]) == before; }));
}

TEST_CASE("a list of large nodes is erased over several turns, also across a crash") {
  Forgetful net(2, 2);
  for (const char* value : {"a", "b", "c"}) net.write_many(1, value);
  begin_anew(net[1]);
  net.write_many(1, "d");
  const std::string before = shown(net[1]);
  net.run_ms(kOneMinuteMs - 1'000);
  const auto erased_some = [&, all = nodes(net[0])] { return nodes(net[0]) < all; };
  REQUIRE(net.run_until(kOneMinuteMs, erased_some));
  CHECK(net.overwritten(0) == net.kMany);  // The `compact` took the place of one node.
  CHECK(shown(net[0]) == before);
  net[0].restart();
  for (size_t i = 0; i < 2; ++i) {
    CHECK(becomes(net, 30'000, [&] { return net.overwritten(i) == 0; }));
    CHECK(shown(net[i]) == before);
  }
}

TEST_CASE("a node that was partly erased in format 6 applies in full again") {
  Forgetful net(1, 1);
  std::vector<Bytes> ops;
  for (int key = 0; key < 20; ++key) ops.push_back(put_op(key, "a"));
  const auto at = *list::At::from_token(net[0].write("c", types::kv_type(), ops)->at);
  for (int key = 0; key < 20; ++key)
    if (key != 3) REQUIRE(net[0].write("c", types::kv_type(), {put_op(key, "b")}).ok());
  test::MemoryStore& store = net[0].store();
  const uint32_t number = net.channel->number;
  const auto rows = [&] {
    return std::pair(store.dump(engine::Table::state, number),
                     store.dump(engine::Table::index, number));
  };
  const auto before = rows();

  // It had undone the first ten operations, except the one that an excerpt keeps.
  const list::Node node =
      *list::decode(**store.get(engine::Table::nodes, engine::node_key(number, at.list, 1)));
  engine::Transaction txn(store);
  engine::ChannelState state(txn, number);
  const auto source = net[0]->source(net.channel, nullptr);
  types::OpContext next{{node.time, node.id, node.number, 0}, node.list.writer};
  for (; next.id.index < 10; ++next.id.index)
    if (next.id.index != 3)
      REQUIRE(types::kv_type().undo(state, next, ops[next.id.index], *source).ok());
  const Bytes key = engine::meta_key(engine::Meta::partly_erased, number);
  txn.put(engine::Table::meta, key, types::op_id_bytes(next.id) + "\x08");
  REQUIRE(store.commit(txn.take(), true).ok());
  REQUIRE(rows() != before);

  net[0].restart();
  CHECK(rows() == before);
  CHECK_FALSE(store.get(engine::Table::meta, key)->has_value());
}

TEST_CASE("a list goes of which all was overwritten by nodes that a fork cut off") {
  Forgetful net(3, 3);
  net.write(1, 40, "a");
  begin_anew(net[1]);
  test::MemoryStore old;
  old.copy_from(net[1].store());
  net[0].set_online(false);
  net.write(1, 2, "b");
  const std::string after = shown(net[1]);
  REQUIRE(becomes(net, 5'000, [&] { return shown(net[2]) == after; }));
  net[2].set_online(false);
  net[1].restart_from(old, false);
  net[0].set_online(true);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "in its place")}).ok());
  net.run_ms(5'000);
  net[2].set_online(true);
  REQUIRE(becomes(net, 20'000, [&] { return shown(net[0]).starts_with(after.substr(0, 40)); }));
  const std::string all = shown(net[0]);
  CHECK(becomes(net, 5 * kOneMinuteMs, [&] { return nodes(net[0]) < 100; }));
  CHECK(net.all_show(all));
}

TEST_CASE(
    "who asked what changed before something expired, and comes when it is gone, begins anew") {
  Forgetful net(2, 2);
  const auto follow = [&] {
    std::optional<engine::WatchView> now;
    net[1]->follow("c", {}, {}, 0, [&](auto followed) { now = std::move(*followed); });
    net[1]->turn();
    return *now;
  };
  const auto reached = [&] {
    return engine::FeedCursor::nothing(follow(), net[1].clock().wall_ms());
  };
  const auto lost = [&](const engine::FeedCursor& at) {
    return at.lost(follow(), *net[1]->directory().find("c"), net[1].clock().wall_ms());
  };
  const uint64_t expires_ms = net[1].clock().wall_ms() + 1'000;
  REQUIRE(net[1].write("c", types::kv_type(), {types::kv_put_op("k77", "\x01", expires_ms)}).ok());
  net.write(1, 40, "a");
  const engine::FeedCursor before = reached();
  begin_anew(net[1]);
  net.write(1, 1, "b");
  net.run_ms(5'000);
  CHECK(!lost(before));
  REQUIRE(becomes(net, 3 * kOneMinuteMs, [&] { return nodes(net[1]) < 40; }));
  CHECK(lost(before));
  CHECK(!lost(reached()));
}

TEST_CASE("a log whose entries go after some time keeps no old ones") {
  Network net(2, 1);
  const auto channel = net[0].create("c", "log");
  net[1].join(channel->address, "c");
  REQUIRE(net[0].grant("c", net[1].did(), "write").ok());
  REQUIRE(becomes(net, 30'000, [&] { return net[1]->directory().find("c")->writable.load(); }));
  net[0]->keep("c", {{}, kOneMinuteMs}, [&](const auto& at) { CHECK(at.ok()); });
  std::string value;
  while (value.size() < 400) value += std::to_string(net.random());
  const auto add = [&](int times) {
    for (; times > 0; --times) {
      value.insert(0, std::to_string(times));
      REQUIRE(net[1]
                  .write("c", types::log_type(),
                         {types::log_add_op(ipld::CborWriter().text(value).out())})
                  .ok());
      value.resize(400);
    }
  };
  add(300);
  begin_anew(net[1]);
  add(10);
  REQUIRE(becomes(net, 5 * kOneMinuteMs, [&] { return nodes(net[0]) < 40 && nodes(net[1]) < 40; }));
}

TEST_CASE("who comes later to a counter gets its sum, and who was away the rest of it") {
  Network net(4, 1);
  const auto channel = net[0].create("c", "count");
  const auto let_in = [&](size_t i) {
    net[i].join(channel->address, "c");
    REQUIRE(net[0].grant("c", net[i].did(), "write").ok());
    REQUIRE(becomes(net, 30'000, [&] { return net[i]->directory().find("c")->writable.load(); }));
  };
  let_in(1);
  let_in(2);
  net[0]->keep("c", {kOneMinuteMs, {}}, [&](const auto& at) { CHECK(at.ok()); });
  net.run_ms(1'000);                // else its first list ends when a writer hears that
  const std::string key(100, 'k');  // that it is worth it
  const auto add = [&](size_t i, int times) {
    for (; times > 0; --times)
      REQUIRE(net[i].write("c", types::count_type(), {types::count_add_op(key, 3)}).ok());
    net.run_ms(1000);
  };
  const auto is = [&](size_t i, int64_t value) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    return types::count_get(state, key)->value == value;
  };
  add(1, 150);
  REQUIRE(becomes(net, 30'000, [&] { return is(2, 450); }));
  net[2].set_online(false);
  add(1, 150);
  begin_anew(net[1]);
  add(1, 10);
  REQUIRE(becomes(net, 5 * kOneMinuteMs, [&] { return nodes(net[0]) < 40 && nodes(net[1]) < 40; }));
  net[2].set_online(true);
  let_in(3);
  for (const size_t i : {0u, 1u, 2u, 3u}) {
    CAPTURE(i);
    CHECK(becomes(net, kOneMinuteMs, [&] { return is(i, 930) && nodes(net[i]) < 40; }));
    net[i].restart();
    CHECK(is(i, 930));
  }
  add(2, 1);
  CHECK(becomes(net, kOneMinuteMs, [&] { return is(0, 933) && is(3, 933); }));
}

TEST_CASE("who believed what a revoked admin said of a counter counts what the others do" *
          doctest::test_suite("slow")) {
  Network net(3, 1);
  const auto channel = net[0].create("c", "count");
  for (const size_t i : {1u, 2u}) {
    net[i].join(channel->address, "c");
    REQUIRE(net[0].grant("c", net[i].did(), i == 1 ? "admin" : "write").ok());
    REQUIRE(becomes(net, 30'000, [&] { return net[i]->directory().find("c")->writable.load(); }));
  }
  net[0]->keep("c", {kOneMinuteMs, {}}, [&](const auto& at) { CHECK(at.ok()); });
  const std::string key(100, 'k');
  const auto add = [&](size_t i, int times) {
    for (; times > 0; --times)
      REQUIRE(net[i].write("c", types::count_type(), {types::count_add_op(key, 3)}).ok());
    net.run_ms(1'000);
  };
  const auto is = [&](size_t i, int64_t value) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    return types::count_get(state, key)->value == value;
  };
  add(2, 1);
  int known = 0;
  SUBCASE("of the admin's list nothing counts") {}
  SUBCASE("some of it counts") { known = 20; }
  add(1, known);
  REQUIRE(is(0, 3 + 3 * known));
  net[0].set_online(false);
  add(1, 300);
  begin_anew(net[1]);
  add(1, 10);
  REQUIRE(becomes(net, 15 * kOneMinuteMs, [&] { return nodes(net[2]) < 40; }));
  REQUIRE(is(2, 3 + 3 * (known + 310)));
  SUBCASE("") {}
  SUBCASE("after a start") { net[2].restart(); }
  net[0]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
  net[0]->turn();
  net[0].set_online(true);
  for (const size_t i : {0u, 2u})
    CHECK(becomes(net, kOneMinuteMs, [&] { return is(i, 3 + 3 * known); }));
}

TEST_CASE("a sum counts also for who heard first that its writer was revoked") {
  Forgetful net(4, 4, "count");
  REQUIRE(net[0].grant("c", net[1].did(), "admin").ok());
  net.run_ms(1'000);
  const std::string key(100, 'k');
  const auto add = [&](int times) {
    for (; times > 0; --times)
      REQUIRE(net[2].write("c", types::count_type(), {types::count_add_op(key, 1)}).ok());
    net.run_ms(1'000);
  };
  const auto total = [&](size_t i) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    return types::count_get(state, key)->value;
  };
  add(20);
  net[0].set_online(false);
  add(280);
  REQUIRE(becomes(net, 30'000, [&] { return total(3) == 300; }));
  net[3].set_online(false);
  begin_anew(net[2]);
  add(1);
  REQUIRE(becomes(net, 15 * kOneMinuteMs, [&] { return nodes(net[1]) < 40; }));
  net[0]->revoke("c", net[2].did(), [](const auto& at) { CHECK(at.ok()); });
  net[0]->turn();
  net.hear_admin(3);
  REQUIRE(becomes(net, 10'000, [&] { return total(3) == 20; }));
  net[0].set_online(true);
  net[3].set_online(true);
  for (const size_t i : {0u, 1u, 3u}) {
    CAPTURE(i);
    CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return total(i) == 300 && nodes(net[i]) < 40; }));
  }
}

namespace {

/// Whose lists should be gone from a replica and cannot go, and why.
std::string staying(Replica& replica) {
  std::string out;
  for (const engine::RetainedList& list : replica.info("c").staying) {
    CHECK(list.bytes > 8 << 10);
    out += list.writer + " " + std::string(list.why) + " ";
  }
  return out;
}

}  // namespace

TEST_CASE("a list goes in which a node is written again that writes others again") {
  Network net(1, 1);
  const auto channel = net[0].create("c", "kv", true);
  net[0]->keep("c", {kOneMinuteMs, {}}, [](const auto& at) { CHECK(at.ok()); });
  const auto writer = std::move(*access::Identity::from_seed(Bytes(32, 'w')));
  const auto grant = net[0].grant("c", access::did_from(writer.key()), "write");
  REQUIRE(grant.ok());
  uint8_t made = 0;
  const auto node = [&](const Bytes& op) {
    list::Node n;
    n.channel = channel->cid;
    n.list = {writer.key(), {}, false};
    n.list.incarnation.raw[0] = ++made;
    n.number = 1;
    n.time = (net[0].clock().wall_ms() << 16) + made;
    n.grant = list::At::from_token(*grant);
    n.body = access::frame_ops({op}, false);
    n.signature = writer.sign("node", list::encode_unsigned(n));
    return list::encode(n);
  };
  net.run_ms(10);
  const Bytes inner = node(access::again_op(node(put_op(1, std::string(10'000, 'v')))));
  const sync::Nodes sent{{node(access::again_op(inner)), node(put_op(2, "later"))}, {}, {}, true};
  net.inject(channel->cid, test::signed_message(writer, channel->cid, 1, 1, sent));
  const Bytes key = engine::node_key(channel->number, list::decode(sent.nodes[0])->id, 1);
  const auto here = [&] { return net[0].store().get(engine::Table::nodes, key)->has_value(); };
  REQUIRE(becomes(net, 1'000, here));
  CHECK(becomes(net, 3 * kOneMinuteMs, [&] { return !here(); }));
  CHECK(net[0].write("c", types::kv_type(), {put_op(3, "goes on")}).ok());
}

TEST_CASE("a list that should be gone and cannot go is named, with the reason") {
  Forgetful net(3, 3);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "still there")}).ok());
  net.write(1, 40, "a");
  begin_anew(net[1]);
  net.write(1, 1, "b");
  REQUIRE(net.all_show(shown(net[1])));
  const std::string writer = net[1].did();
  SUBCASE("no admin's daemon is there") {
    net[0].set_online(false);
    net[1].restart();
    CHECK(staying(net[1]).empty());  // it is not old yet
    CHECK(
        becomes(net, 2 * kOneMinuteMs, [&] { return staying(net[1]) == writer + " admin_away "; }));
    net[0].set_online(true);
    CHECK(becomes(net, kOneMinuteMs, [&] { return staying(net[1]).empty(); }));
    CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[1]) < 40; }));
  }
  SUBCASE("what was written again is not here") {
    net[2].set_online(false);
    REQUIRE(becomes(net, 3 * kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
    net.hear_admin(2);
    CHECK(staying(net[2]) == writer + " copies_missing ");
    net[2].set_online(true);
    CHECK(becomes(net, kOneMinuteMs, [&] { return nodes(net[2]) < 40; }));
    CHECK(staying(net[2]).empty());
  }
  SUBCASE("it goes on beyond where its writer's role was revoked") {
    net[0].set_online(false);
    net.write(1, 40, "c");
    net.run_ms(1'000);
    net[0]->revoke("c", writer, [](const auto& at) { CHECK(at.ok()); });
    net[0]->turn();
    net[0].set_online(true);
    CHECK(becomes(net, 3 * kOneMinuteMs, [&] { return staying(net[2]) == writer + " revoked "; }));
  }
}

TEST_CASE("the lists of who was revoked, or has another key now, go too") {
  Forgetful net(4, 3);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "still there")}).ok());
  net.write(1, 40, "a");
  const std::string before = shown(net[1]);
  REQUIRE(net.all_show(before, 3));
  SUBCASE("revoked") {
    net[0]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
  }
  SUBCASE("another key") { net[1].rotate(); }
  CHECK(becomes(net, 3 * kOneMinuteMs, [&] { return nodes(net[0]) + nodes(net[2]) < 60; }));
  net.let_in(3);
  CHECK(net.all_show(before));
}

TEST_CASE("who has the beginning of a list that went does not wait for the rest") {
  Forgetful net(3, 3);
  net.write(0, 1, "first");
  REQUIRE(net.all_show(shown(net[0])));
  net[1].set_online(false);
  const std::string after = net.compact(0);
  std::vector<Bytes> blocks;
  REQUIRE(engine::read_archive(net[0].store(), *net[0]->directory().find("c"), {},
                               [&](BytesView block) -> Result<void> {
                                 if (list::decode(block)) blocks.emplace_back(block);
                                 return {};
                               })
              .ok());
  net[1]->import_blocks(net.channel->cid, blocks, [](const auto& done) { CHECK(done.ok()); });
  net[1]->turn();
  CHECK(shown(net[1]) == after);
}

TEST_CASE("patches go whose places were all patched again") {
  Forgetful net(3, 2, "doc");
  const auto patch = [&](size_t i, const std::string& field, const std::string& value) {
    const Bytes object = ipld::CborWriter().map(1).key(field).text(net.filled(value)).out();
    REQUIRE(net[i].write("c", types::doc_type(), {types::doc_patch_op("d", object)}).ok());
  };
  const auto document = [&](size_t i) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    const auto entry = *types::doc_get(state, "d", 1);
    return entry ? entry->value + std::to_string(entry->version) : "";
  };
  patch(1, "once", "stays");
  for (const size_t i : {1u, 0u}) {
    for (int n = 0; n < 300; ++n) patch(i, "f" + std::to_string(n % 20), std::to_string(n));
    net.run_ms(1'000);
    begin_anew(net[i]);
    patch(i, "last", "");
  }
  net.run_ms(1'000);
  const std::string before = document(0);
  CHECK(becomes(net, 3 * kOneMinuteMs, [&] { return nodes(net[0]) + nodes(net[1]) < 40; }));
  net.let_in(2);
  for (const size_t i : {0u, 1u, 2u})
    CHECK(becomes(net, 30'000, [&] { return document(i) == before; }));
}

TEST_CASE("a list that is mostly needed is none that should be gone") {
  Forgetful net(2, 2);
  for (int key = 0; key < 100; ++key)
    REQUIRE(net[1].write("c", types::kv_type(), {put_op(key, std::string(400, 'v'))}).ok());
  begin_anew(net[1]);
  net.write(1, 1, "b");
  for (int looks = 0; looks < 30; ++looks) {
    net.run_ms(kOneMinuteMs / 10);
    CHECK(staying(net[0]).empty());
    CHECK(staying(net[1]).empty());
  }
  CHECK(nodes(net[0]) > 100);
}

TEST_CASE("a list of a counter that adds to very many keys stays, and is named") {
  Network net(1, 1);
  net[0].create("c", "count");
  net[0]->keep("c", {kOneMinuteMs, {}}, [](const auto& at) { CHECK(at.ok()); });
  for (int key = 0; key < 600; ++key)
    REQUIRE(
        net[0]
            .write("c", types::count_type(), {types::count_add_op("k" + std::to_string(key), 1)})
            .ok());
  begin_anew(net[0]);
  REQUIRE(net[0].write("c", types::count_type(), {types::count_add_op("k", 1)}).ok());
  CHECK(becomes(net, 2 * kOneMinuteMs,
                [&] { return staying(net[0]) == net[0].did() + " many_keys "; }));
}

TEST_CASE("an old copy of the writer's folder writes before it hears that its list is gone") {
  Forgetful net(3, 3);
  net.write(1, 3, "old");
  test::MemoryStore old;
  old.copy_from(net[1].store());
  net.compact(1);
  net[1].set_online(false);
  net[1].restart_from(old);
  REQUIRE(net[1].write("c", types::kv_type(), {put_op(77, "from the copy")}).ok());
  net[1].set_online(true);
  CHECK(becomes(net, 2 * kOneMinuteMs,
                [&] { return shown(net[0]).find("k77") != std::string::npos; }));
  CHECK(net.all_show(shown(net[0])));
}

TEST_CASE("what an old image wrote beyond the end of its compacted list reaches everybody") {
  Forgetful net(3, 3);
  net.write(1, 3, "old");
  test::MemoryStore old;
  old.copy_from(net[1].store());
  net[1].restart();
  SUBCASE("it was alone") {}
  SUBCASE("another member has that branch") { net.run_ms(1'000), net[2].set_side(1); }
  net.compact(1);
  net[1].set_side(1);
  net[1].restart_from(old);
  net.write(1, 50, "image");
  const auto written = net[1].write("c", types::kv_type(), {put_op(77, "the last one")});
  const std::string before = shown(net[1]);
  net.run_ms(10'000);
  for (const size_t i : {1u, 2u}) net[i].set_side(0);
  net.run_ms(kOneMinuteMs);
  CHECK(net.all_show(before));
  size_t reached = 0;
  for (size_t i = 0; i < net.size(); ++i) {
    net[i]->wait("c", {written->at}, 100, "", [&](const auto& ok) { reached += ok && *ok; });
    CHECK(nodes(net[i]) == nodes(net[0]));
  }
  net.run_ms(1'000);
  CHECK(reached == net.size());
}

TEST_CASE("where an old image compacts its own branch, an admin who has the other one saves it") {
  Forgetful net(3, 3);
  REQUIRE(net[0].grant("c", net[1].did(), "admin").ok());
  net.write(0, 1, "old");
  test::MemoryStore old;
  old.copy_from(net[0].store());
  net.write(0, 33, "other");
  REQUIRE(net[0].write("c", types::kv_type(), {put_op(77, "only there")}).ok());
  net.run_ms(10'000);
  net[0].set_side(1);
  net[0].restart_from(old);
  net.write(0, 40, "image");
  begin_anew(net[0]);
  net.write(0, 1, "new");
  REQUIRE(becomes(net, 7 * kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
  net[0].set_side(0);
  net.run_ms(kOneMinuteMs);
  CHECK(shown(net[0]).find("k77") != std::string::npos);
  CHECK(net.all_show(shown(net[0])));
}

TEST_CASE("an old backup does not bring back what was deleted since") {
  Forgetful net(2, 2);
  size_t who = 0;
  SUBCASE("of the admin, with a list that can be compacted") {}
  SUBCASE("of a writer, with the beginning of a list") { who = 1; }
  REQUIRE(net[who].write("c", types::kv_type(), {put_op(77, "deleted")}).ok());
  if (who == 0) net.write(0, 40, "old"), begin_anew(net[0]), net.write(0, 1, "new");
  test::MemoryStore old;
  old.copy_from(net[who].store());
  if (who == 1) net.write(1, 40, "old"), begin_anew(net[1]);
  REQUIRE(net[who].write("c", types::kv_type(), {types::kv_del_op("k77")}).ok());
  net.run_ms(2 * kOneMinuteMs);
  const std::string before = net.compact(who);
  net.run_ms(5'000);
  net[who].set_online(false);
  net[who].restart_from(old, true);
  net.run_ms(20'000);
  net[who].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(net.all_show(before));
}

TEST_CASE("what a fork cut off, and was deleted since, is not written again at the next start") {
  Forgetful net(2, 2, "log");
  net.keep_tombstones(0);
  const auto add = [&] {
    const Bytes op = types::log_add_op(ipld::CborWriter().text(net.filled("")).out());
    return *net[1].write("c", types::log_type(), {op})->result.id;
  };
  const auto del = [&](const std::string& id) {
    REQUIRE(net[1].write("c", types::log_type(), {*types::log_del_op(id)}).ok());
  };
  test::MemoryStore old;
  old.copy_from(net[1].store());
  del(add());
  net.run_ms(1'000);
  net[1].restart_from(old);
  const std::string cut_off = add();
  net.run_ms(10'000);
  for (const bool first :
       {true, false}) {  // the list with the copy goes, then that with the deletion
    for (int entry = 0; entry < 200; ++entry) del(add());
    begin_anew(net[1]);
    del(first ? cut_off : add());
    net.run_ms(20'000);
  }
  net.run_ms(2 * kOneMinuteMs);
  REQUIRE(nodes(net[1]) < 100);
  net[1].restart();
  net.run_ms(1'000);
  CHECK(net[0].store().dump(engine::Table::state, net.channel->number).empty());
}

TEST_CASE("an admin who hears nobody after a start compacts all the same") {
  Forgetful net(2, 2);
  net[1].set_online(false);
  net.write(0, 40, "a");
  begin_anew(net[0]);
  net.write(0, 1, "b");
  CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return nodes(net[0]) < 40; }));
}

TEST_CASE("who follows a counter is told of a sum that is added long after its list went") {
  Forgetful net(2, 1, "count");
  net[1].join(net.channel->address, "c");
  for (int times = 0; times < 150; ++times)
    REQUIRE(net[0]
                .write("c", types::count_type(), {types::count_add_op(std::string(100, 'k'), 1)})
                .ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return nodes(net[1]) > 150; }));
  begin_anew(net[0]);
  REQUIRE(net[0].write("c", types::count_type(), {types::count_add_op("other", 1)}).ok());
  REQUIRE(becomes(net, 5 * kOneMinuteMs, [&] { return nodes(net[1]) < 40; }));
  net.now_ms += 20 * kOneMinuteMs;
  const auto channel = net[1]->directory().find("c");
  const uint64_t before = channel->traceless_ms;
  REQUIRE(net[0].grant("c", net[1].did(), "read").ok());
  net.run_ms(30'000);
  REQUIRE(channel->readable);
  CHECK(channel->traceless_ms > before);
}

TEST_CASE("a list of a counter is compacted twice, and nothing of its sum is lost") {
  Network net(3, 1);
  const auto channel = net[0].create("c", "count");
  const auto let_in = [&](size_t i) {
    net[i].join(channel->address, "c");
    REQUIRE(net[0].grant("c", net[i].did(), "write").ok());
    REQUIRE(becomes(net, 30'000, [&] { return net[i]->directory().find("c")->writable.load(); }));
  };
  net[0]->keep("c", {kOneMinuteMs, {}}, [&](const auto& at) { CHECK(at.ok()); });
  let_in(1);
  const std::string key(100, 'k');
  const auto add = [&](int times) {
    for (; times > 0; --times)
      REQUIRE(net[1].write("c", types::count_type(), {types::count_add_op(key, 1)}).ok());
    net.run_ms(5'000);
  };
  const auto goes = [&] {
    return becomes(net, 5 * kOneMinuteMs, [&] { return nodes(net[0]) < 40; });
  };
  add(150);
  net[1].set_online(false);
  net.now_ms += kOneMinuteMs * 60 * 24 * 31;  // it seems to have ended
  REQUIRE(goes());
  add(150);
  net[1].set_online(true);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return nodes(net[0]) > 150 && nodes(net[1]) < 200; }));
  add(1);
  REQUIRE(goes());
  let_in(2);
  net.run_ms(30'000);
  for (size_t i = 0; i < net.size(); ++i) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    CHECK(types::count_get(state, key)->value == 301);
    CHECK(nodes(net[i]) < 40);  // A replica keeps a list whose sum it finds wrong.
  }
}

namespace {

/// Two channels in which the same is written: one forgets, the other one does not.
struct Twins : Network {
  const types::CrdtType& type;
  size_t batch = 1;  ///< Operations in a write; of several some are on keys of their own.
  std::map<std::string, std::vector<std::string>>
      entries;  ///< Of `log`: ids by channel and writer.

  Twins(const types::CrdtType& its_type, uint64_t seed)
      : Network(4, seed, {.loss = 0.05, .duplicate = 0.05, .delay_ms_max = 30}), type(its_type) {
    for (const char* name : {"lean", "whole"}) {
      const auto channel = (*this)[0].create(name, std::string(type.name()));
      for (size_t i = 1; i < size(); ++i) {
        (*this)[i].join(channel->address, name);
        REQUIRE((*this)[0].grant(name, (*this)[i].did(), "write").ok());
      }
      REQUIRE(run_until(60'000, [&] {
        for (size_t i = 0; i < size(); ++i)
          if (!(*this)[i]->directory().find(name)->writable) return false;
        return true;
      }));
    }
    (*this)[0]->keep("lean", {0, {}}, [](const auto& at) { REQUIRE(at.ok()); });
    (*this)[0]->turn();
  }

  std::vector<Bytes> random_ops(std::vector<std::string>& entries_there, uint64_t draw,
                                const std::string& value) {
    const bool rare = batch > 1 && draw / 40 % 8 == 0;
    const std::string key = "k" + std::to_string(rare ? draw % 500 : draw % 5);
    const Bytes text = ipld::CborWriter().text(value).out();
    const uint64_t what = draw / 5 % 8;
    if (type.is_sum())
      return {types::count_add_op(key + std::string(50, '.'), static_cast<int64_t>(draw % 1000))};
    if (type.name() == "kv")
      return {what ? types::kv_put_op(key, text, {}) : types::kv_del_op(key)};
    if (type.name() == "doc") {
      const Bytes object = ipld::CborWriter().map(1).key(key).text(value).out();
      return {!what      ? types::doc_del_op(key)
              : what < 5 ? types::doc_put_op(key, object, {})
                         : types::doc_patch_op(key, object)};
    }
    if (what < 4 && !entries_there.empty()) {
      const std::string id = entries_there.back();
      entries_there.pop_back();
      return {*types::log_del_op(id)};
    }
    return {types::log_add_op(text)};
  }

  /// The same in both.
  void write(size_t i) {
    std::vector<std::pair<uint64_t, std::string>> draws(batch);
    for (auto& [draw, value] : draws)
      for (draw = random(); value.size() < 300;) value += std::to_string(random());
    for (const char* name : {"lean", "whole"}) {
      auto& its = entries[name + std::to_string(i)];
      std::vector<Bytes> ops;
      for (const auto& [draw, value] : draws) ops.push_back(random_ops(its, draw, value)[0]);
      const auto written = (*this)[i].write(name, type, ops);
      REQUIRE((written.ok() || written.error().code == Code::not_found));
      if (written && written->result.id) its.push_back(*written->result.id);
    }
    run_ms(5);
  }

  std::string shown(size_t i, const char* name) {
    std::string out;
    Replica& replica = (*this)[i];
    const engine::StateView state(replica.store(), replica->directory().find(name)->number);
    REQUIRE(types::each_row(state, {}, {}, false, [&](const Bytes& row) -> Result<bool> {
              PTWOP_TRY(const auto stored, state.get(types::Space::state, row));
              PTWOP_TRY(const auto place, type.show(state, row, *stored, 1));
              if (place && type.name() != "log") out += type.place_name(row) + ":";
              if (place) CHECK(ipld::append_json_from_cbor(out, place->value).ok());
              return true;
            }).ok());
    return out;
  }
  size_t nodes(size_t i, const char* name) {
    const uint32_t number = (*this)[i]->directory().find(name)->number;
    return (*this)[i].store().dump(engine::Table::nodes, number).size();
  }

  /// What happens to members of a channel, in any order.
  void live() {
    for (int round = 0; round < 12; ++round) {
      const size_t who = random() % size(), other = random() % size();
      for (uint64_t left = (40 + random() % 40) / (batch > 1 ? 4 : 1); left > 0; --left) write(who);
      const uint64_t what = random() % 5;
      if (what == 0)
        (*this)[other].set_online(!(*this)[other].online());
      else if (what == 1)
        (*this)[other].restart();
      else
        begin_anew((*this)[who]);
      run_ms(random() % 20'000);
    }
    for (size_t i = 0; i < size(); ++i) (*this)[i].set_online(true);
  }
  /// All show the same in both channels.
  bool alike() {
    for (size_t i = 0; i < size(); ++i)
      if (shown(i, "lean") != shown(0, "whole")) return false;
    return true;
  }
  size_t nodes(const char* name) {
    size_t sum = 0;
    for (size_t i = 0; i < size(); ++i) sum += nodes(i, name);
    return sum;
  }
};

const types::CrdtType* const kForgetful[] = {&types::kv_type(), &types::log_type(),
                                             &types::doc_type(), &types::count_type()};

}  // namespace

TEST_CASE("whatever happens meanwhile, a channel that forgets shows what one does that does not") {
  for (const types::CrdtType* type : kForgetful) {
    CAPTURE(type->name());
    size_t lean = 0, whole = 0;
    for (uint64_t seed = 1; seed <= test::seeds(3); ++seed) {
      CAPTURE(seed);
      Twins net(*type, seed);
      net.live();
      CHECK(becomes(net, 60'000, [&] { return net.alike(); }));
      net.run_ms(60'000);
      CHECK(net.alike());
      lean += net.nodes("lean");
      whole += net.nodes("whole");
    }
    CHECK(lean < whole * 9 / 10);
  }
}

TEST_CASE("so does one in which little of each node is needed") {
  for (const types::CrdtType* type : {&types::kv_type(), &types::doc_type()}) {
    CAPTURE(type->name());
    size_t made = 0;
    for (uint64_t seed = 1; seed <= test::seeds(3); ++seed) {
      CAPTURE(seed);
      Twins net(*type, seed);
      net.batch = 12;
      net.live();
      CHECK(becomes(net, 60'000, [&] { return net.alike(); }));
      net.run_ms(120'000);
      CHECK(net.alike());
      made += excerpts(net[0], "lean");
    }
    CHECK(made > 0);
  }
}
