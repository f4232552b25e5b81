// Whether a replica knows that it is behind.
#include "engine/common/sync_state.h"

#include "alone.h"
#include "replicas.h"
#include "types/doc.h"
#include "types/kv.h"
#include "types/raft.h"
#include "types/tables.h"

using namespace ptwop;

namespace {

std::string sync_of(const engine::ChannelInfo& info) {
  return std::string(engine::name_of(engine::sync_state(info)));
}

/// Replica 0 has created a channel with three writes, and replica 1 has joined it.
struct SyncPair : test::Network {
  explicit SyncPair(const char* role, bool carry = true) : Network(2, 19) {
    const auto channel = (*this)[0].create("c", "kv");
    for (const char* key : {"a", "b", "c"})
      REQUIRE((*this)[0].write("c", types::kv_type(), {types::kv_put_op(key, "\x01", {})}).ok());
    CHECK(state(0) == "local");
    (*this)[1].join(channel->address, "c", {.carry = carry});
    CHECK(state(1) == "unknown");
    REQUIRE((*this)[0].grant("c", (*this)[1].did(), role).ok());
    CHECK(state(0) == "unknown");
    run_ms(30'000);
  }
  std::string state(size_t replica) { return sync_of((*this)[replica].info("c")); }
};

}  // namespace

TEST_CASE("sync state: it is unknown after a start, until a member reports") {
  SyncPair net("write");
  CHECK(net.state(0) == "caught_up");
  CHECK(net.state(1) == "caught_up");
  net[1].set_online(false);
  net[0].restart();
  net.run_ms(30'000);
  CHECK(net.state(0) == "unknown");
  net[1].set_online(true);
  CHECK(net.run_until(30'000, [&] { return net.state(0) == "caught_up"; }));
}

TEST_CASE("sync state: a report lapses if a request for a new one gets no response") {
  SyncPair net("write");
  net[1].set_online(false);
  net[0]->sync("c", 1'000, [](const Result<bool>&) {});
  CHECK(net.state(0) == "caught_up");
  net.run_ms(10'000);
  CHECK(net.state(0) == "unknown");
}

TEST_CASE("sync state: it is unknown while Kubo is away") {
  SyncPair net("write");
  net[0].set_online(false);
  CHECK(net.state(0) == "unknown");
}

TEST_CASE("sync state: a revoked member's cut-off writes do not count as only here") {
  test::Network net(3, 31);
  const auto channel = net[0].create("c", "kv");
  for (size_t i = 1; i < 3; ++i) {
    net[i].join(channel->address, "c");
    REQUIRE(net[0].grant("c", net[i].did(), "write").ok());
  }
  net.run_ms(30'000);
  net[0].set_online(false);
  REQUIRE(net[2].write("c", types::kv_type(), {types::kv_put_op("k", "\x01", {})}).ok());
  net.run_ms(30'000);
  net[2].set_online(false);
  net[0]->revoke("c", net[2].did(), [](const auto& revoked) { CHECK(revoked.ok()); });
  net[1].restart();
  net[0].set_online(true);
  net.run_ms(60'000);
  const engine::ChannelInfo info = net[1].info("c");
  CHECK(info.cut_off.size() == 1);
  CHECK(info.only_here == 0);
}

TEST_CASE("sync state: a fork that is repaired leaves nothing only here") {
  SyncPair net("write");
  const auto put = [&](const char* key) {
    REQUIRE(net[0].write("c", types::kv_type(), {types::kv_put_op(key, "\x01", {})}).ok());
  };
  test::MemoryStore old;
  old.copy_from(net[0].store());
  put("first branch");
  net.run_ms(10'000);
  net[0].set_online(false);
  net[0].restart_from(old);
  put("second branch");
  net[0].set_online(true);
  net.run_ms(60'000);
  for (size_t replica = 0; replica < 2; ++replica) {
    const engine::ChannelInfo info = net[replica].info("c");
    CHECK(std::ranges::count(info.lists, "fork", &engine::ListInfo::cut) == 1);
    CHECK(info.only_here == 0);
    CHECK(sync_of(info) == "caught_up");
  }
}

TEST_CASE("sync state: a hub or a sensor is not behind for what it never applies") {
  for (const bool carry : {true, false}) {
    CAPTURE(carry);
    SyncPair net("send", carry);
    CHECK(net.state(1) == "caught_up");
    CHECK(net.state(0) == "caught_up");
    CHECK(net[0].info("c").only_here == (carry ? 0 : 3));
  }
}

TEST_CASE_FIXTURE(test::Alone, "sync state: a stored node is outstanding until it is applied") {
  join("kv");
  // Each node exceeds what one turn applies.
  std::vector<list::Node> nodes;
  for (int i = 0; i < 4; ++i)
    nodes.push_back(node(std::vector<Bytes>(20'000, types::kv_put_op("k", "\x01", {})),
                         nodes.empty() ? nullptr : &nodes.back()));
  for (const list::Node& one : nodes) deliver({one});
  engine->turn();
  const engine::ChannelInfo during = engine->inspect("c")->info;
  CHECK(during.missing == 0);
  CHECK(during.nodes < nodes.size());
  CHECK(during.nodes + during.unapplied + during.queued >= nodes.size());
  CHECK(sync_of(during) == "behind");
  run_ms(3'000);
  CHECK(info().nodes == nodes.size());
  CHECK(info().unapplied == 0);
}

TEST_CASE("sync state: a tables channel is behind until its database has the merged rows") {
  test::Network net(1, 23);
  const auto channel = net[0].create("c", "tables");
  CHECK(sync_of(net[0].info("c")) == "local");
  REQUIRE(net[0].write("c", types::tables_type(), {types::doc_put_op("t/1", "\xa0", {})}).ok());
  CHECK(net[0].info("c").deriving);
  CHECK(sync_of(net[0].info("c")) == "behind");
  net[0]->update_derived(channel,
                         {.version = 1, .status = {engine::DerivedStatus::Stage::complete, 1}},
                         [](const Result<bool>& stored) { CHECK(*stored); });
  net[0]->turn();
  CHECK(sync_of(net[0].info("c")) == "local");
}

TEST_CASE("sync state: the indices that a restore skips are not counted as batches") {
  test::Network net(2, 29);
  const auto channel = net[0].create("c", "raft");
  net[0].restart(true);
  REQUIRE(net.run_until(30'000, [&] { return net[0].info("c").only_here > 0; }));
  CHECK(net[0].info("c").only_here < 10);
  net[1].join(channel->address, "c");
  REQUIRE(net[0].grant("c", net[1].did(), "read").ok());
  uint64_t most = 0;
  REQUIRE(net.run_until(120'000, [&] {
    const engine::ChannelInfo info = net[1].info("c");
    most = std::max({most, info.unapplied, info.only_here, info.missing});
    return sync_of(info) == "caught_up";
  }));
  CHECK(most > 0);
  CHECK(most < 10);
}

TEST_CASE("sync state: a Raft follower that returns is not caught up before it has the log") {
  test::Network net(2, 29);
  const auto channel = net[0].create("c", "raft");
  net[1].join(channel->address, "c");
  REQUIRE(net[0].grant("c", net[1].did(), "read").ok());
  const auto state = [&] { return sync_of(net[1].info("c")); };
  REQUIRE(net.run_until(30'000, [&] { return state() == "caught_up"; }));
  net[1].set_online(false);
  for (int key = 0; key < 40; ++key) {
    Bytes noise;
    while (noise.size() < 50'000) append_be64(noise, net.random());
    types::RaftTxn txn;
    txn.then = {{types::RaftStep::Kind::put, std::to_string(key),
                 ipld::CborWriter().bytes(noise).take(), 0}};
    net[0]->propose("c", nullptr, types::raft_txn_op("", txn), 1'000,
                    [](const Result<engine::ProposalResult>& written) { CHECK(written.ok()); });
    net[0]->turn();
  }
  net.run_ms(60'000);
  CHECK(state() == "unknown");
  CHECK(net[0].info("c").only_here >= 40);
  net[1].set_online(true);
  uint64_t unapplied_max = 0;
  REQUIRE(net.run_until(120'000, [&] {
    unapplied_max = std::max(unapplied_max, net[1].info("c").unapplied);
    return state() == "caught_up";
  }));
  CHECK(unapplied_max > 0);
  CHECK(net[1].info("c").channel->nodes == channel->nodes);
}

TEST_CASE("sync state: a copy counts while its holder is off, but not after it left or lost it") {
  test::Network net(2, 37, {}, true);
  const auto channel = net[0].create("c", "kv");
  net[1].join(channel->address, "c");
  REQUIRE(net[0].grant("c", net[1].did(), "write").ok());
  net.run_ms(30'000);
  test::MemoryStore backup;
  backup.copy_from(net[1].store());
  REQUIRE(net[0].write("c", types::kv_type(), {types::kv_put_op("k", "\x01", {})}).ok());
  const auto only_here = [&] { return net[0].info("c").only_here; };
  REQUIRE(net.run_until(30'000, [&] { return only_here() == 0; }));
  SUBCASE("off") {
    net[1].set_online(false);
    net.run_ms(600'000);
    CHECK(only_here() == 0);
  }
  SUBCASE("revoked") {
    net[1].set_online(false);
    net[0]->revoke("c", net[1].did(), [](const auto& revoked) { CHECK(revoked.ok()); });
    net.run_ms(30'000);
    CHECK(only_here() == 1);
  }
  SUBCASE("restored") {
    net[0].unheard_by = {1};
    net[1].restart_from(backup, true);
    net.run_ms(30'000);
    CHECK(only_here() == 1);
  }
  SUBCASE("left, and joined again") {
    net[1]->leave("c", [](const auto& left) { CHECK(*left == 0); });
    net[1]->turn();
    net.run_ms(5'000);
    CHECK(only_here() == 1);
    CHECK(net[0].info("c").is_deserted);
    CHECK(sync_of(net[0].info("c")) == "unknown");
    net[1].join(channel->address, "c");
    net.run_ms(30'000);
    CHECK(only_here() == 0);
    CHECK(sync_of(net[0].info("c")) == "caught_up");
  }
}

TEST_CASE("sync state: an idle Raft replica that is cut off is not caught up when it is asked") {
  test::Network net(3, 41);
  const auto channel = net[0].create("c", "raft");
  for (size_t i = 1; i < net.size(); ++i) {
    net[i].join(channel->address, "c");
    REQUIRE(net[0].grant("c", net[i].did(), "write").ok());
    bool is_added = false;
    net[0]->set_voter("c", net[i].did(), engine::VoterChange::add, 60'000,
                      [&is_added](const auto& added) { is_added = added.ok(); });
    REQUIRE(net.run_until(60'000, [&] { return is_added; }));
  }
  const auto state = [&net](size_t i) {
    std::string out;
    net[i]->confirm_sync_state("c", [&] { out = sync_of(net[i]->inspect("c")->info); });
    net[i]->turn();
    REQUIRE(net.run_until(3'000, [&] { return !out.empty(); }));
    return out;
  };
  size_t cut = 0;
  SUBCASE("the leader") {}
  SUBCASE("a follower") { cut = 1; }
  net.run_ms(60'000);
  CHECK(state(cut) == "caught_up");
  net.run_ms(60'000);
  net[cut].set_side(1);
  CHECK(state(cut) == "unknown");
  net[cut].set_side(0);
  net.run_ms(60'000);
  CHECK(state(cut) == "caught_up");
}
