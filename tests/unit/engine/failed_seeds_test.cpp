// The faults that seeds of `sim` have found, each as a small scenario. Seeds change their meaning
// with the code, so their numbers only name the origin.
#include "access/again.h"
#include "access/excerpt.h"
#include "base/limits.h"
#include "engine/channel/stamps.h"
#include "engine/lists/side_list.h"
#include "firm_fixture.h"
#include "types/count.h"
#include "types/doc_ephemeral.h"
#include "types/lww.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

/// The last erased node of each list that has one.
std::set<list::Position> erased_ends(test::Replica& replica) {
  std::set<list::Position> ends;
  const auto add = [&](BytesView, BytesView row) {
    if (const list::Position end = engine::decode_list(row)->compacted; end.number)
      ends.insert(end);
    return true;
  };
  REQUIRE(replica.store().scan(engine::Table::meta, "l", "m", false, add).ok());
  return ends;
}

/// Gives replica `to` only the control nodes that replica `from` holds, except for a `lost` list.
void carry_control_nodes(Erasing& net, size_t from, size_t to, const list::ListId& lost = {}) {
  const auto take = [&](BytesView block) -> Result<void> {
    if (const auto node = list::decode(block); node && node->list.control && node->id != lost)
      net.import(to, {Bytes(block)});
    return {};
  };
  REQUIRE(
      engine::read_archive(net[from].store(), *net[from]->directory().find("c"), {}, take).ok());
}

/// Whether the owner's control nodes give `reader` the key of the owner's next write.
bool has_owners_key(Firm& net, const access::Identity& reader) {
  const list::Node written = net.node_of(kOwner, net.apply(kOwner, {put_op(1, "value")}));
  std::optional<access::Membership> keys;
  const auto take = [&](BytesView block) -> Result<void> {
    if (!keys) keys.emplace(*access::read_manifest(block));
    if (const auto node = list::decode(block); node && node->list.control)
      keys->remember(*node, *access::unframe_ops(node->body), reader);
    return {};
  };
  test::Replica& owner = net[kOwner];
  REQUIRE(engine::read_archive(owner.store(), *owner->directory().find("c"), {}, take).ok());
  keys->evaluate();
  return !keys->epoch(written.epoch)->secret.empty();
}

list::Node in_list(const Puppet& writer, list::Node node, char name) {
  node.list.incarnation.raw[0] = static_cast<uint8_t>(name);
  return writer.sign(std::move(node));
}

/// Sends a run of three nodes, of which the second has no valid signature. Returns the first.
list::Node send_with_unsigned(Puppet& writer, Bytes first_op, Bytes second_op, Bytes third_op) {
  list::Node first = writer.node({std::move(first_op)});
  list::Node forged = writer.node({std::move(second_op)}, &first);
  forged.signature.raw[0] ^= 1;
  forged = *list::decode(list::encode(forged));
  const list::Node last = writer.node({std::move(third_op)}, &forged);
  const ipld::Cid& channel = writer.net.channel->cid;
  const sync::Nodes run{{list::encode(first), list::encode(forged), list::encode(last)}};
  writer.net.inject(channel, test::signed_message(writer.me, channel, 1, 1, run));
  writer.net.run_ms(1'000);
  return first;
}

}  // namespace

// From the seed 9004199.
TEST_CASE("cut off: a write whose valid copy a revoked admin has erased survives") {
  Firm net;
  test::MemoryStore backup;
  backup.copy_from(net[kOwner].store());
  for (const int key : {1, 1, 2}) net.set(kDeputy, key, 10);
  net[kDeputy].set_online(false);
  net.purge_by(kOwner);
  net[kOwner].set_online(false);
  net[kDeputy].set_online(true);
  net.run_ms(30'000);
  net.set(kShop, 2, 11);
  net.purge_by(kDeputy);
  net[kOwner].restart_from(backup, true);
  net.revoke_deputy();
  net.check_both({{1, 10}, {2, 11}});
}

// From the seed 9006592.
TEST_CASE("cut off: a sender's writes survive a revoked admin's compaction") {
  Erasing net(3, 1);
  net.join_as(kDeputy, "admin");
  net.join_as(kShop, "send");
  net[kOwner].set_online(false);
  for (const char* key : {"copied", "copied"})
    net.apply(kShop, {types::kv_put_op(key, "\x01", {})});
  REQUIRE(net.purge(kDeputy).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.values(kOwner).contains("copied"));
}

// From the seed 9007326.
TEST_CASE("cut off: a fork between two large nodes is found") {
  Firm net;
  net.set(kShop, 1, 1);
  test::MemoryStore image;
  image.copy_from(net[kShop].store());
  std::mt19937_64 random(1);
  for (const size_t admin : {kDeputy, kOwner}) {
    net[1 - admin].set_online(false);
    net[kShop].restart_from(image);
    net[admin].set_online(true);
    Bytes noise;
    while (noise.size() < 2 * limits::kInlineNodeBytesMax) append_be64(noise, random());
    net.apply(kShop,
              {types::kv_put_op(net[admin].did(), ipld::CborWriter().bytes(noise).out(), {})});
    net.run_ms(kOneMinuteMs);
  }
  net[kDeputy].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.values(i).size() == 3);
}

// From the seeds 22004606881911 and 7100000181.
TEST_CASE("cut off: copies that no member has are reported as lost, until they arrive") {
  Firm net;
  net[kDeputy].set_online(false);
  net.set(kDeputy, 1, 1);
  net.set(kDeputy, 1, 2);
  net.purge_by(kDeputy);
  carry_control_nodes(net, kDeputy, kOwner);
  net.run_ms(2 * kOneMinuteMs);
  CHECK(net.erased(kOwner) == 1);
  CHECK(net[kOwner].info("c").lost.size() == 1);
  net[kDeputy].set_online(true);
  net.run_ms(2 * kOneMinuteMs);
  CHECK(net[kOwner].info("c").lost.empty());
  net.check_both({{1, 2}});
}

// From the seeds 9004496 and 9022130.
TEST_CASE("cut off: a peer that lacks the copies ends the wait, whatever its role") {
  Erasing net(3, 1);
  net.join_as(kDeputy, "admin");
  net.join_as(kShop, "");
  net[kDeputy].set_online(false);
  for (const char* value : {"old", "new"}) net.apply(kDeputy, {put_op(1, value)});
  REQUIRE(net.purge(kDeputy).ok());
  carry_control_nodes(net, kDeputy, kShop);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.erased(kOwner) == 1);
}

// From the seed 9005213.
TEST_CASE("cut off: a list whose erasure was taken back is fetched at once in a quiet channel") {
  Firm net("kv", 3, 30 * kOneDayMs, true);
  for (const uint64_t value : {9u, 10u}) net.set(kOwner, 1, value);
  net[kOwner].set_online(false);
  net.purge_by(kDeputy);
  REQUIRE(!erased_ends(net[kShop]).empty());
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  REQUIRE(net.run_until(kOneMinuteMs, [&] { return erased_ends(net[kShop]).empty(); }));
  CHECK(becomes(net, 3'000, [&] { return net.overwritten(kShop) == net.overwritten(kOwner); }));
}

// From the seed 9005262.
TEST_CASE("cut off: a sender takes back the erasure of a list that has a tail") {
  Firm net("kv", 4);
  net.revoke(net[kBranch].did());
  REQUIRE(net[kOwner].grant("c", net[kBranch].did(), "send").ok());
  net.run_ms(2'000);
  for (const uint64_t value : {9u, 10u}) net.set(kOwner, 1, value);
  net[kOwner].set_online(false);
  net.purge_by(kDeputy);
  REQUIRE(!erased_ends(net[kBranch]).empty());
  net.set(kOwner, 2, 11);
  net.revoke_deputy();
  CHECK(erased_ends(net[kBranch]).empty());
}

// From the seed 9007354.
TEST_CASE("cut off: the valid one of two compactions with the same length wins") {
  for (uint64_t value = 1; value <= 4; ++value) {  // The hashes decide which one ranks higher.
    Firm net("kv", 4);
    net.set(kShop, 1, 0);
    test::MemoryStore image;
    image.copy_from(net[kShop].store());
    net[kOwner].set_online(false);
    net.set(kShop, 1, value);
    net.purge_by(kDeputy);
    for (const size_t i : {kDeputy, kBranch}) net[i].set_online(false);
    net[kShop].restart_from(image);
    net[kOwner].set_online(true);
    net.set(kShop, 1, 10);
    net.run_ms(10'000);
    net.purge_by(kOwner);
    net[kBranch].set_online(true);
    net.revoke_deputy();
    CHECK(erased_ends(net[kBranch]) == erased_ends(net[kOwner]));
  }
}

// From the seed 9007702.
TEST_CASE("cut off: two admins stop offering nodes to each other") {
  Firm net;
  net.make_admin(kShop);
  net[kOwner].set_online(false);
  net.set(kShop, 1, 10);
  for (const int key : {1, 2}) net.set(kDeputy, key, 11);
  net.purge_by(kDeputy);
  net.revoke_deputy();
  REQUIRE(net.cut_off(net.key_of(kDeputy)).writes == 1);
  net.published.clear();
  net.run_ms(5 * kOneMinuteMs);
  for (const auto& sent : net.published) CHECK(sent.second.find("offer") == Bytes::npos);
}

// From the seeds 9007841 and 9054406.
TEST_CASE("cut off: a node whose key no member has is set aside, and does not stop the erasure") {
  Erasing net(3, 2);
  net.join_as(2, "send");
  Puppet admin(net, 'a', "admin");
  list::Node held = admin.node({put_op(1, "held")});
  held.epoch = ipld::Cid::of("a lost epoch");
  held.nonce = net.node_of(1, net.apply(1, {put_op(2, "any")})).nonce;
  held.body = Bytes(64, 'x');
  net.import(kOwner, {list::encode(admin.sign(held))});
  net.run_ms(10'000);
  const list::Node compacted = admin.node({put_op(1, "other branch")});
  admin.govern({access::encode(admin.compaction(compacted, compacted))});
  net.run_ms(kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.erased(i) == 1);
  for (size_t i = 0; i < net.size(); ++i) CHECK(net[i].info("c").cut_off.size() == 1);
}

// From the seed 9022522.
TEST_CASE("cut off: a reader drops the totals that only a revoked admin wrote") {
  Firm net("count", 5, kOneMinuteMs);
  for (const size_t i : {kOwner, kBranch}) net[i].set_online(false);
  for (int i = 0; i < 40; ++i) net.apply(kShop, {types::count_add_op("n", 1)});
  net[kShop].restart();
  net.apply(kShop, {types::count_add_op("n", 1)});
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kReader) > 0; }));
  net[kShop].set_online(false);
  net.revoke_deputy();
  CHECK(net.values(kReader) == net.values(kOwner));
  net.adopt(net.key_of(kDeputy));
  CHECK(net.values(kReader)["n"] == ipld::CborWriter().integer(41).out());
}

// From the seed 9004071.
TEST_CASE("cut off: the other branch of a summed list counts in any form") {
  Erasing net(2, 2, "count", true);
  Puppet writer(net, 'w', "write");
  const auto add = [&](int64_t amount, const list::Node* prev) {
    return writer.node({types::count_add_op("n", amount)}, prev);
  };
  const list::Node elsewhere = in_list(writer, add(100, nullptr), 'e'), first = add(1, nullptr),
                   plain = add(100, &first),
                   carrier = writer.node({access::again_op(list::encode(elsewhere))}, &first);
  net[1].set_online(false);
  for (list::Node last = first; last.number <= 40; last = add(1, &last))
    net.import(kOwner, {list::encode(last)});
  net.import(kOwner, {list::encode(in_list(writer, add(1, nullptr), 'n'))});
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kOwner) > 0; }));
  SUBCASE("a carrier") { net.import(1, {list::encode(first), list::encode(carrier)}); }
  SUBCASE("an offer") { writer.send(kOwner, offer_of(plain)); }
  net[1].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i)
    CHECK(net.values(i)["n"] == ipld::CborWriter().integer(141).out());
}

// From the seed 9055780.
TEST_CASE("cut off: an erasure is taken back although the list's tail was waiting") {
  Erasing net(3, 3, "kv", true);
  net.make_admin(kDeputy);
  Puppet writer(net, 'w', "write");
  const list::Node first = writer.node({put_op(1, "old"), put_op(1, "new")}),
                   second = writer.node({put_op(1, "newer")}, &first);
  net.import(kOwner, {list::encode(first), list::encode(second)});
  net.run_ms(10'000);
  net[kOwner].set_online(false);
  REQUIRE(net.purge(kDeputy).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  list::Node tail = writer.node({put_op(2, "tail")}, &second);
  tail.seen = {{list::ListId::from(Bytes(16, 'l')), {1, 1}}};
  net.import(kShop, {list::encode(writer.sign(tail))});
  net.revoke(net[kDeputy].did());
  carry_control_nodes(net, kOwner, kShop);
  net.run_ms(2 * kOneMinuteMs);
  CHECK(erased_ends(net[kShop]).empty());
  CHECK(net.values(kShop).size() == 2);
}

// From the seeds 9057472 and 9504197.
TEST_CASE("cut off: a member with nodes for an admin looks for one by routing") {
  Firm net("kv", 4, 30 * kOneDayMs, true);
  net[kOwner].set_online(false);
  net.set(kDeputy, 1, 11);
  net.revoke(net[kDeputy].did());
  net[kShop].restart();
  SUBCASE("it has no pubsub") { net[kShop]->on_kubo({.connected = true, .pubsub = false}); }
  SUBCASE("the admin may have no pubsub") {}
  carry_control_nodes(net, kOwner, kShop);
  net.run_ms(kOneMinuteMs);
  CHECK(net[kShop].sought.size() == 1);
  net[kOwner].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(net[kShop].sought.empty());
}

// From the seeds 9104743 and 9105695.
TEST_CASE("cut off: a revoked ticket does not keep a role from moving to a new key") {
  Firm net;
  std::string ticket, id;
  net[kOwner]->invite("c", "admin", kOneDayMs, true, [&](const auto& made) {
    ticket = made->ticket;
    id = made->id;
  });
  net[kOwner]->turn();
  net.revoke(id);
  net.run_ms(2'000);
  net[kShop].join(ticket, "c");
  net[kShop].rotate();
  net.run_ms(kOneMinuteMs);
  net.set(kShop, 1, 1);
  net.check_both({{1, 1}});
}

// From the seed 9110132.
TEST_CASE("cut off: a member keeps cut-off nodes while its role has yet to move to its new key") {
  Firm net;
  net[kOwner].set_online(false);
  net.set(kDeputy, 1, 11);
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kShop].rotate();
  carry_control_nodes(net, kOwner, kShop);
  net.run_ms(5'000);
  CHECK(net[kShop].info("c").cut_off.size() == 1);
}

// From the seed 9101723.
TEST_CASE("cut off: orphans of several lists are offered together") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin");
  net[1].unheard_by = {kOwner};
  std::vector<Bytes> orphans;
  for (const char name : {'x', 'y'}) {
    orphans.push_back(list::encode(in_list(admin, admin.node({put_op(name, "kept")}), name)));
    net.import(1, {orphans.back()});
    const list::Node other = in_list(admin, admin.node({put_op(name, "other branch")}), name);
    admin.govern({access::encode(admin.compaction(other, other))});
  }
  carry_control_nodes(net, kOwner, 1);
  net.run_ms(kOneMinuteMs);
  CHECK(std::ranges::any_of(net.published, [&](const auto& sent) {
    const auto has = [&](BytesView part) { return sent.second.find(part) != Bytes::npos; };
    return has("offer") && std::ranges::all_of(orphans, has);
  }));
}

// From the seed 9107442.
TEST_CASE("cut off: a list is fetched again if its totals became invalid before they applied") {
  Erasing net(3, 1, "count");
  net.join_as(kDeputy, "admin");
  net.join_as(kShop, "send");
  for (int i = 0; i < 40; ++i) net.apply(kShop, {types::count_add_op("n", 1)});
  net[kOwner].set_online(false);
  net[kShop].restart();
  net.apply(kShop, {types::count_add_op("n", 1)});
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  carry_control_nodes(net, kOwner, kShop);
  net.run_ms(kOneMinuteMs);
  CHECK(erased_ends(net[kShop]).empty());
}

// From the seed 9112687.
TEST_CASE("cut off: a role moves to a new key although the old key's first node is large") {
  Firm net;
  net[kShop].set_online(false);
  Bytes noise;
  while (noise.size() < 2 * limits::kInlineNodeBytesMax) append_be64(noise, net.random());
  net.apply(kShop, {types::kv_put_op("large", ipld::CborWriter().bytes(noise).out(), {})});
  net[kShop].rotate();
  net[kShop].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.values(kOwner).contains("large"));
  CHECK(net[kShop]->directory().find("c")->writable);
}

// From the seed 9110994.
TEST_CASE("cut off: compaction ends although the eraser keeps what the scan drops") {
  Erasing net(1, 1, "kv", true);
  Puppet writer(net, 'w', "write");
  const list::Node expired = writer.node({types::kv_put_op("k", "\x01", 1)});
  // It ranks between that write and its tombstone.
  list::Node between =
      writer.node({types::with_stamp(types::kv_put_op("k", "\x02", {}), expired.time)});
  between.time = types::kTombstoneTimeEnd - 1;
  between.list.incarnation =
      list::Incarnation::from("\x57\x1a" + Bytes(list::Incarnation::kSize, 's'));
  net.import(kOwner, {list::encode(expired), list::encode(writer.sign(between))});
  net.run_ms(1'000);
  net[kOwner]->purge("c", 1, [](const auto&) {});
  net[kOwner]->turn();
  net.run_ms(10'000);
  CHECK(net.erased(kOwner) > 1);
  CHECK(net.erased(kOwner) < 10);
  CHECK(net.values(kOwner).empty());
}

// From the seed 9118039.
TEST_CASE("cut off: a value survives if the copies of its copies are lost") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin");
  const list::Node value = net.node_of(1, net.apply(1, {put_op(1, "old")})),
                   copy = in_list(admin, admin.node({}), 'c');
  access::CompactOp first = admin.compaction(value, value), second = admin.compaction(copy, copy);
  first.copy = {copy.at()};
  second.copy = {in_list(admin, admin.node({}), 'l').at()};
  first.horizon_ms = second.horizon_ms = net.wall_ms();
  admin.govern({access::encode(first), access::encode(second)});
  net.run_ms(3 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(net.erased(i) >= 2);
    CHECK(shows(net[i], 1));
  }
}

// From the seed 9119982.
TEST_CASE("cut off: a creator that rotates from an old image stays the creator") {
  Firm net;
  test::MemoryStore image;
  image.copy_from(net[kOwner].store());
  net.make_admin(kShop);
  net[kOwner].restart_from(image);
  net[kOwner].rotate();
  net.run_ms(kOneMinuteMs);
  net.revoke(net[kDeputy].did());
  net.set(kOwner, 1, 1);
  net.run_ms(kOneMinuteMs);
  net.check_both({{1, 1}});
}

// From the seed 9120834.
TEST_CASE("cut off: a former reader that sends under a new key keeps its old key") {
  Firm net;
  net.revoke(net[kShop].did());
  net[kShop].rotate();
  REQUIRE(net[kOwner].grant("c", net[kShop].did(), "send").ok());
  net.run_ms(kOneMinuteMs);
  const Bytes key =
      engine::meta_key(engine::Meta::channel, net[kShop]->directory().find("c")->number);
  CHECK(!engine::decode_channel(**net[kShop].store().get(engine::Table::meta, key))->kept.empty());
}

// From the seed 9109234.
TEST_CASE("cut off: totals replace a list that waits for a key") {
  Erasing net(1, 1, "count");
  Puppet admin(net, 'a', "admin");
  list::Node sealed = admin.node({});
  sealed.epoch = ipld::Cid::of("a lost epoch");
  sealed.nonce = net.node_of(kOwner, net.apply(kOwner, {types::count_add_op("n", 1)})).nonce;
  sealed.body = Bytes(64, 'x');
  sealed = admin.sign(sealed);
  net.import(kOwner, {list::encode(sealed)});
  const auto one = net[kOwner].store().dump(engine::Table::state, net.channel->number);
  admin.govern({access::encode(admin.compaction(sealed, sealed)),
                access::encode(access::SumsOp{sealed.id, 1, {one.begin(), one.end()}})});
  net.run_ms(5'000);
  CHECK(net.values(kOwner)["n"] == ipld::CborWriter().integer(2).out());
}

// From the seed 9120748.
TEST_CASE("cut off: one receipt is enough although it arrives before its copies") {
  Erasing net(2, 1);
  net.join_as(1, "send");
  Puppet admin(net, 'a', "admin");
  net[kOwner].set_online(false);
  const list::Node held = net.node_of(1, net.apply(1, {put_op(1, "held")}));
  access::CompactOp other_branch = admin.compaction(held, held);
  other_branch.head = ipld::Cid::of("another node");
  admin.govern({access::encode(other_branch)});
  carry_control_nodes(net, kOwner, 1);
  net.run_ms(5'000);
  REQUIRE(reasons(net[1]) == "unconfirmed");
  const list::Node copy = net.node_of(kOwner, net.apply(kOwner, {put_op(1, "held")}));
  const Bytes offer = ipld::CborWriter().array(1).bytes(list::encode(held)).take();
  admin.send(1, receipt_of(read_be64(ipld::sha256(offer)), {copy.at()}));
  CHECK(net.erased(1) == 0);
  net.import(1, {list::encode(copy)});
  CHECK(becomes(net, 5'000, [&] { return net.erased(1) == 1; }));
}

// From the seed 9105736.
TEST_CASE("cut off: all members get a key from the lost branch of a revoked admin's list") {
  Firm net("kv", 5);
  bool by_new_admin = false;
  SUBCASE("that admin made the key") {}
  SUBCASE("an admin whose grant is on that branch made the key") { by_new_admin = true; }
  const auto must_succeed = [](const auto& done) { REQUIRE(done.ok()); };
  const auto revoke_by = [&](size_t admin, size_t member) {
    net[admin]->revoke("c", net[member].did(), must_succeed);
    net.run_ms(10'000);
  };
  net.set(kShop, kShop, 1);
  revoke_by(kDeputy, kReader);
  for (const size_t away : {kBranch, kReader}) net[away].set_online(false);
  test::MemoryStore image;
  image.copy_from(net[kDeputy].store());
  for (const size_t member : {kShop, kOwner}) {
    net[kShop - member].set_online(false);
    net[kDeputy].restart_from(image);
    net[member].set_online(true);
    if (by_new_admin && member == kShop) {
      net[kDeputy]->grant("c", net[kShop].did(), "admin", false, must_succeed);
      net.run_ms(10'000);
    }
    revoke_by(by_new_admin && member == kShop ? kShop : kDeputy, kBranch);
    net.set(member, static_cast<int>(member), 7);
  }
  net[kDeputy].set_online(false);
  net[kShop].set_online(true);
  net.revoke_deputy();
  net.check_both({{kOwner, 7}, {kShop, 7}});
}

TEST_CASE("cut off: the admin of a Raft channel also learns the keys of a lost branch") {
  const auto quotes_in = [](const char* type) {
    Firm net(type, 5, std::nullopt);
    const auto rekey = [&] {
      net[kDeputy]->rekey("c", [](const auto&) {});
      net.run_ms(10'000);
    };
    rekey();
    for (const size_t away : {kBranch, kReader}) net[away].set_online(false);
    test::MemoryStore image;
    image.copy_from(net[kDeputy].store());
    for (const size_t member : {kShop, kOwner}) {
      net[kShop - member].set_online(false);
      net[kDeputy].restart_from(image);
      net[member].set_online(true);
      for (int i = 0; i < 3; ++i) rekey();
    }
    net[kShop].set_online(true);
    net.revoke_deputy();
    size_t quotes = 0;
    const auto count = [&](BytesView block) -> Result<void> {
      quotes += block.find("quote") != BytesView::npos;
      return {};
    };
    REQUIRE(
        engine::read_archive(net[kOwner].store(), *net[kOwner]->directory().find("c"), {}, count)
            .ok());
    return quotes;
  };
  const size_t expected = quotes_in("kv");
  CHECK(expected >= 3);
  CHECK(quotes_in("raft") == expected);
}

// From the seed 9301344.
TEST_CASE("cut off: a list with a tail is fetched again if its totals never applied") {
  Erasing net(2, 1, "count");
  net.join_as(1, "send");
  Puppet admin(net, 'a', "admin");
  const auto add = [&] { return net.apply(kOwner, {types::count_add_op("n", 1)}); };
  const list::Node first = net.node_of(kOwner, add());
  add();
  admin.govern({access::encode(access::PurgeOp{1})});
  test::MemoryStore image;
  image.copy_from(net[kOwner].store());
  admin.govern({access::encode(admin.compaction(first, first))});
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return !erased_ends(net[1]).empty(); }));
  net[kOwner].set_online(false);
  net[kOwner].restart_from(image, true);
  net.revoke(admin.me.did());
  net[kOwner].set_online(true);
  net.make_admin(1);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.values(1)["n"] == ipld::CborWriter().integer(2).out());
}

TEST_CASE("cut off: taking back a summed list keeps the nodes beyond a fork") {
  Erasing net(3, 1, "count");
  net.join_as(1, "send");
  net.join_as(kShop, "write");
  Puppet admin(net, 'a', "admin");
  const auto add = [&](int64_t by) {
    return net.node_of(kShop, net.apply(kShop, {types::count_add_op("n", by)}));
  };
  const list::Node first = add(1);
  add(1);
  net[kShop].set_online(false);
  admin.govern({access::encode(access::PurgeOp{1})});
  test::MemoryStore owner;
  owner.copy_from(net[kOwner].store());
  const list::Node forked = add(10), beyond = add(100);
  admin.govern({access::encode(admin.compaction(first, first))});
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return !erased_ends(net[1]).empty(); }));
  net[kOwner].set_online(false);
  net.import(1, {list::encode(forked), list::encode(beyond)});
  list::Node other = forked;
  ++other.time;
  other.signature = net[kShop]->identity().sign("node", list::encode_unsigned(other));
  net.import(1, {list::encode(other)});
  REQUIRE(std::ranges::count(net[1].info("c").lists, "fork", &engine::ListInfo::cut) == 1);
  net[kOwner].restart_from(owner, true);
  net.revoke(admin.me.did());
  net.make_admin(1);
  carry_control_nodes(net, kOwner, 1);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(erased_ends(net[1]).empty());
  CHECK(places_of(net[1], beyond.body).starts_with("table"));
}

// From the seed 9306998.
TEST_CASE("cut off: the nodes up to a revocation stay valid although no compaction proves them") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  const list::Node held = net.node_of(kShop, net.apply(kShop, {net.set_op(1, 10)}));
  net.revoke(net[kShop].did());
  access::CompactOp longer = admin.compaction(held, held);
  longer.number = 2;
  longer.head = ipld::Cid::of("a later node");
  longer.known.clear();
  admin.govern({access::encode(longer)});
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.erased(kOwner) > 0);
  CHECK(net.numbers(kOwner) == Firm::Numbers{{1, 10}});
}

// From the seed 9317153.
TEST_CASE(
    "two starts from one disk image have different boot numbers although the clock stands still") {
  test::Network net(1, 1);
  test::MemoryStore image;
  image.copy_from(net[0].store());
  const auto next_boot = [&] {
    net[0].restart_from(image);
    return **net[0].store().get(engine::Table::meta, "b");
  };
  const Bytes first = next_boot();
  CHECK(next_boot() != first);
}

// From the seed 31130577429282.
TEST_CASE("cut off: a member that moves to a new key confirms the clock of an admin that was off") {
  Firm net("kv", 2);
  net[kOwner].trust_clock_after_ms = kOneDayMs;
  net[kOwner].restart();
  net[kOwner].set_online(false);
  for (const size_t i : {kOwner, kDeputy}) net[i].clock_offset_ms += 3 * kOneDayMs;
  net.set(kDeputy, 1, 10);
  net.set(kDeputy, 1, 11);
  net.purge_by(kDeputy, 15 * kOneMinuteMs);
  REQUIRE(net.erased(kDeputy) > 0);
  net[kDeputy].rotate();
  net[kOwner].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  net.set(kDeputy, 2, 20);
  CHECK(net.numbers(kOwner) == Firm::Numbers{{1, 11}, {2, 20}});
}

// From the seed 9500356.
TEST_CASE("cut off: a node that follows an unreadable one does not stay in effect as an orphan") {
  Erasing net(3, 3, "kv", true);
  net.make_admin(kDeputy);
  Puppet writer(net, 'w', "write");
  const list::Node first = writer.node({put_op(1, "old"), put_op(1, "new")});
  const list::Node second = writer.node({put_op(1, "newer")}, &first);
  const list::Node too_new =
      writer.node({ipld::CborWriter().array(1).text("!new").take()}, &second);
  const list::Node last = writer.node({put_op(2, "tail")}, &too_new);
  net.import(kOwner, {list::encode(first), list::encode(second)});
  net.run_ms(10'000);
  net[kOwner].set_online(false);
  REQUIRE(net.purge(kDeputy).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  for (const size_t i : {kOwner, kShop}) net.import(i, {list::encode(too_new), list::encode(last)});
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(erased_ends(net[kShop]).empty());
  CHECK(net.values(kShop) == net.values(kOwner));
}

// From the seeds 9517211, 51 and 228321347584150.
TEST_CASE("cut off: a key from a branch without the revocation is renewed, and only once") {
  uint64_t nodes_after_revocation = 0;
  SUBCASE("that branch is longer") {}
  SUBCASE("that branch is equally long") { nodes_after_revocation = 2; }
  SUBCASE("that branch is shorter") { nodes_after_revocation = 3; }
  Firm net;
  test::MemoryStore image;
  image.copy_from(net[kOwner].store());
  for (const uint64_t days : {31, 32, 33}) net.keep(days * kOneDayMs);
  net.run_ms(10'000);
  net[kOwner].set_online(false);
  net[kOwner].restart_from(image);
  net.revoke(net[kShop].did());
  for (uint64_t i = 0; i < nodes_after_revocation; ++i) net.keep((40 + i) * kOneDayMs);
  net.run_ms(10'000);
  engine::Written rekeyed;
  net[kDeputy]->rekey("c", [&](const auto& at) { rekeyed.at = *at; });
  net.run_ms(1'000);
  const uint64_t before = net[kOwner].info("c").epoch;
  net.import(kOwner, {list::encode(net.node_of(kDeputy, rekeyed))});
  // The owner first waits for the missing branch, which may hold another revocation.
  net.run_ms(limits::kSeenWaitMs / 2);
  CHECK(net[kOwner].info("c").epoch == before + 1);
  net.run_ms(10 * kOneMinuteMs);
  CHECK(net[kOwner].info("c").epoch == before + 2);
  CHECK_FALSE(has_owners_key(net, net[kShop]->identity()));
}

TEST_CASE("cut off: a key that was shared on a branch without the revocation is renewed") {
  uint64_t lost_nodes = 3;
  SUBCASE("that branch is shorter") {}
  SUBCASE("that branch is longer") { lost_nodes = 5; }
  Firm net;
  const Puppet guest(net, 'g', "");
  test::MemoryStore image;
  image.copy_from(net[kOwner].store());
  REQUIRE(net[kDeputy].grant("c", guest.did(), "write").ok());
  for (uint64_t i = 0; i < lost_nodes; ++i) net.keep((31 + i) * kOneDayMs);
  net.run_ms(10'000);

  net[kOwner].set_online(false);
  net[kOwner].restart_from(image);
  const auto granted = list::At::from_token(*net[kOwner].grant("c", guest.did(), "write"));
  net.revoke(guest.did());
  for (const uint64_t days : {40, 41}) net.keep(days * kOneDayMs);
  begin_anew(net[kOwner]);
  net[kOwner]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net.run_ms(1'000);
  const uint64_t before = net[kOwner].info("c").epoch;

  // The key does not follow the deputy's grant, so the deputy shares it with the guest.
  carry_control_nodes(net, kOwner, kDeputy, granted->list);
  net.run_ms(kOneMinuteMs);
  carry_control_nodes(net, kDeputy, kOwner, granted->list);
  REQUIRE(net[kOwner].info("c").epoch == before);
  REQUIRE(has_owners_key(net, guest.me));
  net.run_ms(10 * kOneMinuteMs);
  CHECK(net[kOwner].info("c").epoch == before + 1);
  CHECK_FALSE(has_owners_key(net, guest.me));
}

// From the seed 9804673.
TEST_CASE("cut off: a writer takes back the erasure of its own list although the tail has forked") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  const list::Node first = net.node_of(kShop, net.apply(kShop, {net.set_op(1, 10)}));
  admin.govern({access::encode(access::PurgeOp{1})});
  list::Node other = net.node_of(kShop, net.apply(kShop, {net.set_op(1, 11)}));
  REQUIRE(other.id == first.id);
  test::MemoryStore owner;
  owner.copy_from(net[kOwner].store());
  admin.govern({access::encode(admin.compaction(first, first))});
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return !erased_ends(net[kShop]).empty(); }));
  net[kOwner].set_online(false);
  ++other.time;
  other.signature = net[kShop]->identity().sign("node", list::encode_unsigned(other));
  net.import(kShop, {list::encode(other)});
  net[kOwner].restart_from(owner, true);
  net.revoke(admin.me.did());
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(erased_ends(net[kShop]).empty());
  CHECK(net.values(kShop) == net.values(kOwner));
}

// From the seed 9824386.
TEST_CASE("the search for the start of a fork resumes after a restart") {
  Erasing net(2, 2, "kv", true);
  Puppet writer(net, 'w', "write");
  const list::Node common = writer.node({put_op(1, "common")});
  std::vector<Bytes> ends;
  for (const size_t i : {0, 1}) net[i].set_online(false);
  for (const size_t i : {0, 1}) {
    const list::Node forked = writer.node({put_op(1, std::to_string(i))}, &common);
    ends.push_back(list::encode(writer.node({put_op(2, "end")}, &forked)));
    net.import(i, {list::encode(common), list::encode(forked), ends.back()});
  }
  for (const size_t i : {0, 1}) net.import(i, {ends[1 - i]});
  net.run_ms(2'000);
  REQUIRE(net.values(0) != net.values(1));
  for (const size_t i : {0, 1}) net[i].restart();
  for (const size_t i : {0, 1}) net[i].set_online(true);
  CHECK(becomes(net, kOneMinuteMs, [&] { return net.values(0) == net.values(1); }));
}

// From the seeds 9813770 and 85541924937849.
TEST_CASE("cut off: an orphan from the future applies until it is re-appended") {
  constexpr size_t kOnlyReads = 3;
  Erasing net(4, 3, "kv", true);
  net.join_as(kOnlyReads, "read");
  net.make_admin(kDeputy);
  Puppet writer(net, 'w', "write");
  net[kOwner].set_online(false);
  const list::Node first = writer.node({put_op(1, "old")}),
                   second = writer.node({put_op(1, "new")}, &first);
  net.import(kDeputy, {list::encode(first), list::encode(second)});
  net.run_ms(10'000);
  REQUIRE(net.purge(kDeputy).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return !erased_ends(net[kShop]).empty(); }));
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  for (const size_t i : {size_t{kShop}, kOnlyReads}) carry_control_nodes(net, kOwner, i);
  net.run_ms(25'000);
  list::Node tail = writer.node({put_op(2, "tail")}, &second);
  tail.time += limits::kFutureMs << 16;
  for (const size_t i : {size_t{kShop}, kOnlyReads})
    net.import(i, {list::encode(writer.sign(tail))});
  CHECK_FALSE(
      becomes(net, limits::kFutureMs + kOneMinuteMs, [&] { return !shows(net[kOnlyReads], 2); }));
  CHECK(net.values(kOwner).size() == 2);
}

// From the seed 12006043, compiled with clang.
TEST_CASE("talk: a stranger that started in the same millisecond as a member gets replies") {
  Erasing net(2, 2, "kv", false, std::nullopt, true);
  net.run_ms(kOneMinuteMs);
  Bytes covered;
  const uint64_t boot = sync::decode(net.published.back().second, covered)->boot;
  for (const size_t i : {0, 1})
    net.apply(i, {put_op(1, "one")});  // Then neither is due to publish.
  net.run_ms(5'000);
  net.published.clear();
  const Puppet stranger(net, 's', "");
  const ipld::Cid& channel = net.channel->cid;
  net.inject(channel,
             test::signed_message(stranger.me, channel, boot, 1, sync::ClockMessage{.ask = true}));
  CHECK(becomes(net, 2'000, [&] { return !net.published.empty(); }));
}

// From the seed 12109975, compiled with clang. Two admins each left a tombstone to the other.
TEST_CASE("tombstones: a replica that skipped a list keeps the last tombstone of a key") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), laptop(net, 'l', "write");
  const list::Node late = laptop.node({put_op(1, "deleted")});
  net.run_ms(1'000);
  std::vector<list::Node> tombstones;
  for (const uint8_t name : {1, 2}) {
    list::Node node = admin.node({types::with_stamp(del_op(1), net.wall_ms() << 16)});
    node.list.incarnation.raw = {engine::kStampedList[0], engine::kStampedList[1], name};
    node.time = 1;
    tombstones.push_back(admin.sign(std::move(node)));
    net.import(0, {list::encode(tombstones.back())});
  }
  const list::Node skipped = admin.node({del_op(2)});
  net.run_ms(1'000);
  for (const list::Node& node : {skipped, tombstones[0], tombstones[1]})
    admin.govern({access::encode(admin.compaction(node, node))});
  net.run_ms(kOneMinuteMs);
  REQUIRE(net.erased(0) >= 3);
  net.import(0, {list::encode(late)});
  net.run_ms(10'000);
  for (size_t i = 0; i < net.size(); ++i) CHECK_FALSE(shows(net[i], 1));
}

namespace {

/// A counter whose writer has an old disk image, and whose deputy sums the writer's list.
struct ForkedCounter : Firm {
  ForkedCounter() : Firm("count", 5, std::nullopt) {
    add(11);
    image.copy_from((*this)[kShop].store());
  }
  void add(int times) {
    for (int i = 0; i < times; ++i) apply(kShop, {types::count_add_op("n", 1)});
  }
  void sum_by_deputy() {
    (*this)[kDeputy]->keep("c", {kOneMinuteMs, {}}, [](const auto&) {});
    (*this)[kDeputy]->turn();
    begin_anew((*this)[kShop]);
    add(1);
    REQUIRE(becomes(*this, 20 * kOneMinuteMs, [&] { return erased(kReader) > 0; }));
  }
  int64_t sum(size_t i) { return ipld::CborReader(values(i)["n"]).integer(); }

  test::MemoryStore image;
};

}  // namespace

// From the seed 13100116, compiled with clang.
TEST_CASE_FIXTURE(ForkedCounter, "cut off: a copy counts once beside totals that are invalid") {
  add(2);
  (*this)[kOwner].set_online(false);
  add(40);
  sum_by_deputy();
  for (const size_t i : {kDeputy, kBranch, kReader}) (*this)[i].set_online(false);
  (*this)[kShop].restart_from(image);
  add(5);
  revoke_deputy();
  REQUIRE(sum(kOwner) == 18);
  size_t returning = kReader;
  SUBCASE("a writer keeps the totals") { returning = kBranch; }
  SUBCASE("a reader takes them back"){}(*this)[returning].set_online(true);
  run_ms(3 * kOneMinuteMs);
  CHECK(sum(kOwner) == (returning == kBranch ? 59 : 19));
  CHECK(sum(returning) == sum(kOwner));
}

TEST_CASE_FIXTURE(ForkedCounter, "cut off: an admin that holds another branch restates totals") {
  for (const size_t i : {kDeputy, kBranch, kReader}) (*this)[i].set_online(false);
  add(50);
  for (const size_t i : {kOwner, kShop}) (*this)[i].set_online(false);
  (*this)[kShop].restart_from(image);
  for (const size_t i : {kDeputy, kShop, kBranch, kReader}) (*this)[i].set_online(true);
  add(42);
  sum_by_deputy();
  revoke_deputy();
  adopt(key_of(kShop));
  for (const size_t i : {kOwner, kShop, kBranch, kReader}) CHECK(sum(i) == 11 + 50 + 42 + 1);
}

TEST_CASE("tombstones: one that is rescued is not reported as a late write") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin");
  const list::Node dropped = admin.node({del_op(2)});
  net.import(0, {list::encode(dropped)});
  net.run_ms(1'000);
  access::CompactOp dropping = admin.compaction(dropped, dropped);
  dropping.horizon_ms = net.wall_ms();
  admin.govern({access::encode(dropping)});
  net.run_ms(10'000);
  list::Node tombstone = admin.node({types::with_stamp(del_op(1), net.wall_ms() << 16)});
  tombstone.list.incarnation.raw = {engine::kStampedList[0], engine::kStampedList[1]};
  tombstone.time = 1;
  tombstone = admin.sign(std::move(tombstone));
  net.import(0, {list::encode(tombstone)});
  net.run_ms(1'000);
  admin.govern({access::encode(admin.compaction(tombstone, tombstone))});
  net.run_ms(kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(copies(net[i]) == 1);
    CHECK(net[i].info("c").late.nodes == 0);
  }
}

// From the seed 15000022, compiled with clang.
TEST_CASE("cut off: a longer branch survives the revocation of the admin that rescued it") {
  Firm net("kv", 4);
  for (const uint64_t value : {10, 11}) net.set(kBranch, 1, value);
  net.run_ms(2'000);
  test::MemoryStore image;
  image.copy_from(net[kBranch].store());
  for (const size_t i : {kOwner, kDeputy}) net[i].set_online(false);
  for (const int key : {3, 4}) net.set(kBranch, key, 30);
  net.run_ms(2'000);
  net[kShop].set_online(false);
  net[kBranch].restart_from(image, false);
  net[kDeputy].set_online(true);
  net.set(kBranch, 2, 20);
  net.run_ms(30'000);
  net[kBranch].set_online(false);
  net.purge_by(kDeputy);
  net[kShop].set_online(true);
  const Firm::Numbers all{{1, 11}, {2, 20}, {3, 30}, {4, 30}};
  // For ten minutes, some offers go to the members that are offline.
  REQUIRE(becomes(net, 12 * kOneMinuteMs, [&] { return net.numbers(kDeputy) == all; }));
  REQUIRE(net.erased(kShop) > 0);
  net.run_ms(kOneMinuteMs);
  net.revoke_deputy();
  net.check_both(all);
}

// From the seed 15007801, compiled with clang. The carrier was taken for void, and stayed so.
TEST_CASE("copies: a carrier that a compaction names applies although its grant is late") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), senior(net, 's', "admin"), writer(net, 'w', "write");
  Puppet junior(net, 'j', "");
  senior.govern({access::encode(access::GrantOp{writer.me.key(), access::Role::write})});
  const list::Node grant =
      senior.node({access::encode(access::GrantOp{junior.me.key(), access::Role::admin})},
                  &*senior.last_control, true);
  junior.grant = grant.at();
  const list::Node value = writer.node({put_op(1, "copied")});
  net.run_ms(1'000);
  list::Node carrier = junior.node({access::settle_op(list::encode(value))});
  carrier.list.incarnation = list::Incarnation::from(Bytes(access::kExcerptList) + Bytes(16, 'i'));
  carrier = junior.sign(std::move(carrier));
  access::CompactOp compaction = admin.compaction(value, value);
  compaction.copy = {carrier.at()};
  admin.govern({access::encode(compaction)});
  net.import(0, {list::encode(carrier)});
  net.run_ms(30'000);
  SUBCASE("it arrives") { net.import(0, {list::encode(grant)}); }
  SUBCASE("it is cut off") { net.revoke(senior.did()); }
  net.run_ms(30'000);
  for (size_t i = 0; i < net.size(); ++i) CHECK(shows(net[i], 1));
}

// From the seed 15012770, compiled with clang. A list verifies only the last signature of a run.
TEST_CASE("copies: a list stays while a node without a valid signature is live") {
  Erasing net(3, 2, "kv", true);
  Puppet writer(net, 'w', "write");
  send_with_unsigned(writer, put_op(2, "dead"), put_op(1, "live"), put_op(2, "dead"));
  REQUIRE(shows(net[0], 1));
  net.apply(0, {put_op(2, "later")});
  const auto purge = [&] {
    net[0]->purge("c", 1, [](const auto&) {});
    net[0]->turn();
    net.run_ms(kOneMinuteMs);
  };
  purge();
  CHECK(reasons(net[0]) == "unsigned");
  net.join_as(2, "read");
  net.run_ms(kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) CHECK(shows(net[i], 1));
  net.apply(0, {del_op(1)});
  purge();
  for (size_t i = 0; i < net.size(); ++i) CHECK(reasons(net[i]).empty());
  CHECK(net.erased(2) > 0);
}

// From the seed 17002248, compiled with clang.
TEST_CASE("compaction: one from the future is carried out although its admin was restored") {
  Firm net;
  for (const uint64_t value : {10, 11}) net.set(kShop, 1, value);
  net.run_ms(2'000);
  test::MemoryStore backup;
  backup.copy_from(net[kOwner].store());
  net[kOwner].clock_offset_ms = 20 * kOneMinuteMs;
  net.purge_by(kOwner);
  REQUIRE(!erased_ends(net[kOwner]).empty());
  net[kOwner].clock_offset_ms = 0;
  net[kOwner].restart_from(backup, true);
  net.run_ms(18 * kOneMinuteMs);
  CHECK(erased_ends(net[kShop]).empty());
  net.run_ms(5 * kOneMinuteMs);
  CHECK(!erased_ends(net[kShop]).empty());
  CHECK(erased_ends(net[kOwner]) == erased_ends(net[kShop]));
  net.check_both({{1, 11}});
}

// From the seed 15006454, compiled with clang.
TEST_CASE("copies: a node that has two carriers outlasts the erasure of one") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write");
  const list::Node value = writer.node({put_op(1, "copied")});
  const auto carry = [&](char name) {
    const list::Node carrier =
        in_list(admin, admin.node({access::settle_op(list::encode(value))}), name);
    net.import(0, {list::encode(carrier)});
    return carrier;
  };
  const list::Node first = carry('x'), second = carry('y');
  for (const auto& [erased, copy] : {std::pair(value, first), {first, second}}) {
    access::CompactOp compaction = admin.compaction(erased, erased);
    compaction.copy = {copy.at()};
    admin.govern({access::encode(compaction)});
    net.run_ms(30'000);
  }
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(erased_ends(net[i]) == std::set{value.position(), first.position()});
    CHECK(shows(net[i], 1));
  }
}

// From the seed 15006574, compiled with clang.
TEST_CASE("cut off: a member whose grant is cut off keeps what it shows of a compacted list") {
  Erasing net(3, 1);
  net.join_as(kDeputy, "admin");
  for (const char* value : {"old", "new"}) net.apply(kOwner, {put_op(1, value)});
  net.run_ms(2'000);
  net[kOwner].set_online(false);
  net[kShop].join(net.channel->address, "c");
  REQUIRE(net[kDeputy].grant("c", net[kShop].did(), "read").ok());
  net.run_ms(30'000);
  REQUIRE(net.purge(kDeputy).ok());
  net.apply(kOwner, {put_op(2, "tail")});
  net.carry(kOwner, kShop);
  REQUIRE(
      becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0 && shows(net[kShop], 2); }));
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(!erased_ends(net[kShop]).empty());
  CHECK(shows(net[kShop], 2));
  CHECK(net.values(kOwner).size() == 2);
}

// From the seed 18000806, compiled with clang.
TEST_CASE("compaction: a list's tail applies again if a fork is found and erased in one turn") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write");
  const list::Node first = writer.node({put_op(1, "old")}),
                   second = writer.node({put_op(1, "compacted")}, &first),
                   other = writer.node({put_op(1, "other branch")}, &first),
                   tail = writer.node({put_op(2, "tail")}, &second);
  net.import(0, {list::encode(first), list::encode(second), list::encode(tail)});
  net.run_ms(10'000);
  const list::Node compaction =
      admin.node({access::encode(admin.compaction(first, second))}, nullptr, true);
  net.import(0, {list::encode(other), list::encode(compaction)});
  net.run_ms(kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(erased_ends(net[i]).contains(second.position()));
    CHECK(shows(net[i], 2));
  }
}

TEST_CASE("tombstones: a purge ends although a deletion is dated as early as a tombstone") {
  for (const uint64_t time : {1, 2, 3}) {
    CAPTURE(time);
    Erasing net(1, 1, "doc", true);
    Puppet writer(net, 'w', "write");
    list::Node node = writer.node({types::doc_del_op("d"), types::doc_put_op("live", "\xa0", {})});
    node.time = time;
    net.import(0, {list::encode(writer.sign(node))});
    net[0]->purge("c", 1, [](const auto&) {});
    net[0]->turn();
    CHECK_FALSE(net.run_until(10'000, [&] { return net.erased(0) > 10; }));
    CHECK(net.values(0).size() == 1);
  }
}

// From the seed 18004060, compiled with clang.
TEST_CASE("cut off: a reader drops invalid totals although their list has a tail") {
  Erasing net(3, 1, "count", true);
  net.join_as(kDeputy, "admin");
  net.join_as(kShop, "read");
  Puppet writer(net, 'w', "write");
  const auto add = [&](const list::Node* prev) {
    return writer.node({types::count_add_op("n", 1)}, prev);
  };
  net[kOwner].set_online(false);
  list::Node tail = add(nullptr);
  for (; tail.number <= 40; tail = add(&tail)) net.import(kDeputy, {list::encode(tail)});
  net.import(kDeputy, {list::encode(in_list(writer, add(nullptr), 'n'))});
  REQUIRE(becomes(net, 30 * kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net.import(kShop, {list::encode(tail)});
  net.run_ms(1'000);
  REQUIRE(net.values(kShop)["n"] == ipld::CborWriter().integer(42).out());
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.values(kShop) == net.values(kOwner));
}

// From the seed 18004051, compiled with clang.
TEST_CASE("copies: settling a fork leaves out a node without a valid signature") {
  Erasing net(1, 1, "kv", true);
  Puppet writer(net, 'w', "write");
  const list::Node first =
      send_with_unsigned(writer, put_op(1, "valid"), put_op(2, "unsigned"), put_op(3, "signed"));
  net.import(0, {list::encode(writer.node({put_op(4, "other branch")}, &first))});
  const auto settles = [&](uint64_t upto) {
    bool ok = false;
    net[0]->settle("c", hex(first.id.view()), upto, [&](const auto& done) { ok = done.ok(); });
    net[0]->turn();
    net.run_ms(1'000);
    return ok;
  };
  CHECK_FALSE(settles(2));
  CHECK(settles(3));
  CHECK_FALSE(shows(net[0], 2));
  CHECK(shows(net[0], 3));
}

// From the seed 18004351, compiled with clang.
TEST_CASE("cut off: a write beyond a fork outlasts a crash after its list is erased") {
  Firm net;
  for (const uint64_t value : {10, 11}) net.set(kShop, 1, value);
  net.run_ms(2'000);
  test::MemoryStore image;
  image.copy_from(net[kShop].store());
  net.set(kShop, 2, 20);
  net.run_ms(2'000);
  net[kShop].set_online(false);
  net[kShop].restart_from(image);
  net.set(kShop, 3, 30);
  net[kShop].set_online(true);
  net.run_ms(30'000);
  net.purge_by(kOwner);
  REQUIRE(net.erased(kShop) > 0);
  net[kShop].reboot();
  net.check_both({{1, 11}, {2, 20}, {3, 30}});
}

// From the seed 18010638, compiled with clang.
TEST_CASE("compaction: the tail of an erased list arrives once the clock is confirmed") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write");
  net[1].set_online(false);
  net[1].trust_clock_after_ms = kOneDayMs;
  net[1].restart();
  for (size_t i = 0; i < net.size(); ++i) net[i].clock_offset_ms = 2 * kOneDayMs;
  const list::Node erased = writer.node({del_op(1)}),
                   tail = writer.node({put_op(2, "tail")}, &erased);
  net.import(0, {list::encode(erased), list::encode(tail)});
  admin.govern({access::encode(admin.compaction(erased, erased))});
  net.run_ms(kOneMinuteMs);
  net.carry(0, 1);
  net.run_ms(kOneMinuteMs);
  CHECK(net.erased(1) == 0);
  net[1].set_online(true);
  CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return shows(net[1], 2); }));
}

// From the seed 18010882, compiled with clang.
TEST_CASE("rescue: a write that is offered without its dropped deletion is reported as late") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write");
  const list::Node put = writer.node({put_op(1, "deleted")}), del = writer.node({del_op(1)}, &put);
  net.import(0, {list::encode(put), list::encode(del)});
  net.run_ms(1'000);
  access::CompactOp dropping = admin.compaction(put, del);
  dropping.horizon_ms = net.wall_ms();
  admin.govern({access::encode(dropping)});
  net.run_ms(10'000);
  ipld::CborWriter both;
  both.array(2).bytes(list::encode(put)).bytes(list::encode(del));
  writer.send(0, offer_piece(0, 1, both.out()));
  net.run_ms(10'000);
  CHECK_FALSE(shows(net[0], 1));
  writer.send(0, offer_of(put));
  net.run_ms(10'000);
  for (size_t i = 0; i < net.size(); ++i) CHECK(shows(net[i], 1));
  CHECK(net[0].info("c").late.nodes > 0);
}

// From the seed 18012026, compiled with clang. Three admins reopened it for each other in turn.
TEST_CASE("cut off: an admin does not take a discarded node back from another admin") {
  Firm net("kv", 4);
  for (const size_t i : {kShop, kBranch}) net.make_admin(i);
  net[kOwner].set_online(false);
  net.set(kShop, 1, 10);
  net.set(kDeputy, 1, 11);
  net.purge_by(kDeputy);
  const list::PublicKey deputy = net.key_of(kDeputy);
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  const auto waiting = [&](size_t i) { return net[i].info("c").cut_off[deputy].writes; };
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return waiting(kOwner) && waiting(kBranch); }));
  net[kBranch].set_online(false);
  net[kOwner]->adopt("c", {deputy, AdoptAction::discard}, {}, [](const auto&) {});
  net[kOwner]->turn();
  net[kShop].restart();
  net.run_ms(3'000);
  REQUIRE(waiting(kShop) == 0);
  net[kOwner].set_online(false);
  net[kBranch].set_online(true);
  net[kShop].restart();
  net.run_ms(3'000);
  CHECK(waiting(kShop) == 0);
}

// From the seed 18016024, compiled with clang.
TEST_CASE("rescue: an offer without a receipt is repeated to another member") {
  Erasing net(3, 1);
  net.join_as(1, "send");
  net.join_as(2, "send");
  Puppet admin(net, 'a', "admin");
  const list::Node held = net.node_of(2, net.apply(2, {put_op(1, "held")}));
  access::CompactOp other_branch = admin.compaction(held, held);
  other_branch.head = ipld::Cid::of("another node");
  net[1].unheard_by = {0, 2};
  admin.govern({access::encode(other_branch)});
  net.run_ms(8 * kOneMinuteMs);
  std::string receivers;
  for (const auto& [channel, bytes] : net.published) {
    Bytes covered;
    const auto message = sync::decode(bytes, covered);
    const auto* direct = std::get_if<sync::Direct>(&message->body);
    if (direct && message->sender == net[1]->identity().key())
      receivers += direct->to == net[0]->identity().key() ? 'a' : 'w';
  }
  CAPTURE(receivers);
  CHECK(receivers.size() >= 8);
  CHECK(std::ranges::adjacent_find(receivers) == receivers.end());
}

// From the seed 19001461, compiled with clang.
TEST_CASE("rescue: an old node that a reader offers in vain returns when a writer offers it") {
  Erasing net(2, 2, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write"), reader(net, 'r', "read");
  const list::Node kept = writer.node({put_op(1, "kept")}), other = writer.node({del_op(2)});
  net.run_ms(1'000);
  access::CompactOp compaction = admin.compaction(other, other);
  compaction.horizon_ms = net.wall_ms();
  admin.govern({access::encode(compaction)});
  net.run_ms(10'000);
  reader.send(0, offer_of(kept));
  CHECK_FALSE(shows(net[0], 1));
  writer.send(0, offer_of(kept));
  net.run_ms(10'000);
  for (size_t i = 0; i < net.size(); ++i) CHECK(shows(net[i], 1));
}

// From the seeds 19002051, 19002575 and 19003854, compiled with clang.
TEST_CASE("cut off: a quoted grant lets a control list be stored, and gives no role") {
  Erasing net(1, 1, "kv", true);
  Puppet admin(net, 'a', "admin"), junior(net, 'j', ""), stranger(net, 's', "");
  list::Node grant = admin.node(
      {access::encode(access::GrantOp{junior.me.key(), access::Role::admin})}, nullptr, true);
  grant = in_list(admin, grant, 'x');
  admin.govern({access::encode(access::QuoteOp{list::encode(grant)})});
  const auto before = nodes(net[0]);
  junior.grant = grant.at();
  junior.govern({access::encode(access::GrantOp{stranger.me.key(), access::Role::write})});
  stranger.grant = junior.last_control->at();
  net.import(0, {list::encode(junior.node({put_op(1, "no role")})),
                 list::encode(stranger.node({put_op(2, "no role")}))});
  net.run_ms(10'000);
  CHECK(nodes(net[0]) == before + 1);
  CHECK(net.values(0).empty());
}

// From the seed 19006746, compiled with clang.
TEST_CASE(
    "compaction: a node applies although what it had seen arrives and is erased in one turn") {
  Erasing net(1, 1, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write"), follower(net, 'f', "write");
  const list::Node first = writer.node({put_op(1, "first")}),
                   seen = writer.node({put_op(2, "seen")}, &first),
                   other = writer.node({del_op(9)});
  list::Node later = follower.node({put_op(3, "later")});
  later.seen = {seen.at()};
  const list::Node compact =
      admin.node({access::encode(admin.compaction(other, other))}, nullptr, true);
  net.import(0, {list::encode(compact), list::encode(first), list::encode(seen),
                 list::encode(follower.sign(later))});
  net.run_ms(1'000);
  CHECK(net.erased(0) == 1);
  for (const int key : {1, 2, 3}) CHECK(shows(net[0], key));
}

// From the seed 19008461, compiled with clang.
TEST_CASE("members: a reader that was granted under a lost key can be granted again") {
  Erasing net(3, 1);
  net.join_as(kDeputy, "admin");
  net.join_as(kShop, "");
  net[kDeputy].set_online(false);
  std::optional<list::At> lost;
  net[kDeputy]->rekey("c", [&](const auto& at) { lost = list::At::from_token(*at); });
  net.run_ms(1'000);
  begin_anew(net[kDeputy]);
  REQUIRE(net[kDeputy].grant("c", net[kShop].did(), "read").ok());
  carry_control_nodes(net, kDeputy, kOwner, lost->list);
  net.apply(kOwner, {put_op(1, "value")});
  net.run_ms(kOneMinuteMs);
  CHECK_FALSE(shows(net[kShop], 1));
  REQUIRE(net[kOwner].grant("c", net[kShop].did(), "read").ok());
  net.run_ms(kOneMinuteMs);
  CHECK(shows(net[kShop], 1));
}

// From the seed 19010345, compiled with clang.
TEST_CASE("members: a reader whose revocation is lost stays without a key until a rekey") {
  Firm net;
  net[kDeputy].set_online(false);
  std::optional<list::At> lost;
  net[kDeputy]->revoke("c", net[kShop].did(),
                       [&](const auto& at) { lost = list::At::from_token(*at); });
  net.run_ms(1'000);
  begin_anew(net[kDeputy]);
  net[kDeputy]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net.run_ms(1'000);
  carry_control_nodes(net, kDeputy, kOwner, lost->list);
  net.apply(kOwner, {put_op(1, "value")});
  net.run_ms(kOneMinuteMs);
  CHECK_FALSE(shows(net[kShop], 1));
  net[kOwner]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net.run_ms(kOneMinuteMs);
  CHECK(shows(net[kShop], 1));
}

// From the seed 19010522, compiled with clang.
TEST_CASE("members: a key is renewed if a fork at the first node had suspended a revocation") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  admin.govern({access::encode(access::RevokeOp{net.key_of(kShop), {}})});
  const list::Node revocation = *admin.last_control;
  net.run_ms(10'000);
  admin.last_control.reset();
  admin.govern({access::encode(access::PurgeOp{1})});
  net.run_ms(10'000);
  net[kOwner]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net.set(kOwner, 1, 7);
  net.run_ms(10'000);
  REQUIRE(net.numbers(kShop).contains(1));
  const list::Node carrier =
      admin.node({access::again_op(list::encode(revocation))}, nullptr, true);
  net.import(kOwner, {list::encode(in_list(admin, carrier, 'x'))});
  net.run_ms(10'000);
  const uint64_t epochs = net[kOwner].info("c").epoch;
  net.set(kOwner, 2, 8);
  net.run_ms(kOneMinuteMs);
  CHECK_FALSE(net.numbers(kShop).contains(2));
  CHECK(net[kOwner].info("c").epoch == epochs);
}

// From the seed 20100373, compiled with clang.
TEST_CASE("cut off: quoting an admin's grant names no reader") {
  Firm net("kv", 5);
  net[kOwner].set_online(false);
  for (const auto& [member, role] : {std::pair(kShop, "admin"), std::pair(kReader, "read")})
    REQUIRE(net[kDeputy].grant("c", net[member].did(), role).ok());
  net.run_ms(10'000);
  net.published.clear();
  net.revoke_deputy();
  const auto is_sent = [&](BytesView part) {
    return std::ranges::any_of(net.published, [&](const auto& message) {
      return message.second.find(part) != Bytes::npos;
    });
  };
  CHECK(is_sent("quote"));
  CHECK_FALSE(is_sent(net.key_of(kReader).view()));
}

// From the seed 20001318, compiled with clang.
TEST_CASE(
    "members: a key that was passed on during a fork is renewed when the revocation returns") {
  Firm net;
  test::MemoryStore image;
  image.copy_from(net[kOwner].store());
  net.keep(31 * kOneDayMs);
  net.run_ms(10'000);
  net[kOwner].set_online(false);
  net[kOwner].restart_from(image);
  net.revoke(net[kShop].did());
  net.run_ms(1'000);
  carry_control_nodes(net, kOwner, kDeputy);
  net.run_ms(kOneMinuteMs);
  net.set(kDeputy, 1, 7);
  net.run_ms(10'000);
  REQUIRE(net.numbers(kShop).contains(1));
  net[kOwner].set_online(true);
  net.run_ms(kOneMinuteMs);
  net.set(kOwner, 2, 8);
  net.run_ms(10'000);
  CHECK(net.numbers(kDeputy).contains(2));
  CHECK_FALSE(net.numbers(kShop).contains(2));
}

// From the seeds 20003591 and 20004150, compiled with clang.
TEST_CASE("tombstones: a purged document's deletion goes only after the empty put that it hides") {
  Firm net("doc");
  net.keep_tombstones(kOneMinuteMs);
  net.apply(kDeputy, {types::doc_put_op(kSecret, "\xa1\x61\x31\x06", {})});
  net.apply(kDeputy, {types::doc_del_op(kSecret), types::doc_put_op("live", "\xa1\x61\x31\x07", {}),
                      types::doc_put_op("live", "\xa0", {})});
  net.run_ms(2 * kOneMinuteMs);
  net[kDeputy].set_online(false);
  net.purge_by(kOwner);
  net[kDeputy].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(net.erased(kOwner) == 2);  // The writer's list, and then its copy.
  for (size_t i = 0; i < net.size(); ++i) net[i].clock_offset_ms = 90 * kOneDayMs;
  net.run_ms(5 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(net.values(i).size() == 1);
    CHECK(reasons(net[i]).empty());
    CHECK(places_of(net[i], kSecret).empty());
  }
}

// From the seed 21001858, compiled with clang.
TEST_CASE("compaction: a branch that waits for a lost node is erased, and its value survives") {
  Erasing net(1, 1, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write"), absent(net, 'l', "write");
  const list::Node compacted = writer.node({del_op(9)});
  list::Node other = writer.node({put_op(1, "other branch")});
  other.seen = {absent.node({put_op(2, "lost")}).at()};
  const list::Node compact =
      admin.node({access::encode(admin.compaction(compacted, compacted))}, nullptr, true);
  net.import(0, {list::encode(compact), list::encode(writer.sign(other))});
  net.run_ms(kOneMinuteMs);
  CHECK(net.erased(0) == 1);
  CHECK(shows(net[0], 1));
  CHECK(reasons(net[0]).empty());
}

// From the seed 21003539, compiled with clang.
TEST_CASE("cut off: two branches before a revocation are found although a later fork is known") {
  Erasing net(2, 1, "kv", true);
  net.join_as(1, "write");
  Puppet writer(net, 'w', "write");
  net[1].set_online(false);
  list::Node last;
  for (const size_t i : {0, 1})
    for (int number = 1; number <= 3; ++number) {
      last = writer.node({put_op(static_cast<int>(i), "value")}, number > 1 ? &last : nullptr);
      net.import(i, {list::encode(last)});
    }
  net.import(0, {list::encode(last)});
  net.revoke(writer.did());
  net.run_ms(1'000);
  net[0].restart();
  carry_control_nodes(net, 0, 1);
  net[1].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(net.values(0) == net.values(1));
}

// From the seed 21005023, compiled with clang.
TEST_CASE("rescue: a write that only one member holds reaches the others when an admin returns") {
  Firm net("doc", 4);
  net[kDeputy].set_online(false);
  net[kBranch].set_online(false);
  test::MemoryStore image;
  net.set(kOwner, 1, 1);
  image.copy_from(net[kOwner].store());
  net.set(kOwner, 1, 2);
  net[kShop].set_online(false);
  net[kOwner].restart_from(image);
  net[kBranch].set_online(true);
  for (const uint64_t value : {3, 4}) net.set(kOwner, 2, value);
  net.purge_by(kOwner);
  net[kOwner].set_online(false);
  net[kShop].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(reasons(net[kShop]) == "unconfirmed");
  CHECK(net.numbers(kShop) != net.numbers(kBranch));
  net[kDeputy].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  for (const size_t i : {kShop, kBranch}) CHECK(net.numbers(i) == Firm::Numbers{{1, 2}, {2, 4}});
}

// From the seed 21022718, compiled with clang.
TEST_CASE("members: a write between the arrivals of two keys in one turn is readable") {
  Firm net;
  net[kShop].set_online(false);
  std::vector<Bytes> keys;
  for (int i = 0; i < 2; ++i) {
    engine::Written written;
    net[kOwner]->rekey("c", [&](const auto& at) { written.at = *at; });
    net.run_ms(1'000);
    keys.push_back(list::encode(net.node_of(kOwner, written)));
  }
  net[kShop]->import_blocks(net.channel->cid, {keys[0]}, [](const auto&) {});
  net[kShop]->write("c", net.type(), {net.set_op(1, 7)}, {},
                    [](const auto& at) { CHECK(at.ok()); });
  net.import(kShop, {keys[1]});
  net[kShop].set_online(true);
  net.run_ms(kOneMinuteMs);
  net.check_both({{1, 7}});
}

// From the seed 21027286, compiled with clang.
TEST_CASE("cut off: an admin that leaves and joins again is offered the cut-off writes again") {
  bool streams = false;
  SUBCASE("with streams") { streams = true; }
  SUBCASE("without streams") {}
  Firm net("kv", 3, 30 * kOneDayMs, streams);
  net[kOwner].set_online(false);
  net.set(kDeputy, 1, 10);
  net.revoke_deputy();
  const list::PublicKey deputy = net.key_of(kDeputy);
  REQUIRE(net.cut_off(deputy).writes == 1);
  net[kOwner]->leave("c", [](const auto& left) { CHECK(left.ok()); });
  net.run_ms(1'000);
  net[kOwner].join(net.channel->address, "c");
  net.run_ms(kOneMinuteMs);
  CHECK(net.cut_off(deputy).writes == 1);
}

TEST_CASE("cut off: an admin that joins again during a delivery is offered its beginning again") {
  Firm net;
  net[kOwner].set_online(false);
  std::string noise;  // Each write fills one offer, also when it is compressed.
  while (noise.size() < 180'000) noise += ipld::Cid::of(std::to_string(noise.size())).bytes();
  for (const char* key : {"a", "b", "c"})
    net.apply(kDeputy, {types::kv_put_op(key, ipld::CborWriter().bytes(noise).out(), {})});
  net.run_ms(kOneMinuteMs);
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  const auto stored = [&] {
    size_t count = 0;
    const auto add = [&](BytesView, BytesView) { return ++count > 0; };
    REQUIRE(net[kOwner].store().scan(engine::Table::meta, "X", "Y", false, add).ok());
    return count;
  };
  for (int ms = 0; ms < 60'000 && stored() < 2; ++ms) net.run_ms(1);
  REQUIRE(stored() == 2);
  net[kOwner]->leave("c", [](const auto& left) { CHECK(left.ok()); });
  net.run_ms(1'000);
  net[kOwner].join(net.channel->address, "c");
  net.run_ms(2 * kOneMinuteMs);
  CHECK(net.cut_off(net.key_of(kDeputy)).writes == 3);
}

// From the seed 22002038, compiled with clang.
TEST_CASE("compaction: a value stays expired on a replica that has missed some compacted lists") {
  Firm net;
  net.set(kShop, 1, 10);
  net.apply(kDeputy, {types::kv_put_op("1", ipld::CborWriter().unsigned_integer(11).out(),
                                       net.wall_ms() + 1'000)});
  net[kShop].set_online(false);
  for (const uint64_t value : {20, 21}) {
    net.set(kDeputy, 2, value);
    for (size_t i = 0; i < net.size(); ++i) net[i].clock_offset_ms += 400 * kOneDayMs;
    net.run_ms(kOneMinuteMs);
    net.purge_by(kOwner);
  }
  REQUIRE(erased_ends(net[kOwner]).size() >= 3);
  net[kShop].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(erased_ends(net[kShop]) == erased_ends(net[kOwner]));
  net.check_both({{2, 21}});
}

// From the seed 22015851, compiled with clang.
TEST_CASE(
    "members: a reader gets the key once a re-appended node links its grant to its revocation") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  admin.govern({access::encode(access::RevokeOp{net.key_of(kShop), {}})});
  const list::Node revocation = *admin.last_control;
  const list::Node link = admin.node({access::encode(access::PurgeOp{1})}, &revocation, true);
  const list::Node other = admin.node({access::encode(access::PurgeOp{2})}, &revocation, true);
  net.run_ms(10'000);
  const list::Node grant = admin.node(
      {access::encode(access::GrantOp{net.key_of(kShop), access::Role::write})}, &link, true);
  net.import(kOwner, {list::encode(link), list::encode(other)});
  const auto reappend = [&](const list::Node& node, char name) {
    const list::Node carrier = admin.node({access::again_op(list::encode(node))}, nullptr, true);
    net.import(kOwner, {list::encode(in_list(admin, carrier, name))});
    net.run_ms(10'000);
  };
  reappend(grant, 'x');
  net[kOwner]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net.set(kOwner, 1, 7);
  reappend(link, 'y');
  net.run_ms(kOneMinuteMs);
  net.check_both({{1, 7}});
}

// From the seed 22033872, compiled with clang.
TEST_CASE("members: a list that forks and names a grant in itself does not stop the channel") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  admin.govern({access::encode(access::GrantOp{admin.me.key(), access::Role::admin})});
  admin.grant = admin.last_control->at();
  admin.last_control.reset();
  admin.govern({access::encode(access::RevokeOp{net.key_of(kShop), {}})});
  net.set(kShop, 1, 7);
  net.run_ms(kOneMinuteMs);
  net.check_both({{1, 7}});
}

// From the seed 22040379, compiled with clang.
TEST_CASE("tombstones: admins with different cutoffs do not write and drop an empty put in turn") {
  Firm net("doc");
  const Bytes fields = "\xa1\x61\x31\x06";
  net.apply(kShop, {types::doc_put_op("d", fields, {})});
  net.apply(kShop, {types::doc_del_op("d"), types::doc_put_op("live", fields, {})});
  net.apply(kShop, {types::doc_put_op("later", fields, {})});
  net[kShop].set_online(false);  // The deletion stays in a copy, because it has no excerpt.
  for (size_t i = 0; i < net.size(); ++i) net[i].clock_offset_ms = 90 * kOneDayMs;
  net.run_ms(kOneMinuteMs);
  for (const char* id : {"d", "later"}) net.apply(kOwner, {types::doc_put_op(id, fields, {})});
  net.purge_by(kOwner, 1'000);
  REQUIRE(net.erased(kOwner) <= 6);
  net.run_ms(kOneMinuteMs);
  CHECK(net.values(kOwner).size() == 3);
  CHECK(net.values(kDeputy) == net.values(kOwner));
}

TEST_CASE("tombstones: a purged document stays deleted if its deletion is cut off afterwards") {
  Firm net("doc");
  net.set(kOwner, 1, 7);
  net[kOwner].set_online(false);
  net.apply(kShop, {types::doc_del_op("d"), types::doc_put_op("live", "\xa0", {})});
  net.purge_by(kDeputy);
  net[kShop].set_online(false);
  net.revoke(net[kShop].did());
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  for (const size_t i : {kOwner, kDeputy}) CHECK_FALSE(net.values(i).contains("d"));
}

// From the seed 22050054, compiled with clang.
TEST_CASE("members: an admin that lacks the current key revokes a reader without naming it") {
  Firm net("kv", 5);
  Puppet admin(net, 'a', "admin");
  const Bytes unknown(32, 'k');
  list::Node epoch = admin.node(
      {access::encode(access::EpochOp{unknown, unknown, {}, unknown, {}})}, nullptr, true);
  epoch.seen = {*admin.grant};
  net.import(kOwner, {list::encode(admin.sign(epoch))});
  REQUIRE_FALSE(net[kOwner].write("c", net.type(), {net.set_op(1, 6)}).ok());
  engine::Written written;
  net[kOwner]->revoke("c", net[kReader].did(), [&](const auto& at) { written.at = *at; });
  net.run_ms(kOneMinuteMs);
  CHECK_FALSE(reveals(net.node_of(kOwner, written).body, Bytes(net.key_of(kReader).view())));
  net.set(kDeputy, 1, 7);
  net.run_ms(kOneMinuteMs);
  net.check_both({{1, 7}});
  CHECK(net.numbers(kReader).empty());
}

// From the seed 23011972, compiled with clang.
TEST_CASE("tombstones: replicas agree on a deleted entry whose branch the compacting admin lacks") {
  uint64_t age_ms = 0;
  SUBCASE("the entry is recent") {}
  SUBCASE("the entry is older than tombstone_ms") { age_ms = 400 * kOneDayMs; }
  Firm net("log");
  test::MemoryStore image;
  image.copy_from(net[kShop].store());
  net[kOwner].set_online(false);
  const auto add = [&] {
    return *net[kShop].write("c", net.type(), {types::log_add_op("\x01")})->result.id;
  };
  const std::string entry = add();
  net.run_ms(10'000);
  for (size_t i = 0; i < net.size(); ++i) net[i].clock_offset_ms += static_cast<int64_t>(age_ms);
  net.run_ms(kOneMinuteMs);
  net[kShop].set_online(false);
  net.apply(kDeputy, {*types::log_del_op(entry)});
  net[kDeputy].set_online(false);
  net[kShop].restart_from(image);
  for (const size_t i : {kOwner, kShop}) net[i].set_online(true);
  const std::string kept = add();
  net.apply(kShop, {*types::log_del_op(add())});
  net.run_ms(10'000);
  net.purge_by(kOwner);
  net[kDeputy].set_online(true);
  net.run_ms(kOneMinuteMs);
  net.purge_by(kOwner, 5 * kOneMinuteMs);
  REQUIRE(net.erased(kDeputy) > 0);
  for (const size_t i : {kDeputy, kShop}) CHECK(net.values(i) == net.values(kOwner));
  CHECK(net.values(kOwner).contains(kept));
  if (!age_ms) CHECK_FALSE(net.values(kOwner).contains(entry));
}

// From the seed 23016298, compiled with clang.
TEST_CASE("compaction: a replica whose key arrives late still checks old nodes before erasing") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  const list::Node live = net.node_of(kDeputy, net.apply(kDeputy, {net.set_op(2, 20)}));
  net.set(kOwner, 1, 10);
  net.revoke(net[kShop].did());
  net.set(kOwner, 1, 11);
  net.purge_by(kOwner);
  REQUIRE(net.erased(kOwner) == 1);
  REQUIRE(net.erased(kShop) == 0);
  REQUIRE(net[kOwner].grant("c", net[kShop].did(), "write").ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) == 1; }));
  net[kShop].set_online(false);
  access::CompactOp without_copy = admin.compaction(live, live);
  without_copy.horizon_ms = net.wall_ms();
  net.import(kShop, {list::encode(admin.node({access::encode(without_copy)}, nullptr, true))});
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) == 2; }));
  CHECK(net.numbers(kShop) == Firm::Numbers{{1, 11}, {2, 20}});
}

// From the seed 24002047, compiled with clang.
TEST_CASE("cut off: a reader shows a current writer's orphan until an admin has decided on it") {
  bool discards = false;
  SUBCASE("the admin re-appends it") {}
  SUBCASE("the admin discards it") { discards = true; }
  Erasing net(3, 2, "kv", true);
  net.join_as(kShop, "read");
  net.make_admin(kDeputy);
  Puppet writer(net, 'w', "write");
  net[kOwner].set_online(false);
  const list::Node first = writer.node({put_op(1, "old")}),
                   second = writer.node({put_op(1, "new")}, &first);
  net.import(kDeputy, {list::encode(first), list::encode(second)});
  net.run_ms(10'000);
  REQUIRE(net.purge(kDeputy).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  net.import(kShop, {list::encode(writer.node({put_op(2, "tail")}, &second))});
  net.revoke(net[kDeputy].did());
  carry_control_nodes(net, kOwner, kShop);
  net.run_ms(3 * kOneMinuteMs);
  net[kOwner].set_online(true);
  REQUIRE(becomes(net, 10 * kOneMinuteMs, [&] { return !net[kOwner].info("c").cut_off.empty(); }));
  if (discards)
    net[kOwner]->adopt("c", {writer.me.key(), AdoptAction::discard}, {},
                       [](const auto& done) { CHECK(done.ok()); });
  net.run_ms(1'000);
  net[kOwner].set_online(false);
  CHECK_FALSE(becomes(net, 30 * kOneMinuteMs, [&] { return !shows(net[kShop], 2); }));
  net[kOwner].set_online(true);
  net.apply(kOwner, {put_op(3, "back")});
  CHECK_FALSE(becomes(net, 3 * kOneMinuteMs, [&] { return !shows(net[kShop], 2); }));
  net.run_ms(5 * kOneMinuteMs);
  CHECK(shows(net[kOwner], 2) == !discards);
  CHECK(net.values(kShop) == net.values(kOwner));
}

// From the seed 24002837, compiled with clang.
TEST_CASE("fork: an old copy that has revoked the only member that it hears loses no write") {
  Firm net;
  net.set(kOwner, 1, 10);
  test::MemoryStore image;
  image.copy_from(net[kOwner].store());
  for (const int key : {2, 3}) net.set(kOwner, key, 20);
  net[kShop].set_online(false);
  net[kOwner].restart_from(image);
  net.revoke(net[kDeputy].did());
  net.run_ms(10'000);
  net.set(kOwner, 4, 30);
  net[kShop].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  net.check_both({{1, 10}, {2, 20}, {3, 20}, {4, 30}});
}

// From the seed 24002963, compiled with clang.
TEST_CASE("compaction: a replica that lacks the end of a list erases its nodes, and restarts") {
  Firm net;
  for (uint64_t value = 1; value <= 37; ++value) net.set(kOwner, 1, value);
  net[kShop].set_online(false);
  net.set(kOwner, 1, 38);
  net.purge_by(kOwner);
  net.carry(kOwner, kShop);
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kShop].restart();
  net[kShop].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(erased_ends(net[kShop]) == erased_ends(net[kOwner]));
  net.check_both({{1, 38}});
}

// From the seed 25002722, compiled with clang.
TEST_CASE("compaction: an admin stops erasing a node that another replica keeps re-appending") {
  uint64_t pause_ms = kOneMinuteMs;
  SUBCASE("after each erasure") {}
  SUBCASE("before the last erasure") { pause_ms = 1; }
  Erasing net(1, 1, "kv", true);
  Puppet admin(net, 'a', "admin");
  const list::Node dead = admin.node({put_op(1, "old")});
  net.import(0, {list::encode(dead), list::encode(admin.node({put_op(1, "new")}, &dead))});
  net.run_ms(10'000);
  REQUIRE(net.purge(0).ok());
  const uint64_t erased = net.erased(0);
  for (uint8_t round = 0; round < 6; ++round) {
    list::Node carrier = admin.node({access::again_op(list::encode(dead))});
    std::ranges::copy(engine::kCopyList, carrier.list.incarnation.raw.begin());
    carrier.list.incarnation.raw.back() = round;
    net.import(0, {list::encode(admin.sign(carrier))});
    net.run_ms(pause_ms);
  }
  net.run_ms(kOneMinuteMs);
  CHECK(net.erased(0) > erased);
  CHECK(net.erased(0) <= erased + 2);
}

// From the seed 25003468, compiled with clang.
TEST_CASE("ephemeral: an old document is released if its owner was declared dead before") {
  Erasing net(2, 1, "doc", true, std::nullopt);
  net.join_as(1, "read");
  Puppet owner(net, 'o', "write"), admin(net, 'a', "admin");
  const list::Node first = owner.node({types::doc_put_op("a", "\xa0", {}, true)}),
                   second = owner.node({types::doc_put_op("b", "\xa0", {}, true)}, &first);
  const auto is_released = [&](const list::Node& node) {
    net.import(0, {list::encode(node)});
    REQUIRE(becomes(net, 1'000, [&] { return net.values(0).size() == 1; }));
    return becomes(net, 3 * kOneMinuteMs, [&] { return net.values(0).empty(); });
  };
  REQUIRE(is_released(first));
  SUBCASE("an admin re-appends it") {
    CHECK(is_released(admin.node({access::settle_op(list::encode(second))})));
  }
  SUBCASE("it arrives late") { CHECK(is_released(second)); }
}

// From the seed 27001585, compiled with clang.
TEST_CASE("cut off: the release of an ephemeral document does not replace a write that voids it") {
  std::vector<Bytes> ops = {types::doc_put_op("a", "\xa0", {})};
  SUBCASE("a put") {}
  SUBCASE("a patch that starts the document again") {
    ops = {types::doc_over_op("a"), types::doc_patch_op("a", "\xa1\x61x\x01")};
  }
  Erasing net(3, 3, "doc", true);
  net.make_admin(kDeputy);
  Puppet writer(net, 'w', "write"), holder(net, 'h', "write");
  net[kOwner].set_online(false);
  const list::Node first = writer.node({types::doc_put_op("b", "\xa0", {})}),
                   second = writer.node({types::doc_put_op("b", "\xa0", {})}, &first),
                   hold = holder.node({types::doc_put_op("a", "\xa0", {}, true)});
  net.import(kDeputy, {list::encode(first), list::encode(second)});
  net.run_ms(10'000);
  REQUIRE(net.purge(kDeputy).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  net.import(kShop, {list::encode(writer.node(ops, &second))});
  net.revoke(net[kDeputy].did());
  net.run_ms(1'000);
  const Bytes release = types::doc_ephemeral_rules().free_op("a", holder.me.key());
  net.import(kOwner, {list::encode(hold), list::encode(holder.node({release}, &hold))});
  carry_control_nodes(net, kOwner, kShop);
  net.run_ms(3 * kOneMinuteMs);
  net[kOwner].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(net.values(kOwner).size() == 2);
  CHECK(net.values(kShop) == net.values(kOwner));
}

// From the seed 28002642, compiled with clang.
TEST_CASE("compaction: members that lost their key with different parts of a list catch up later") {
  Firm net("kv", 4);
  net.set(kOwner, 1, 10);
  for (const size_t member : {kShop, kBranch}) net.revoke(net[member].did());
  REQUIRE(net[kOwner].grant("c", net[kBranch].did(), "send").ok());
  net.set(kOwner, 1, 11);
  net[kShop].set_online(false);
  net.set(kOwner, 2, 20);
  net.purge_by(kOwner);
  net[kShop].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  for (const size_t member : {kShop, kBranch})
    REQUIRE(net[kOwner].grant("c", net[member].did(), "read").ok());
  net.run_ms(3 * kOneMinuteMs);
  net.check_both({{1, 11}, {2, 20}});
  CHECK(net.numbers(kBranch) == net.numbers(kOwner));
}

// From the seeds 28003176 and 28003391, compiled with clang.
TEST_CASE("members: a node applies if what it had seen is revoked, and becomes valid again") {
  Erasing net(1, 1, "kv", true);
  Puppet other(net, 'o', "admin"), admin(net, 'a', "admin"), writer(net, 'w', "write"),
      follower(net, 'f', "write");
  const list::Node first = writer.node({put_op(1, "first")}),
                   seen = writer.node({put_op(2, "seen")}, &first);
  list::Node later = follower.node({put_op(3, "later")});
  later.seen = {seen.at()};
  net.import(0, {list::encode(first), list::encode(follower.sign(later))});
  REQUIRE_FALSE(shows(net[0], 3));
  admin.govern({access::encode(access::RevokeOp{writer.me.key(), {{first.id, first.position()}}})});
  other.govern({access::encode(access::RevokeOp{admin.me.key(), {}})});
  CHECK(shows(net[0], 3));
  net.import(0, {list::encode(seen)});
  net.run_ms(1'000);
  for (const int key : {1, 2, 3}) CHECK(shows(net[0], key));
}

// From the seed 31001117, compiled with clang.
TEST_CASE("pins: a channel without nodes is pinned although a commit failed during the request") {
  test::Network net(1, 1);
  net[0].create("empty", "log", true);
  net[0]->turn();  // sends the request to Kubo
  net[0].store().fail_commits = true;
  std::optional<bool> left;
  net[0]->leave("empty", [&](Result<uint64_t> result) { left = result.ok(); });
  net[0]->turn();
  REQUIRE(left == false);
  REQUIRE(net[0].pinned().empty());
  net[0].store().fail_commits = false;
  net.run_ms(10'000);
  CHECK(net[0].pinned().size() == 1);
}

// From the seed 31001308, compiled with clang.
TEST_CASE("cut off: an admin restates totals that it was offered before it could judge them") {
  Firm net("count", 5, kOneMinuteMs);
  const auto rekey = [&] {
    net[kDeputy]->rekey("c", [](const auto& at) { CHECK(at.ok()); });
    net[kDeputy]->turn();
    net.run_ms(2'000);
  };
  // With a valid start, the deputy's control list is replicated, and its epochs need no quote.
  rekey();
  net.make_admin(kBranch);
  net[kOwner].set_online(false);
  size_t writer = kShop, reported = 0;
  SUBCASE("the key is missing") {
    rekey();
    reported = 1;
  }
  SUBCASE("the writer's grant is missing") {
    writer = kReader;
    REQUIRE(net[kBranch].grant("c", net[writer].did(), "write").ok());
    net.run_ms(2'000);
  }
  net[kBranch].set_online(false);
  for (int i = 0; i < 40; ++i) net.apply(writer, {types::count_add_op("n", 1)});
  net[writer].restart();
  net.apply(writer, {types::count_add_op("n", 1)});
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net.carry(kOwner, kShop);
  net.run_ms(kOneMinuteMs);

  const auto offer = [&](BytesView block) -> Result<void> {
    if (engine::unwrap_orphan(block)) net.import(kOwner, {Bytes(block)});
    return {};
  };
  REQUIRE(
      engine::read_archive(net[kShop].store(), *net[kShop]->directory().find("c"), {}, offer).ok());
  net.run_ms(kOneMinuteMs);
  REQUIRE(net.values(kOwner).empty());
  CHECK(net.cut_off(net.key_of(kDeputy)).writes == reported);

  carry_control_nodes(net, kShop, kOwner);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.values(kOwner)["n"] == ipld::CborWriter().integer(40).out());
  CHECK(net.cut_off(net.key_of(kDeputy)).writes == 0);
}

// From the seed 32006458, compiled with clang.
TEST_CASE("compaction: a replica keeps the older totals of a list until it can decrypt the newer") {
  Firm net("count", 2);
  Puppet admin(net, 'a', "admin");
  net.apply(kOwner, {types::count_add_op("n", 1)});
  const auto one = net[kOwner].store().dump(engine::Table::state, net.channel->number);
  const list::Node first = admin.node({}), second = admin.node({}, &first);
  admin.govern({access::encode(admin.compaction(first, first)),
                access::encode(access::SumsOp{first.id, 1, {one.begin(), one.end()}})});
  net.run_ms(kOneMinuteMs);
  net.revoke(net[kDeputy].did());
  const Bytes unknown(32, 'k');
  admin.govern({access::encode(admin.compaction(first, second)),
                access::seal_control(access::SumsOp{first.id, 2, {}}, access::public_part(unknown),
                                     unknown, net[kOwner].entropy())});
  carry_control_nodes(net, kOwner, kDeputy);
  net.run_ms(kOneMinuteMs);
  REQUIRE(net[kOwner].grant("c", net[kDeputy].did(), "read").ok());
  net.run_ms(kOneMinuteMs);
  CHECK(net.values(kDeputy)["n"] == ipld::CborWriter().integer(2).out());
  const auto lists = net[kDeputy].info("c").lists;
  const auto list = std::ranges::find(lists, hex(first.id.view()), &engine::ListInfo::list);
  REQUIRE(list != lists.end());
  CHECK(list->count == 1);
  CHECK(list->head == second.cid.text());
}

// From the seed 33000167, compiled with clang.
TEST_CASE("members: a revocation names a reader to outsiders only if its grant has done so") {
  Erasing net(1, 1, "kv");
  Puppet admin(net, 'a', "admin"), hidden(net, 'h', "read"), named(net, 'n', "");
  admin.govern({access::encode(access::GrantOp{named.me.key(), access::Role::read})});
  net.run_ms(1'000);
  const auto is_revoked_in_public = [&](const Puppet& reader) {
    net.published.clear();
    net.revoke(reader.did());
    net.run_ms(1'000);
    return std::ranges::any_of(net.published, [&](const auto& message) {
      return message.second.find(reader.me.key().view()) != Bytes::npos;
    });
  };
  CHECK_FALSE(is_revoked_in_public(hidden));
  CHECK(is_revoked_in_public(named));
}

// From the seed 33005708, compiled with clang.
TEST_CASE("cut off: a writer keeps and reports totals until an admin returns to restate them") {
  Firm net("count", 5, kOneMinuteMs);
  for (const size_t i : {kOwner, kBranch}) net[i].set_online(false);
  for (int i = 0; i < 40; ++i) net.apply(kShop, {types::count_add_op("n", 1)});
  net[kShop].restart();
  net.apply(kShop, {types::count_add_op("n", 1)});
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kReader) > 0; }));
  const auto before = net.values(kShop);
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net.carry(kOwner, kShop);
  net.run_ms(10 * kOneMinuteMs);
  CHECK(net.values(kShop) == before);
  CHECK(net[kShop].info("c").cut_off[net.key_of(kDeputy)].needed == 1);
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  for (const size_t i : {kOwner, kShop, kReader}) CHECK(net.values(i) == before);
}

// From the seed 33007577, compiled with clang.
TEST_CASE("cut off: a replica without a role agrees with an admin that has lost both values") {
  Erasing net(3, 1, "kv", true);
  net.join_as(kDeputy, "admin");
  net.join_as(2, "");
  test::MemoryStore backup;
  backup.copy_from(net[kOwner].store());
  net.apply(kOwner, {put_op(1, "old"), put_op(2, "kept")});
  net.apply(kDeputy, {put_op(1, "new")});
  net[kOwner]->purge("c", 1, [](const auto&) {});
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(2) > 0; }));
  for (const size_t i : {kOwner, kDeputy}) net[i].set_online(false);
  net[kOwner].restart_from(backup, true);
  net.revoke(net[kDeputy].did());
  net[kOwner].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(shows(net[kOwner], 2));
  CHECK(net.values(2) == net.values(kOwner));
}

// From the seed 33007963, compiled with clang.
TEST_CASE("rescue: a write survives if its branch is erased in the turn that acknowledges it") {
  Firm net;
  net.set(kShop, 1, 10);
  test::MemoryStore image;
  image.copy_from(net[kShop].store());
  net.set(kShop, 1, 11);
  net[kShop].set_online(false);
  net.set(kOwner, 1, 12);
  net.purge_by(kOwner);
  net[kShop].restart_from(image);
  net.set(kShop, 2, 20);
  bool acknowledged = false;
  net[kShop]->write("c", net.type(), {net.set_op(3, 30)}, "",
                    [&](const auto& written) { acknowledged = written.ok(); });
  net.carry(kOwner, kShop);
  REQUIRE(acknowledged);
  net[kShop].restart();
  net[kShop].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  net.check_both({{1, 12}, {2, 20}, {3, 30}});
}

// From the seed 33011033, compiled with clang.
TEST_CASE("compaction: a node applies at once if what it had seen arrives on an erased branch") {
  Erasing net(1, 1, "kv", true);
  Puppet admin(net, 'a', "admin"), writer(net, 'w', "write"), follower(net, 'f', "write");
  const list::Node first = writer.node({put_op(1, "first")}),
                   compacted = writer.node({put_op(1, "compacted")}, &first),
                   other = writer.node({put_op(2, "other")}, &first),
                   seen = writer.node({put_op(3, "seen")}, &other);
  list::Node later = follower.node({put_op(4, "later")});
  later.seen = {seen.at()};
  net.import(0, {list::encode(first), list::encode(follower.sign(later))});
  REQUIRE_FALSE(shows(net[0], 4));
  const list::Node compact =
      admin.node({access::encode(admin.compaction(first, compacted))}, nullptr, true);
  net.import(0, {list::encode(compact), list::encode(other), list::encode(seen)});
  for (const int key : {2, 3, 4}) CHECK(shows(net[0], key));
  net.run_ms(3 * kOneMinuteMs);
  for (const int key : {2, 3, 4}) CHECK(shows(net[0], key));
}

// From the seed 33012680, compiled with clang.
TEST_CASE("members: a reader gets the key if the node that links its grant is dated after it") {
  Firm net;
  Puppet admin(net, 'a', "admin");
  admin.govern({access::encode(access::PurgeOp{1})});
  const list::Node first = *admin.last_control;
  const list::Node other = admin.node({access::encode(access::PurgeOp{2})}, &first, true);
  const list::Node revocation =
      admin.node({access::encode(access::RevokeOp{net.key_of(kShop), {}})}, &first, true);
  list::Node grant = admin.node(
      {access::encode(access::GrantOp{net.key_of(kShop), access::Role::write})}, nullptr, true);
  const list::Node link = admin.node({access::encode(access::PurgeOp{3})}, &revocation, true);
  grant.seen = {link.at()};
  net.import(kOwner, {list::encode(other), list::encode(revocation),
                      list::encode(in_list(admin, grant, 'g'))});
  const auto reappend = [&](const list::Node& node, char name) {
    const list::Node carrier = admin.node({access::again_op(list::encode(node))}, nullptr, true);
    net.import(kOwner, {list::encode(in_list(admin, carrier, name))});
    net.run_ms(kOneMinuteMs);
  };
  reappend(revocation, 'x');
  net.set(kOwner, 1, 7);
  REQUIRE_FALSE(net[kShop]->directory().find("c")->readable);
  reappend(link, 'y');
  net.check_both({{1, 7}});
}

// From the seed 266740769510116.
TEST_CASE("tombstones: a document that is held, released and deleted in one node stays deleted") {
  Erasing net(3, 3, "doc", true);
  Puppet offline(net, 'w', "write");
  const list::Node late = offline.node({types::doc_put_op("a", "\xa0", {})});
  net.run_ms(1'000);
  const Bytes secret = ipld::CborWriter().map(1).key("x").text(kSecret).take();
  net.apply(kOwner, {types::doc_put_op("a", secret, {}), types::doc_put_op("a", secret, {}, true),
                     types::doc_ephemeral_rules().free_op("a", net[kOwner]->identity().key()),
                     types::doc_put_op("a", secret, {}), types::doc_del_op("a"),
                     types::doc_put_op("b", "\xa0", {})});
  REQUIRE(net.purge(kOwner).ok());
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net.import(kShop, {list::encode(late)});
  net.run_ms(5 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i)
    CHECK(net.values(i) == std::map<std::string, Bytes>{{"b", "\xa0"}});
  CHECK(net.holders().empty());
}

// From the seed 1799179681.
TEST_CASE("compaction: the compaction of a tail does not set aside what an earlier one proves") {
  Erasing net(1, 1, "kv", true);
  Puppet writer(net, 'w', "write"), admin(net, 'a', "admin");
  const list::Node held = writer.node({put_op(1, "live")}),
                   missing = writer.node({put_op(2, "a")}, &held),
                   tail = writer.node({put_op(2, "b")}, &missing),
                   copy = admin.node({access::again_op(list::encode(held))});
  net.run_ms(1'000);
  net.import(0, {list::encode(held)});
  access::CompactOp first = admin.compaction(held, missing);
  first.known = {held.position()};
  first.copy = {copy.at()};
  admin.govern({access::encode(access::RevokeOp{writer.me.key(), {{tail.id, tail.position()}}}),
                access::encode(first), access::encode(admin.compaction(held, tail))});

  CHECK_FALSE(becomes(net, 10'000, [&] { return !shows(net[0], 1); }));
  net.import(0, {list::encode(copy)});
  CHECK(becomes(net, 3 * kOneMinuteMs,
                [&] { return erased_ends(net[0]).contains(tail.position()); }));
  CHECK(shows(net[0], 1));
}

// From the seed 1799067265. The admin has dropped both the hold and the put that ended it.
TEST_CASE("compaction: a revoked writer's unproven put outlasts the hold that it has ended") {
  Erasing net(1, 1, "doc", true);
  Puppet writer(net, 'w', "write"), holder(net, 'h', "write"), admin(net, 'a', "admin");
  const Bytes hold = types::doc_put_op("a", "\xa0", {}, true),
              release = types::doc_ephemeral_rules().free_op("a", holder.me.key());
  const list::Node held = writer.node({hold}),
                   put = writer.node({types::doc_put_op("a", "\xa0", {})}, &held),
                   missing = writer.node({types::doc_put_op("a", "\xa0", {})}, &put);
  net.run_ms(1'000);
  net.import(0,
             {list::encode(held), list::encode(put), list::encode(holder.node({hold, release}))});
  access::CompactOp compact = admin.compaction(held, missing);
  compact.known = {held.position()};
  admin.govern(
      {access::encode(access::RevokeOp{writer.me.key(), {{missing.id, missing.position()}}}),
       access::encode(compact)});

  CHECK_FALSE(becomes(net, 3 * kOneMinuteMs, [&] { return !net.values(0).empty(); }));
  CHECK(net.erased(0) > 0);
}

// From the seed 8900000756. A restored writer has made a second excerpt of a node.
TEST_CASE("compaction: a document that only the next excerpt of a node writes is rebuilt") {
  const auto object = [](std::string_view field) {
    return ipld::CborWriter().map(1).key(field).unsigned_integer(1).take();
  };
  for (const bool larger_is_needed : {false, true}) {
    CAPTURE(larger_is_needed);
    Erasing net(1, 1, "doc", true);
    Puppet writer(net, 'w', "write"), admin(net, 'a', "admin");
    // A document is rebuilt after a late hold, and after its content is undone.
    const std::vector ops{types::doc_put_op("a", object("x"), {}, true),
                          types::doc_put_op("b", object("kept"), {}),
                          types::doc_put_op("c", object("a longer field"), {})};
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
    net.run_ms(1'000);
    net.apply(0, {types::doc_patch_op("a", object("y"))});
    if (!larger_is_needed) net.apply(0, {types::doc_put_op("c", object("new"), {})});
    REQUIRE(net.values(0).at("a") == object("y"));

    admin.govern({access::encode(admin.compaction(larger, larger))});
    REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(0) > 0; }));
    ipld::CborWriter both;
    both.map(2).key("x").unsigned_integer(1).key("y").unsigned_integer(1);
    CHECK(net.values(0).at("a") == (larger_is_needed ? object("y") : both.take()));
    CHECK_FALSE(*net.type().unfinished(engine::StateView(net[0].store(), net.channel->number)));
  }
}
