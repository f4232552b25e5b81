// channel.verify over a real socket, beside a Kubo in memory.
#include "engine/blocks/verify.h"
#include "daemon.h"

using namespace ptwop;
using namespace ptwop::test;
using engine::Table;

namespace {

/// Keeps what it is given, and says so.
class MemoryKubo final : public engine::BlockStore, public engine::BlockView {
 public:
  std::function<void(std::function<void(engine::Engine&)>)> tell;

  void put(uint64_t ticket, std::vector<engine::Block> blocks) override {
    const std::lock_guard lock(mutex_);
    for (engine::Block& block : blocks) blocks_[block.cid] = std::move(block.bytes);
    tell([ticket](engine::Engine& engine) { engine.on_stored(ticket, true); });
  }
  void get(const ipld::Cid&) override {}
  void pin(const ipld::Cid& last, const ipld::Cid& next) override {
    const std::lock_guard lock(mutex_);
    pins_.erase(last);
    pins_.insert(next);
    tell([next](engine::Engine& engine) { engine.on_pinned(next, true); });
  }
  void unpin(const ipld::Cid& cid) override {
    const std::lock_guard lock(mutex_);
    pins_.erase(cid);
  }
  void remove(std::vector<ipld::Cid>) override {}
  Result<std::vector<Result<Bytes>>> blocks(const std::vector<ipld::Cid>& cids, bool) override {
    const std::lock_guard lock(mutex_);
    if (gone) return fail(Code::timed_out, "it says nothing");
    std::vector<Result<Bytes>> out;
    for (const ipld::Cid& cid : cids)
      out.push_back(blocks_.contains(cid) ? Result<Bytes>(blocks_.at(cid))
                                          : fail(Code::not_found, "not here"));
    return out;
  }
  Result<std::vector<ipld::Cid>> pins() override { return std::vector(pins_.begin(), pins_.end()); }
  Result<bool> pinned(const ipld::Cid& cid) override {
    const std::lock_guard lock(mutex_);
    return pins_.contains(cid);
  }
  void lose(bool pins) {
    const std::lock_guard lock(mutex_);
    blocks_.clear();
    if (pins) pins_.clear();
  }
  std::atomic<bool> gone{false};

 private:
  std::mutex mutex_;
  std::map<ipld::Cid, Bytes> blocks_;
  std::set<ipld::Cid> pins_;
};

struct Verified {
  MemoryKubo kubo;
  Daemon daemon{kubo};
  Client client{daemon};
  engine::ChannelRef channel;
  std::vector<engine::ListChecked> lists;

  Verified() {
    kubo.tell = daemon.backend.submit;
    daemon.on_loop([this] {
      daemon.backend.kubo = [] { return rpc::KuboSnapshot{.connected = true}; };
      daemon.backend.kubo_blocks = &kubo;
    });
    daemon.backend.submit([](engine::Engine& engine) { engine.on_kubo({true, false}); });
    client.call("channel.create", R"(["c","kv"])");
    for (int i = 0; i < 30; ++i)
      client.call("kv.put",
                  R"(["c","k)" + std::to_string(i % 7) + R"(",)" + std::to_string(i) + "]");
    channel = daemon.engine.directory().find("c");
    for (int i = 0; i < 20; ++i) {  // roots and pins come at their leisure
      daemon.clock.ahead_ms += 2'000;
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    auto checked =
        engine::check_lists(daemon.store, *channel, [](uint64_t) { return Result<void>(); });
    REQUIRE(checked.ok());
    lists = checked->lists;
    REQUIRE(lists.size() == 2);
  }
  std::string verify(bool repair = false) {
    return client.call("channel.verify",
                       std::string(R"({"channel":"c","repair":)") + (repair ? "true}" : "false}"));
  }
  /// The same with `repair`, while time goes by twenty times as fast.
  std::string hurried() {
    std::atomic<bool> done = false;
    std::thread time([&] {
      for (; !done; std::this_thread::sleep_for(std::chrono::milliseconds(25)))
        daemon.clock.ahead_ms += 500;
    });
    std::string said = verify(true);
    done = true;
    time.join();
    return said;
  }
  Bytes key(uint64_t number) const {
    return engine::node_key(channel->number, lists[1].list, number);
  }
  void change(engine::Change::Kind kind, uint64_t number) {
    REQUIRE(daemon.store.commit({{kind, Table::nodes, key(number), "no node"}}, true).ok());
  }
};

}  // namespace

TEST_CASE_FIXTURE(Verified, "a whole channel, and its numbers") {
  const std::string whole = verify();
  CHECK(member(whole, "ok") == "true");
  CHECK(member(whole, "lists") == "2");
  CHECK(member(whole, "nodes") == std::to_string(lists[0].nodes + lists[1].nodes));
  CHECK(member(whole, "problems") == "[]");
  CHECK(member(whole, "repaired") == "null");
  const std::string kubo_says = member(whole, "kubo");
  CHECK(member(kubo_says, "state") == "connected");
  CHECK(member(kubo_says, "checked") == "4");  // the pin, the manifest, two roots
  CHECK(member(kubo_says, "pinned") == "true");
  CHECK(member(verify(true), "repaired") == R"({"nodes":0,"lists":0})");
}

TEST_CASE_FIXTURE(Verified, "what is lost here is named, and fetched from Kubo") {
  change(engine::Change::Kind::erase, 5);
  change(engine::Change::Kind::erase, 6);
  change(engine::Change::Kind::put, 7);
  change(engine::Change::Kind::erase, 30);
  const std::string list = hex(lists[1].list.view());
  const std::string found = verify();
  CHECK(member(found, "ok") == "false");
  CHECK(member(found, "found") == "3");
  const auto problems = json::parse(member(found, "problems"));
  REQUIRE(problems->items.size() == 3);
  std::string told;
  for (const auto& one : problems->items) {
    CHECK(one.find("list")->text == list);
    told += one.find("kind")->text + " " + one.find("number")->text + "+" +
            one.find("count")->text + ", ";
  }
  CHECK(told == "missing 30+1, damaged 7+1, missing 5+2, ");
  CHECK(member(member(found, "kubo"), "missing") == "0");
  const std::string mended = verify(true);
  CHECK(member(mended, "ok") == "true");
  CHECK(member(mended, "repaired") == R"({"nodes":4,"lists":0})");
  CHECK(member(verify(), "ok") == "true");
}

TEST_CASE_FIXTURE(Verified, "what Kubo lost is put again; not what is lost here as well") {
  const bool pins = true;
  SUBCASE("all of it") {
    kubo.lose(pins);
    const std::string mended = hurried();
    CHECK(member(mended, "ok") == "true");
    CHECK(member(mended, "repaired") == R"({"nodes":0,"lists":2})");
  }
  SUBCASE("and a node is lost here") {
    kubo.lose(!pins);
    change(engine::Change::Kind::erase, 5);
    const auto roots = *engine::stored_roots(daemon.store, channel->number);
    const std::string found = hurried();
    CHECK(member(found, "ok") == "false");
    CHECK(member(found, "found") == "1");
    CHECK(member(found, "repaired") == R"({"nodes":0,"lists":1})");
    // What Kubo is known to have of it is not forgotten: it may come back.
    const auto now = *engine::stored_roots(daemon.store, channel->number);
    REQUIRE(now.size() == 2);
    for (const engine::Rooted& root : now)
      CHECK(std::ranges::count(roots, root.root, &engine::Rooted::root) == 1);
  }
}

TEST_CASE_FIXTURE(Verified, "without Kubo, or with one that does not answer") {
  kubo.gone = true;
  const std::string silent = verify();
  CHECK(member(silent, "ok") == "true");
  CHECK(member(member(silent, "kubo"), "state") == "offline");
  CHECK(member(member(silent, "kubo"), "pinned") == "null");
  CHECK(verify(true) == "error 201");
  daemon.on_loop([this] { daemon.backend.kubo = [] { return rpc::KuboSnapshot(); }; });
  CHECK(member(verify(), "ok") == "true");
  CHECK(verify(true) == "error 201");
  CHECK(client.call("channel.verify", R"({"channel":"none"})") == "error 101");
  CHECK(client.call("channel.verify", R"({"channel":"c","repair":1})") == "error -32602");
}
