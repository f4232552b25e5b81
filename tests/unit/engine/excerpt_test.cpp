// Of nodes of which little is needed only that stays.
#include "access/excerpt.h"

#include "alone.h"
#include "retention_fixture.h"
#include "types/log.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

/// Keys that were written in batches, of each of which some stay.
struct Thinned : Forgetful {
  static constexpr int kKeys = 1'000, kBatch = 50;
  int one_in = 1;  ///< Of these is there.
  using Forgetful::Forgetful;

  void import(size_t i, int batch = kBatch, int keys = kKeys) {
    for (int first = 0; first < keys; first += batch) {
      std::vector<Bytes> ops;
      for (int key = first; key < first + batch; ++key) ops.push_back(put_op(key, filled("")));
      REQUIRE((*this)[i].write("c", types::kv_type(), ops).ok());
    }
    begin_anew((*this)[i]);
  }
  /// Of the keys that are there one in `every` stays.
  std::string keep_one_in(size_t i, int every, int keys = kKeys) {
    std::vector<Bytes> ops;
    for (int key = 0; key < keys; ++key)
      if (key % every && key % one_in == 0)
        ops.push_back(types::kv_del_op("k" + std::to_string(key)));
    one_in = every;
    REQUIRE((*this)[i].write("c", types::kv_type(), ops).ok());
    return shown((*this)[i]);
  }
  uint64_t bytes(size_t i) { return (*this)[i].info("c").nodes_bytes; }
  auto rows(size_t i) {
    const uint32_t number = (*this)[i]->directory().find("c")->number;
    test::MemoryStore& store = (*this)[i].store();
    return std::pair(store.dump(engine::Table::state, number),
                     store.dump(engine::Table::index, number));
  }
  uint64_t gone(size_t i) { return (*this)[i]->stats().lists_compacted; }
  std::vector<list::Node> data_nodes(size_t i) {
    std::vector<list::Node> out;
    for (const auto& [key, block] : (*this)[i].store().dump(engine::Table::nodes, channel->number))
      if (const auto node = list::decode(block); !node->list.control) out.push_back(*node);
    return out;
  }
  /// In a public channel: `writer` begins a list with that operation, and replica 0 gets it.
  void write_by_hand(size_t writer, const list::Node& first, const Bytes& op) {
    list::Node node = first;
    node.list.incarnation = list::Incarnation::from(Bytes(access::kExcerptList) + "hand");
    node.time = (*this)[writer].clock().wall_ms() << 16;
    node.body = access::frame_ops({op}, false);
    node.signature = (*this)[writer]->identity().sign("node", list::encode_unsigned(node));
    (*this)[0]->import_blocks(channel->cid, {list::encode(node)},
                              [](const auto& done) { CHECK(done.ok()); });
    (*this)[0]->turn();
  }
  Bytes excerpt_by_hand(size_t writer, const list::Node& node,
                        const std::vector<uint32_t>& indices) {
    return access::excerpt_op(access::make_excerpt(node, *access::unframe_ops(node.body), indices,
                                                   "", (*this)[writer]->identity(),
                                                   (*this)[writer].entropy())
                                  .block);
  }
};

/// A node of three operations that the replica never had, and excerpts of it.
struct ByHand : test::Alone {
  engine::ChannelRef ref = join("kv");
  std::vector<Bytes> ops{put_op(0, "a"), put_op(1, "b"), put_op(2, "c")};
  list::Node whole = node(ops);
  test::Network chance{1, 1};
  uint8_t lists = 0;

  access::Repeated excerpt(const std::vector<uint32_t>& indices, const access::Identity& by) {
    return access::make_excerpt(whole, ops, indices, "", by, chance[0].entropy());
  }
  /// The first node of a list of the creator's.
  list::Node outer(const Bytes& op, bool named = true) {
    ++wall;
    list::Node out = node({op}, nullptr, ++lists);
    if (named)
      out.list.incarnation =
          list::Incarnation::from(Bytes(access::kExcerptList) + Bytes(4, static_cast<char>(lists)));
    return signed_(out);
  }
  std::string keys() {
    engine->turn();
    std::string out;
    const auto page = types::kv_list(engine::StateView(disk, ref->number), "", {}, 10, false, 1);
    for (const auto& [key, entry] : page->entries)
      out += key + "#" + std::to_string(entry.id.index) + " ";
    return out;
  }
};

}  // namespace

TEST_CASE("batches of which most was deleted shrink to what is left of them" *
          doctest::test_suite("slow")) {
  Thinned net(4, 3);
  size_t writer = 0;
  SUBCASE("those of an admin") {}
  SUBCASE("those of who only writes") { writer = 1; }
  net.import(writer);
  const uint64_t before = net.bytes(writer);
  const std::string left = net.keep_one_in(writer, 5);
  REQUIRE(net.all_show(left, 3));
  for (const uint64_t end = net.now_ms + 4 * kOneMinuteMs; net.now_ms < end; net.run_ms(500))
    for (size_t i = 0; i < 3; ++i) REQUIRE(shown(net[i]) == left);
  net.let_in(3);
  CHECK(net.all_show(left));
  net.run_ms(5'000);
  for (size_t i = 0; i < net.size(); ++i) {
    CAPTURE(i);
    CHECK(net.bytes(i) < before * 3 / 5);  // a fifth, in its new list and by its place
    CHECK(excerpts(net[i]) == net.kKeys / net.kBatch);
    net[i].restart();
    CHECK(net.rows(i) == net.rows(0));
  }

  const uint64_t first = net.bytes(0);
  begin_anew(net[writer]);
  const std::string less = net.keep_one_in(writer, 50);
  net.run_ms(20 * kOneMinuteMs);
  CHECK(net.all_show(less));
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.bytes(i) < first * 3 / 4);
}

TEST_CASE("a list of deletions that has excerpts is weighed with few reads in each turn") {
  Thinned net(1, 1);
  net.keep_tombstones(0);  // They would take as much space as the deletions.
  constexpr int kKeys = 2'000, kBatch = 500;
  std::vector<std::string> keys(kKeys);
  for (std::string& key : keys) key = net.filled("").substr(0, 40);
  for (const bool deletes : {false, true}) {
    for (int first = 0; first < kKeys; first += kBatch) {
      std::vector<Bytes> ops{put_op(first, "stays")};
      for (const std::string& key : std::span(keys).subspan(first, kBatch))
        ops.push_back(deletes ? types::kv_del_op(key) : types::kv_put_op(key, "\x01", {}));
      REQUIRE(net[0].write("c", types::kv_type(), ops).ok());
    }
    begin_anew(net[0]);
  }
  REQUIRE(net[0].write("c", types::kv_type(), {put_op(1, "new")}).ok());
  size_t most = 0;
  const auto in_meta = [&] {
    return net[0].store().scans[static_cast<size_t>(engine::Table::meta)];
  };
  for (const uint64_t end = net.now_ms + 10 * kOneMinuteMs; net.now_ms < end && net.gone(0) < 2;) {
    const size_t before = in_meta();
    net.run_ms(5);
    most = std::max(most, in_meta() - before);
  }
  CHECK(net.gone(0) == 2);
  CHECK(excerpts(net[0]) == kKeys / kBatch);
  CHECK(most < kBatch / 2);
}

TEST_CASE("entries of a log that were written together go one by one") {
  Thinned net(2, 2, "log");
  std::vector<Bytes> adds, dels;
  while (adds.size() < 100)
    adds.push_back(types::log_add_op(ipld::CborWriter().text(net.filled("")).out()));
  REQUIRE(net[1].write("c", types::log_type(), adds).ok());
  begin_anew(net[1]);
  const engine::StateView state(net[1].store(), net[1]->directory().find("c")->number);
  const auto all = *types::log_list(state, {}, 100, false);
  for (const types::LogEntry& entry : all.entries)
    if (entry.id.index % 10 != 7) dels.push_back(*types::log_del_op(types::log_id(entry.id)));
  REQUIRE(net[1].write("c", types::log_type(), dels).ok());
  const auto left = net.rows(1).first;
  for (size_t i = 0; i < 2; ++i) {
    CHECK(becomes(net, 4 * kOneMinuteMs, [&] { return net.gone(i) == 1; }));
    CHECK(net.rows(i).first == left);
  }
}

TEST_CASE("a writer makes excerpts of its nodes that an admin wrote again") {
  Thinned net(2, 2);
  net.import(1);
  std::vector<Bytes> ops;
  for (int key = 0; key < net.kKeys; ++key)
    if (key % (4 * net.kBatch)) ops.push_back(put_op(key, ""));
  REQUIRE(net[1].write("c", types::kv_type(), ops).ok());
  const std::string left = shown(net[1]);
  REQUIRE(becomes(net, 2 * kOneMinuteMs, [&] { return net.gone(1) == 1; }));
  CHECK(excerpts(net[0]) == 0);
  const uint64_t whole = net.bytes(0);
  begin_anew(net[0]);
  REQUIRE(net[0].write("c", types::kv_type(), {put_op(1, "")}).ok());
  CHECK(becomes(net, 5 * kOneMinuteMs, [&] { return net.gone(1) == 2; }));
  CHECK(excerpts(net[0]) == 5);
  CHECK(net.bytes(0) < whole / 2);
  CHECK(shown(net[0]).substr(0, 20) == left.substr(0, 20));
}

TEST_CASE("a large node gives way to its excerpt") {
  constexpr int kLarge = 2'000;
  Thinned net(2, 2, "kv", true);
  net.import(1, kLarge, kLarge);
  const list::Node large = net.data_nodes(1)[0];
  net.keep_one_in(1, 10, kLarge);
  net.run_ms(1'000);
  const auto before = net.rows(0);
  REQUIRE(net.run_until(4 * kOneMinuteMs, [&] { return excerpts(net[0]) > 0; }));
  REQUIRE(net.gone(0) == 0);
  REQUIRE(net.rows(0).first == before.first);
  size_t overwritten = 0;
  SUBCASE("its replica dies first") { net[0].restart(); }
  SUBCASE("a fuller one comes first") {
    std::vector<uint32_t> indices{1};
    for (uint32_t index = 0; index < kLarge; index += 10) indices.push_back(index);
    net.write_by_hand(1, large, net.excerpt_by_hand(1, large, indices));
    overwritten = 1;
  }
  CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return net.gone(0) == 1; }));
  CHECK(net.rows(0).first == before.first);
  CHECK(net.overwritten(0) == overwritten);
}

TEST_CASE("an excerpt that lacks what is needed is not believed") {
  Thinned net(2, 2, "kv", true);
  net.import(1);
  const std::vector<list::Node> all = net.data_nodes(1);
  const std::string left = net.keep_one_in(1, 10);
  net.run_ms(1'000);
  net.write_by_hand(1, all[0], net.excerpt_by_hand(1, all[0], {1, 2, 3, 4, 5, 6}));
  CHECK(becomes(net, 4 * kOneMinuteMs, [&] { return net.gone(0) > 0; }));
  CHECK(net.all_show(left));
  // The compaction itself names the admin's copy of the whole node, so nothing needed a rescue.
  const std::vector<list::Node> now = net.data_nodes(0);
  const auto copy = std::ranges::find_if(
      now, [&](const list::Node& node) { return node.list.writer == net[0]->identity().key(); });
  REQUIRE(copy != now.end());
  size_t named = 0;
  for (const auto& [key, block] : net[0].store().dump(engine::Table::nodes, net.channel->number))
    if (const auto node = list::decode(block); node->list.control) {
      const auto op = access::read_control(access::unframe_ops(node->body)->at(0));
      if (const auto* compact = std::get_if<access::CompactOp>(&*op))
        named += std::ranges::count(compact->copy, copy->id, &list::At::list);
    }
  CHECK(named == 1);
}

TEST_CASE("excerpts of which all is needed stay where they are, however small") {
  Thinned net(1, 1);
  for (int batch = 0; batch < 40; ++batch) {
    std::vector<Bytes> ops{put_op(100 + batch, "")};
    while (ops.size() < 10) ops.push_back(put_op(0, net.filled("")));
    REQUIRE(net[0].write("c", types::kv_type(), ops).ok());
  }
  begin_anew(net[0]);
  net.write(0, 1, "b");
  net.run_ms(10 * kOneMinuteMs);
  CHECK(excerpts(net[0]) == 40);
  CHECK(net.gone(0) == 1);
}

TEST_CASE("excerpts that an admin named count when another one revokes their writer unawares") {
  Thinned net(4, 3);
  REQUIRE(net[0].grant("c", net[2].did(), "admin").ok());
  net.import(1);
  const std::string left = net.keep_one_in(1, 10);
  REQUIRE(net.all_show(left, 3));
  net.run_ms(20'000);
  net[2].set_online(false);
  REQUIRE(becomes(net, 4 * kOneMinuteMs, [&] { return net.gone(0) == 1; }));
  net[2]->revoke("c", net[1].did(), [](const auto& at) { CHECK(at.ok()); });
  net[2]->turn();
  net[2].set_online(true);
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.gone(2) == 1; }));
  net.let_in(3);
  for (const size_t i : {0u, 2u, 3u})
    CHECK(becomes(net, kOneMinuteMs, [&] { return shown(net[i]) == left; }));
  // No admin had to re-append them.
  for (const list::Node& node : net.data_nodes(0))
    CHECK(node.list.writer == net[1]->identity().key());
}

TEST_CASE("a list stays whose copies went, and theirs were cut off") {
  Thinned net(2, 2, "kv", true);
  net.import(1);
  net.keep_one_in(1, 5);
  REQUIRE(becomes(net, 4 * kOneMinuteMs, [&] { return net.gone(0) == 1; }));
  const std::string left = net.keep_one_in(1, 50);
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.gone(0) == 2; }));
  for (list::Node node : net.data_nodes(0))
    if (access::may_carry_excerpts(node.list) && node.number == 1) {
      ++node.time;
      node.signature = net[1]->identity().sign("node", list::encode_unsigned(node));
      net[0]->import_blocks(net.channel->cid, {list::encode(node)}, [](const auto&) {});
    }
  net[1].set_online(false);
  net[0]->turn();
  REQUIRE(std::ranges::count(net[0].info("c").lists, "fork", &engine::ListInfo::cut) == 1);
  net[0].restart();
  for (int look = 0; look < 100; ++look, net.run_ms(1'000)) REQUIRE(shown(net[0]) == left);
}

TEST_CASE("no excerpts are written while their writer hears no admin") {
  Thinned net(2, 2);
  net.import(1);
  net.keep_one_in(1, 10);
  net.run_ms(1'000);
  net[1].set_online(false);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(excerpts(net[1]) == 0);
  net[1].set_online(true);
  CHECK(becomes(net, 10 * kOneMinuteMs, [&] { return net.gone(1) > 0; }));
}

TEST_CASE("an admin that is never online does not hold up excerpts") {
  Thinned net(2, 2);
  const auto other = std::move(*access::Identity::from_seed(Bytes(32, 'o')));
  REQUIRE(net[0].grant("c", access::did_from(other.key()), "admin").ok());
  net.import(1);
  const std::string left = net.keep_one_in(1, 10);
  CHECK(becomes(net, 4 * kOneMinuteMs, [&] { return net.gone(1) > 0; }));
  CHECK(excerpts(net[0]) == net.kKeys / net.kBatch);
  CHECK(net.all_show(left));
}

TEST_CASE("excerpts that were skipped in format 2 count after the update") {
  Thinned net(2, 2);
  net.import(0);
  const std::string left = net.keep_one_in(0, 10);
  REQUIRE(net.run_until(2 * kOneMinuteMs, [&] { return excerpts(net[1]) > 0; }));
  REQUIRE(net.gone(1) == 0);
  const uint32_t number = net[1]->directory().find("c")->number;
  using Kind = engine::Change::Kind;
  REQUIRE(net[1]
              .store()
              .commit({{Kind::erase_prefix,
                        engine::Table::meta,
                        engine::meta_key(engine::Meta::copy, number),
                        {}},
                       {Kind::erase,
                        engine::Table::meta,
                        engine::meta_key(engine::Meta::stamps, number),
                        {}}},
                      true)
              .ok());
  net[1].restart();
  CHECK(excerpts(net[1]) > 0);
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.gone(1) == 1; }));
  CHECK(shown(net[1]) == left);
}

TEST_CASE("of several excerpts the fullest one counts, and the whole node before all") {
  for (const bool reversed : {false, true}) {
    ByHand its;
    std::vector all{its.outer(access::excerpt_op(its.excerpt({2}, its.creator).block)),
                    its.outer(access::excerpt_op(its.excerpt({0, 2}, its.creator).block))};
    its.deliver({all[reversed]});
    CHECK(its.keys() == (reversed ? "k0#0 k2#2 " : "k2#2 "));
    its.deliver({all[!reversed]});
    CHECK(its.keys() == "k0#0 k2#2 ");
    its.deliver(
        {reversed ? its.whole : its.outer(access::again_op(list::encode(its.whole)), false)});
    CHECK(its.keys() == "k0#0 k1#1 k2#2 ");
    CHECK(its.disk.dump(engine::Table::index, its.ref->number).empty());
  }
}

TEST_CASE_FIXTURE(ByHand, "an excerpt counts only as one, and only with its writer's signature") {
  const access::Repeated good = excerpt({1}, creator);
  SUBCASE("as a node of its list") {
    deliver({whole, good.node});
    CHECK(keys() == "k0#0 k1#1 k2#2 ");
    CHECK(info().lists.at(0).cut.empty());
    return;
  }
  SUBCASE("as a whole node") { deliver({outer(access::again_op(good.block))}); }
  SUBCASE("a whole node as one") { deliver({outer(access::excerpt_op(list::encode(whole)))}); }
  SUBCASE("in another list") { deliver({outer(access::excerpt_op(good.block), false)}); }
  SUBCASE("made up by an admin") {
    whole.list.writer = access::Identity::from_seed(Bytes(32, 'o'))->key();
    deliver({outer(access::excerpt_op(excerpt({1}, creator).block))});
  }
  CHECK(keys().empty());
  CHECK(refused("void") > 0);
}

TEST_CASE_FIXTURE(ByHand, "only an admin carries the excerpts of others") {
  const auto other = std::move(*access::Identity::from_seed(Bytes(32, 'o')));
  whole.list.writer = other.key();
  const std::vector theirs{access::excerpt_op(excerpt({1}, other).block)};
  CHECK(access::read_again(outer(theirs[0]), theirs, true).ok());
  CHECK_FALSE(access::read_again(outer(theirs[0]), theirs, false).ok());
}
