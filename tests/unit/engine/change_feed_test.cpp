// The change feed during compaction: no missed change, no repeated change, no needless reset.
#include "engine/channel/change_feed.h"

#include <doctest/doctest.h>

#include "access/excerpt.h"
#include "erasure_fixture.h"
#include "feed_client.h"
#include "types/count.h"
#include "types/doc.h"
#include "types/log.h"
#include "types/lww.h"

using namespace ptwop;
using test::FeedClient;
using test::Replica;
using namespace test::forgetful;

namespace {

struct FeedNetwork : Forgetful {
  FeedNetwork(size_t size, std::string its_type)
      : Forgetful(size, size, its_type.c_str()), type(std::move(its_type)) {}

  engine::Written apply(size_t i, std::vector<Bytes> ops) {
    auto written = (*this)[i].write("c", types::crdt_of(*types::find_type(type)), std::move(ops));
    REQUIRE(written.ok());
    return std::move(*written);
  }
  /// Writes `key`, or a new entry of a log.
  engine::Written put(size_t i, const std::string& key) {
    const Bytes value = ipld::CborWriter().map(1).key("v").text(filled(key)).out();
    return apply(i, {type == "log"   ? types::log_add_op(value)
                     : type == "doc" ? types::doc_put_op(key, value, {}, false)
                     : type == "kv"  ? types::kv_put_op(key, value, {})
                                     : types::count_add_op(key + std::string(100, 'k'), 1)});
  }
  /// Fills the list of replica `i` with superseded writes, and ends it.
  void end_list(size_t i) {
    for (int n = 0; n < 120; ++n) {
      const engine::Written written = put(i, "busy");
      if (type == "log") apply(i, {*types::log_del_op(*written.result.id)});
    }
    run_ms(1'000);
    begin_anew((*this)[i]);
    put(i, "last");
    run_ms(5'000);
  }
  /// Runs until replica `i` has dropped a list of `end_list`. Polls `client` meanwhile.
  void await_drop(size_t i, FeedClient* client = nullptr) {
    REQUIRE(becomes(*this, 10 * kOneMinuteMs, [&] {
      if (client) client->poll();
      return nodes((*this)[i]) < 40;
    }));
  }
  /// Long enough for a dropped list to leave the version vector.
  void skip_time() {
    now_ms += 20 * kOneMinuteMs;
    run_ms(2'000);
  }

  std::string type;
};

void check_undisturbed(FeedClient& client) {
  CHECK(client.is_correct());
  CHECK(client.resets == 0);
  CHECK(client.reported == 0);
}

}  // namespace

TEST_CASE("feed: a current follower sees nothing of compaction, nor of copies being copied") {
  for (const std::string type : {"log", "kv", "doc", "count"}) {
    CAPTURE(type);
    FeedNetwork net(2, type);
    net.put(1, "kept");
    for (const size_t writer : {1u, 0u}) {  // The admin's list holds the copies of the first round.
      CAPTURE(writer);
      net.end_list(writer);
      FeedClient polling(net[0]), resumed(net[1]);
      net.await_drop(0, &polling);
      net.await_drop(1, &polling);
      net.skip_time();
      net[1].restart();
      check_undisturbed(polling);
      check_undisturbed(resumed);
      net.put(0, "new");
      CHECK(polling.is_correct());
      CHECK(polling.reported == 1);
    }
  }
}

TEST_CASE("feed: a write that was recovered from a fork is not repeated when it is copied") {
  FeedNetwork net(2, "kv");
  net.put(1, "common");
  test::MemoryStore old;
  old.copy_from(net[1].store());
  net.put(1, "one branch");
  net.run_ms(2'000);
  net[1].set_online(false);
  net[1].restart_from(old);
  net.put(1, "other branch");
  net[1].set_online(true);
  net.run_ms(20'000);
  REQUIRE(std::ranges::count(net[0].info("c").lists, "fork", &engine::ListInfo::cut) == 1);
  for (const size_t writer : {1u, 0u}) {
    net.end_list(writer);
    FeedClient client(net[0]);
    REQUIRE((client.copy.contains("one branch") && client.copy.contains("other branch")));
    net.await_drop(0, &client);
    net.skip_time();
    check_undisturbed(client);
  }
}

TEST_CASE("feed: sweeps, purges and tombstones neither reset a follower nor repeat a change") {
  for (const std::string type : {"log", "kv", "doc"})
    for (const bool purges : {false, true}) {
      CAPTURE(type);
      CAPTURE(purges);
      FeedNetwork net(2, type);
      net.keep_tombstones(2 * kOneDayMs);
      net.put(1, "kept");
      const engine::Written deleted = net.put(1, "deleted");
      net.apply(1, {type == "log"   ? *types::log_del_op(*deleted.result.id)
                    : type == "doc" ? types::doc_del_op("deleted")
                                    : types::kv_del_op("deleted")});
      net.run_ms(1'000);
      FeedClient on_admin(net[0]), on_writer(net[1]), resumed(net[1]);
      if (purges) REQUIRE(net.purge(0)->done);
      for (int step = 0; step < 16; ++step) {
        net.pass(kOneDayMs / 4, 1);
        on_admin.poll();
        on_writer.poll();
      }
      REQUIRE(net[1]->stats().lists_compacted >= 2);  // The list, and then its tombstones.
      for (FeedClient* client : {&on_admin, &on_writer, &resumed}) check_undisturbed(*client);
    }
}

TEST_CASE("feed: excerpts are not reported as changes") {
  FeedNetwork net(1, "kv");
  std::vector<Bytes> puts, deletions;
  for (int key = 0; key < 100; ++key) {
    puts.push_back(put_op(key, net.filled("")));
    if (key % 10) deletions.push_back(types::kv_del_op("k" + std::to_string(key)));
  }
  net.apply(0, puts);
  begin_anew(net[0]);
  net.apply(0, deletions);
  FeedClient polling(net[0]), resumed(net[0]);
  REQUIRE(becomes(net, 5 * kOneMinuteMs, [&] {
    polling.poll();
    return net[0]->stats().lists_compacted > 0;
  }));
  REQUIRE(excerpts(net[0]) > 0);
  check_undisturbed(polling);
  check_undisturbed(resumed);
}

TEST_CASE("feed: learning late of a compaction resets only the followers that missed the list") {
  for (const std::string type : {"log", "kv", "count"}) {
    CAPTURE(type);
    FeedNetwork net(2, type);
    net.put(0, "kept");
    net.run_ms(1'000);
    FeedClient inside(net[1]);
    net.end_list(0);
    net.await_drop(1);
    FeedClient before(net[1]);
    CHECK(inside.is_correct());
    CHECK(inside.resets == 1);

    net.skip_time();
    before.poll();
    net.end_list(1);
    FeedClient current(net[1]);
    net[1].set_online(false);
    net.await_drop(0);
    net.skip_time();
    net[1].set_online(true);
    net.await_drop(1);
    check_undisturbed(current);
    CHECK(before.is_correct());
    CHECK(before.resets == 1);
  }
}

TEST_CASE("feed: a cursor that never named a dropped list is reset, however recent it is") {
  FeedNetwork net(3, "kv");
  net.apply(2, {put_op(77, "deleted")});
  net.run_ms(1'000);
  net[2].set_side(2);
  net.apply(0, {types::kv_del_op("k77")});
  net.end_list(0);
  net[1].set_side(1);
  net.await_drop(0);
  net.skip_time();
  FeedClient client(net[2]);
  net[2].set_side(1);  // Replica 1 still has the whole list.
  REQUIRE(becomes(net, 2 * kOneMinuteMs, [&] { return shown(net[2]) == shown(net[1]); }));
  net[2].set_side(0);
  net.await_drop(2);
  CHECK(client.is_correct());
  CHECK(client.resets == 1);
}

TEST_CASE("feed: a waiting follower is woken by a compacted list that its replica lacks") {
  FeedNetwork net(2, "kv");
  SUBCASE("it has none of the list") {}
  SUBCASE("it has the beginning") { net.apply(0, {put_op(77, "deleted")}); }
  net.run_ms(1'000);
  net[1].set_online(false);
  net.apply(0, {put_op(77, "again"), types::kv_del_op("k77")});
  net.end_list(0);
  net.await_drop(0);
  net.skip_time();
  net.keep(test::kHourMs);  // Otherwise any new node ends the wait within seconds.
  FeedClient client(net[1]);
  bool woken = false;
  net[1]->follow("c", {client.at.clock}, "quiet", UINT64_MAX, [&](const auto&) { woken = true; });
  net[1]->turn();
  REQUIRE(!woken);
  net.hear_admin(1);
  net[1].set_online(true);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net[1]->stats().lists_compacted > 0; }));
  CHECK(woken);
  CHECK(client.is_correct());
  CHECK(client.resets == 1);
}

TEST_CASE("feed: a wait for other keys ends before the nodes that it skipped can be dropped") {
  FeedNetwork net(1, "kv");
  FeedClient client(net[0]);
  bool woken = false;
  net[0]->follow("c", {client.at.clock}, "quiet", UINT64_MAX, [&](const auto&) { woken = true; });
  net[0]->turn();
  net.put(0, "busy");
  CHECK(!woken);
  net.run_ms(kOneMinuteMs / 2);
  CHECK(woken);
}

TEST_CASE("feed: the expiry of an overwritten value resets no follower") {
  FeedNetwork net(1, "kv");
  const uint64_t expires_ms = net[0].clock().wall_ms() + kOneMinuteMs / 2;
  net.apply(0, {types::kv_put_op("busy", "\x01", expires_ms)});
  net.end_list(0);
  FeedClient client(net[0]);
  net.await_drop(0);
  check_undisturbed(client);
}

TEST_CASE("feed: a value that the admin does not know stays hidden by an erased deletion") {
  FeedNetwork net(2, "kv");
  SUBCASE("through its tombstone") {}
  SUBCASE("through the check before erasing") { net.keep_tombstones(0); }
  net[1].unheard_by = {0};
  net.apply(1, {put_op(77, "unknown to the admin")});
  net.run_ms(1'000);
  net.apply(0, {put_op(77, "deleted")});
  net.apply(0, {types::kv_del_op("k77")});
  FeedClient client(net[1]);
  for (int round = 0; round < 2; ++round) {
    net.end_list(0);
    net.await_drop(1, &client);
  }
  CHECK(shown(net[1]).find("k77") == std::string::npos);
  CHECK(client.is_correct());
  CHECK(client.resets == 0);
}

TEST_CASE("feed: writes of an old disk image to a dropped list are not mistaken for copies") {
  FeedNetwork net(2, "kv");
  net.put(1, "kept");
  test::MemoryStore old;
  old.copy_from(net[1].store());
  net.end_list(1);
  net.await_drop(0);
  FeedClient client(net[0]);
  net[1].set_online(false);
  net[1].restart_from(old);
  net.put(1, "from the image");
  net[1].set_online(true);
  REQUIRE(becomes(net, 2 * kOneMinuteMs,
                  [&] { return shown(net[0]).find("from the image") != std::string::npos; }));
  CHECK(client.is_correct());
}

TEST_CASE("feed: a reset made while the clock was ahead does not hide later resets") {
  FeedNetwork net(2, "kv");
  for (const int64_t offset_ms : {4 * test::kHourMs, uint64_t{0}}) {
    net[1].set_online(false);
    net[1].clock_offset_ms = offset_ms;
    net.end_list(0);
    net.await_drop(0);
    FeedClient client(net[1]);
    const uint64_t before = net[1]->directory().find("c")->traceless_ms;
    const uint64_t dropped = net[1]->stats().lists_compacted;
    net[1].set_online(true);
    REQUIRE(becomes(net, kOneMinuteMs, [&] { return net[1]->stats().lists_compacted > dropped; }));
    CHECK(net[1]->directory().find("c")->traceless_ms != before);
    CHECK(client.is_correct());
    CHECK(client.is_correct());
    CHECK(client.resets == 1);
  }
}

// From the seed 9104911 of `sim`.
TEST_CASE("feed: a follower learns of an expiry that a tombstone has replaced") {
  Erasing net(1, 1, "doc", true, std::nullopt);
  Puppet admin(net, 'a', "admin");
  net.apply(0, {types::doc_put_op("d", "\xa0", net.wall_ms() + 1'000)});
  FeedClient follower(net[0]);
  REQUIRE(follower.copy.size() == 1);
  net.run_ms(2'000);
  list::Node tombstone =
      admin.node({types::with_stamp(types::doc_over_op("d"), net.wall_ms() << 16)});
  tombstone.time = 1;
  tombstone.list.incarnation = list::Incarnation::from("\x57\x1a" + Bytes(16, 't'));
  net.import(0, {list::encode(admin.sign(tombstone))});
  CHECK(follower.is_correct());
}

// From the seed 9522305 of `sim`.
TEST_CASE("feed: a reset reaches a follower that last read before the clock was set back") {
  FeedNetwork net(2, "kv");
  net[1].set_online(false);
  net.apply(0, {put_op(77, "copied")});
  net.end_list(0);
  net.await_drop(0);
  net[1].clock_offset_ms += 2 * kOneMinuteMs;
  FeedClient client(net[1]);
  net[1].clock_offset_ms -= 2 * kOneMinuteMs;
  bool restarts = false;
  SUBCASE("while the daemon ran") {}
  SUBCASE("across a restart") { restarts = true; }
  if (restarts) net[1].restart();
  net[1].set_online(true);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net[1]->stats().lists_compacted > 0; }));
  if (restarts)
    CHECK(*client.view().history->reset_ms() > client.at.traceless_ms);
  else
    CHECK(client.view().history->traceless_ms() > client.at.wall_ms);
  net.run_ms(2 * kOneMinuteMs);
  CHECK(client.is_correct());
  CHECK(client.resets == 1);
}

// From the seed 28008911, compiled with clang. A restored writer has made a second excerpt.
TEST_CASE("feed: followers learn of a value that only the next excerpt of a node holds") {
  Erasing net(1, 1, "kv", true);
  Puppet writer(net, 'w', "write"), admin(net, 'a', "admin");
  const std::vector ops{put_op(1, "hidden"), put_op(2, "kept"), put_op(3, "a longer old value")};
  const list::Node whole = writer.node(ops);
  const auto carrier = [&](const std::vector<uint32_t>& needed, const Bytes& name) {
    const access::Repeated excerpt =
        access::make_excerpt(whole, ops, needed, "", writer.me, net[0].entropy());
    list::Node node = writer.node({access::excerpt_op(excerpt.block)});
    node.list.incarnation = list::Incarnation::from(Bytes(access::kExcerptList) + name);
    return writer.sign(std::move(node));
  };
  const list::Node larger = carrier({1, 2}, "new."), smaller = carrier({0, 1}, "old.");
  net.import(0, {list::encode(larger), list::encode(smaller)});
  net.apply(0, {put_op(3, "new")});
  FeedClient client(net[0]);
  REQUIRE_FALSE(shows(net[0], 1));
  admin.govern({access::encode(admin.compaction(larger, larger))});
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(0) > 0; }));
  CHECK(shows(net[0], 1));
  CHECK(client.is_correct());
}
