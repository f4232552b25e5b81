// The past over a real socket, against a naive model: a copy of everything after each write.
#include <map>

#include "daemon.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

struct Kept {
  std::string value;
  uint64_t expires_ms = UINT64_MAX;
};
using Kept_by_key = std::map<std::string, Kept>;

struct Then {
  uint64_t ms;
  Kept_by_key all;
};

/// What clients see at `now_ms`.
std::string listed(const Kept_by_key& all, uint64_t now_ms) {
  std::string out;
  for (const auto& [key, kept] : all)
    if (kept.expires_ms > now_ms) out += key + "=" + kept.value + " ";
  return out;
}

struct Channel {
  Channel(Daemon& its_daemon, const std::string& its_type, const std::string& its_name)
      : daemon(its_daemon), type(its_type), name(its_name) {
    ask("channel.create", R"("name":")" + name + R"(","type":")" + type + "\"");
  }

  std::string ask(const std::string& method, const std::string& params) {
    const std::string answer = client.call(method, "{" + params + "}");
    REQUIRE_MESSAGE(!answer.starts_with("error"), (method + " " + params + " " + answer));
    return answer;
  }
  std::string in(const std::string& rest = "") const {
    return R"("channel":")" + name + "\"" + rest;
  }

  /// In pages of three.
  std::string list(const std::string& rest = "") {
    std::string out, after;
    do {
      const auto page = json::parse(ask(type + ".list", in(rest + R"(,"limit":3)" + after)));
      for (const auto& entry : page->find("entries")->items) {
        out += entry.members[0].value.text + "=";
        json::append(out, *entry.find("value"));
        out += ' ';
      }
      const json::Value& next = *page->find("next");
      after = next.is(json::Kind::null) ? "" : R"(,"after":")" + next.text + "\"";
    } while (!after.empty());
    return out;
  }

  /// Any ordinary write, and the same in the model.
  void write(std::mt19937_64& random) {
    const std::string key(1, static_cast<char>('a' + random() % 5));
    const std::string place = in((type == "kv" ? R"(,"key":")" : R"(,"id":")") + key + "\"");
    const uint64_t now_ms = daemon.clock.wall_ms();
    if (all.contains(key) && all[key].expires_ms <= now_ms) all.erase(key);
    if (all.contains(key) && random() % 4 == 0) {
      ask(type + ".del", place);
      all.erase(key);
      return;
    }
    const std::string number = std::to_string(random() % 100);
    if (type == "doc" && all.contains(key) &&
        random() % 2) {  // of what is there: {"a":…,"b":{"c":…}}
      ask("doc.patch", place + R"(,"patch":{"b":{"c":)" + number + "}}");
      std::string& value = all[key].value;
      value = value.substr(0, value.find("\"b\"")) + R"("b":{"c":)" + number + "}}";
      return;
    }
    Kept kept{type == "kv" ? number
                           : R"({"a":)" + (random() % 4 ? number : "null") + R"(,"b":{"c":0}})"};
    std::string ttl;
    if (random() % 3 == 0) {
      const uint64_t ttl_ms = 10'000 + random() % 300'000;
      kept.expires_ms = now_ms + ttl_ms;  // the daemon's is a little later
      ttl = R"(,"ttl_ms":)" + std::to_string(ttl_ms);
    }
    ask(type + ".put", place + R"(,"value":)" + kept.value + ttl);
    all[key] = kept;
  }

  Daemon& daemon;
  Client client{daemon};
  std::string type, name;
  Kept_by_key all;
};

/// Between two moments nothing expires, and nothing is written in the same millisecond.
void pass(Daemon& daemon, std::mt19937_64& random) {
  daemon.clock.ahead_ms += 5 + random() % 20'000;
}

}  // namespace

TEST_CASE("the past is shown, and reverting makes it the present") {
  Daemon daemon;
  size_t written = 0, expired = 0;
  for (uint64_t seed = 0; seed < 40; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    Channel channel(daemon, seed % 2 ? "kv" : "doc", "c" + std::to_string(seed));
    std::vector<Then> moments;
    for (size_t left = 5 + random() % 20; left > 0; --left) {
      channel.write(random);
      moments.push_back({daemon.clock.wall_ms(), channel.all});
      pass(daemon, random);
    }
    for (int i = 0; i < 4; ++i) {
      const Then& then = moments[random() % moments.size()];
      const std::string ms = std::to_string(then.ms);
      CHECK(channel.list(R"(,"as_of":)" + ms) == listed(then.all, then.ms));
      // What would expire in this very moment is no test.
      const uint64_t now_ms = daemon.clock.wall_ms();
      const std::string expected = listed(then.all, now_ms);
      if (listed(then.all, now_ms - 1000) != expected ||
          listed(then.all, now_ms + 1000) != expected)
        continue;
      expired += expected != listed(then.all, then.ms);
      const std::string to = channel.in(R"(,"to":)" + ms);
      const std::string before = channel.list();
      const std::string changes =
          member(channel.ask("channel.revert", to + R"(,"dry_run":true)"), "changed");
      CHECK(channel.list() == before);
      CHECK((changes == "0") <= (before == expected));
      written += changes != "0";
      CHECK(member(channel.ask("channel.revert", to), "changed") == changes);
      CHECK(channel.list() == expected);
      CHECK(channel.ask("channel.revert", to) == R"({"changed":0})");
      pass(daemon, random);
    }
  }
  CHECK(written > 30);
  CHECK(expired > 10);
}

TEST_CASE("a large one goes in several writes, and happens once") {
  Daemon daemon;
  std::mt19937_64 random;
  Channel channel(daemon, "kv", "large");
  const auto fill = [&](const std::string& value) {
    std::string ops;
    for (int i = 0; i < 3000; ++i)
      ops += (ops.empty() ? "" : ",") + (R"({"put":{"key":")" + std::to_string(i)) +
             R"(","value":")" + value + "\"}}";
    channel.ask("kv.batch", channel.in(",\"ops\":[" + ops + "]"));
  };
  const auto nodes = [&] {
    return std::stoi(member(channel.ask("channel.info", channel.in()), "nodes"));
  };
  fill(std::string(50, 'a'));
  const std::string to = R"(,"to":)" + std::to_string(daemon.clock.wall_ms());
  pass(daemon, random);
  fill(std::string(50, 'b'));
  const int before = nodes();
  const auto preview =
      json::parse(channel.ask("channel.revert", channel.in(to + R"(,"dry_run":true)")));
  CHECK(preview->find("changed")->integer == 3000);
  CHECK(preview->find("places")->items.size() == 200);
  CHECK(nodes() == before);
  // A part of it, and the rest.
  CHECK(member(channel.ask("channel.revert", channel.in(to + R"(,"prefix":"29")")), "changed") ==
        "111");
  const std::string once = channel.in(to + R"(,"request":"r")");
  const std::string done = channel.ask("channel.revert", once);
  CHECK(member(done, "changed") == "2889");
  CHECK(nodes() > before + 3);
  const int after = nodes();
  fill("c");
  CHECK(channel.ask("channel.revert", once) == done);
  CHECK(channel.client.call("channel.revert",
                            "{" + channel.in(to + R"(,"prefix":"7","request":"r")") + "}") ==
        "error -32602");
  CHECK(nodes() == after + 1);
  CHECK(member(channel.ask("kv.get", channel.in(R"(,"key":"7")")), "value") == "c");
}

TEST_CASE("the largest values there are go back too, beside small ones") {
  Daemon daemon;
  std::mt19937_64 random;
  Channel channel(daemon, "kv", "values");
  const auto fill = [&](char value, size_t large) {
    for (const std::string key : {"a", "b", "c", "d"})
      channel.ask("kv.put",
                  channel.in(R"(,"key":")" + key + R"(","value":")" +
                             std::string(key == "a" || key == "c" ? 47'000 : large, value) + "\""));
  };
  fill('t', (900 << 10) - 100);
  const std::string to = std::to_string(daemon.clock.wall_ms());
  pass(daemon, random);
  fill('n', 1);
  CHECK(member(channel.ask("channel.revert", channel.in(R"(,"to":)" + to)), "changed") == "4");
  for (const std::string key : {"a", "b", "c", "d"})
    CHECK(member(channel.ask("kv.get", channel.in(R"(,"key":")" + key + "\"")), "value")
              .starts_with("ttt"));
}

TEST_CASE("a document that somebody holds, or held, is left as it is") {
  Daemon daemon;
  std::mt19937_64 random;
  Channel channel(daemon, "doc", "services");
  const auto to = [&] { return channel.in(R"(,"to":)" + std::to_string(daemon.clock.wall_ms())); };
  const auto hold = [&](Client& by, const std::string& id) {
    CHECK_FALSE(
        by.call("doc.put", "{" + channel.in(R"(,"id":")" + id + R"(","value":{},"held":true})"))
            .starts_with("error"));
  };
  const std::string empty = to();
  pass(daemon, random);
  std::string while_gone_was_there;
  {
    Client gone(daemon);
    hold(gone, "gone");
    while_gone_was_there = to();
    pass(daemon, random);
  }
  while (!channel.list().empty()) pass(daemon, random);
  Client there(daemon);
  hold(there, "there");
  channel.ask("doc.put", channel.in(R"(,"id":"plain","value":{})"));
  CHECK(channel.ask("channel.revert", while_gone_was_there).starts_with(R"({"changed":1,)"));
  CHECK(channel.list() == "there={} ");
  CHECK(channel.ask("channel.revert", empty) == R"({"changed":0})");
}

TEST_CASE("what is no time, and channels without a past") {
  Daemon daemon;
  Client client(daemon);
  for (const std::string type : {"kv", "doc", "log", "count", "raft", "sql"})
    client.call("channel.create", R"({"name":")" + type + R"(","type":")" + type + "\"}");
  const uint64_t now_ms = daemon.clock.wall_ms();
  const auto read = [&](const std::string& ms) {
    return client.call("kv.list", R"({"channel":"kv","as_of":)" + ms + "}");
  };
  CHECK(read(std::to_string(now_ms + 60'000)).starts_with("{"));  // by another's clock
  for (const std::string& ms :
       {std::to_string(now_ms + 600'000), std::to_string(now_ms / 1000), std::string("-1"),
        std::string("0"), std::string("\"10m\""), std::to_string(INT64_MAX), std::string("1.5")}) {
    CAPTURE(ms);
    CHECK(read(ms) == "error -32602");
    for (const std::string method :
         {R"(kv.get","params":{"key":"k","as_of":)", R"(doc.get","params":{"id":"d","as_of":)",
          R"(doc.list","params":{"as_of":)", R"(channel.revert","params":{"to":)"}) {
      const std::string answer =
          client.ask(R"({"jsonrpc":"2.0","id":1,"method":")" + method + ms + R"(,"channel":")" +
                     (method[0] == 'd' ? "doc" : "kv") + "\"}}");
      CHECK_MESSAGE(answer.find("-32602") != answer.npos, (method + answer));
    }
  }
  for (const std::string type : {"log", "count", "raft", "sql"})
    CHECK(client.call("channel.revert", R"({"channel":")" + type + R"(","to":)" +
                                            std::to_string(now_ms) + "}") == "error 103");
  CHECK(client.call("channel.revert", R"({"channel":"kv"})") == "error -32602");
  CHECK(client.call("kv.history", R"({"channel":"kv","key":"never"})") == "error 102");
}

TEST_CASE("a channel forgets what it is told to, and says so") {
  Daemon daemon;
  std::mt19937_64 random;
  Channel channel(daemon, "kv", "cache");
  std::string rest = ".";  // does not get smaller
  while (rest.size() < 900'000) rest += static_cast<char>('0' + random() % 70);
  std::ranges::replace(rest, '\\', '.');
  const auto fill = [&](int from, int until) {
    for (int i = from; i < until; ++i)
      channel.ask("kv.put",
                  channel.in(R"(,"key":"k","value":")" + std::to_string(i) + rest + "\""));
  };
  const auto nodes = [&] {
    return std::stoi(member(channel.ask("channel.info", channel.in()), "nodes"));
  };
  CHECK(channel.client.call("channel.set", "{" + channel.in() + "}").starts_with("error -32602"));
  CHECK(channel.client.call("channel.set", "{" + channel.in(R"(,"keep_ms":1)") + "}")
            .starts_with("error 103"));
  for (const std::string ms : {"-1", "9007199254740992"})
    CHECK(channel.client.call("channel.set", "{" + channel.in(R"(,"history_ms":)" + ms) + "}") ==
          "error -32602");
  channel.ask("channel.set", channel.in(R"(,"history_ms":60000)"));
  CHECK(member(channel.ask("channel.info", channel.in()), "history_ms") == "60000");
  fill(0, 5);
  const std::string then =
      channel.in(R"(,"key":"k","as_of":)" + std::to_string(daemon.clock.wall_ms()));
  const auto now = [&] {
    const std::string at = member(channel.ask("channel.changes", channel.in()), "at");
    return channel.in(R"(,"since":")" + at + "\"");
  };
  const std::string early = now();
  pass(daemon, random);
  fill(5, 30);
  const std::string heard = now();
  CHECK(member(channel.ask("kv.get", then), "value").starts_with("4."));
  std::string answer;
  for (int i = 0; i < 1000 && !answer.starts_with("error"); ++i) {
    pass(daemon, random);
    answer = channel.client.call("kv.get", "{" + then + "}");
  }
  CHECK(answer.starts_with("error 107"));
  CHECK(channel.client.call("channel.revert", "{" + channel.in(R"(,"to":1500000000000)") + "}")
            .starts_with("error 107"));
  CHECK(member(channel.ask("kv.get", channel.in(R"(,"key":"k")")), "value").starts_with("29."));
  for (int i = 0; i < 200 && nodes() >= 30; ++i) pass(daemon, random);
  CHECK(nodes() < 30);
  // Who had heard of all goes on; who had not may have missed what was taken away.
  CHECK(member(channel.ask("channel.changes", heard), "anew") == "false");
  CHECK(member(channel.ask("channel.changes", early), "anew") == "true");
}

TEST_CASE("entries of a log go after the time that it keeps them") {
  // With their quotes: random ids and tokens can contain the bare words.
  constexpr std::string_view kOld = R"("old")", kNew = R"("new")";
  Daemon daemon;
  Client client(daemon);
  const auto ask = [&](const std::string& method, const std::string& params) {
    const std::string answer = client.call(method, "{" + params + "}");
    REQUIRE_MESSAGE(!answer.starts_with("error"), (method + " " + params + " " + answer));
    return answer;
  };
  ask("channel.create", R"("name":"l","type":"log","keep_ms":60000)");
  const std::string id = member(ask("log.add", R"("channel":"l","value":"old")"), "id");
  daemon.clock.ahead_ms += 59'000;
  ask("log.add", R"("channel":"l","value":"new")");
  const auto shown = [&] {
    return std::array{ask("log.list", R"("channel":"l")"),
                      ask("channel.changes", R"("channel":"l")")};
  };
  for (const std::string& all : shown())
    CHECK((all.find(kOld) != all.npos && all.find(kNew) != all.npos));
  daemon.clock.ahead_ms += 2'000;
  for (const std::string& all : shown())
    CHECK((all.find(kOld) == all.npos && all.find(kNew) != all.npos));
  CHECK(client.call("log.get", R"({"channel":"l","id":")" + id + "\"}").starts_with("error 102"));
  ask("channel.set", R"("channel":"l","keep_ms":0)");
  for (const std::string& all : shown()) CHECK(all.find(kOld) != all.npos);
}
