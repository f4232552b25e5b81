// Replicas that decide on one order, in virtual time and by pubsub alone.
#include <doctest/doctest.h>

#include "engine/common/records.h"
#include "engine/consensus/stored_position.h"
#include "engine/turn/transaction.h"
#include "replicas.h"
#include "types/raft.h"

using namespace ptwop;
using test::MemoryStore;
using test::Network;
using test::Replica;

namespace {

using Asked = std::shared_ptr<std::optional<Result<engine::ProposalResult>>>;

/// Of a channel "c", whose first `voters` replicas decide.
struct Deciders : Network {
  Deciders(size_t count, size_t voters, uint64_t seed, bool streams = false)
      : Network(count, seed, {}, streams) {
    const auto channel = at(0).create("c", "raft");
    for (size_t i = 1; i < count; ++i) {
      at(i).join(channel->address, "c");
      REQUIRE(at(0).grant("c", at(i).did(), "write").ok());
      run_ms(500);
    }
    for (size_t i = 1; i < voters; ++i) vote(0, i, true);
  }
  Replica& at(size_t i) { return (*this)[i]; }

  void vote(size_t admin, size_t who, bool votes) {
    bool done = false;
    at(admin)->set_voter("c", at(who).did(),
                         votes ? engine::VoterChange::add : engine::VoterChange::remove, 30'000,
                         [&](const auto& r) { done = r.ok(); });
    at(admin)->turn();
    run_until(30'000, [&] { return done; });
    REQUIRE(done);
    run_ms(8'000);  // until it has caught up
  }
  /// Unless somebody was there first.
  Asked take(size_t who, const std::string& key, size_t bytes = 1, uint64_t timeout_ms = 20'000) {
    types::RaftTxn txn;
    txn.conditions = {{key, 0}};
    txn.then = {
        {types::RaftStep::Kind::put, key, ipld::CborWriter().bytes(Bytes(bytes, 'x')).take(), 0}};
    txn.otherwise = {{types::RaftStep::Kind::get, key, {}, 0}};
    auto asked = std::make_shared<std::optional<Result<engine::ProposalResult>>>();
    at(who)->propose("c", nullptr, types::raft_txn_op("", txn), timeout_ms,
                     [asked](Result<engine::ProposalResult> r) { asked->emplace(std::move(r)); });
    at(who)->turn();
    return asked;
  }
  /// Whether it was taken; an error's code.
  int outcome(const Asked& asked) {
    run_until(30'000, [&] { return asked->has_value(); });
    REQUIRE(asked->has_value());
    const Result<engine::ProposalResult>& result = **asked;
    return result ? result->outcome.held : static_cast<int>(result.error().code);
  }
  int taken(size_t who, const std::string& key) { return outcome(take(who, key)); }
};

/// What no compression makes smaller.
Bytes noise(size_t size) {
  std::mt19937_64 random(size);
  Bytes out;
  while (out.size() < size) append_be64(out, random());
  return out;
}

constexpr int kMajority = static_cast<int>(Code::no_majority);

}  // namespace

TEST_CASE("one takes what several want, wherever they ask") {
  Deciders net(4, 3, 1);
  CHECK(net.taken(3, "seat") == 1);
  for (size_t i = 0; i < 4; ++i) CHECK(net.taken(i, "seat") == 0);
}

TEST_CASE("a clock that was set back keeps nobody from writing") {
  Deciders net(3, 3, 2);
  CHECK(net.taken(1, "a") == 1);
  net.at(1).clock_offset_ms = -600'000;
  net.at(1).restart();
  net.run_ms(5'000);
  CHECK(net.taken(1, "b") == 1);
}

TEST_CASE("who joins gets a state of large values, and writes") {
  Network net(2, 3);
  const auto channel = net[0].create("c", "raft");
  for (const size_t bytes : {500'000, 600'000}) {
    for (int i = 0; i < 8; ++i) {
      types::RaftTxn txn;
      txn.then = {{types::RaftStep::Kind::put, std::to_string(bytes + static_cast<size_t>(i)),
                   ipld::CborWriter().bytes(noise(bytes)).take(), 0}};
      net[0]->propose("c", nullptr, types::raft_txn_op("", txn), 1'000,
                      [](const auto& r) { CHECK(r.ok()); });
      net[0]->turn();
      net.run_ms(50);
    }
  }
  net[1].join(channel->address, "c");
  REQUIRE(net[0].grant("c", net[1].did(), "write").ok());
  const auto applied = [&](size_t i) {
    uint64_t at = 0;
    net[i]->group_status("c", [&](const auto& r) { at = r ? r->applied : 0; });
    net[i]->turn();
    return at;
  };
  CHECK(net.run_until(30'000, [&] { return applied(1) > 0 && applied(1) == applied(0); }));
}

TEST_CASE("a copy from a backup decides nothing alone") {
  Deciders net(3, 1, 4);
  MemoryStore old;
  old.copy_from(net.at(0).store());
  net.vote(0, 1, true);
  net.vote(0, 2, true);
  net.at(0).set_online(false);
  net.run_ms(5'000);
  CHECK(net.taken(1, "seat") == 1);
  net.at(0).restart_from(old, true);
  CHECK(net.outcome(net.take(0, "seat", 1, 3'000)) == kMajority);
  net.at(0).set_online(true);
  net.run_ms(15'000);
  CHECK(net.taken(0, "seat") == 0);
}

TEST_CASE("a disk that fails for a moment makes nothing unwritten that others have") {
  Deciders net(3, 3, 5);
  const Asked asked = net.take(0, "seat");
  net.at(0).store().fail_commits = true;
  net.run_ms(300);
  net.at(0).store().fail_commits = false;
  const int said = net.outcome(asked);
  if (said != 1) CHECK(said == static_cast<int>(Code::outcome_unknown));
}

TEST_CASE("who decides is found among many members") {
  Deciders net(19, 1, 6);
  net.vote(0, 18, true);
  net.vote(0, 0, false);
  net.run_ms(10'000);
  CHECK(net.taken(3, "seat") == 1);
}

namespace {

/// A cut network: `who` cannot reach a majority of those who decide, and goes on alone.
void force_new_group(Deciders& net, size_t who) {
  std::string at;
  net.at(who)->force_new_group("c", [&](const auto& r) { at = r ? *r : r.error().message; });
  net.at(who)->turn();
  REQUIRE_MESSAGE(list::At::from_token(at).has_value(), at);
}

std::vector<std::string> discarded_writes(Deciders& net, size_t who) {
  std::vector<std::string> keys;
  net.at(who)->discarded_writes("c", "", 100, [&](const auto& r) {
    REQUIRE(r.ok());
    for (const auto& [key, value] : r->entries) keys.push_back((value ? "" : "-") + key);
  });
  net.at(who)->turn();
  return keys;
}

std::string leader(Deciders& net, size_t who) {
  std::string out;
  net.at(who)->group_status("c", [&](const auto& r) { out = r ? r->leader : ""; });
  net.at(who)->turn();
  return out;
}

}  // namespace

TEST_CASE("one goes on where a majority is gone, and who comes back joins it") {
  Deciders net(4, 3, 8);
  CHECK(net.taken(0, "before") == 1);
  CHECK(net.taken(3, "dropped") == 1);
  net.at(0).set_side(1);
  net.run_ms(15'000);
  CHECK(net.taken(1, "there") == 1);
  CHECK(net.taken(3, "there too") == 1);
  CHECK(net.outcome(net.take(0, "here", 1, 3'000)) == kMajority);

  force_new_group(net, 0);
  const Asked here = net.take(0, "here");
  CHECK(net.outcome(here) == 1);
  CHECK((*here)->value().outcome.results[0].version > types::kRestartGap);
  CHECK(net.taken(0, "before") == 0);

  net.at(0).set_side(0);
  CHECK(net.run_until(90'000, [&] {
    for (size_t i = 1; i < 4; ++i)
      if (leader(net, i) != net.at(0).did()) return false;
    return true;
  }));
  net.run_ms(20'000);
  for (size_t i = 0; i < 4; ++i) {
    CHECK(net.taken(i, "here") == 0);
    CHECK(net.taken(i, "before") == 0);
  }
  CHECK(discarded_writes(net, 0).empty());
  for (size_t i = 1; i < 4; ++i)
    CHECK(discarded_writes(net, i) == std::vector<std::string>{"there", "there too"});
  CHECK(net.taken(2, "there") == 1);
  net.vote(0, 1, true);
  CHECK(net.taken(1, "again") == 1);
}

TEST_CASE("of two who went on alone one does when they meet") {
  Deciders net(3, 3, 9);
  bool granted = false;
  net.at(0)->grant("c", net.at(1).did(), "admin", false, [&](const auto& r) { granted = r.ok(); });
  net.at(0)->turn();
  REQUIRE(net.run_until(5'000, [&] { return granted; }));
  for (int i = 0; i < 3; ++i) net.at(static_cast<size_t>(i)).set_side(i);
  net.run_ms(5'000);
  for (const size_t who : {0, 1}) {
    force_new_group(net, who);
    CHECK(net.taken(who, "seat") == 1);
  }
  for (size_t i = 0; i < 3; ++i) net.at(i).set_side(0);
  CHECK(net.run_until(90'000, [&] {
    return !leader(net, 0).empty() && leader(net, 0) == leader(net, 1) &&
           leader(net, 0) == leader(net, 2);
  }));
  net.run_ms(20'000);
  CHECK(net.taken(2, "seat") == 0);
  CHECK(discarded_writes(net, 0).size() + discarded_writes(net, 1).size() == 1);
}

TEST_CASE("a follower of an earlier restore does not stop the group of a later one") {
  for (uint64_t seed = 20; seed < 26; ++seed) {  // the eras are random: try both orders
    Deciders net(3, 1, seed);
    MemoryStore backup;
    backup.copy_from(net.at(0).store());
    net.at(1).set_online(false);
    net.at(0).restart_from(backup, true);
    force_new_group(net, 0);
    CHECK(net.taken(2, "first") == 1);
    net.at(2).set_online(false);
    net.at(0).restart_from(backup, true);
    force_new_group(net, 0);
    net.at(1).set_online(true);
    net.vote(0, 1, true);
    net.at(2).set_online(true);
    net.take(2, "wakes the group");
    net.run_ms(40'000);
    CHECK(net.taken(1, "second") == 1);
  }
}

TEST_CASE("an idle leader finds a restored group when a stream to it opens") {
  Deciders net(2, 1, 7, true);
  REQUIRE(net.at(0).grant("c", net.at(1).did(), "admin").ok());
  CHECK(net.taken(1, "before") == 1);
  net.at(0).set_side(1);
  net.at(0).restart();
  net.run_ms(10'000);
  force_new_group(net, 1);
  net.run_ms(40'000);
  net.at(0).set_side(0);
  net.run_ms(10'000);
  uint64_t terms[2] = {};
  for (const size_t i : {0u, 1u}) {
    net[i]->group_status("c", [&](const auto& status) { terms[i] = status->term; });
    net[i]->turn();
  }
  CHECK(terms[0] == terms[1]);
}

TEST_CASE("a state that was on its way replaces nothing that was decided since") {
  Deciders net(3, 3, 10);
  net.at(0).set_side(1);
  net.run_ms(5'000);
  for (int i = 0; i < 24; ++i) {  // more than the log keeps
    types::RaftTxn txn;
    txn.then = {{types::RaftStep::Kind::put, std::to_string(i),
                 ipld::CborWriter().bytes(noise(500'000 + static_cast<size_t>(i))).take(), 0}};
    net.at(1)->propose("c", nullptr, types::raft_txn_op("", txn), 20'000,
                       [](const auto& r) { CHECK(r.ok()); });
    net.at(1)->turn();
    net.run_ms(1'000);
  }
  const size_t before = net.at(0).blocks().size();
  net.at(0).set_side(0);
  REQUIRE(net.run_until(60'000, [&] { return net.at(0).blocks().size() > before + 4; }));
  net.at(0).set_side(1);
  net.run_ms(3'000);
  force_new_group(net, 0);
  CHECK(net.taken(0, "here") == 1);
  net.at(0).set_side(0);
  net.run_ms(90'000);
  for (size_t i = 0; i < 3; ++i) CHECK(net.taken(i, "here") == 0);
}

TEST_CASE("a replica stops at an unknown operation, also after a restart") {
  Deciders net(4, 3, 9);
  const auto propose = [&](const Bytes& op) {
    auto asked = std::make_shared<std::optional<Result<engine::ProposalResult>>>();
    net[0]->propose("c", nullptr, op, 20'000, [asked](const auto& r) { asked->emplace(r); });
    net[0]->turn();
    return net.outcome(asked);
  };
  const auto status = [&](size_t i) {
    engine::GroupStatus out;
    net[i]->group_status("c", [&](const auto& r) { out = *r; });
    net[i]->turn();
    return out;
  };
  // Malformed operations are rejected, and the log continues.
  constexpr int kInvalid = static_cast<int>(Code::invalid_params);
  CHECK(propose(ipld::CborWriter().array(1).text("lock").take()) == kInvalid);
  CHECK(propose(ipld::CborWriter().array(1).unsigned_integer(7).take()) == kInvalid);
  CHECK(net.taken(3, "before") == 1);
  net.run_ms(1'000);
  const uint64_t applied = status(0).applied;

  CHECK(propose(ipld::CborWriter().array(1).text("of a later version").take()) ==
        static_cast<int>(Code::outcome_unknown));
  net.run_ms(1'000);
  net[1].restart();
  net.run_ms(5'000);
  for (size_t i = 0; i < 4; ++i) {
    const engine::GroupStatus its = status(i);
    CHECK(its.outdated);
    CHECK(its.applied == applied);
    CHECK(its.why_not.find("upgrade ptwopd") != std::string::npos);
    CHECK(net.taken(i, "after") == static_cast<int>(Code::outdated));
    std::optional<Code> read;
    net[i]->read_barrier("c", 1'000, [&](const auto& r) { read = r.error().code; });
    net[i]->turn();
    CHECK(read == Code::outdated);
  }
}

TEST_CASE("a stored state is known to be the latest only while its daemon is the only voter") {
  Deciders net(2, 1, 5);
  const auto position = [&](size_t i, const engine::StoreReader& store) {
    const auto found = engine::stored_position(store, *net[i]->directory().find("c"), "",
                                               net[i]->identity().key());
    REQUIRE((found && *found));
    return **found;
  };
  const auto is_latest = [&](size_t i) { return position(i, net[i].store()).is_latest; };
  const Asked written = net.take(0, "a");
  CHECK(net.outcome(written) == 1);
  net.run_ms(2'000);
  CHECK(position(0, net[0].store()).applied.token() == (**written)->at);
  CHECK(is_latest(0));
  CHECK(!is_latest(1));

  net.vote(0, 1, true);
  CHECK(!is_latest(0));
  CHECK(!is_latest(1));
  net.vote(0, 0, false);
  CHECK(!is_latest(0));
  CHECK(is_latest(1));

  // As when the leader's own removal has arrived, but not yet the news of its commit.
  MemoryStore behind;
  behind.copy_from(net[1].store());
  const list::At at = position(1, behind).applied;
  engine::Transaction txn(behind);
  txn.put(engine::Table::nodes,
          engine::node_key(net[1]->directory().find("c")->number, at.list, at.position.number + 1),
          "an entry");
  REQUIRE(behind.commit(txn.take(), true).ok());
  CHECK(!position(1, behind).is_latest);
}
