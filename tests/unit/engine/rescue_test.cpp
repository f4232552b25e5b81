// Compaction loses no live write, even if the admin's view is wrong or the admin is hostile.
#include "engine/lists/side_list.h"
#include "erasure_fixture.h"
#include "types/count.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

constexpr int kOnlyThere = 77, kDeletedThere = 50;

/// Replica 0 is the admin. Replica 1 alone holds its last writes. Replica 2 never had those.
struct Rollback : Erasing {
  explicit Rollback(const std::string& role, bool streams = false)
      : Erasing(3, 1, "kv", false, kOneMinuteMs, streams) {
    join_as(1, role);
    join_as(2, "write");
  }

  /// Rolls the admin back behind those writes. It then compacts its new branch, out of reach.
  void lose_branch(size_t value_bytes = 10) {
    apply(0, {put_op(kDeletedThere, "deleted")});
    write(0, 1, "old");
    run_ms(1'000);
    test::MemoryStore old;
    old.copy_from((*this)[0].store());
    (*this)[2].set_side(1);
    std::string value;
    while (value.size() < value_bytes) value += static_cast<char>('!' + random() % 90);
    apply(0, {put_op(kOnlyThere, value)});
    apply(0, {del_op(kDeletedThere)});
    write(0, 1, "lost");
    REQUIRE(becomes(*this, 30'000, [&] { return nodes((*this)[1]) == nodes((*this)[0]); }));
    (*this)[0].set_side(1);
    (*this)[0].restart_from(old);
    write(0, 6, "image");
    begin_anew((*this)[0]);
    write(0, 1, "new");
    REQUIRE(becomes(*this, 3 * kOneMinuteMs, [&] { return erased(0) && erased(2); }));
    REQUIRE(!shows((*this)[0], kOnlyThere));
    REQUIRE(shows((*this)[0], kDeletedThere));
  }
  /// Replica 1 learns of the compaction, but reaches nobody.
  void learn_from_file() {
    carry(0, 1);
    run_ms(5'000);
  }
  bool is_rescued(size_t i) {
    return shows((*this)[i], kOnlyThere) && !shows((*this)[i], kDeletedThere);
  }
  void reconnect_and_check() {
    (*this)[1].set_side(1);
    CHECK(becomes(*this, 3 * kOneMinuteMs, [&] { return is_rescued(0) && is_rescued(2); }));
    CHECK(becomes(*this, 3 * kOneMinuteMs, [&] { return nodes((*this)[1]) == nodes((*this)[0]); }));
    CHECK(reasons((*this)[1]) == "");
    CHECK(values(2) == values(0));
    if ((*this)[1]->directory().find("c")->readable) CHECK(values(1) == values(0));
  }
};

std::vector<Bytes> side_nodes(test::Replica& replica) {
  std::vector<Bytes> out;
  const auto add = [&](BytesView block) -> Result<void> {
    const auto node = list::decode(block);
    if (node && engine::is_side_list(node->list, node->time)) out.emplace_back(block);
    return {};
  };
  REQUIRE(engine::read_archive(replica.store(), *replica->directory().find("c"), {}, add).ok());
  return out;
}

struct Published {
  uint64_t id = 0;
  Bytes bytes;
};

/// The last published offer or receipt, if there is one.
std::optional<Published> last_published(const test::Network& net, std::string_view kind) {
  std::optional<Published> last;
  for (const auto& [channel, bytes] : net.published) {
    Bytes covered;
    const auto message = sync::decode(bytes, covered);
    const auto* direct = std::get_if<sync::Direct>(&message->body);
    if (!direct) continue;
    ipld::CborReader in(direct->bytes);
    in.array();
    if (in.text() == kind) last = {in.unsigned_integer(), direct->bytes};
  }
  return last;
}

/// A public channel in which a puppet's list of three nodes was swept.
struct SweptPuppet : Erasing {
  SweptPuppet() : Erasing(2, 2, "kv", true) {
    for (const Bytes& op : {put_op(1, "a"), put_op(1, "b"), put_op(2, "c")})
      written.push_back(writer.node({op}, written.empty() ? nullptr : &written.back()));
    for (const list::Node& node : written) import(0, {list::encode(node)});
    other_branch = writer.node({put_op(kOnlyThere, "other branch")}, &written[1]);
    pass(kOneDayMs, 4);
    REQUIRE(erased(0) == 1);
  }
  Puppet writer{*this, 'w', "write"}, reader{*this, 'r', ""};
  std::vector<list::Node> written;
  list::Node other_branch;
};

}  // namespace

TEST_CASE("rescue: writes and deletions that a rolled-back admin lost reach everybody") {
  for (const std::string role : {"write", "read", ""})
    for (const bool streams : {false, true}) {
      CAPTURE(role);
      CAPTURE(streams);
      Rollback net(role, streams);
      net.lose_branch();
      net.reconnect_and_check();
    }
}

TEST_CASE("rescue: kept nodes are reported, and outlast a restart") {
  for (const std::string role : {"read", ""}) {
    CAPTURE(role);
    Rollback net(role);
    net.lose_branch();
    net.learn_from_file();
    for (int start = 0; start < 2; ++start) {
      CHECK(reasons(net[1]).ends_with("unconfirmed"));
      if (!role.empty()) CHECK(net.is_rescued(1));
      net[1].restart();
      net.pass(kOneDayMs / 4, 1);
    }
    net.reconnect_and_check();
  }
}

TEST_CASE("rescue: kept nodes reach an admin that has been silent") {
  Rollback net("write");
  net.lose_branch();
  net[0].unheard_by = {1};
  net[1].restart();
  net[1].set_side(1);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(1) > 0; }));
  net.run_ms(1'000);
  CHECK(last_published(net, "receipt").has_value());
  net[0].unheard_by = {};
  net.reconnect_and_check();
}

TEST_CASE("rescue: a node that is larger than one message is offered in pieces") {
  for (const std::string role : {"read", ""})
    for (const bool streams : {false, true}) {
      CAPTURE(role);
      CAPTURE(streams);
      Rollback net(role, streams);
      net.lose_branch(400 << 10);
      net.reconnect_and_check();
    }
}

TEST_CASE("rescue: an export carries the kept nodes to the admin") {
  Rollback net("read");
  net.lose_branch();
  net.learn_from_file();
  net.carry(1, 0);
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.is_rescued(0) && net.is_rescued(2); }));
  net.learn_from_file();
  CHECK(reasons(net[1]).empty());
  CHECK(net.values(1) == net.values(0));
}

TEST_CASE("rescue: a replica without a key erases only on an admin's receipt for its offer") {
  Rollback net("");
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write"), stranger(net, 's', "");
  net.lose_branch();
  net.learn_from_file();
  net[1].unheard_by = {0, 2};
  net[1].set_side(1);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return last_published(net, "offer").has_value(); }));
  const uint64_t id = last_published(net, "offer")->id;
  stranger.send(1, receipt_of(id, {}));
  writer.send(1, receipt_of(id, {}));
  admin.send(1, receipt_of(id + 1, {}));
  admin.send(1, receipt_of(id, {}) + "x");
  admin.send(1, receipt_of(id, {{list::ListId::from(Bytes(16, 'l')), {1, 0}}}));
  net.run_ms(5'000);
  CHECK(reasons(net[1]) == "unconfirmed");
  CHECK(net.erased(1) == 0);
  admin.send(1, receipt_of(id, {}));
  CHECK(becomes(net, 5'000, [&] { return net.erased(1) == 1; }));
}

TEST_CASE("rescue: a replica without a key keeps a list whose copies a fork has cut off") {
  Erasing net(2, 1);
  net.join_as(1, "");
  net.apply(0, {put_op(kOnlyThere, "live")});
  net.write(0, 4, "a");
  net.run_ms(1'000);
  net[1].set_online(false);
  REQUIRE(net.purge(0)->done);
  for (const auto& [key, block] : net[0].store().dump(engine::Table::nodes, net.channel->number))
    if (list::Node node = *list::decode(block); !node.list.control && node.number == 1) {
      ++node.time;
      node.signature = net[0]->identity().sign("node", list::encode_unsigned(node));
      net.import(1, {block, list::encode(node)});
    }
  net.hear_admin(1);
  net.run_ms(5'000);
  CHECK(net.erased(1) == 0);
  CHECK(reasons(net[1]).ends_with("unconfirmed"));
  net[1].set_online(true);
  CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return net.erased(1) > 0; }));
  CHECK(shows(net[0], kOnlyThere));
}

TEST_CASE_FIXTURE(SweptPuppet, "rescue: malformed and forged offers change nothing") {
  const auto refused = [&](const char* kind) { return (*this)[0]->stats().refused[kind]; };
  const size_t before = nodes((*this)[0]);
  const Bytes good = offer_of(other_branch);
  const std::vector<Bytes> malformed{
      "\xff",
      good.substr(0, good.size() - 1),
      good + "x",
      offer_piece(0, 0, "x"),
      offer_piece(1, 1, "x"),
      offer_piece(0, UINT64_MAX, "x"),
      offer_piece(0, 2, Bytes((256 << 10) + 1, 'x')),
      ipld::CborWriter().array(2).text("other").unsigned_integer(1).take(),
      ipld::CborWriter().array(3).text("receipt").unsigned_integer(1).array(1'000'000).take()};
  for (const Bytes& bytes : malformed) reader.send(0, bytes);
  CHECK(refused("malformed_message") == malformed.size());

  list::Node unsigned_node = other_branch, foreign = other_branch, future = other_branch;
  ++unsigned_node.time;
  foreign.channel = ipld::Cid::of("another channel");
  future.time = (wall_ms() + kOneDayMs) << 16;
  for (const list::Node& node : {unsigned_node, writer.sign(foreign), writer.sign(future),
                                 writer.node({"x"}, nullptr, true)})
    reader.send(0, offer_of(node));
  CHECK(refused("forged") == 4);
  reader.send(0, offer_piece(0, 1, "no array"));
  reader.send(0, offer_piece(0, 1, ipld::CborWriter().array(1'000'000).out()));
  reader.send(0, offer_piece(0, 2, "never completed"));
  reader.send(0, offer_of(reader.node({put_op(kOnlyThere, "of a list that was never valid")})));
  CHECK_FALSE(last_published(*this, "receipt").has_value());
  CHECK_FALSE(shows((*this)[0], kOnlyThere));
  CHECK(nodes((*this)[0]) == before);

  reader.send(0, good);
  const auto receipt = last_published(*this, "receipt");
  REQUIRE(receipt.has_value());
  ipld::CborReader in(receipt->bytes);
  REQUIRE((in.array() == 4 && in.text() == "receipt" && in.unsigned_integer() && in.array() == 1));
  const list::At copy = list::read_at(in);
  const Bytes key = engine::node_key(channel->number, copy.list, copy.position.number);
  CHECK((*this)[0].store().get(engine::Table::nodes, key)->has_value());
  CHECK(shows((*this)[1], kOnlyThere));
}

TEST_CASE_FIXTURE(SweptPuppet, "rescue: a revoked writer cannot offer a backdated node") {
  revoke(writer.did());
  const std::string before = shown((*this)[0]);
  SUBCASE("itself") { writer.send(0, offer_of(other_branch)); }
  SUBCASE("through a reader") { reader.send(0, offer_of(other_branch)); }
  SUBCASE("in a file") { import(0, {engine::wrap_orphan(list::encode(other_branch))}); }
  run_ms(5'000);
  CHECK((*this)[0].info("c").late.nodes == 1);
  for (size_t i = 0; i < size(); ++i) CHECK(shown((*this)[i]) == before);
}

TEST_CASE("rescue: a reader cannot bring deleted data back by offering it") {
  Erasing net(2, 2, "kv", true);
  SUBCASE("while the tombstone is kept") {}
  SUBCASE("after the tombstone was dropped") { net.keep_tombstones(kOneMinuteMs); }
  Puppet reader(net, 'r', "");
  const list::Node node = net.node_of(1, net.apply(1, {put_op(1, kSecret)}));
  net.apply(1, {del_op(1)});
  net.pass(2 * kOneDayMs, 8);
  REQUIRE(net.holders() == "");
  reader.send(0, offer_of(node));
  CHECK(last_published(net, "receipt").has_value());
  net.import(0, {engine::wrap_orphan(list::encode(node))});
  net.run_ms(5'000);
  CHECK(net.holders() == "");
}

TEST_CASE("rescue: an admin's compaction that omits live data erases none of it") {
  Erasing net(4, 2, "kv", true);
  net.join_as(2, "");
  Puppet admin(net, 'a', "admin");
  net.apply(0, {put_op(kDeletedThere, "deleted")});
  const list::Node first = net.node_of(1, net.apply(1, {put_op(1, kSecret)}));
  net.apply(1, {put_op(1, "live")});
  net.apply(1, {del_op(kDeletedThere)});
  const list::Node last = net.node_of(1, net.apply(1, {put_op(2, "live")}));
  const std::string before = shown(net[0]);
  SUBCASE("its writer re-appends it") {}
  SUBCASE("another admin re-appends it") { net[1].set_online(false); }
  admin.govern({access::encode(admin.compaction(first, last))});
  for (int look = 0; look < 200; ++look, net.run_ms(25))
    for (size_t i = 0; i < 3; ++i) REQUIRE(shown(net[i]) == before);
  for (const size_t i : {0u, 2u}) {
    CHECK(net.erased(i) == 1);
    CHECK(reasons(net[i]).empty());
    CHECK(places_of(net[i], kSecret).find("table") == std::string::npos);
  }
  net.let_in(3);
  CHECK(net.all_show(before));
}

TEST_CASE("rescue: a replica that holds the whole list does not wait for copies that nobody has") {
  Erasing net(3, 2, "kv", true);
  net.join_as(2, "");
  Puppet admin(net, 'a', "admin");
  const list::Node first = net.node_of(1, net.apply(1, {put_op(1, kSecret)}));
  const list::Node last = net.node_of(1, net.apply(1, {put_op(1, "live")}));
  const std::string before = shown(net[0]);
  access::CompactOp compaction = admin.compaction(first, last);
  compaction.copy = {admin.node({put_op(1, "never sent")}, nullptr).at()};
  admin.govern({access::encode(compaction)});
  net.run_ms(5'000);
  net[0].set_online(false);
  CHECK(net.erased(2) == 0);
  CHECK(becomes(net, 5 * kOneMinuteMs, [&] { return net.erased(2) == 1; }));
  CHECK(shown(net[2]) == before);
  CHECK(places_of(net[2], kSecret).find("table") == std::string::npos);
  net[0].set_online(true);
  CHECK(becomes(net, 5 * kOneMinuteMs, [&] { return reasons(net[2]).empty(); }));
  CHECK(net.all_show(before));
}

TEST_CASE("rescue: a wrong sum does not replace the list of a replica that holds all of it") {
  Erasing net(2, 2, "count", true);
  Puppet admin(net, 'a', "admin");
  const list::Node first = net.node_of(1, net.apply(1, {types::count_add_op("k", 1)}));
  const auto too_little = net[0].store().dump(engine::Table::state, net.channel->number);
  const list::Node last = net.node_of(1, net.apply(1, {types::count_add_op("k", 2)}));
  const auto before = net.values(0);
  admin.govern({access::encode(admin.compaction(first, last)),
                access::encode(
                    access::SumsOp{last.id, last.number, {too_little.begin(), too_little.end()}})});
  net.run_ms(5'000);
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(reasons(net[i]) == "sum_differs");
    CHECK(net.values(i) == before);
  }
}

TEST_CASE("rescue: two admins compact different branches of one list") {
  for (const int rounds : {4, 6, 8}) {  // Either branch may be the longer one.
    CAPTURE(rounds);
    Erasing net(4, 3);
    net.make_admin(1);
    net.apply(2, {put_op(kDeletedThere, "deleted")});
    test::MemoryStore old;
    old.copy_from(net[2].store());
    net[1].set_side(1);
    for (const size_t admin : {0u, 1u}) {
      net[2].set_side(static_cast<int>(admin));
      net[2].restart_from(old);
      net.apply(2, {put_op(kOnlyThere + static_cast<int>(admin), "on one branch")});
      if (admin) net.apply(2, {del_op(kDeletedThere)});
      net.write(2, admin ? rounds : 6, "branch");
      begin_anew(net[2]);
      net.write(2, 1, "new");
      net.run_ms(10'000);
      net.pass(15 * kOneMinuteMs, 3);
      REQUIRE(net.erased(admin) == 1);
    }
    net[0].set_side(1);
    net[3].set_side(1);
    net.run_ms(kOneMinuteMs);
    net.let_in(3);
    CHECK(net.all_show(shown(net[0])));
    CHECK(shows(net[3], kOnlyThere));
    CHECK(shows(net[3], kOnlyThere + 1));
    CHECK_FALSE(shows(net[3], kDeletedThere));
  }
}

TEST_CASE("rescue: two admins compact the same list, and one set of copies remains") {
  Erasing net(4, 3);
  net.make_admin(1);
  net.apply(2, {put_op(kOnlyThere, "live")});
  net.write(2, 6, "a");
  begin_anew(net[2]);
  net.write(2, 1, "b");
  const std::string before = shown(net[2]);
  REQUIRE(net.all_show(before, 3));
  net[1].set_side(1);
  net.pass(15 * kOneMinuteMs, 3);
  REQUIRE(net.erased(0) + net.erased(1) == 2);
  net[1].set_side(0);
  net.pass(3 * kOneDayMs);
  net.let_in(3);
  CHECK(net.all_show(before));
  for (size_t i = 0; i < net.size(); ++i) CHECK(reasons(net[i]).empty());
  CHECK(copies(net[0]) <= 2);
}

// The first admin has made the new copy in order to erase the old one. If the second erased the new
// one because of the old one, a replica that cannot check would lose both.
TEST_CASE("rescue: of two identical copies, another admin erases only the older one") {
  for (int ids = 0; ids < 12; ++ids) {
    CAPTURE(ids);
    Erasing net(2, 2, "kv", false, std::nullopt);
    net.make_admin(1);
    for (int n = 0; n < ids; ++n) net.random();  // The result must not depend on the lists' IDs.
    for (const int key : {kOnlyThere, 1, 2, 2}) net.apply(0, {put_op(key, net.filled("a"))});
    REQUIRE(net.purge(0).ok());
    net.run_ms(30'000);
    net[1].set_side(1);
    net.apply(0, {put_op(1, "b")});
    REQUIRE(net.purge(0).ok());
    const std::vector<Bytes> old_copies = side_nodes(net[1]), new_copies = side_nodes(net[0]);
    REQUIRE(old_copies.size() == 1);
    REQUIRE(new_copies.size() == 1);
    net.import(1, new_copies);
    net.run_ms(30'000);
    REQUIRE(net.purge(1).ok());
    CHECK(std::ranges::count(side_nodes(net[1]), new_copies[0]) == 1);
  }
}

TEST_CASE("rescue: a replica that holds only the start of a list brings no deleted value back") {
  for (const std::string role : {"write", "read", ""})
    for (const uint64_t tombstone_ms : {365 * kOneDayMs, kOneMinuteMs})
      for (const bool proven : {true, false}) {
        // A member that may write is believed if nothing proves that its nodes were deleted.
        const bool late = role == "write" && tombstone_ms == kOneMinuteMs && !proven;
        CAPTURE(role);
        CAPTURE(tombstone_ms);
        CAPTURE(proven);
        Erasing net(2, 1);
        net.join_as(1, role);
        net.keep_tombstones(tombstone_ms);
        net.apply(0, {put_op(kDeletedThere, "deleted")});
        net.run_ms(kOneMinuteMs / 2);  // The admin hears what replica 1 holds.
        net[1].set_online(false);
        net.apply(0, {del_op(kDeletedThere)});
        net.write(0, 4, "a");
        if (!proven) net[0].restart();
        net.pass(2 * kOneDayMs, 6);
        REQUIRE(net.erased(0) > 0);
        net[1].set_online(true);
        CHECK(becomes(net, kOneMinuteMs, [&] {
          return net.erased(1) > 0 && reasons(net[1]).empty() && nodes(net[1]) == nodes(net[0]);
        }));
        CHECK(shows(net[0], kDeletedThere) == late);
        if (late) CHECK(net[0].info("c").late.nodes > 0);
        if (!role.empty()) CHECK(net.values(1) == net.values(0));
      }
}

TEST_CASE("an admin that returns after the tombstone window copies no deleted value") {
  Erasing net(2, 2, "kv", true);
  net.make_admin(1);
  net.keep_tombstones(kOneMinuteMs);
  net.apply(1, {put_op(1, kSecret)});
  net.apply(1, {put_op(2, "dead")});
  net.apply(1, {put_op(2, "live")});
  test::MemoryStore switched_off;
  switched_off.copy_from(net[1].store());
  net[1].set_online(false);
  net.apply(0, {del_op(1)});
  net.pass(2 * kOneDayMs, 6);
  REQUIRE(places_of(net[0], kSecret) == "");
  net[1].restart_from(switched_off);
  net[1].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(net.holders() == "");
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.values(i).size() == 1);
}

TEST_CASE("a writer with more lists than one revocation can name is revoked all the same") {
  Erasing net(1, 1, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write");
  const list::Node first = writer.node({put_op(1, "before")});
  net.import(0, {list::encode(first)});
  access::CompactOp op = admin.compaction(first, first);
  std::vector<Bytes> ops;
  for (uint64_t list = 1; list <= access::kNamesMax + 4; ++list) {
    Bytes name;
    append_be64(name, list);
    op.list.incarnation = list::Incarnation::from(name);
    ops.push_back(access::encode(op));
    if (ops.size() == 1'025) admin.govern(std::exchange(ops, {}));
  }
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(0) > access::kNamesMax; }));
  net.revoke(writer.did());
  net.import(0, {list::encode(writer.node({put_op(2, "after")}, &first))});
  net.run_ms(1'000);
  CHECK(shows(net[0], 1));
  CHECK_FALSE(shows(net[0], 2));
}
