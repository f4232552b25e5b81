// Requests, limits and roles of one session over a connection in memory, without threads.
#include "rpc/session.h"

#include <sstream>

#include "daemon.h"

using namespace ptwop;
using namespace ptwop::test;
using rpc::ClientRole;

namespace {

const std::string kInfo = R"({"jsonrpc":"2.0","id":2,"method":"system.info"})";
const std::string kBig = R"({"jsonrpc":"2.0","id":1,"method":"kv.get","params":["a","big"]})";
const std::string kListBig = R"({"jsonrpc":"2.0","id":1,"method":"kv.list","params":["a"]})";

/// Documents come in whole. Nothing is sent but what the other side reads.
class MemoryConnection final : public net::Connection {
 public:
  explicit MemoryConnection(const rpc::SessionPart& part) : session(*this, part) {
    session.set_role(ClientRole::admin);
  }
  void ask(const std::string& document, size_t times = 1) {
    for (size_t i = 0; i < times; ++i) asked.push_back(document);
    on_room();
  }
  std::string read() {
    std::string out = std::exchange(out_, {});
    on_room();
    return out;
  }
  void flush() override {}
  void finish() override { open_ = false; }
  void on_room() override {
    while (session.ready() && !asked.empty()) {
      session.start(asked.front());
      asked.pop_front();
    }
  }

  rpc::Session session;
  std::deque<std::string> asked;  ///< And not started.
};

std::string batch_of(const std::string& request, size_t size) {
  std::string out = "[" + request;
  for (size_t i = 1; i < size; ++i) out += "," + request;
  return out + "]";
}

struct InMemory : Backing {
  InMemory() {
    backend.submit = [this](auto use) { for_engine.push_back(std::move(use)); };
    backend.read = [this](auto use) { for_reader.push_back(std::move(use)); };
  }
  ~InMemory() { mailbox->close(); }

  std::shared_ptr<MemoryConnection> connect() {
    return std::make_shared<MemoryConnection>(rpc::SessionPart{
        dispatcher, stats, pending_of_all, [this](auto job) { ticks.push_back(std::move(job)); }});
  }
  /// What waits for the engine's thread and the reader's, and then their answers.
  void turn() {
    for (auto& use : std::exchange(for_engine, {})) use(engine);
    engine.turn();
    for (auto& use : std::exchange(for_reader, {})) use();
    loop.restart();
    loop.poll();
  }
  /// All that is still answered, line by line.
  std::vector<std::string> answers(MemoryConnection& connection) {
    std::string text;
    do {
      turn();
      text += connection.read();
    } while (stats.in_flight > 0 || connection.unsent() > 0);
    std::vector<std::string> lines;
    std::istringstream in(text);
    for (std::string line; std::getline(in, line);) lines.push_back(line);
    return lines;
  }
  /// Makes the channel `a` whose key `big` holds half a megabyte.
  void put_big() {
    const auto connection = connect();
    connection->ask(R"({"jsonrpc":"2.0","method":"channel.create","params":["a","kv"]})");
    connection->ask(R"({"jsonrpc":"2.0","id":1,"method":"kv.put","params":["a","big",")" +
                    std::string(500'000, 'x') + "\"]}");
    REQUIRE(answers(*connection).size() == 1);
    stats = {};
  }

  std::vector<std::function<void(engine::Engine&)>> for_engine;
  std::vector<std::function<void()>> for_reader, ticks;
  rpc::Stats stats;
  std::shared_ptr<rpc::Mailbox> mailbox = std::make_shared<rpc::Mailbox>(loop, stats);
  rpc::Dispatcher dispatcher{backend, mailbox, stats};
  size_t pending = 0;  ///< On all connections together.
  const std::function<size_t()> pending_of_all = [this] { return pending; };
};

}  // namespace

TEST_CASE_FIXTURE(InMemory, "a document is a request or a batch, however it is written") {
  const auto connection = connect();
  connection->ask("{\n  \"jsonrpc\": \"2.0\",\n  \"id\": 7,\n  \"method\": \"system.ready\"\n}\n");
  CHECK(connection->read() == kReadyAnswer + "\n");
  connection->ask("[\n" + kReady + ",\n" + kReady + "\n]");
  CHECK(connection->read() == "[" + kReadyAnswer + "," + kReadyAnswer + "]\n");
  connection->ask(R"({"jsonrpc":"2.0","method":"system.ready"})");
  CHECK(connection->read().empty());
  CHECK(connection->session.idle());
}

TEST_CASE_FIXTURE(InMemory, "at most 64 requests of a session are in flight, and others go on") {
  const auto connection = connect(), other = connect();
  SUBCASE("one by one") { connection->ask(kInfo, 70); }
  SUBCASE("in a batch") { connection->ask(batch_of(kInfo, 70)); }
  connection->ask(kReady);
  CHECK(stats.in_flight == 64);
  CHECK(connection->unsent() == 0);
  CHECK(!connection->session.idle());
  other->ask(kReady);
  CHECK(other->read() == kReadyAnswer + "\n");
  const auto lines = answers(*connection);
  CHECK(std::ranges::count(lines, kReadyAnswer) == 1);
  CHECK(stats.requests == 72);
  CHECK(connection->session.idle());
}

TEST_CASE_FIXTURE(InMemory, "what is answered and not read stops what would make more of it") {
  put_big();
  const auto connection = connect();
  SUBCASE("one by one") { connection->ask(kBig, 50); }
  SUBCASE("in a batch") { connection->ask(batch_of(kBig, 50)); }
  CHECK(stats.requests == 3);
  CHECK(connection->read().size() > 1'500'000);
  CHECK(stats.requests == 6);
  answers(*connection);
  CHECK(stats.requests == 50);
}

TEST_CASE_FIXTURE(InMemory, "where all together leave too much unread, each gets one at a time") {
  put_big();
  pending = limits::kUnreadTotalBytesMax;
  const auto connection = connect();
  SUBCASE("from memory") {}
  SUBCASE("from the disk") { store.cold = true; }
  connection->ask(kBig, 10);
  turn();
  CHECK(stats.requests == 1);
  connection->read();
  CHECK(stats.requests == 2);
  CHECK(answers(*connection).size() == 9);
}

TEST_CASE_FIXTURE(InMemory, "only a few reads of a session are at the reader's thread at a time") {
  put_big();
  const auto connection = connect(), other = connect();
  std::string read = kListBig;
  SUBCASE("pages") {}
  SUBCASE("what is not in memory") {
    store.cold = true;
    read = kBig;
  }
  connection->ask(read, 3);
  connection->ask(kReady);
  CHECK(connection->read() == kReadyAnswer + "\n");
  connection->ask(read);
  connection->ask(kReady);
  CHECK(connection->read().empty());
  CHECK(for_reader.size() == 4);
  other->ask(kReady);
  CHECK(other->read() == kReadyAnswer + "\n");
  CHECK(answers(*connection).size() == 5);
  // Who does not read what was read for it is not read on for.
  for (const bool batch : {false, true}) {
    stats = {};
    connection->ask(batch ? batch_of(read, 60) : read, batch ? 1 : 60);
    for (int i = 0; i < 10; ++i) turn();
    CHECK(stats.requests == 4);
    answers(*connection);
    CHECK(stats.requests == 60);
  }
}

TEST_CASE_FIXTURE(InMemory, "batches that wait for the same keep no more together than one may") {
  put_big();
  const auto connection = connect();
  // The first is sent as it comes; the others are kept until it is complete.
  connection->ask("[" + kBig + "," + kInfo + "]", 20);
  CHECK(stats.in_flight == 3);
  const auto lines = answers(*connection);
  CHECK(lines.size() == 20);
  for (const std::string& line : lines) CHECK(json::parse(line)->items.size() == 2);
}

TEST_CASE_FIXTURE(InMemory, "a batch that kept as much as it may goes on when it is its turn") {
  put_big();
  const auto connection = connect();
  connection->ask("[" + kBig + "," + kInfo + "]");
  connection->ask(batch_of(kBig, 4));
  CHECK(stats.requests == 5);
  const auto lines = answers(*connection);
  REQUIRE(lines.size() == 2);
  CHECK(json::parse(lines[0])->items.size() == 2);
  CHECK(json::parse(lines[1])->items.size() == 4);
}

TEST_CASE_FIXTURE(InMemory, "an answer that comes in the middle of a big batch waits for its end") {
  put_big();
  const auto connection = connect();
  connection->ask(kInfo);
  connection->ask("[" + kBig + "," + kInfo + "," + kBig + "]");
  CHECK(connection->out().starts_with('['));
  const auto lines = answers(*connection);
  REQUIRE(lines.size() == 2);
  CHECK(json::parse(lines[0])->items.size() == 3);
  CHECK(lines[1].starts_with(R"({"jsonrpc":"2.0","id":2,)"));
}

TEST_CASE_FIXTURE(InMemory, "who is refused is told so after what is there, and gets no more") {
  put_big();
  const auto connection = connect();
  connection->ask("[" + kBig + "," + kInfo + "]");
  connection->ask(kReady);
  connection->session.refuse(Code::overloaded, "no room");
  connection->session.refuse(Code::overloaded, "no room");
  connection->ask(kReady);
  const auto lines = answers(*connection);
  REQUIRE(lines.size() == 3);
  CHECK(json::parse(lines[0])->items.size() == 1);
  CHECK(lines[1] == kReadyAnswer);
  CHECK(lines[2].find(R"("code":-32004)") != std::string::npos);
  CHECK(!connection->open());
}

TEST_CASE_FIXTURE(InMemory, "an answer under way outlives whoever else held the connection") {
  std::weak_ptr<MemoryConnection> gone;
  {
    const auto connection = connect();
    connection->ask(kInfo);
    gone = connection;
  }
  CHECK(!gone.expired());
  turn();
  CHECK(gone.expired());
  CHECK(stats.in_flight == 0);
}

TEST_CASE_FIXTURE(InMemory,
                  "what a method needs of its caller is the role that the session was given") {
  const auto connection = connect();
  for (const ClientRole role : {ClientRole::read, ClientRole::write, ClientRole::admin}) {
    connection->session.set_role(role);
    for (const rpc::Method& method : rpc::methods()) {
      CAPTURE(rpc::role_name(role));
      CAPTURE(method.name);
      // A parameter that none has: whoever may call it hears of that, and nothing is done.
      connection->ask(R"({"jsonrpc":"2.0","id":1,"method":")" + std::string(method.name) +
                      R"(","params":{"nothing":1}})");
      const auto answer = json::parse(connection->read());
      CHECK(answer->find("error")->find("code")->text ==
            (role < method.role ? "-32003" : "-32602"));
    }
    connection->ask(kInfo);
    CHECK(member(member(answers(*connection).at(0), "result"), "role") == rpc::role_name(role));
  }
}
