// Jobs that stay open across turns, and the inboxes of the channels that wait meanwhile.
#include <doctest/doctest.h>

#include "alone.h"
#include "base/fiber.h"
#include "replicas.h"
#include "types/doc.h"
#include "types/kv.h"

using namespace ptwop;

namespace {

constexpr uint64_t kSmallShare = 64;
constexpr size_t kManyDocuments = 600;

std::vector<Bytes> document_puts(size_t count, std::string_view prefix = "") {
  std::vector<Bytes> ops;
  ops.reserve(count);
  for (size_t id = 0; id < count; ++id)
    ops.push_back(types::doc_put_op(std::string(prefix) + std::to_string(id), "\xa0", {}));
  return ops;
}

/// Replica 0 has a small budget, the `doc` channel "big" and the `kv` channel "quiet".
struct BusyDaemon {
  explicit BusyDaemon(size_t replicas = 1) : net(replicas, 119) {
    net[0].share_steps = kSmallShare;
    net[0].restart();
    big = net[replicas - 1].create("big", "doc");
    net[0].create("quiet", "kv");
    for (size_t i = 0; i + 1 < replicas; ++i) {
      REQUIRE(net[replicas - 1].grant("big", net[i].did(), "admin").ok());
      net[i].join(big->address, "big");
    }
    net.run_ms(10'000);
    big = net[0]->directory().find("big");
  }

  size_t stored_documents() {
    return net[0].store().dump(engine::Table::state, big->number).size();
  }
  uint64_t open_jobs() { return net[0]->stats().open_jobs; }

  void begin_large_write() {
    net[0]->write("big", types::doc_type(), document_puts(kManyDocuments), "",
                  [this](Result<engine::Written> result) { written = std::move(result); });
    net[0]->turn();
    REQUIRE(open_jobs() == 1);
  }

  /// Runs one turn, which must answer a put on the quiet channel.
  void turn_with_put() {
    bool is_answered = false;
    net[0]->write("quiet", types::kv_type(), {types::kv_put_op("key", "\x01", {})}, "",
                  [&](const Result<engine::Written>& result) { is_answered = result.ok(); });
    net[0]->tick();
    net[0]->turn();
    REQUIRE(is_answered);
    REQUIRE(net[0]->stats().turn_steps_max <= 2 * engine::kSharesUntilPause * kSmallShare + 2);
  }

  /// Runs the network and such turns until `done`. Returns the numbers of documents that were
  /// stored after a turn.
  std::set<size_t> run_with_puts(const std::function<bool()>& done) {
    std::set<size_t> counts;
    for (int left = 20'000; !done(); --left) {
      REQUIRE(left > 0);
      net.run_ms(1);
      turn_with_put();
      counts.insert(stored_documents());
    }
    return counts;
  }

  test::Network net;
  engine::ChannelRef big;
  std::optional<Result<engine::Written>> written;
};

}  // namespace

TEST_CASE("fair turns: a fiber pauses, resumes and runs another function") {
  Fiber fiber;
  std::string trace;
  fiber.assign([&] {
    trace += 'a';
    fiber.pause();
    trace += 'b';
  });
  CHECK(!fiber.resume());
  CHECK(trace == "a");
  CHECK(fiber.resume());
  fiber.assign([&] { trace += 'c'; });
  CHECK(fiber.resume());
  CHECK(trace == "abc");
}

TEST_CASE_FIXTURE(BusyDaemon, "fair turns: a large write is shown and published only as a whole") {
  const auto published = [&] {
    return std::ranges::count(net.published, big->cid, &std::pair<ipld::Cid, Bytes>::first);
  };
  begin_large_write();
  const auto before = published();
  const uint64_t nodes = big->nodes;
  bool has_info = false;
  net[0]->info("big", [&](const Result<engine::ChannelInfo>& info) { has_info = info.ok(); });
  size_t turns = 0;
  for (; !written; ++turns) {
    REQUIRE(stored_documents() == 0);
    REQUIRE(big->nodes == nodes);
    REQUIRE(published() == before);
    REQUIRE(!has_info);
    REQUIRE(net[0]->inspect("big")->info.job_open);
    turn_with_put();
  }
  CHECK(turns > 3);
  CHECK(written->ok());
  CHECK(stored_documents() == kManyDocuments);
  CHECK(big->nodes == nodes + 1);
  CHECK(has_info);
}

TEST_CASE(
    "fair turns: writes and received nodes are applied if a share passes at each clock read") {
  BusyDaemon daemon(2);
  test::Network& net = daemon.net;
  net[0].ms_per_clock_read = engine::ShareSize().ms + 1;
  REQUIRE(net[1].write("big", types::doc_type(), document_puts(3, "theirs")).ok());
  net[0]->write("big", types::doc_type(), document_puts(3, "ours"), "",
                [&](Result<engine::Written> result) { daemon.written = std::move(result); });
  for (int turns = 0; turns < 1'000 && daemon.stored_documents() < 6; ++turns) {
    net.run_ms(1);
    net[0]->tick();
    net[0]->turn();
  }
  CHECK(daemon.stored_documents() == 6);
  CHECK((daemon.written && daemon.written->ok()));
}

TEST_CASE_FIXTURE(BusyDaemon, "fair turns: a crash loses an open job, and keeps the other writes") {
  begin_large_write();
  turn_with_put();
  net[0].restart();
  net.run_ms(1'000);
  CHECK(!written);
  CHECK(stored_documents() == 0);
  CHECK(
      net[0].store().dump(engine::Table::state, net[0]->directory().find("quiet")->number).size() ==
      1);
  CHECK(net[0].write("big", types::doc_type(), document_puts(kManyDocuments)).ok());
  CHECK(stored_documents() == kManyDocuments);
}

TEST_CASE_FIXTURE(BusyDaemon,
                  "fair turns: a failed commit fails an open job, but no queued request") {
  begin_large_write();
  std::optional<bool> later;
  net[0]->write("big", types::doc_type(), document_puts(1, "later"), "",
                [&](const Result<engine::Written>& result) { later = result.ok(); });
  net[0].store().fail_commits = true;
  CHECK(!net[0].write("quiet", types::kv_type(), {types::kv_put_op("key", "\x01", {})}).ok());
  net[0].store().fail_commits = false;
  REQUIRE(written);
  REQUIRE(!written->ok());
  CHECK(written->error().code == Code::disk_full);
  net.run_ms(1'000);
  CHECK(later == true);
  CHECK(stored_documents() == 1);
}

TEST_CASE_FIXTURE(BusyDaemon,
                  "fair turns: leaving comes after an open job and the queued requests") {
  begin_large_write();
  std::string order;
  net[0]->write("big", types::doc_type(), document_puts(1, "later"), "",
                [&](const Result<engine::Written>& result) { order += result ? 'w' : '!'; });
  net[0]->leave("big", [&](const Result<uint64_t>& result) { order += result ? 'l' : '!'; });
  net[0]->create("big", "kv", false,
                 [&](const Result<engine::ChannelRef>& result) { order += result ? 'c' : '!'; });
  net[0]->turn();
  CHECK(written->ok());
  CHECK(order == "wlc");
  CHECK(stored_documents() == 0);
  CHECK(open_jobs() == 0);
}

TEST_CASE("fair turns: a put is answered in each turn of a merge, an undo and an adoption") {
  BusyDaemon daemon(3);
  test::Network& net = daemon.net;
  test::Replica &writer = net[1], &creator = net[2];
  creator.set_side(1);
  for (const char* prefix : {"a", "b", "c"})
    REQUIRE(writer.write("big", types::doc_type(), document_puts(kManyDocuments, prefix)).ok());
  const size_t all = 3 * kManyDocuments;

  uint64_t paused = net[0]->stats().jobs_paused;
  const auto has_paused = [&] {
    const uint64_t now = net[0]->stats().jobs_paused;
    return now > std::exchange(paused, now) + 3;
  };
  const auto has_all = [&] { return daemon.stored_documents() == all; };
  for (const size_t count : daemon.run_with_puts(has_all)) CHECK(count % kManyDocuments == 0);
  CHECK(has_paused());

  writer.set_online(false);
  creator->revoke("big", writer.did(), [](const auto& result) { REQUIRE(result.ok()); });
  creator->turn();
  creator.set_side(0);
  CHECK(daemon.run_with_puts([&] { return daemon.stored_documents() == 0; }) ==
        std::set<size_t>{0, all});
  CHECK(has_paused());

  net.run_ms(2'000);
  const engine::AdoptRequest request{writer->identity().key()};
  size_t commits = 0;
  const engine::Done<engine::Adopted> go_on = [&](const Result<engine::Adopted>& state) {
    REQUIRE(state.ok());
    ++commits;
    if (!state->cursor.empty()) net[0]->adopt("big", request, *state, go_on);
  };
  net[0]->adopt("big", request, {}, go_on);
  daemon.run_with_puts(has_all);
  CHECK(has_paused());
  CHECK(commits == 3);
}

TEST_CASE("fair turns: many channels catch up side by side") {
  constexpr size_t kChannels = 24, kBatches = 4, kBatch = 100;
  BusyDaemon daemon(2);
  test::Network& net = daemon.net;
  std::vector<uint32_t> numbers;
  for (size_t i = 0; i < kChannels; ++i) {
    const std::string name = "c" + std::to_string(i);
    numbers.push_back(net[0].join(net[1].create(name, "doc", true)->address, name)->number);
  }
  net.run_ms(10'000);
  net[0].set_side(1);
  for (size_t i = 0; i < kChannels * kBatches; ++i)
    REQUIRE(net[1]
                .write("c" + std::to_string(i % kChannels), types::doc_type(),
                       document_puts(kBatch, std::to_string(i) + "/"))
                .ok());
  net.run_ms(100);
  net[0].set_side(0);
  const uint64_t waited_before = net[0]->stats().waited_turns_max;
  uint64_t open_max = 0;
  daemon.run_with_puts([&] {
    open_max = std::max(open_max, daemon.open_jobs());
    return std::ranges::all_of(numbers, [&](uint32_t number) {
      return net[0].store().dump(engine::Table::state, number).size() == kBatches * kBatch;
    });
  });
  CHECK(open_max > 1);
  CHECK(open_max <= 16);
  CHECK(net[0]->stats().waited_turns_max > waited_before);
  CHECK(net[0]->stats().waited_turns_max < 4 * kChannels);
}

TEST_CASE_FIXTURE(BusyDaemon, "fair turns: full inboxes drop messages and hold the streams back") {
  const Bytes noise(512 << 10, 'x');
  const auto flood = [&](const ipld::Cid& channel) {
    for (int i = 0; i < 40; ++i) net[0]->on_message(channel, "stranger", noise);
  };
  size_t credits = 0;
  const auto await_room = [&] { net[0]->when_ready_for_messages([&] { ++credits; }); };
  std::vector<ipld::Cid> others;
  for (const char* name : {"a", "b", "c", "d"}) others.push_back(net[0].create(name, "kv")->cid);

  flood(big->cid);
  CHECK(net[0]->stats().queued_messages == 16);
  CHECK(net[0]->stats().refused.at("inbox_full") == 24);
  await_room();
  CHECK(credits == 1);  // One channel cannot hold a stream back.

  for (const ipld::Cid& channel : others) flood(channel);
  CHECK(net[0]->stats().queued_messages == 64);
  await_room();
  CHECK(credits == 1);
  turn_with_put();
  CHECK(credits == 2);
  CHECK(net[0]->stats().queued_messages > 32);
  CHECK(net[0]->inspect("c")->info.queued == 16);
  net.run_ms(1'000);
  CHECK(net[0]->stats().queued_messages == 0);
}

TEST_CASE("fair turns: lists that wait for a dependency do not use up the share of the others") {
  test::Alone alone;
  const engine::ChannelRef channel = alone.join("count");
  const Bytes op = types::count_add_op("k", 1);
  const list::Node withheld = alone.node({op}, nullptr, 1);
  std::vector<list::Node> nodes;
  for (uint8_t list = 2; list < 62; ++list) {
    const bool is_ready = list % 20 == 0;
    nodes.push_back(alone.node({op}, nullptr, list,
                               is_ready ? std::vector<list::At>{} : std::vector{withheld.at()}));
  }
  alone.deliver(nodes);
  alone.mono_ms_per_read = 1;  // Looking at five lists now takes a share.
  for (int turn = 0; turn < 20; ++turn) {
    alone.engine->tick();
    alone.engine->turn();
  }
  CHECK(types::count_get(engine::StateView(alone.disk, channel->number), "k")->value == 3);
}
