// Documents that exist only while somebody holds them, on several replicas.
#include <doctest/doctest.h>

#include "ipld/dag_cbor.h"
#include "ipld/json_pointer.h"
#include "replicas.h"
#include "types/doc.h"

using namespace ptwop;
using test::Network;

namespace {

using Connection = std::shared_ptr<std::atomic<bool>>;

/// Three replicas that may write; the first one holds a document for a connection.
struct Registry {
  Network net{3, 11};
  std::vector<engine::ChannelRef> refs;
  Connection connection = std::make_shared<std::atomic<bool>>(false);

  Registry() {
    refs.push_back(net[0].create("c", "doc"));
    for (size_t i = 1; i < net.size(); ++i) {
      refs.push_back(net[i].join(refs[0]->address, "c"));
      REQUIRE(net[0].grant("c", net[i].did(), "write").ok());
    }
    net.run_ms(3'000);
    put(0, 1, connection);
    net.run_ms(1'000);
    REQUIRE(values() == std::vector<int64_t>{1, 1, 1});
  }

  void put(size_t who, int64_t value, const Connection& keeper = nullptr, bool late = false) {
    const Bytes object = ipld::CborWriter().map(1).key("n").integer(value).take();
    bool ok = false;
    net[who]->write(
        "c", types::doc_type(), {types::doc_put_op("d", object, {}, keeper != nullptr)}, "",
        [&](const auto& written) { ok = written.ok(); },
        [this](const types::StateReader& state, std::vector<Bytes>& ops) -> Result<void> {
          PTWOP_TRY(ops, types::doc_ops_upon(state, ops, net.now_ms));
          return {};
        },
        keeper);
    if (late) net[who]->tick();  // in the same turn
    net[who]->turn();
    REQUIRE(ok);
  }
  void end(size_t who, const Connection& its) {
    *its = true;
    net[who]->on_ended();
    net[who]->turn();
  }
  /// What each replica has; 0: nothing.
  std::vector<int64_t> values() {
    std::vector<int64_t> out;
    for (size_t i = 0; i < net.size(); ++i) {
      const engine::StateView state(net[i].store(), refs[i]->number);
      const auto entry = types::doc_get(state, "d", net.now_ms);
      REQUIRE(entry.ok());
      out.push_back(*entry ? ipld::CborReader(*ipld::at_pointer((*entry)->value, "/n")).integer()
                           : 0);
    }
    return out;
  }
  uint64_t nodes() { return net[0].info("c").nodes; }
};

using Values = std::vector<int64_t>;

}  // namespace

TEST_CASE("a held document is there as long as its connection, and costs nothing meanwhile") {
  Registry r;
  const uint64_t nodes = r.nodes();
  r.net.run_ms(10 * 60'000);
  CHECK(r.values() == Values{1, 1, 1});
  CHECK(r.nodes() == nodes);
  r.end(0, r.connection);
  CHECK(r.values()[0] == 0);
  r.net.run_ms(1'000);
  CHECK(r.values() == Values{0, 0, 0});
}

TEST_CASE("it goes with the last connection that holds it, here and elsewhere") {
  Registry r;
  const Connection second = std::make_shared<std::atomic<bool>>(false);
  const Connection elsewhere = std::make_shared<std::atomic<bool>>(false);
  r.put(0, 2, second);
  r.end(0, r.connection);
  r.net.run_ms(10'000);
  CHECK(r.values() == Values{2, 2, 2});
  r.put(1, 3, elsewhere);
  r.net.run_ms(1'000);
  r.end(0, second);
  r.net.run_ms(10'000);
  CHECK(r.values() == Values{3, 3, 3});
  r.end(1, elsewhere);
  r.net.run_ms(1'000);
  CHECK(r.values() == Values{0, 0, 0});
}

TEST_CASE("a later put makes it an ordinary document") {
  Registry r;
  r.put(2, 2);
  r.net.run_ms(10'000);
  r.end(0, r.connection);
  r.net.run_ms(100'000);
  CHECK(r.values() == Values{2, 2, 2});
}

TEST_CASE("it may become one in the turn in which its holder looks after it") {
  Registry registry;
  registry.net.now_ms += 6'000;
  registry.put(0, 2, nullptr, true);
  registry.net.run_ms(1'000);
  CHECK(registry.values() == Values{2, 2, 2});
}

TEST_CASE("a daemon that starts again deletes what it held") {
  Registry r;
  r.net[0].restart();
  r.net.run_ms(6'000);
  CHECK(r.values() == Values{0, 0, 0});
}

TEST_CASE("a client that reconnects after a restart keeps its document") {
  Registry r;
  r.net[0].restart();
  r.net.run_ms(3'000);
  CHECK(r.values() == Values{1, 1, 1});
  const Connection second = std::make_shared<std::atomic<bool>>(false);
  r.put(0, 2, second);
  SUBCASE("for as long as the new connection lasts") {
    r.net.run_ms(100'000);
    CHECK(r.values() == Values{2, 2, 2});
  }
  SUBCASE("and no longer") {
    r.end(0, second);
    CHECK(r.values()[0] == 0);
  }
}

TEST_CASE("where a daemon is gone another one deletes what it held, 30 to 60 s after") {
  Registry r;
  r.net.run_ms(60'000);
  r.net[0].set_online(false);
  r.net.run_ms(29'000);
  CHECK(r.values() == Values{1, 1, 1});
  r.net.run_ms(31'000);
  CHECK(r.values() == Values{1, 0, 0});
  // It was not gone: it holds its document again.
  r.net[0].set_online(true);
  r.net.run_ms(15'000);
  CHECK(r.values() == Values{1, 1, 1});
  r.end(0, r.connection);
  r.net.run_ms(1'000);
  CHECK(r.values() == Values{0, 0, 0});
}

TEST_CASE("whoever hears nobody deletes nothing") {
  Registry r;
  r.net.run_ms(60'000);
  SUBCASE("its Kubo is away") { r.net[1].set_online(false); }
  SUBCASE("its Kubo has no connection") {
    r.net[1].set_side(1);
    r.net[1]->on_kubo({true, true, true});
  }
  r.net.run_ms(10 * 60'000);
  CHECK(r.values() == Values{1, 1, 1});
  r.net[1].set_side(0);
  r.net[1].set_online(true);
  r.net.run_ms(100'000);
  CHECK(r.values() == Values{1, 1, 1});
}

TEST_CASE("whoever does not hear a daemon that lives takes it for gone once at most") {
  Registry r;
  r.net[0].unheard_by = {1};
  const uint64_t nodes = r.nodes();
  r.net.run_ms(20 * 60'000);
  CHECK(r.values() == Values{1, 1, 1});
  CHECK(r.nodes() == nodes + 2);  // freed, and held again
}

TEST_CASE("a connection that comes later holds alone what begins anew") {
  Registry r;
  bool ok = false;
  r.net[1]->write("c", types::doc_type(), {types::doc_del_op("d")}, "",
                  [&](const auto& written) { ok = written.ok(); });
  r.net[1]->turn();
  REQUIRE(ok);
  r.net.run_ms(1'000);
  const Connection second = std::make_shared<std::atomic<bool>>(false);
  r.put(0, 2, second);
  r.end(0, second);
  r.net.run_ms(10'000);
  CHECK(r.values() == Values{0, 0, 0});
}
