// Looking through a channel: each thing that can be wrong is named, and what can be mended is.
#include "engine/blocks/verify.h"

#include "alone.h"
#include "engine/blocks/pins.h"
#include "list/pack.h"
#include "replicas.h"
#include "types/count.h"
#include "types/kv.h"
#include "types/log.h"

using namespace ptwop;
using engine::Table;
using test::add;
using test::Alone;

namespace {

/// "kind first+count", of one list after the other.
std::string told(const engine::Checked& checked) {
  std::string out;
  for (const engine::Problem& p : checked.problems)
    out += (out.empty() ? "" : ", ") + std::string(p.kind) + " " + std::to_string(p.number) + "+" +
           std::to_string(p.count);
  return out;
}

engine::Checked look(const engine::StateStore& store, const engine::ChannelRef& channel) {
  auto checked = engine::check_lists(store, *channel, [](uint64_t) { return Result<void>(); });
  REQUIRE_MESSAGE(checked.ok(), (checked.ok() ? "" : checked.error().message));
  CHECK(checked->found >= checked->problems.size());
  return std::move(*checked);
}

struct Five : Alone {
  engine::ChannelRef ref = join("count");
  std::vector<list::Node> nodes{node(add())};
  Bytes record_key;
  Five() {
    while (nodes.size() < 5) nodes.push_back(node(add(), &nodes.back()));
    deliver(nodes);
    engine->turn();
    REQUIRE(ref->nodes == 5);
    record_key = engine::meta_key(engine::Meta::list, ref->number, nodes[0].id.view());
  }
  Bytes key(uint64_t number) const { return engine::node_key(ref->number, nodes[0].id, number); }
  void set(Table table, const Bytes& at, const Bytes& value) {
    REQUIRE(disk.commit({{engine::Change::Kind::put, table, at, value}}, true).ok());
  }
  void erase(Table table, const Bytes& at) {
    REQUIRE(disk.commit({{engine::Change::Kind::erase, table, at, {}}}, true).ok());
  }
  void spoil(uint64_t number) { set(Table::nodes, key(number), Bytes("no node")); }
  void lose(uint64_t number) { erase(Table::nodes, key(number)); }
  engine::ListRecord record() { return *engine::decode_list(**disk.get(Table::meta, record_key)); }
  void set_record(const engine::ListRecord& to) { set(Table::meta, record_key, encode(to)); }
  std::string found() { return told(look(disk, ref)); }
  uint64_t mend(const std::vector<list::Node>& with) {
    std::vector<Bytes> blocks;
    for (const list::Node& n : with) blocks.push_back(list::encode(n));
    uint64_t mended = 99;
    engine->mend(ref->cid, blocks, [&](Result<uint64_t> r) { mended = r.ok() ? *r : 98; });
    engine->turn();
    return mended;
  }
};

/// Keys that the disk does not give.
class BadDisk final : public engine::StateStore {
 public:
  BadDisk(const engine::StateStore& good, std::set<Bytes> bad)
      : good_(good), bad_(std::move(bad)) {}
  Result<std::optional<Bytes>> get(Table table, BytesView key,
                                   engine::ReadMode mode) const override {
    if (bad_.contains(Bytes(key))) return fail(Code::corrupt, "a bad checksum");
    return good_.get(table, key, mode);
  }
  Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override {
    bool bad = false;
    PTWOP_CHECK(good_.scan(table, from, until, reverse, [&](BytesView key, BytesView value) {
      bad = bad_.contains(Bytes(key));
      return !bad && visit(key, value);
    }));
    if (bad) return fail(Code::corrupt, "a bad checksum");
    return {};
  }
  Result<void> commit(engine::Changes, bool) override { return {}; }
  Result<void> sync() override { return {}; }

 private:
  const engine::StateStore& good_;
  std::set<Bytes> bad_;
};

/// What a replica's Kubo has.
class View final : public engine::BlockView {
 public:
  View(const std::unordered_map<ipld::Cid, Bytes>& blocks, const std::set<ipld::Cid>& pins)
      : blocks_(blocks), pins_(pins) {}
  Result<std::vector<Result<Bytes>>> blocks(const std::vector<ipld::Cid>& cids, bool) override {
    std::vector<Result<Bytes>> out;
    most = std::max(most, cids.size());
    for (const ipld::Cid& cid : cids) {
      const auto it = blocks_.find(cid);
      if (spoiled.contains(cid))
        out.push_back(fail(Code::corrupt, "other bytes"));
      else if (it == blocks_.end() || lost.contains(cid))
        out.push_back(fail(Code::not_found, "not here"));
      else
        out.push_back(it->second);
      asked.insert(cid);
    }
    return out;
  }
  Result<std::vector<ipld::Cid>> pins() override { return std::vector(pins_.begin(), pins_.end()); }
  Result<bool> pinned(const ipld::Cid& cid) override { return pins_.contains(cid); }
  std::set<ipld::Cid> lost, spoiled, asked;
  size_t most = 0;

 private:
  const std::unordered_map<ipld::Cid, Bytes>& blocks_;
  const std::set<ipld::Cid>& pins_;
};

}  // namespace

TEST_CASE_FIXTURE(Five, "a whole list") {
  const auto checked = look(disk, ref);
  CHECK(told(checked) == "");
  CHECK(checked.nodes == 5);
  size_t bytes = 0;
  for (const list::Node& n : nodes) bytes += list::encode(n).size();
  CHECK(checked.bytes == bytes);
  REQUIRE(checked.lists.size() == 1);
  CHECK(checked.lists[0].list == nodes[0].id);
  CHECK(checked.lists[0].name == nodes[0].list);
  CHECK(checked.lists[0].nodes == 5);
  CHECK(checked.lists[0].bytes == bytes);
  CHECK(checked.lists[0].problems == 0);
}

TEST_CASE_FIXTURE(Five, "what is lost or spoiled is named by its number") {
  SUBCASE("one in the middle") {
    spoil(3);
    CHECK(found() == "damaged 3+1");
  }
  SUBCASE("a single bit, of a signature that nobody would look at") {
    Bytes block = list::encode(nodes[2]);
    block.back() = static_cast<char>(block.back() ^ 1);
    set(Table::nodes, key(3), block);
    CHECK(found() == "damaged 3+1");
  }
  SUBCASE("the last") {
    spoil(5);
    CHECK(found() == "damaged 5+1");
  }
  SUBCASE("several in a row are one") {
    for (const uint64_t number : {2, 3, 4}) spoil(number);
    CHECK(found() == "damaged 2+3");
  }
  SUBCASE("missing") {
    lose(2);
    lose(3);
    lose(5);
    CHECK(found() == "missing 5+1, missing 2+2");
    CHECK(look(disk, ref).lists[0].problems == 2);
    CHECK(look(disk, ref).nodes == 2);
  }
  SUBCASE("all of them") {
    for (uint64_t number = 1; number <= 5; ++number) lose(number);
    CHECK(found() == "missing 1+5");
  }
  SUBCASE("in each other's places") {
    set(Table::nodes, key(2), list::encode(nodes[2]));
    set(Table::nodes, key(3), list::encode(nodes[1]));
    CHECK(found() == "damaged 3+1, order 2+1");
  }
  SUBCASE("another's place, where no name is left") {
    lose(5);
    set(Table::nodes, key(4), list::encode(nodes[1]));
    CHECK(found() == "missing 5+1, order 4+1");
  }
  SUBCASE("below a gap the writer's signature has to vouch") {
    lose(4);
    list::Node forged = nodes[2];
    forged.body = access::frame_ops(add(1'000), false);
    set(Table::nodes, key(3), list::encode(forged));
    CHECK(found() == "missing 4+1, signature 3+1");
  }
  SUBCASE("a last node that is not the writer's, in a record that was made to fit") {
    list::Node forged = nodes[4];
    forged.body = access::frame_ops(add(1'000), false);
    const Bytes block = list::encode(forged);
    set(Table::nodes, key(5), block);
    auto changed = record();
    changed.head = ipld::Cid::of(block);
    changed.held.tag = changed.applied.tag = changed.head.tag();
    set_record(changed);
    CHECK(found() == "signature 5+1");
  }
}

TEST_CASE_FIXTURE(Five, "what the disk does not give does not hide the rest") {
  const auto checked = look(BadDisk(disk, {key(2), key(3), key(5)}), ref);
  CHECK(told(checked) == "unreadable 5+1, unreadable 2+2");
  CHECK(checked.nodes == 2);
}

TEST_CASE_FIXTURE(Five, "a record that does not agree with its nodes") {
  auto changed = record();
  SUBCASE("the time") { changed.time += 1; }
  SUBCASE("what was applied") { changed.applied.tag += 1; }
  SUBCASE("more applied than held") { changed.applied.number = 6; }
  SUBCASE("cut beyond its end") { changed.cut = 9; }
  SUBCASE("an end before the nodes' end") {
    changed.held = changed.applied = nodes[2].position();
    changed.head = nodes[2].cid;
    changed.time = nodes[2].time;
  }
  set_record(changed);
  CHECK(found().starts_with("record 0+0"));
}

TEST_CASE_FIXTURE(Five, "records that are no records") {
  SUBCASE("spoiled") {
    set(Table::meta, record_key, "x");
    CHECK(found() == "record 0+0");
  }
  SUBCASE("gone") {
    erase(Table::meta, record_key);
    CHECK(found() == "record 0+0");
  }
  SUBCASE("the manifest") {
    const Bytes at = engine::meta_key(engine::Meta::channel, ref->number);
    auto channel = *engine::decode_channel(**disk.get(Table::meta, at));
    channel.manifest.back() ^= 1;
    set(Table::meta, at, encode(channel));
    CHECK(found() == "manifest 0+0");
  }
}

TEST_CASE_FIXTURE(Five, "a fork needs its proof") {
  list::Node other = nodes[3];
  other.body = access::frame_ops(add(7), false);
  other = signed_(other);
  deliver({other});
  engine->turn();
  REQUIRE(record().cut == 4);
  CHECK(found() == "");
  const Bytes at = engine::meta_key(engine::Meta::fork, ref->number, nodes[0].id.view());
  SUBCASE("gone") { erase(Table::meta, at); }
  SUBCASE("spoiled") { set(Table::meta, at, "x"); }
  SUBCASE("the very node that is held") { set(Table::meta, at, list::encode(nodes[3])); }
  SUBCASE("of another place") { set(Table::meta, at, list::encode(nodes[2])); }
  SUBCASE("not the writer's") {
    other.signature = {};
    set(Table::meta, at, list::encode(other));
  }
  CHECK(found() == "proof 4+1");
}

TEST_CASE_FIXTURE(Five, "a channel that was left, and one that is to be given up") {
  erase(Table::meta, engine::meta_key(engine::Meta::channel, ref->number));
  const auto none = engine::check_lists(disk, *ref, [](uint64_t) { return Result<void>(); });
  REQUIRE(!none.ok());
  CHECK(none.error().code == Code::no_channel);
  const auto stopped = engine::check_lists(
      disk, *ref, [](uint64_t) -> Result<void> { return fail(Code::shutting_down, ""); });
  CHECK(!stopped.ok());
}

TEST_CASE_FIXTURE(Alone, "a list of several pieces, looked through beside writes") {
  const auto ref = join("count");
  std::vector<list::Node> nodes;
  for (int i = 0; i < 80; ++i)
    nodes.push_back(node({Bytes(types::count_add_op(Bytes(60'000, 'k'), 1))},
                         nodes.empty() ? nullptr : &nodes.back()));
  for (int i = 0; i < 60; i += 10) deliver(std::vector(nodes.begin() + i, nodes.begin() + i + 10));
  run_ms(500);
  size_t pieces = 0;
  const auto checked = engine::check_lists(disk, *ref, [&](uint64_t) {
    if (++pieces == 2) {  // what comes meanwhile is not looked at, and nothing is amiss with it
      for (int i = 60; i < 80; i += 10)
        deliver(std::vector(nodes.begin() + i, nodes.begin() + i + 10));
      engine->turn();
    }
    return Result<void>();
  });
  REQUIRE(checked.ok());
  CHECK(told(*checked) == "");
  CHECK(checked->nodes == 60);
  CHECK(pieces == 4);
  CHECK(look(disk, ref).nodes == 80);
}

TEST_CASE_FIXTURE(Five, "only what is missed takes its place") {
  spoil(3);
  lose(4);
  list::Node other = nodes[3];
  other.body = access::frame_ops(add(7), false);
  other = signed_(other);
  CHECK(mend({other, nodes[0], nodes[4]}) == 0);  // a branch; two that are not missed
  CHECK(mend({nodes[2]}) == 0);                   // nothing names it as long as the next is gone
  CHECK(found() == "missing 4+1, damaged 3+1");
  CHECK(mend({nodes[3], nodes[2]}) == 2);
  CHECK(found() == "");
  CHECK(info().lists[0].cut.empty());
  lose(5);
  CHECK(mend({nodes[4]}) == 1);
  CHECK(found() == "");
  CHECK(refused("forged") == 0);
}

TEST_CASE_FIXTURE(Five, "a large node that was mended is linked as it is by the next root") {
  const auto next_root = [&](size_t bytes) {
    nodes.push_back(node(add(), &nodes.back()));
    nodes.back().body.resize(nodes.back().body.size() + bytes);  // void, but a node
    nodes.back() = signed_(nodes.back());
    engine->import_blocks(ref->cid, {list::encode(nodes.back())},
                          [](const auto& done) { CHECK(done.ok()); });
    run_ms(700'000);
    list::Root root;
    for (const auto& [ticket, blocks] : std::exchange(puts, {})) {
      if (auto found = list::decode_root(blocks.back().bytes)) root = std::move(*found);
      engine->on_stored(ticket, true);
    }
    engine->turn();
    return root;
  };
  run_ms(2'000);
  for (const auto& [ticket, blocks] : std::exchange(puts, {})) engine->on_stored(ticket, true);
  next_root(limits::kInlineNodeBytesMax);
  start();
  set(Table::nodes, key(6), Bytes(limits::kInlineNodeBytesMax + 1, 'x'));
  REQUIRE(list::linked(next_root(0).tail.at(5)) != nodes[5].cid);
  REQUIRE(mend({nodes[5]}) == 1);
  CHECK(list::linked(next_root(0).tail.at(5)) == nodes[5].cid);
}

TEST_CASE_FIXTURE(Five, "what the store spoiled is no fork, and mended by whoever sends the node") {
  list::Node other = nodes[2];
  other.body = access::frame_ops(add(7), false);
  other = signed_(other);
  for (const bool lost : {false, true}) {
    CAPTURE(lost);
    if (lost)
      lose(3);
    else
      spoil(3);
    deliver({other});
    engine->turn();
    CHECK(info().lists[0].cut.empty());
    deliver({nodes[2]});
    engine->turn();
    CHECK(info().lists[0].cut.empty());
    CHECK(found() == "");
  }
  // Two in a row: of the first only its signature could tell.
  spoil(3);
  spoil(4);
  deliver({nodes[2], nodes[3]});
  engine->turn();
  CHECK(info().lists[0].cut.empty());
  CHECK(found() == "damaged 3+1");
  deliver({nodes[2]});
  engine->turn();
  CHECK(found() == "");
  deliver({other});  // now it is one
  engine->turn();
  CHECK(info().lists[0].cut == "fork");
}

TEST_CASE_FIXTURE(Five, "a channel that was set aside for a lost node goes on once it is mended") {
  auto behind = record();
  behind.applied = nodes[1].position();
  set_record(behind);
  lose(3);
  start();
  run_ms(200);
  REQUIRE(!info().damaged.empty());
  CHECK(mend({nodes[2]}) == 1);
  run_ms(200);
  CHECK(info().damaged.empty());
  CHECK(info().lists[0].count == 5);
  deliver({node(add(), &nodes[4])});
  engine->turn();
  CHECK(info().lists[0].count == 6);
}

TEST_CASE("our own list whose last nodes are lost goes on where it ends, not before") {
  Alone alone;
  engine::ChannelRef ref;
  alone.engine->create("own", "count", true, [&](Result<engine::ChannelRef> r) { ref = *r; });
  alone.engine->turn();
  const auto write = [&] {
    alone.engine->write("own", types::count_type(), add(), "",
                        [](Result<engine::Written> r) { CHECK(r.ok()); });
    alone.engine->turn();
  };
  for (int i = 0; i < 3; ++i) write();
  const auto lists = look(alone.disk, ref).lists;
  REQUIRE(lists.size() == 1);
  const auto at = [&](uint64_t number) {
    return engine::node_key(ref->number, lists[0].list, number);
  };
  const Bytes third = **alone.disk.get(Table::nodes, at(3), engine::ReadMode::any);
  for (const uint64_t number : {2, 3})
    REQUIRE(alone.disk.commit({{engine::Change::Kind::erase, Table::nodes, at(number), {}}}, true)
                .ok());
  alone.start();
  write();
  const auto fourth = alone.disk.get(Table::nodes, at(4), engine::ReadMode::any);
  REQUIRE(*fourth);
  CHECK(list::decode(**fourth)->prev == ipld::Cid::of(third));
  CHECK(told(look(alone.disk, ref)) == "missing 2+2");
}

TEST_CASE("what Kubo has") {
  test::Network net(2, 3);
  const auto ref = net[0].create("c", "kv", true);
  const auto& kv = types::kv_type();
  for (int i = 0; i < 900; ++i) {
    Bytes value(i == 400 || i == 899 ? 100'000 : 200, 0);
    for (char& c : value) c = static_cast<char>(net.random());
    ipld::CborWriter w;
    w.bytes(value);
    REQUIRE(net[0].write("c", kv, {types::kv_put_op("k" + std::to_string(i), w.take(), {})}).ok());
  }
  net.run_ms(30'000);
  auto& store = net[0].store();
  View view(net[0].blocks(), net[0].pinned());
  const auto check = [&] {
    view.asked.clear();
    auto checked = engine::check_kubo(store, *ref, view, [](uint64_t) { return Result<void>(); });
    REQUIRE(checked.ok());
    return std::move(*checked);
  };
  auto found = check();
  CHECK(found.pinned);
  CHECK(found.waiting == 0);
  CHECK(found.missing == 0);
  CHECK(found.lacking.empty());
  CHECK(found.blocks == view.asked.size());
  CHECK(view.most <= 16);
  // All of what a garbage collection leaves, and nothing else.
  net[0].collect_garbage();
  std::set<ipld::Cid> left;
  for (const auto& [cid, block] : net[0].blocks()) left.insert(cid);
  CHECK(view.asked == left);

  const list::ListId id = look(store, ref).lists[0].list;
  const auto roots = *engine::stored_roots(store, ref->number);
  REQUIRE(roots.size() == 1);

  SUBCASE("each block that is missed is told") {
    for (const ipld::Cid& cid : left) {
      CAPTURE(cid.text());
      view.lost = {cid};
      found = check();
      CHECK(found.missing == 1);
      CHECK(found.lacking == std::vector{cid});
      const bool of_list = found.lists.contains(id);
      const bool outside = cid == ref->cid || cid == *engine::stored_pin(store, ref->number);
      CHECK(of_list != outside);
      view.lost.clear();
      view.spoiled = {cid};
      found = check();
      CHECK(found.spoiled == 1);
      CHECK(found.missing == 0);
      CHECK(found.lacking == std::vector{cid});
      view.spoiled.clear();
    }
  }
  SUBCASE("what is not in it yet is waiting") {
    ipld::CborWriter w;
    w.null();
    REQUIRE(net[0].write("c", kv, {types::kv_put_op("new", w.take(), {})}).ok());
    CHECK(check().waiting == 1);
    net.run_ms(20'000);
    CHECK(check().waiting == 0);
  }
  SUBCASE("what was compacted is not") {
    net[0]->keep("c", {0, {}}, [](const auto& set) { CHECK(set.ok()); });
    net[0]->turn();
    test::MemoryStore same;
    same.copy_from(store);
    net[0].restart_from(same, true);  // its list ends
    std::vector<Bytes> ops;
    while (ops.size() < 900) ops.push_back(types::kv_del_op("k" + std::to_string(ops.size())));
    REQUIRE(net[0].write("c", kv, ops).ok());
    net.run_ms(60'000);
    REQUIRE(store.size(engine::Table::nodes) < 10);
    CHECK(check().waiting == 0);
  }
  SUBCASE("it is put again, and pinned") {
    net[0].lose_blocks();
    CHECK(check().lacking.size() == 2);  // a root and the pin: below them nothing is known
    bool begun = false;
    net[0]->put_again(ref->cid, {id}, [&](Result<bool> r) { begun = r.ok(); });
    net.run_ms(20'000);
    CHECK(begun);
    CHECK(check().lacking.empty());
    CHECK(check().pinned);
    net[0].collect_garbage();
    CHECK(check().lacking.empty());
    std::set<ipld::Cid> now;
    for (const auto& [cid, block] : net[0].blocks()) now.insert(cid);
    CHECK(now == left);
  }
  SUBCASE("nodes are found below a root") {
    const auto stored = [&](uint64_t number) {
      return **store.get(Table::nodes, engine::node_key(ref->number, id, number));
    };
    for (const auto& [first, last] : {std::pair<uint64_t, uint64_t>{1, 1},
                                      {1, 900},
                                      {17, 18},
                                      {395, 405},
                                      {900, 900},
                                      {899, 2'000}}) {
      CAPTURE(first);
      const auto nodes = engine::nodes_below(view, roots[0].root, first, last, 10 << 20);
      REQUIRE(nodes.ok());
      CHECK(nodes->size() == std::min<uint64_t>(last, 900) - first + 1);
      for (const auto& [number, block] : *nodes) {
        CHECK(number >= first);
        CHECK(block == stored(number));
      }
    }
    // The last ones first, where not all of them fit.
    const auto some = engine::nodes_below(view, roots[0].root, 1, 900, 50'000);
    REQUIRE(some.ok());
    CHECK(some->rbegin()->first == 900);
    CHECK(some->size() < 900);
    CHECK(some->rbegin()->first - some->begin()->first + 1 == some->size());
  }
}
