// Readers that have the channel's current key, and lack another one.
#include "access/again.h"
#include "engine/turn/transaction.h"
#include "firm_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

/// The node and public key of the newest epoch in a channel with one control list.
std::pair<list::Node, Bytes> newest_epoch(test::Replica& replica) {
  std::pair<list::Node, Bytes> newest;
  const auto take = [&](BytesView block) -> Result<void> {
    const auto node = list::decode(block);
    if (!node || !node->list.control) return {};
    PTWOP_TRY(const auto ops, access::unframe_ops(node->body));
    for (const Bytes& bytes : ops) {
      PTWOP_TRY(const auto op, access::read_control(bytes));
      if (const auto* epoch = std::get_if<access::EpochOp>(&op);
          epoch && node->number > newest.first.number)
        newest = {*node, epoch->key};
    }
    return {};
  };
  REQUIRE(engine::read_archive(replica.store(), *replica->directory().find("c"), {}, take).ok());
  return newest;
}

/// The liar makes the deputy an admin again, with a share that contains no key. The owner is off.
void withhold_key_from_deputy(Firm& net, Puppet& liar) {
  net.revoke(net[kDeputy].did());
  net.set(kOwner, 1, 7);
  net.run_ms(kOneMinuteMs);
  net[kOwner].set_online(false);
  const auto [epoch, key] = newest_epoch(net[kShop]);
  list::Node grant =
      liar.node({access::encode(access::GrantOp{net.key_of(kDeputy), access::Role::admin}),
                 access::encode(access::ShareOp{key, key, Bytes(access::kBoxBytes, 'x')})},
                nullptr, true);
  grant.seen = {epoch.at()};
  net.import(kShop, {list::encode(liar.sign(grant))});
  net.run_ms(kOneMinuteMs);
}

std::string problem_kinds(test::Replica& replica) {
  std::string kinds = "no response";
  replica->health([&](const Result<engine::Health>& health) {
    kinds.clear();
    for (const auto& problem : health->problems)
      kinds += engine::HealthProblem::name_of(problem.kind);
  });
  replica->turn();
  return kinds;
}

}  // namespace

// From the seed 219229435142868 of `sim`.
TEST_CASE("members: a key that was withheld from an admin is reported, and then passed on") {
  Firm net;
  Puppet liar(net, 'a', "admin");
  withhold_key_from_deputy(net, liar);
  net[kDeputy]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net[kDeputy]->turn();
  net.run_ms(3 * kOneMinuteMs);
  REQUIRE(net[kDeputy]->directory().find("c")->readable);
  REQUIRE(net.numbers(kDeputy).empty());
  CHECK(problem_kinds(net[kDeputy]) == "sync_stuck");
  CHECK(problem_kinds(net[kShop]).empty());

  const uint64_t epochs = net[kDeputy].info("c").epoch;
  net[kOwner].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(net.numbers(kDeputy) == Firm::Numbers{{1, 7}});
  CHECK(problem_kinds(net[kDeputy]).empty());
  CHECK(net[kDeputy].info("c").epoch == epochs + 1);
}

TEST_CASE("recovery: detached nodes stay while a member waits for the key") {
  Firm net;
  Puppet liar(net, 'a', "admin");
  withhold_key_from_deputy(net, liar);
  const uint32_t number = net[kDeputy]->directory().find("c")->number;
  const list::Node node = newest_epoch(net[kShop]).first;
  const Bytes detached =
      engine::meta_key(engine::Meta::detached, engine::node_key(number, node.id, node.number));
  test::MemoryStore repaired;
  repaired.copy_from(net[kDeputy].store());
  engine::Transaction txn(repaired);
  txn.put(engine::Table::meta, detached, list::encode(node));
  txn.put(engine::Table::meta, engine::meta_key(engine::Meta::loss, number),
          encode(engine::LossRecord()));
  REQUIRE(repaired.commit(txn.take(), true).ok());
  net[kDeputy].restart_from(repaired, true);
  const auto is_kept = [&] {
    return net[kDeputy].store().get(engine::Table::meta, detached)->has_value();
  };
  net.run_ms(kOneMinuteMs);
  CHECK(is_kept());
  CHECK(problem_kinds(net[kDeputy]).find("data_missing") != std::string::npos);

  REQUIRE(!net[kDeputy]->directory().find("c")->readable);
  net[kDeputy]->rekey("c", [](const auto& at) { REQUIRE(at.ok()); });
  net[kDeputy]->turn();
  net[kOwner].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  CHECK(!is_kept());
  CHECK(problem_kinds(net[kDeputy]).empty());
}

TEST_CASE("health: a node that only waits for its dependencies is not reported as stuck") {
  Erasing net(1, 1, "kv", true);
  Puppet writer(net, 'w', "write"), other(net, 'o', "write");
  list::Node node = writer.node({put_op(1, "late")});
  node.seen = {other.node({put_op(2, "missing")}).at()};
  net.run_ms(5 * kOneMinuteMs);
  net.import(0, {list::encode(writer.sign(node))});
  CHECK(problem_kinds(net[0]).empty());
  CHECK_FALSE(shows(net[0], 1));
  CHECK(becomes(net, kOneMinuteMs, [&] { return shows(net[0], 1); }));
}

TEST_CASE("health: a node without its key is reported after two minutes, until the key arrives") {
  Firm net;
  Puppet writer(net, 'w', "write");
  const auto sealed_with_key_of = [&](size_t replica, list::Node node) {
    const auto [epoch, key] = newest_epoch(net[replica]);
    node.epoch = epoch.cid;
    node.nonce = Bytes(access::kNonceBytes, 'n');
    node.id = list::list_id(node.channel, node.list);
    const access::Secret secret = access::make_body_key(node, key, net[replica].entropy());
    node.body = access::seal_body(node, node.body, secret);
    return list::encode(writer.sign(node));
  };
  net[kOwner].set_online(false);
  net.revoke(net[kDeputy].did());
  Bytes block = sealed_with_key_of(kOwner, writer.node({net.set_op(1, 7)}));
  SUBCASE("in its own list") {}
  SUBCASE("re-appended under a key that is present") {
    list::Node carrier = writer.node({access::again_op(block)});
    carrier.list.incarnation.raw[0] = 1;
    block = sealed_with_key_of(kShop, carrier);
  }
  net.import(kShop, {block});
  net.run_ms(kOneMinuteMs);
  CHECK(problem_kinds(net[kShop]).empty());
  net.run_ms(2 * kOneMinuteMs);
  CHECK(problem_kinds(net[kShop]) == "sync_stuck");

  net[kOwner].set_online(true);
  net.run_ms(5 * kOneMinuteMs);
  net.check_both({{1, 7}});
  CHECK(problem_kinds(net[kShop]).empty());
  CHECK(problem_kinds(net[kDeputy]).empty());  // A revoked member is meant to lack the key.
}
