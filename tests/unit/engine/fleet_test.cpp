// Channels with thousands of lists, and with many waiting followers.
#include "erasure_fixture.h"
#include "feed_client.h"

using namespace ptwop;
using namespace test::forgetful;
using test::FeedClient;

namespace {

/// A public `kv` channel, with a writer that begins as many lists as a fleet would.
struct Fleet : Erasing {
  explicit Fleet(size_t lists, std::optional<uint64_t> history_ms = std::nullopt)
      : Erasing(2, 1, "kv", true, history_ms), writer(*this, 'w', "write") {
    add_lists(lists);
  }

  /// Appends a node with `keys` new keys to a list, or begins the next list.
  void append(size_t list, int keys = 1) {
    std::vector<Bytes> ops;
    ops.reserve(keys);
    while (std::ssize(ops) < keys) ops.push_back(put_op(written++, "reading"));
    append(list, ops);
  }
  void append(size_t list, const std::vector<Bytes>& ops) {
    list::Node node = writer.node(ops, list < heads.size() ? &heads[list] : nullptr);
    std::ranges::copy(be64(list + 1), node.list.incarnation.raw.end() - 8);
    heads.resize(std::max(heads.size(), list + 1));
    heads[list] = writer.sign(std::move(node));
    unsent.push_back(list::encode(heads[list]));
  }
  void add_lists(size_t count) {
    for (; count > 0; --count) append(heads.size());
    deliver();
  }
  void append_anywhere(size_t nodes, int keys = 1) {
    for (; nodes > 0; --nodes) append(random() % heads.size(), keys);
    deliver();
  }
  void deliver() {
    bool is_done = false;
    (*this)[0]->import_blocks(channel->cid, std::exchange(unsent, {}), [&](const auto& result) {
      CHECK((result.ok() && result->refused == 0));
      is_done = true;
    });
    while (!is_done || (*this)[0].info("c").unapplied > 0) (*this)[0]->turn();
  }

  Puppet writer;
  std::vector<list::Node> heads;
  std::vector<Bytes> unsent;
  int written = 0;
};

/// Reads small pages while more nodes arrive.
void read_during_writes(Fleet& net, FeedClient& client) {
  for (int page = 0; page < 30; ++page) {
    client.read(client.view(), 1 + net.random() % 40);
    net.append_anywhere(net.random() % 20, 3);
  }
  while (!client.read(client.view(), 17)) {
  }
}

}  // namespace

TEST_CASE("fleet: a follower gets each key once, however far behind, and across restarts") {
  for (const size_t lists : {100, 2'100}) {
    CAPTURE(lists);
    Fleet net(lists);
    FeedClient client(net[0]);
    const int listed = net.written;
    CHECK(client.view().is_partial == (lists > 2'000));
    for (int round = 0; round < 2; ++round) {
      net.add_lists(300);
      net.append_anywhere(500, 3);
      net[0].restart();
      read_during_writes(net, client);
    }
    CHECK(client.is_correct());
    CHECK(client.resets == 0);
    CHECK(client.reported == net.written - listed);
    CHECK(client.named_max > 0);
    CHECK(client.named_max <= 2 * engine::FeedJournal::kGenerationLists);
  }
}

TEST_CASE("fleet: a follower sees what a fork takes back") {
  for (const bool is_midway : {false, true}) {
    CAPTURE(is_midway);
    Fleet net(2'100);
    FeedClient client(net[0]);
    const list::Node before_fork = net.heads[7];
    net.append(7, 5);
    net.deliver();
    net.append_anywhere(200);
    is_midway ? void(client.read(client.view(), 150)) : client.poll();
    REQUIRE(client.copy.contains("k2100"));
    net.heads[7] = before_fork;
    net.append(7);
    net.import(0, std::exchange(net.unsent, {}));
    CHECK(client.is_correct());
    CHECK(!client.copy.contains("k2100"));
    CHECK((is_midway || client.resets == 0));
  }
}

TEST_CASE("fleet: a follower is reset by a journal that is older, damaged or outdated") {
  Fleet net(2'100);
  test::MemoryStore old;
  old.copy_from(net[0].store());
  const std::vector<list::Node> old_heads = net.heads;
  FeedClient client(net[0]);
  const Bytes journal = engine::meta_key(engine::Meta::feed_journal, net.channel->number);
  const auto erase_generation = [&](uint64_t number) {
    engine::Changes changes;
    REQUIRE(engine::scan_prefix(
                net[0].store(), engine::Table::meta, journal + be64(number),
                [&](BytesView key, BytesView) {
                  changes.push_back({engine::Change::Kind::erase, engine::Table::meta, Bytes(key)});
                  return true;
                })
                .ok());
    REQUIRE(!changes.empty());
    REQUIRE(net[0].store().commit(std::move(changes), true).ok());
  };
  net.append_anywhere(300);
  SUBCASE("an old disk image, on which other writes take the same generations") {
    client.poll();
    net[0].restart_from(old);
    net.heads = old_heads;
    net.append_anywhere(400);
  }
  SUBCASE("a lost generation") { erase_generation(client.view().generation - 1); }
  SUBCASE("changes that the journal has missed") {
    erase_generation(client.view().generation);
    net[0].restart();
  }
  CHECK(client.is_correct());
  CHECK(client.resets == 1);
}

TEST_CASE("fleet: compaction resets only a follower that has not read the erased lists") {
  Fleet net(2'100, kOneMinuteMs);
  FeedClient current(net[0]), late(net[0]);
  constexpr size_t kDeadLists = 70;
  for (size_t n = 0; n <= kDeadLists; ++n) net.append(net.heads.size(), {put_op(0, kSecret)});
  net.deliver();
  current.poll();
  REQUIRE(net[0].write("c", types::kv_type(), {put_op(0, "public")}).ok());
  current.poll();
  REQUIRE(net.purge(0, 10 * kOneMinuteMs)->done);
  CHECK(net.erased(0) > kDeadLists);
  CHECK(net.holders() == "");
  for (const uint64_t pause_ms : {uint64_t{0}, 20 * kOneMinuteMs}) {
    net.now_ms += pause_ms;
    net.heads.resize(2'100);
    net.append(1 + pause_ms % 7);
    net.deliver();
    CHECK(current.is_correct());
  }
  CHECK(current.resets == 0);
  CHECK(late.is_correct());
  CHECK(late.resets == 1);
}

TEST_CASE("fleet: a waiting follower does not read the nodes of other prefixes") {
  Fleet net(3);
  FeedClient client(net[0], "mine/");
  const auto put = [&](const std::string& key) {
    const Bytes op = types::kv_put_op(key, ipld::CborWriter().text("v").out(), {});
    return *list::At::from_token(net[0].write("c", types::kv_type(), {op})->at);
  };
  std::map<std::string, engine::WatchView> woken;
  const auto wait = [&](const std::string& prefix) {
    net[0]->follow("c", {.check = client.check}, prefix, UINT64_MAX,
                   [&, prefix](auto now) { woken.emplace(prefix, std::move(*now)); });
    net[0]->turn();
  };
  const list::At skipped = put("other/1");  // The client is on its way back to wait.
  for (const char* prefix : {"mine/", "mine/1", "mine/0", "mine/10", "m", "mine/2", "n"})
    wait(prefix);
  put("other/2");
  CHECK(woken.empty());
  wait("other/1");
  CHECK(woken.erase("other/1") == 1);

  put("mine/1");
  CHECK(woken.size() == 3);
  CHECK((woken.contains("m") && woken.contains("mine/1")));
  // Reading the skipped node would fail now.
  const Bytes key = engine::node_key(net.channel->number, skipped.list, skipped.position.number);
  REQUIRE(net[0]
              .store()
              .commit({{.table = engine::Table::nodes, .key = key, .value = "damaged"}}, true)
              .ok());
  CHECK(client.read(woken.at("mine/")));
  CHECK((client.copy.size() == 1 && client.copy.contains("mine/1") && client.resets == 0));
}

TEST_CASE("fleet: a sweep reads each list's record a bounded number of times") {
  const auto reads_for = [](size_t lists) {
    Fleet net(lists, kOneMinuteMs);
    const uint64_t before = net[0].store().gets;
    REQUIRE(net.purge(0, 10 * kOneMinuteMs)->done);
    return net[0].store().gets - before;
  };
  CHECK(reads_for(800) < 12 * reads_for(100));
}
