// A day of daemons beside a Kubo, real or fake: time goes on as soon as Kubo has answered all.
#include <doctest/doctest.h>

#include <cstdlib>
#include <memory>
#include <optional>
#include <tuple>

#include "base/json.h"
#include "engine/blocks/pins.h"
#include "engine/engine.h"
#include "ipld/dag_cbor.h"
#include "kubo/address.h"
#include "kubo/client.h"
#include "net/http_client.h"
#include "support/chance.h"
#include "support/fake_kubo.h"
#include "support/kubo_replica.h"
#include "support/memory_store.h"
#include "types/kv.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr uint64_t kHourMs = 3'600'000;

struct Day;

/// The engine of one daemon, in memory, with a client of Kubo as in the program.
struct Member : engine::Gossip, engine::BlockStore {
  explicit Member(Day& day);

  kubo::Events events() {
    kubo::Events events;
    events.on_stored = [this](uint64_t ticket, bool ok) {
      --asked;
      CHECK(ok);
      engine.on_stored(ticket, ok);
    };
    events.on_pinned = [this](const ipld::Cid& cid, bool ok) {
      --asked;
      CHECK(ok);
      engine.on_pinned(cid, ok);
    };
    events.on_block = [this](const ipld::Cid& cid, const Result<Bytes>& block) {
      --asked;
      engine.on_block(cid, block);
    };
    events.on_removed = [this](const std::vector<ipld::Cid>& gone) {
      --asked;
      removed += gone.size();
      engine.on_removed(gone);
    };
    return events;
  }
  uint64_t node_bytes() const {
    uint64_t sum = 0;
    (void)store.scan(engine::Table::nodes, "", "", false, [&](BytesView, BytesView node) {
      sum += node.size();
      return true;
    });
    return sum;
  }

  void subscribe(const ipld::Cid&) override {}
  void unsubscribe(const ipld::Cid&) override {}
  void publish(const ipld::Cid& channel, Bytes message) override;
  void put(uint64_t ticket, std::vector<engine::Block> blocks) override {
    ++asked;
    client.put(ticket, std::move(blocks));
  }
  void get(const ipld::Cid& cid) override {
    ++asked;
    client.get(cid);
  }
  void pin(const ipld::Cid& last, const ipld::Cid& next) override {
    ++asked;
    client.pin(last, next);
  }
  void unpin(const ipld::Cid& cid) override { client.unpin(cid); }
  void remove(std::vector<ipld::Cid> cids) override {
    ++asked;
    client.remove(std::move(cids));
  }

  Day& day;
  MemoryStore store;
  size_t asked = 0;  ///< Of Kubo, and not answered yet.
  size_t removed = 0;
  kubo::Client client;
  engine::Engine engine;
};

/// One Kubo, the daemons beside it, and a time that all of them share.
struct Day : Clock {
  Day() {
    one.engine.create("c", "kv", false, [this](const auto& r) {
      REQUIRE(r.ok());
      address = (*r)->address;
    });
    one.engine.turn();
  }
  std::string start_kubo() {
    if (const char* real = std::getenv("PTWOP_TEST_KUBO_A")) return real;
    return fake.emplace(net).api();
  }

  Member& another() {
    members.push_back(std::make_unique<Member>(*this));
    return *members.back();
  }

  void pass(uint64_t ms) {
    for (const uint64_t end = now + ms; now < end;) {
      uint64_t next = end;
      for (const auto& member : members) {
        member->engine.tick();
        next = std::min(next, member->engine.turn());
      }
      while (asked() > 0) {
        const size_t before = asked();
        REQUIRE(run_until(
            loop, [&] { return asked() != before; }, 60'000));
        for (const auto& member : members) next = std::min(next, member->engine.turn());
      }
      for (auto& [from, topic, message] : std::exchange(messages, {})) {
        from->engine.on_published(topic, true);
        for (const auto& member : members)
          if (member.get() != from) member->engine.on_message(topic, "kubo", message);
      }
      now = std::clamp(next, now + 1, end);
    }
  }
  size_t asked() const {
    size_t sum = 0;
    for (const auto& member : members) sum += member->asked;
    return sum;
  }

  void write_for(uint64_t ms) {
    for (const uint64_t end = now + ms; now < end; pass(10'000)) {
      Bytes value(120, 'v');
      for (char& c : value) c = static_cast<char>('0' + chance.random() % 64);
      ipld::CborWriter w;
      w.text(value);
      const std::string key = "key" + std::to_string(chance.random() % 50);
      one.engine.write("c", types::kv_type(), {types::kv_put_op(key, w.out(), {})}, "",
                       [](const auto& r) { REQUIRE(r.ok()); });
    }
  }

  net::HttpResponse ask_kubo(const std::string& path) {
    net::HttpClient http(loop);
    std::optional<Result<net::HttpResponse>> got;
    net::HttpRequest request;
    request.url = kubo::parse_api_address(api)->url + "/api/v0/" + path;
    request.on_done = [&](Result<net::HttpResponse> response) { got = std::move(response); };
    http.start(std::move(request));
    REQUIRE(run_until(loop, [&] { return got.has_value(); }));
    REQUIRE(got->ok());
    return std::move(**got);
  }
  uint64_t repo_bytes() {
    const auto body = json::parse(ask_kubo("repo/stat?size-only=true").body, 4);
    REQUIRE(body.ok());
    const json::Value* size = body->find("RepoSize");
    REQUIRE(size);
    return std::stoull(std::string(size->text));
  }
  /// Kubo has all that this daemon pins.
  bool whole(Member& member) {
    const uint32_t channel = member.engine.directory().find("c")->number;
    const auto pin = engine::stored_pin(member.store, channel);
    REQUIRE(pin.ok());
    REQUIRE(*pin);
    return ask_kubo("dag/stat?progress=false&offline=true&arg=" + pin->text()).status == 200;
  }

  uint64_t wall_ms() const override { return 1'700'000'000'000 + now; }
  uint64_t mono_ms() const override { return now; }

  boost::asio::io_context loop;
  FakeNet net{loop, 1};
  std::optional<FakeKubo> fake;
  const std::string api = start_kubo();
  std::string address;
  Chance chance;
  uint64_t now = 1'000;
  std::vector<std::tuple<Member*, ipld::Cid, Bytes>> messages;
  std::vector<std::unique_ptr<Member>> members;
  Member& one = another();
};

Member::Member(Day& d)
    : day(d),
      client(d.loop, {.address = d.api}, events()),
      engine({store, *this, *this, d, d.chance}, access::Identity::make(d.chance)) {
  client.start();
  REQUIRE(run_until(d.loop, [&] { return client.snapshot().connected; }));
  REQUIRE(engine.open().ok());
  engine.on_kubo({true, true});
}

void Member::publish(const ipld::Cid& channel, Bytes message) {
  day.messages.emplace_back(this, channel, std::move(message));
}

}  // namespace

TEST_CASE_FIXTURE(Day, "a write every ten seconds for a day fills no disk" *
                           doctest::test_suite("slow")) {
  const uint64_t before = repo_bytes();
  write_for(24 * kHourMs);
  const uint64_t nodes = one.node_bytes(), grown = repo_bytes() - before;
  MESSAGE("nodes: ", nodes / 1'000, " kB; Kubo's repository grew by ", grown / 1'000, " kB; ",
          one.removed, " blocks were removed");
  CHECK(one.removed > 0);
  CHECK(grown <= 3 * nodes);
}

TEST_CASE_FIXTURE(Day, "two daemons beside one Kubo take nothing from each other") {
  Member& two = another();
  two.engine.join(address, "c", [](const auto& r) { REQUIRE(r.ok()); });
  write_for(2 * kHourMs);
  CHECK(two.node_bytes() == one.node_bytes());
  CHECK(one.removed > 0);
  CHECK(whole(one));
  CHECK(whole(two));
  // What the one that goes had pinned, the other one keeps.
  one.engine.leave("c", [](const auto& r) { REQUIRE(r.ok()); });
  pass(3 * kHourMs);
  CHECK(whole(two));
}
