// What one connection may cost, and how long it may hold up the end, over a real socket.
#include "daemon.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const std::string kGetBig = R"({"jsonrpc":"2.0","id":1,"method":"kv.get","params":["a","big"]})";

/// Makes the channel `a` whose key `big` holds that many bytes.
void put_big(Client& client, size_t size) {
  client.call("channel.create", R"(["a","kv"])");
  client.call("kv.put", R"({"channel":"a","key":"big","value":")" + std::string(size, 'x') + "\"}");
}

}  // namespace

TEST_CASE("at most 64 requests of a connection are in flight, and other connections go on") {
  Daemon daemon;
  Client client(daemon), other(daemon);
  REQUIRE(member(other.call("channel.create", R"(["a","kv"])"), "name") == "a");
  const auto waits = [](int from, int count) {
    std::string out;
    for (int i = from; i < from + count; ++i)
      out += R"({"jsonrpc":"2.0","id":)" + std::to_string(i) + R"(,"method":"system.info"})" + "\n";
    return out;
  };
  daemon.engine_thread.pause();
  client.send(waits(0, 63) + kReady + "\n");
  CHECK(client.line() == kReadyAnswer);
  client.send(waits(63, 1) + kReady + "\n");
  CHECK(client.quiet(100));
  CHECK(other.ask(kReady) == kReadyAnswer);
  // What is not read fills the kernel's buffers and then stops the sender: memory here stays as it
  // is.
  const std::string padding(1 << 20, ' ');
  std::thread sender([&] {
    for (int i = 0; i < 4; ++i) client.send(kReady + padding + "\n");
  });
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  daemon.engine_thread.resume();
  size_t ready = 0;
  for (int i = 0; i < 64 + 1 + 4; ++i) ready += client.line() == kReadyAnswer;
  CHECK(ready == 5);
  sender.join();
}

TEST_CASE("unread answers stop what would make more of them" * doctest::test_suite("slow")) {
  Daemon daemon;
  Client client(daemon);
  put_big(client, 500'000);
  std::string all;
  for (int i = 0; i < 200; ++i) all += kGetBig + "\n";
  client.send(all);
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  Client other(daemon);
  const auto served = std::stoi(member(member(other.call("system.stats"), "requests"), "total"));
  CHECK(served < 20);
  for (int i = 0; i < 200; ++i) CHECK(client.line().size() > 500'000);
  // The same in a batch, of which all are answered in one array.
  std::string batch = "[" + kGetBig;
  for (int i = 1; i < 100; ++i) batch += "," + kGetBig;
  client.send(batch + "]\n" + kReady + "\n");
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  CHECK(std::stoi(member(member(other.call("system.stats"), "requests"), "total")) < 230);
  const std::string line = client.line();
  CHECK(line.size() > 50'000'000);
  CHECK(json::parse(line)->items.size() == 100);
  CHECK(client.line() == kReadyAnswer);
}

TEST_CASE("beyond 512 connections one is told so") {
  Daemon daemon;
  std::vector<std::unique_ptr<Client>> clients;
  for (size_t i = 0; i < rpc::kConnectionsMax; ++i)
    clients.push_back(std::make_unique<Client>(daemon));
  CHECK(clients.back()->ask(kReady) == kReadyAnswer);
  Client more(daemon);
  CHECK(more.line().find(R"("code":-32004)") != std::string::npos);
  CHECK(more.line() == "<end>");
  clients.resize(10);
  for (int i = 0; i < 100; ++i) {
    Client again(daemon);
    if (again.ask(kReady) == kReadyAnswer) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  FAIL("no room again");
}

TEST_CASE("the end waits for nobody long") {
  Daemon daemon;
  Client idle(daemon), deaf(daemon), slow(daemon);
  CHECK(idle.ask(kReady) == kReadyAnswer);
  put_big(idle, 900'000);
  deaf.send(kGetBig + "\n" + kGetBig + "\n" + kGetBig + "\n");
  slow.send(kGetBig + "\n");
  for (Client* one : {&deaf, &slow})
    REQUIRE_FALSE(one->quiet(10'000));  // their answers are on the way
  const auto open_connections = [&] {
    size_t now = 0;
    daemon.on_loop([&] { now = daemon.server->connections(); });
    return now;
  };
  daemon.on_loop([&] { daemon.server->close(); });
  CHECK(idle.line() == "<end>");
  // If that had waited for the deadline, the next response would be cut off.
  CHECK(slow.line().size() > 900'000);
  CHECK(slow.line() == "<end>");
  for (int tries = 0; tries < 12'000 && open_connections() > 0; ++tries)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  CHECK(open_connections() == 0);
}
