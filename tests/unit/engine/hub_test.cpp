// A voter without the read key keeps a snapshot, and passes it on. No replica here has bitswap.
#include "erasure_fixture.h"
#include "types/raft.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

/// Replicas 0 and 1 can read. Replica 2 is the hub. Replica 1 is offline.
struct WithHub : Erasing {
  explicit WithHub(size_t replicas = 3) : Erasing(replicas, 2, "raft", false, std::nullopt, true) {
    (*this)[2].join(channel->address, "c");
    REQUIRE((*this)[0].grant("c", (*this)[2].did(), "send").ok());
    for (size_t i = 0; i < size(); ++i) (*this)[i].has_bitswap = false;
    for (const size_t i : {1, 2}) {
      bool votes = false;
      (*this)[0]->set_voter("c", (*this)[i].did(), engine::VoterChange::add, 30'000,
                            [&](const auto& done) { votes = done.ok(); });
      REQUIRE(becomes(*this, 30'000, [&] { return votes; }));
      run_ms(8'000);
    }
    (*this)[1].set_online(false);
  }
  bool put(size_t i, const std::string& key, size_t bytes) {
    std::string value(bytes, ' ');
    for (char& c : value) c = static_cast<char>(random());
    types::RaftTxn txn;
    txn.then = {{types::RaftStep::Kind::put, key, ipld::CborWriter().bytes(value).take(), 0}};
    std::optional<bool> done;
    (*this)[i]->propose("c", nullptr, types::raft_txn_op("", txn), 60'000,
                        [&](const auto& result) { done = result.ok(); });
    return becomes(*this, 70'000, [&] { return done.has_value(); }) && *done;
  }
  /// Overwrites three keys until the logs have been compacted.
  void outgrow_the_log() {
    for (int n = 0; n < 12; ++n, run_ms(2'000))
      REQUIRE(put(0, "k" + std::to_string(n % 3), 500'000));
    run_ms(20'000);
  }
  size_t kept_rows() {
    size_t rows = 0;
    REQUIRE((*this)[2]
                .store()
                .scan(engine::Table::meta, "i", "j", false, [&](auto, auto) { return ++rows; })
                .ok());
    return rows;
  }
};

}  // namespace

TEST_CASE_FIXTURE(WithHub, "hub: it replaces its snapshot, and passes it on after a restart") {
  outgrow_the_log();
  outgrow_the_log();
  CHECK(kept_rows() > 1);
  CHECK(kept_rows() <= 5);
  (*this)[0].set_online(false);
  (*this)[2].restart();
  (*this)[1].set_online(true);
  CHECK(put(1, "later", 1));
  CHECK((*this)[1]->stats().blocks_fetched > 0);
}

TEST_CASE("a follower that loses a snapshot offer in a restart gets it again over the new stream") {
  WithHub group(4);
  test::Replica& follower = group[3];
  follower.join(group.channel->address, "c");
  group[0]->grant("c", follower.did(), "read", false, [](const auto& at) { CHECK(at.ok()); });
  group.run_ms(20'000);
  follower.set_online(false);
  group.outgrow_the_log();
  test::MemoryStore before_the_offer;
  before_the_offer.copy_from(follower.store());
  follower.set_online(true);
  const auto is_downloading = [&] { return follower->stats().blocks_fetched > 0; };
  REQUIRE(group.run_until(30'000, is_downloading));
  follower.restart_from(before_the_offer);
  CHECK(group.run_until(3'000, is_downloading));
}

TEST_CASE_FIXTURE(WithHub, "hub: it erases its snapshot once it can read") {
  outgrow_the_log();
  REQUIRE(kept_rows() > 0);
  (*this)[0]->grant("c", (*this)[2].did(), "write", false, [](const auto& at) { CHECK(at.ok()); });
  run_ms(20'000);
  CHECK(put(2, "later", 1));
  CHECK(kept_rows() == 0);
}

TEST_CASE("hub: it gives up the leadership, so that a reader can follow") {
  WithHub group(4);
  const auto applied = [&](size_t i) {
    const uint32_t number = group[i]->directory().find("c")->number;
    return group[i].store().dump(engine::Table::state, number).size();
  };
  group[3].join(group.channel->address, "c");
  group[0]->grant("c", group[3].did(), "read", false, [](const auto& at) { CHECK(at.ok()); });
  group.run_ms(20'000);
  group[3].set_online(false);
  group[0]->resign();
  group[0]->turn();
  group.run_ms(20'000);
  const size_t before = applied(3);
  REQUIRE(group.put(0, "while the hub leads", 1));
  group[3].set_online(true);
  CHECK(becomes(group, 60'000, [&] { return applied(3) > before; }));
}

TEST_CASE("a replica without a role does not poll the voters") {
  Erasing group(3, 2, "raft");
  group[2].join(group.channel->address, "c");
  group.run_ms(60'000);
  const uint64_t before = group[2]->stats().messages_sent;
  REQUIRE(before > 0);
  group.run_ms(60'000);
  CHECK(group[2]->stats().messages_sent - before < 10);
}
