// The role `relay`, and how a hub moves to it.
#include "engine/common/sync_state.h"
#include "erasure_fixture.h"
#include "nat_routes.h"
#include "types/raft.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

std::string role_seen_by(test::Replica& replica, const std::string& did) {
  const auto facts = replica->inspect("c", engine::ShownLists::cut_off);
  const auto member = std::ranges::find(facts->members, did, &engine::Member::id);
  return member == facts->members.end() ? "" : member->role;
}

std::string ticket_of(test::Replica& admin, const std::string& role) {
  std::string ticket;
  admin->invite("c", role, kOneDayMs, true, [&](const auto& made) { ticket = made->ticket; });
  admin->turn();
  return ticket;
}

/// Only the hub and the spare accept connections. The spare has not joined.
struct NatFleet : test::Network {
  static constexpr size_t kOffice = 0, kHub = 1, kSensor = 2, kLaptop = 3, kSpare = 4;

  explicit NatFleet(const std::string& hub_role = "send") : Network(5, 7, {}, true) {
    add_hub(kHub, hub_role);
    (*this)[kSensor].join(address, "c", {.via = {nat.address_of(kHub)}, .carry = false});
    (*this)[kLaptop].join(address, "c", {.via = {nat.address_of(kHub)}});
    grant(kSensor, "send");
    grant(kLaptop, "write");
    run_ms(kOneMinuteMs);
  }
  void grant(size_t i, const std::string& role) {
    REQUIRE((*this)[kOffice].grant("c", (*this)[i].did(), role).ok());
  }
  void add_hub(size_t i, const std::string& role) {
    (*this)[i].join(address, "c");
    grant(i, role);
    (*this)[kOffice].join(address, "c", {.via = {nat.address_of(i)}});
    run_ms(10'000);
  }
  void revoke_hub() {
    (*this)[kOffice]->revoke("c", (*this)[kHub].did(), [](const auto& at) { CHECK(at.ok()); });
    (*this)[kOffice]->turn();
  }
  void power_cycle(size_t i) {
    nat.switch_off(i);
    (*this)[i].restart();
    run_ms(1'000);
    (*this)[i].set_online(true);
  }
  bool dials_hub(size_t i) {
    return std::ranges::count((*this)[i].contacts, "kubo1", &engine::Contact::peer) > 0;
  }
  void check_writes_arrive() {
    for (const size_t i : {kSensor, kLaptop}) {
      CAPTURE(i);
      REQUIRE((*this)[i].write("c", types::kv_type(), {put_op(++last_key, "reading")}).ok());
      CHECK(becomes(*this, kOneMinuteMs, [this] { return shows((*this)[kOffice], last_key); }));
      CHECK(becomes(*this, kOneMinuteMs, [&] { return (*this)[i].info("c").only_here == 0; }));
    }
  }

  test::NatRoutes nat{*this, {kHub, kSpare}};
  const std::string address = (*this)[kOffice].create("c", "kv")->address;
  int last_key = 0;
};

}  // namespace

TEST_CASE_FIXTURE(NatFleet, "relay: no member behind NAT loses a hub that moves to that role") {
  const auto members = {kOffice, kSensor, kLaptop};
  SUBCASE("all are online") {
    revoke_hub();
    run_ms(10'000);
    grant(kHub, "relay");
  }
  SUBCASE("some are offline throughout") {
    for (const size_t i : {kSensor, kLaptop}) nat.switch_off(i);
    revoke_hub();
    grant(kHub, "relay");
    run_ms(kOneMinuteMs);
    for (const size_t i : {kSensor, kLaptop}) (*this)[i].set_online(true);
  }
  SUBCASE("all are offline between the two commands") {
    revoke_hub();
    run_ms(10'000);
    REQUIRE(role_seen_by((*this)[kSensor], (*this)[kHub].did()).empty());
    for (const size_t i : members) nat.switch_off(i);
    grant(kHub, "relay");
    now_ms += 60 * kOneDayMs;
    for (const size_t i : members) power_cycle(i);
  }
  run_ms(2 * kOneMinuteMs);
  for (const size_t i : members) CHECK(role_seen_by((*this)[i], (*this)[kHub].did()) == "relay");
  for (const size_t i : members) power_cycle(i);
  check_writes_arrive();
  CHECK(becomes(*this, kOneMinuteMs, [this] { return (*this)[kSensor].topics().empty(); }));
}

TEST_CASE_FIXTURE(NatFleet, "relay: the health rules can tell a hub from a sensor") {
  const auto facts = [this](size_t i) {
    return *(*this)[i]->inspect("c", engine::ShownLists::cut_off);
  };
  CHECK(facts(kOffice).idle_senders == std::vector{(*this)[kHub].did()});
  CHECK(facts(kHub).former_role.empty());
  revoke_hub();
  run_ms(10'000);
  CHECK(facts(kOffice).idle_senders.empty());
  CHECK(facts(kHub).former_role == "send");
}

TEST_CASE_FIXTURE(NatFleet, "relay: a sender that writes is not taken for a hub") {
  REQUIRE((*this)[kHub].write("c", types::kv_type(), {put_op(1, "own")}).ok());
  run_ms(10'000);
  CHECK((*this)[kOffice]->inspect("c", engine::ShownLists::cut_off)->idle_senders.empty());
}

TEST_CASE_FIXTURE(NatFleet, "relay: a revoked hub is not passed on, and goes once another works") {
  revoke_hub();
  run_ms(10'000);
  power_cycle(kOffice);
  (*this)[kOffice]->invite("c", "read", kOneDayMs, true, [this](const auto& made) {
    CHECK(std::ranges::count(made->addresses, nat.address_of(kHub)) == 0);
  });
  run_ms(10'000);
  CHECK(dials_hub(kOffice));
  add_hub(kSpare, "relay");
  CHECK_FALSE(dials_hub(kSpare));
  run_ms(kOneMinuteMs);
  now_ms += 2 * kOneDayMs;
  (*this)[kSpare].restart();
  check_writes_arrive();
  CHECK_FALSE(dials_hub(kOffice));
}

TEST_CASE("relay: it serves a sensor, also if it reads or has rotated its key") {
  NatFleet net("relay");
  test::Replica& hub = net[NatFleet::kHub];
  const auto rotate = [&] {
    net.nat.switch_off(NatFleet::kHub);
    net.run_ms(1'000);
    hub.rotate();
    hub.set_online(true);
  };
  SUBCASE("it only relays") {}
  SUBCASE("it rotates") { rotate(); }
  SUBCASE("it also reads, and rotates") {
    net.grant(NatFleet::kHub, "read");
    net.run_ms(10'000);
    rotate();
  }
  net.run_ms(5 * kOneMinuteMs);
  CHECK(role_seen_by(net[NatFleet::kSensor], hub.did()) == "relay");
  net.power_cycle(NatFleet::kSensor);
  net.check_writes_arrive();
  CHECK(becomes(net, kOneMinuteMs, [&] { return net[NatFleet::kSensor].topics().empty(); }));
}

TEST_CASE("relay: it syncs and confirms writes over the topic alone, and cannot write") {
  for (const bool is_public : {false, true}) {
    CAPTURE(is_public);
    Erasing net(3, 1, "kv", is_public);
    net.apply(0, {put_op(1, "before")});
    net.join_as(2, "send");
    net[1].join(ticket_of(net[0], "relay"), "c");
    std::optional<bool> synced;
    net[1]->sync("c", kOneMinuteMs, [&](const auto& done) { synced = done.ok(); });
    REQUIRE(net.run_until(2 * kOneMinuteMs, [&] { return synced.has_value(); }));
    CHECK(*synced);
    net.run_ms(10'000);
    const engine::ChannelInfo info = net[1].info("c");
    CHECK(engine::sync_state(info) == engine::SyncState::caught_up);
    CHECK_FALSE(info.channel->first_sync);
    CHECK(info.channel->readable == is_public);
    const auto refused = net[1].write("c", types::kv_type(), {put_op(1, "changed")});
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().code == Code::no_write_role);
    CHECK(refused.error().message.find("relay") != std::string::npos);

    net[0].set_online(false);
    net.apply(2, {put_op(2, "reading")});
    CHECK(becomes(net, kOneMinuteMs, [&] { return net[2].info("c").only_here == 0; }));
    net[2].set_online(false);
    net[0].set_online(true);
    CHECK(becomes(net, kOneMinuteMs, [&] { return shows(net[0], 2); }));
  }
}

TEST_CASE("relay: it erases what a purge has removed") {
  Erasing net(2, 1, "kv", true);
  net.join_as(1, "relay");
  net.apply(0, {put_op(1, kSecret)});
  net.apply(0, {del_op(1)});
  REQUIRE_FALSE(places_of(net[1], kSecret).empty());
  REQUIRE(net.purge(0).ok());
  CHECK(becomes(net, 10 * kOneMinuteMs, [&] { return net.holders().empty(); }));
}

TEST_CASE("relay: no replica accepts a node under that grant") {
  Erasing net(3, 2, "kv", true);
  net.join_as(2, "relay");
  Puppet relay(net, 'r', "relay"), sender(net, 's', "send");
  const auto publish = [&](Puppet& by, const list::Node& node) {
    const ipld::Cid& cid = net.channel->cid;
    const sync::Nodes nodes{{list::encode(node)}};
    net.inject(cid, test::signed_message(by.me, cid, 1, ++by.count, nodes));
    net.import(0, nodes.nodes);
    net.run_ms(10'000);
  };
  const size_t before = nodes(net[0]);
  publish(relay, relay.node({put_op(1, "forged")}));
  const access::GrantOp promotion{relay.me.key(), access::Role::write, {}};
  publish(relay, relay.node({access::encode(promotion)}, nullptr, true));
  for (size_t i = 0; i < net.size(); ++i) CHECK(nodes(net[i]) == before);
  CHECK(net[0].info("c").cut_off.empty());
  publish(sender, sender.node({put_op(2, "valid")}));
  for (size_t i = 0; i < net.size(); ++i) CHECK((shows(net[i], 2) && !shows(net[i], 1)));
}

TEST_CASE("relay: its grant and its invitation have nodes of their own") {
  Erasing net(3, 1);
  net[1].join(ticket_of(net[0], "relay"), "c");
  net.join_as(2, "relay");
  net.run_ms(kOneMinuteMs);
  net[1].rotate();
  net.run_ms(5 * kOneMinuteMs);
  REQUIRE(role_seen_by(net[0], net[1].did()) == "relay");
  size_t grants = 0;
  const auto check = [&](BytesView, BytesView block) {
    const auto ops = access::read_controls(*access::unframe_ops(list::decode(block)->body));
    for (const access::ControlOp& op : *ops) {
      const auto* grant = std::get_if<access::GrantOp>(&op);
      grants += grant != nullptr;
      if (grant || std::holds_alternative<access::SealedOp>(op)) CHECK(ops->size() == 1);
    }
    return true;
  };
  REQUIRE(net[0].store().scan(engine::Table::nodes, {}, {}, false, check).ok());
  CHECK(grants == 3);
}

TEST_CASE("relay: it is neither granted nor redeemed while a member runs 0.7.0") {
  Erasing net(2, 1);
  Puppet old(net, 'o', "write");
  const auto announce = [&](sync::Release release, uint64_t boot) {
    const ipld::Cid& cid = net.channel->cid;
    net.inject(cid, test::signed_message(old.me, cid, boot, 1, sync::Nodes{}, nullptr, release));
    net.run_ms(100);
  };
  const std::string ticket = ticket_of(net[0], "relay");
  announce(sync::Release("0.7.0"), 1);
  CHECK(net[0].grant("c", net[1].did(), "relay").error().code == Code::outdated);
  net[1].join(ticket, "c");
  net.run_ms(kOneMinuteMs);
  CHECK(role_seen_by(net[0], net[1].did()).empty());
  const auto facts = net[0]->inspect("c", engine::ShownLists::cut_off);
  CHECK(facts->has_relay_ticket);
  CHECK(facts->before_relays == std::vector{old.did()});
  SUBCASE("it is upgraded") { announce(sync::kThisRelease, 2); }
  SUBCASE("it is revoked, and cannot become a relay itself") {
    net.revoke(old.did());
    CHECK_FALSE(net[0].grant("c", old.did(), "relay").ok());
  }
  CHECK(becomes(net, 10 * kOneMinuteMs,
                [&] { return role_seen_by(net[0], net[1].did()) == "relay"; }));
}

TEST_CASE("relay: it has no vote in a raft channel, whatever an admin writes") {
  Erasing net(3, 2, "raft", false, std::nullopt, true);
  const auto await = [&](const auto& request) {
    std::optional<bool> ok;
    request([&](const auto& result) { ok = result.ok(); });
    REQUIRE(becomes(net, 40'000, [&] { return ok.has_value(); }));
    net.run_ms(8'000);
    return *ok;
  };
  const auto add_voter = [&](size_t i) {
    return await([&](auto done) {
      net[0]->set_voter("c", net[i].did(), engine::VoterChange::add, 30'000, done);
    });
  };
  const auto put = [&] {
    types::RaftTxn txn;
    txn.then = {{types::RaftStep::Kind::put, "k", ipld::CborWriter().null().take(), 0}};
    return await([&](auto done) {
      net[0]->propose("c", nullptr, types::raft_txn_op("", txn), 20'000, done);
    });
  };
  CHECK(net[0].grant("c", net[2].did(), "relay").error().code == Code::wrong_type);
  net[2].join(net.channel->address, "c");
  Puppet admin(net, 'a', "admin");
  REQUIRE(await([&](auto done) { net[0]->grant("c", net[2].did(), "send", false, done); }));
  REQUIRE((add_voter(1) && add_voter(2)));

  const list::PublicKey hub = net[2]->identity().key();
  const list::Node demotion =
      admin.node({access::encode(access::RevokeOp{hub, {}}),
                  access::encode(access::GrantOp{hub, access::Role::relay, {}})},
                 nullptr, true);
  const ipld::Cid& cid = net.channel->cid;
  net.inject(cid, test::signed_message(admin.me, cid, 1, 1, sync::Nodes{{list::encode(demotion)}}));
  net.run_ms(30'000);
  REQUIRE(role_seen_by(net[0], net[2].did()) == "relay");
  CHECK_FALSE(add_voter(2));
  CHECK(put());
  net[1].set_online(false);
  CHECK_FALSE(put());
}
