#include "sync/replicator.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "common.h"

using namespace ptwop;
using sync::Message;
using sync::Replicator;
using test::key;
using test::no_root;
using test::no_stream;

namespace {

list::ListId id(uint8_t with) { return test::filled<list::ListId>(with); }

struct Stage {
  sync::Holdings holdings;
  Replicator r{holdings, 1};
  uint64_t now = 1'000;
  uint64_t counts = 0;
  std::vector<std::pair<uint64_t, sync::Want>> wants;
  std::vector<uint64_t> clocks;

  Message message(uint8_t sender, decltype(Message::body) body, uint64_t boot = 7) {
    Message m;
    m.sender = key(sender);
    m.boot = boot;
    m.count = ++counts;
    m.body = std::move(body);
    return m;
  }
  void clock(uint8_t sender, std::vector<sync::ClockEntry> entries, bool member = true) {
    sync::ClockMessage body;
    body.entries = std::move(entries);
    body.wall_ms = now;
    const Message m = message(sender, body);
    REQUIRE(r.admit(m, member, now, now));
    r.on_clock(m, member, now, now);
  }
  void answer(uint8_t sender, bool last, std::map<list::ListId, list::At> there = {}) {
    REQUIRE(r.admit(message(sender, sync::Nodes{}), true, now, now));
    r.on_nodes(key(sender), there, last, now);
  }
  // `on_want` sees each as it goes out.
  template <class OnWant>
  void run(uint64_t ms, OnWant on_want) {
    for (const uint64_t end = now + ms; now < end; ++now) {
      if (now < r.next_tick_ms()) continue;
      auto out = r.tick(now, false, no_root, no_stream);
      if (out.send_clock) clocks.push_back(now);
      for (sync::Want& want : out.wants) {
        wants.emplace_back(now, want);
        on_want(want);
      }
    }
  }
  void run(uint64_t ms) {
    run(ms, [](const sync::Want&) {});
  }
  void quiet() {  // the first clock is out, nothing is due soon
    run(50);
    clocks.clear();
  }
};

}  // namespace

TEST_CASE_FIXTURE(Stage, "clocks go out at once, then at random intervals while all is quiet") {
  run(1);
  CHECK(clocks == std::vector<uint64_t>{1'000});
  run(120'000);
  REQUIRE(clocks.size() > 8);
  CHECK(clocks.size() < 26);
  for (size_t i = 1; i < clocks.size(); ++i) {
    CHECK(clocks[i] - clocks[i - 1] >= 5'000);
    CHECK(clocks[i] - clocks[i - 1] <= 15'000);
  }
}

TEST_CASE_FIXTURE(Stage,
                  "a clock follows a change soon, an own one sooner, and never two at once") {
  quiet();
  const uint64_t changed = now;
  holdings[id(1)] = {{1, 1}, 0};
  r.on_held(id(1), true, now);
  run(20);
  r.on_held(id(1), true, now);
  run(1'500);
  REQUIRE(clocks.size() == 1);
  CHECK(clocks[0] >= changed);
  CHECK(clocks[0] <= changed + 1'000);
  clocks.clear();
  r.on_held(id(1), false, now);
  run(3'100);
  CHECK(clocks.size() == 1);
  clocks.clear();
  r.on_lost(now);
  run(1'100);
  CHECK(clocks.size() == 1);
}

TEST_CASE_FIXTURE(Stage, "only an equal clock from a member suppresses one's own, twice running") {
  holdings[id(1)] = {{3, 30}, 0};
  quiet();
  const sync::ClockEntry same{{id(1), {3, 30}}, 0};
  const auto heard = [&](std::vector<sync::ClockEntry> entries, bool member) {
    now = std::max(now, r.next_tick_ms() - 100);  // just before its own clock is due
    clock(2, std::move(entries), member);
    run(200);
  };
  clock(2, {same});  // its start alone is answered
  run(300);
  clocks.clear();
  for (int i = 0; i < 20; ++i) heard({same}, true);
  const size_t with_member = clocks.size();
  clocks.clear();
  for (int i = 0; i < 20; ++i) heard({same}, false);
  const size_t with_stranger = clocks.size();
  CHECK(with_member >= 3);
  CHECK(with_member < with_stranger);
  clocks.clear();
  heard({{{id(1), {3, 31}}, 0}}, true);
  CHECK(clocks.size() >= 1);
}

TEST_CASE_FIXTURE(Stage, "a clock that a later one overtook is answered only if it asks") {
  holdings[id(1)] = {{3, 30}, 0};
  sync::ClockMessage body{.entries = {{{id(1), {1, 10}}, 0}}, .wall_ms = now};
  const Message lacking = message(2, body);
  body.ask = true;
  const Message asking = message(2, body);
  body = {.entries = {{{id(1), {3, 30}}, 0}}, .wall_ms = now + 5'000, .has_manifest = true};
  const Message later = message(2, body);
  const auto answers = [this](const Message& m) {
    REQUIRE(r.admit(m, true, now, now));
    quiet();
    run(200);  // who has just started is told
    clocks.clear();
    r.on_clock(m, true, now, now);
    run(1'000);
    return clocks.size();
  };
  CHECK(answers(later) == 0);
  const int64_t lead_ms = r.peers().at(key(2)).wall_lead_ms;
  CHECK(answers(lacking) == 0);
  CHECK(r.peers().at(key(2)).has_manifest);
  CHECK(r.peers().at(key(2)).wall_lead_ms == lead_ms);
  CHECK(answers(asking) == 1);
}

TEST_CASE_FIXTURE(Stage, "who lacks something, and who has just started, is told") {
  holdings[id(1)] = {{3, 30}, 0};
  quiet();
  answer(2, false);
  run(500);
  CHECK(clocks.size() == 1);  // it just started
  clocks.clear();
  clock(2, {{{id(1), {2, 20}}, 0}});
  run(500);
  CHECK(clocks.size() == 1);
  clocks.clear();
  holdings[id(1)] = {{4, 40}, 0};
  r.on_held(id(1), false, now);
  clock(2, {});
  run(500);
  CHECK(clocks.size() == 1);
}

TEST_CASE("two replicas that cannot give each other anything fall quiet") {
  struct Side {
    sync::Holdings holdings;
    Replicator r;
    explicit Side(uint64_t seed) : r(holdings, seed) {}
  } a(1), b(2);
  SUBCASE("different tails beyond a cut that both know") {
    a.holdings = {{id(1), {{5, 1}, 3}}, {id(2), {{7, 2}, 3}}};
    b.holdings = {{id(1), {{7, 3}, 3}}, {id(2), {{5, 4}, 3}}};
  }
  SUBCASE("a list each that the other does not take") {
    a.holdings = {{id(1), {{5, 1}, 0}}};
    b.holdings = {{id(2), {{5, 1}, 0}}};
  }
  uint64_t counts = 0, clocks = 0;
  const auto step = [&](Side& from, Side& to, uint8_t sender, uint64_t now) {
    if (now < from.r.next_tick_ms() || !from.r.tick(now, false, no_root, no_stream).send_clock)
      return;
    ++clocks;
    Message m;
    m.sender = key(sender);
    m.boot = 1;
    m.count = ++counts;
    sync::ClockMessage body;
    for (const auto& [list, held] : from.holdings)
      body.entries.push_back({{list, held.position}, held.cut});
    m.body = body;
    REQUIRE(to.r.admit(m, true, now, now));
    to.r.on_clock(m, true, now, now);
  };
  for (uint64_t now = 1'000; now < 61'000; ++now) {
    step(a, b, 1, now);
    step(b, a, 2, now);
  }
  CHECK(clocks <= 60);  // not one a second from both
}

TEST_CASE_FIXTURE(Stage,
                  "what a clock names and is not here is asked of its sender, after a moment") {
  holdings[id(1)] = {{3, 30}, 0};
  quiet();
  const uint64_t heard = now;
  clock(2, {{{id(1), {9, 90}}, 0}, {{id(2), {4, 40}}, 0}});
  CHECK(r.missing() == 10);
  run(200);
  REQUIRE(wants.size() == 1);
  CHECK(wants[0].first >= heard + 40);
  const sync::Want& want = wants[0].second;
  CHECK(want.to == key(2));
  CHECK(want.to_boot == 7);
  REQUIRE(want.ranges.size() == 2);
  CHECK(want.ranges[0].list == id(1));
  CHECK(want.ranges[0].from == 4);
  CHECK(want.ranges[0].to == 9);
  CHECK(want.ranges[1].from == 1);
  CHECK(want.ranges[1].to == 4);
}

TEST_CASE_FIXTURE(Stage, "what arrives by itself in that moment is not asked for") {
  holdings[id(1)] = {{3, 30}, 0};
  quiet();
  clock(2, {{{id(1), {4, 40}}, 0}});
  run(20);
  holdings[id(1)] = {{4, 40}, 0};
  r.on_held(id(1), false, now);
  run(5'000);
  CHECK(wants.empty());
  CHECK(r.missing() == 0);
}

TEST_CASE_FIXTURE(Stage,
                  "without an answer another is asked, less and less often, and at last nobody") {
  quiet();
  clock(2, {{{id(1), {4, 40}}, 0}});
  clock(3, {{{id(1), {4, 40}}, 0}});
  run(5'000);
  REQUIRE(wants.size() >= 3);
  CHECK(wants[0].second.to != wants[1].second.to);
  // Both stay within hearing, but say nothing of that list any more.
  for (int i = 0; i < 100; ++i) {
    answer(2, false);
    answer(3, false);
    run(10'000);
  }
  CHECK(wants.size() <= 14);
  CHECK(r.missing() == 0);
  clock(2, {{{id(1), {4, 40}}, 0}});
  run(999);
  CHECK(r.missing() == 4);
  CHECK(wants.back().first > now - 1'000);
}

TEST_CASE_FIXTURE(
    Stage, "an answer that ends and brought something is followed by the next want at once") {
  quiet();
  clock(2, {{{id(1), {100, 1}}, 0}});
  uint64_t held = 0;
  run(2'000, [&](const sync::Want& want) {
    CHECK(want.ranges[0].from == held + 1);
    held = std::min<uint64_t>(held + 10, 100);
    holdings[id(1)] = {{held, 1}, 0};
    r.on_held(id(1), false, now);
    answer(2, true, {{id(1), {id(1), {held, 1}}}});
  });
  CHECK(held == 100);
  CHECK(wants.size() == 10);
}

TEST_CASE_FIXTURE(Stage,
                  "what the asked one goes on writing is no answer, and keeps nothing waiting") {
  holdings[id(1)] = {{3, 1}, 0};
  quiet();
  clock(2, {{{id(1), {9, 1}}, 0}});
  for (uint64_t number = 10; number < 110; ++number) {
    run(50);
    answer(2, false, {{id(1), {id(1), {number, 1}}}});
  }
  CHECK(wants.size() >= 3);
  // A part of the answer says that the rest is on its way.
  wants.clear();
  for (int i = 0; i < 100; ++i) {
    run(50);
    answer(2, false, {{id(1), {id(1), {8, 1}}}});
  }
  CHECK(wants.size() <= 1);
}

TEST_CASE_FIXTURE(Stage, "an answer counts before what came is held") {
  quiet();
  clock(2, {{{id(1), {900, 1}}, 0}});
  run(200);
  REQUIRE(wants.size() == 1);
  answer(2, true, {{id(1), {id(1), {500, 1}}}});
  holdings[id(1)] = {{500, 1}, 0};
  r.on_held(id(1), false, now);
  CHECK(r.missing() == 400);
  run(50);
  REQUIRE(wants.size() == 2);
  REQUIRE(wants[1].second.ranges.size() == 1);
  CHECK(wants[1].second.ranges[0].from == 501);
}

TEST_CASE_FIXTURE(
    Stage, "who has a stream is asked for all of it, and if it does not answer its root is tried") {
  quiet();
  sync::ClockEntry entry{{id(1), {90'000, 1}}, 0};
  entry.root = ipld::Cid::of("root");
  entry.root_number = 90'000;
  clock(2, {entry});
  clock(3, {entry});
  std::vector<list::PublicKey> asked;
  size_t fetched = 0;
  const auto fetch = [&](const auto&, const auto&, const auto&, uint64_t) { return ++fetched > 0; };
  const auto reaches = [](const auto&, const list::PublicKey& peer) { return peer == key(3); };
  for (const uint64_t end = now + 20'000; now < end && fetched == 0; now += 10)
    for (const sync::Want& want : r.tick(now, false, fetch, reaches).wants)
      asked.push_back(want.to);
  CHECK(fetched == 1);
  REQUIRE(asked.size() == 2);
  CHECK(asked[0] == key(3));
}

TEST_CASE_FIXTURE(Stage, "an answer that is full leaves other lists to be asked for soon") {
  quiet();
  clock(2, {{{id(1), {9, 90}}, 0}, {{id(2), {5, 50}}, 0}});
  run(300);
  REQUIRE(wants.size() == 1);
  answer(2, true, {{id(1), {id(1), {4, 40}}}});
  holdings[id(1)] = {{4, 40}, 0};
  r.on_held(id(1), false, now);
  run(100);
  REQUIRE(wants.size() == 3);
  CHECK(wants[1].second.ranges.at(0).list == id(1));
  CHECK(wants[1].second.ranges.at(0).from == 5);
  CHECK(wants[2].second.ranges.at(0).list == id(2));
}

TEST_CASE_FIXTURE(Stage, "a list that many full responses leave out is requested without a pause") {
  quiet();
  clock(2, {{{id(1), {300, 1}}, 0}, {{id(2), {5, 1}}, 0}});
  // The first list fills each response, and its last one exactly.
  for (size_t served = 0; now < 4'000; run(50))
    for (; served < wants.size(); served = wants.size()) {
      const bool first = sync::number_held(holdings, id(1)) < 300;
      const list::At at = first ? list::At{id(1), {sync::number_held(holdings, id(1)) + 10, 1}}
                                : list::At{id(2), {5, 1}};
      answer(2, true, {{at.list, at}});
      holdings[at.list] = {at.position, 0};
      r.on_held(at.list, false, now);
    }
  CHECK(sync::number_held(holdings, id(2)) == 5);
}

TEST_CASE_FIXTURE(Stage, "a peer that leaves a list out of every response is given up in the end") {
  holdings[id(1)] = {{1, 1}, 0};
  quiet();
  clock(2, {{{id(1), {UINT32_MAX, 1}}, 0}, {{id(2), {5, 1}}, 0}});
  for (uint64_t number = 2; now < 200'000; ++number) {
    run(100);
    answer(2, true, {{id(1), {id(1), {number, 1}}}});
    holdings[id(1)] = {{number, 1}, 0};
    r.on_held(id(1), false, now);
  }
  CHECK_FALSE(r.is_fetching(id(2)));
}

TEST_CASE_FIXTURE(Stage, "the next request follows once the large nodes of a response are held") {
  bool last = false;
  SUBCASE("the peer first had to store them in its Kubo") {}
  SUBCASE("its Kubo had them") { last = true; }
  quiet();
  clock(2, {{{id(1), {9, 1}}, 0}, {{id(2), {5, 1}}, 0}});
  run(200);
  for (const uint64_t number : {1U, 2U}) r.on_named(key(2), id(1), number);
  answer(2, last);
  for (const uint64_t number : {1U, 2U}) {
    run(100);
    CHECK(wants.size() == 1);
    holdings[id(1)] = {{number, 1}, 0};
    r.on_held(id(1), false, now);
  }
  run(100);
  REQUIRE(wants.size() == 3);
  CHECK(wants[1].second.ranges.at(0).from == 3);
  CHECK(wants[2].second.ranges.at(0).list == id(2));
}

TEST_CASE_FIXTURE(Stage, "the search for a branch backs off if a peer sends only what is held") {
  holdings[id(1)] = {{9, 1}, 0};
  quiet();
  clock(2, {{{id(1), {9, 1}}, 0}});
  r.on_branch({id(1), {9, 2}}, now);
  run(3'000, [&](const sync::Want&) { answer(2, true, {{id(1), {id(1), {9, 1}}}}); });
  CHECK(wants.size() == 2);
}

TEST_CASE_FIXTURE(Stage, "requests for several lists back off if their nodes are never accepted") {
  uint8_t lists = 2;
  SUBCASE("two lists") {}
  SUBCASE("five lists") { lists = 5; }
  std::vector<sync::ClockEntry> entries;
  for (uint8_t list = 1; list <= lists; ++list) entries.push_back({{id(list), {5, 1}}, 0});
  quiet();
  clock(2, entries);
  run(20'000, [&](const sync::Want& want) {
    const list::ListId first = want.ranges.at(0).list;
    answer(2, true, {{first, {first, {5, 1}}}});
  });
  CHECK(wants.size() >= 2 * size_t{lists});
  CHECK(wants.size() <= 4 * size_t{lists});
}

TEST_CASE_FIXTURE(Stage, "answers that end without what was wanted do not make a storm") {
  quiet();
  clock(2, {{{id(1), {UINT64_MAX, 1}}, 0}});
  run(3'000, [&](const sync::Want&) { answer(2, true); });
  CHECK(wants.size() <= 4);
}

TEST_CASE_FIXTURE(
    Stage, "a fork that another knows, or a branch beside ours, is asked for by its number") {
  holdings[id(1)] = {{5, 50}, 0};
  holdings[id(2)] = {{5, 50}, 0};
  quiet();
  clock(2, {{{id(1), {5, 50}}, 3}, {{id(2), {5, 51}}, 0}});
  run(200);
  REQUIRE(wants.size() == 1);
  const auto& ranges = wants[0].second.ranges;
  REQUIRE(ranges.size() == 2);
  CHECK(ranges[0].from == 1);  // or below: the last 64 of them
  CHECK(ranges[0].to == 3);
  CHECK(ranges[1].from == 1);
  CHECK(ranges[1].to == 5);
  // With the proof here nothing more is wanted of that list, however long it is elsewhere.
  wants.clear();
  holdings[id(1)].cut = 3;
  holdings[id(2)].cut = 5;
  clock(2, {{{id(1), {9, 90}}, 3}, {{id(2), {9, 90}}, 5}});
  run(5'000);
  CHECK(wants.empty());
  CHECK(r.missing() == 0);
}

TEST_CASE_FIXTURE(Stage, "claims of strangers do not crowd out what members say") {
  quiet();
  const auto claim_much = [&](bool member) {
    for (uint8_t sender = 10; sender < 60; ++sender) {
      std::vector<sync::ClockEntry> entries;
      for (int i = 0; i < 200; ++i) {
        list::ListId list = id(sender);
        list.raw[0] = static_cast<uint8_t>(i);
        entries.push_back({{list, {UINT64_MAX, 1}}, 0});
      }
      clock(sender, entries, member);
    }
  };
  claim_much(false);
  CHECK(r.wanted() == 256);
  clock(2, {{{id(1), {4, 40}}, 0}});
  CHECK(r.missing() == 4);
  run(500);
  CHECK(
      std::any_of(wants.begin(), wants.end(), [](const auto& w) { return w.second.to == key(2); }));
  claim_much(true);
  CHECK(r.wanted() == 4096);
}

TEST_CASE_FIXTURE(Stage, "a claim by what is held here is asked of somebody") {
  holdings[id(1)] = {{3, 30}, 0};
  quiet();
  clock(2, {{{id(1), {3, 30}}, 0}});
  r.on_claim({id(1), {3, 30}}, now);
  run(200);
  CHECK(wants.empty());
  r.on_claim({id(1), {5, 50}}, now);
  run(200);
  REQUIRE(wants.size() == 1);
  CHECK(wants[0].second.ranges[0].from == 4);
  CHECK(wants[0].second.ranges[0].to == 5);
}

TEST_CASE_FIXTURE(
    Stage, "a message counts once, out of order too, and not when it is of an earlier boot") {
  const auto admitted = [&](uint64_t boot, uint64_t count) {
    Message m = message(2, sync::ClockMessage{}, boot);
    m.count = count;
    return r.admit(m, true, now, now);
  };
  CHECK(admitted(5, 100));
  CHECK_FALSE(admitted(5, 100));
  CHECK(admitted(5, 98));
  CHECK_FALSE(admitted(5, 98));
  CHECK(admitted(5, 99));
  CHECK(admitted(5, 163));
  CHECK_FALSE(admitted(5, 100));
  CHECK_FALSE(admitted(5, 99));
  CHECK(admitted(5, 101));
  CHECK(admitted(5, 1'000));
  CHECK_FALSE(admitted(5, 163));
  CHECK(admitted(5, 937));
  CHECK_FALSE(admitted(5, 936));
  CHECK(admitted(6, 1));
  CHECK_FALSE(admitted(6, 1));
  CHECK(admitted(7, 1));
  CHECK_FALSE(admitted(5, 1'001));
}

// From the seed 21028276, compiled with clang.
TEST_CASE_FIXTURE(Stage, "a member that is refused as a replay gets a clock once it can be heard") {
  holdings[id(1)] = {{3, 30}, 0};
  for (const uint64_t boot : {6, 7})
    REQUIRE(r.admit(message(2, sync::ClockMessage{}, boot), true, now, now));
  while (r.next_tick_ms() < now + 300'000) run(1'000);
  clocks.clear();
  REQUIRE(r.admit(message(2, sync::ClockMessage{}, 7), true, now, now));
  REQUIRE_FALSE(r.admit(message(2, sync::ClockMessage{}, 5), true, now, now));
  run(31'000);
  CHECK(clocks.size() == 1);
  CHECK(r.admit(message(2, sync::ClockMessage{}, 5), true, now, now));
}

TEST_CASE_FIXTURE(Stage, "who has nothing and asks gets the roots along with their names, once") {
  const Bytes root = "root";
  holdings[id(1)] = {{9, 90}, 0, 9, ipld::Cid::of(root)};
  holdings[id(2)] = {{9, 90}, 0, 9, ipld::Cid::of("that its block is not this one")};
  const auto roots = [&](std::vector<sync::ClockEntry> entries, bool ask) {
    sync::ClockMessage body, answer;
    body.entries = std::move(entries);
    body.ask = ask;
    const Message m = message(2, body);
    REQUIRE(r.admit(m, true, now, now));
    r.on_clock(m, true, now, now);
    r.fill(answer, now, [&](const list::ListId&) { return root; });
    CHECK(answer.entries.size() == 2);
    return answer.roots;
  };
  CHECK(roots({}, true) == std::vector{root});
  CHECK(roots({}, false).empty());
  CHECK(roots({{{id(1), {1, 10}}, 0}}, true).empty());
}

TEST_CASE_FIXTURE(Stage, "a clock of own lists has no more roots than a receiver accepts") {
  const Bytes root = "root";
  r.set_carries(false);
  std::set<list::ListId> offered;
  for (uint8_t list = 1; list <= sync::kRootsMax + 1; ++list) {
    holdings[id(list)] = {{9, 90}, 0, 9, ipld::Cid::of(root)};
    offered.insert(id(list));
  }
  r.set_offered(offered);
  sync::ClockMessage body, answer;
  body.ask = true;
  const Message m = message(2, body);
  REQUIRE(r.admit(m, true, now, now));
  r.on_clock(m, true, now, now);
  r.fill(answer, now, [&](const list::ListId&) { return root; });
  CHECK(answer.entries.size() == sync::kRootsMax + 1);
  CHECK(answer.roots.size() == sync::kRootsMax);
}

TEST_CASE_FIXTURE(Stage,
                  "the last nodes under a root that is being fetched are not requested too") {
  sync::ClockMessage body;
  body.entries = {{{id(1), {250, 10}}, 0, 250, ipld::Cid::of("root")}};
  const Message m = message(2, body);
  REQUIRE(r.admit(m, true, now, now));
  r.on_clock(m, true, now, now);
  bool is_fetching = true;
  const auto requests = [&] {
    now += 2'000;
    return r
        .tick(
            now, false, [&](auto&&...) { return is_fetching; }, no_stream)
        .wants.size();
  };
  CHECK(requests() == 0);
  holdings[id(1)] = {{200, 20}};
  r.on_held(id(1), false, now);
  CHECK(requests() == 0);
  is_fetching = false;
  CHECK(requests() == 1);
}

TEST_CASE_FIXTURE(Stage, "a large group publishes few requests while they go unanswered") {
  const auto announce = [&] {
    for (uint8_t sender = 2; sender < 42; ++sender) clock(sender, {{{id(1), {5, 50}}, 0}});
  };
  for (int second = 0; second < 50; ++second, run(1'000)) announce();
  CHECK(wants.size() >= 2);
  CHECK(wants.size() <= 5);
}

TEST_CASE_FIXTURE(Stage, "the manifest is asked of one that has it") {
  sync::ClockMessage body;
  body.has_manifest = true;
  const Message m = message(2, body);
  REQUIRE(r.admit(m, false, now, now));
  r.on_clock(m, false, now, now);
  size_t asked = 0;
  for (int i = 0; i < 50; ++i, now += 100)
    for (const sync::Want& want : r.tick(now, true, no_root, no_stream).wants)
      asked += want.manifest && want.to == key(2);
  CHECK(asked >= 3);
  CHECK(asked <= 6);
}

TEST_CASE_FIXTURE(
    Stage, "what a peer said it holds is remembered, and only its latest message lowers it") {
  holdings[id(1)] = {{9, 9}, 0};
  clock(2, {{{id(1), {5, 5}}, 0}});
  CHECK(r.peer_has(key(2), {id(1), {5, 0}}));
  CHECK_FALSE(r.peer_has(key(2), {id(1), {6, 0}}));
  clock(2, {{{id(1), {4, 4}}, 0}});
  CHECK(r.peer_has(key(2), {id(1), {4, 0}}));
  CHECK_FALSE(r.peer_has(key(2), {id(1), {5, 0}}));
  const Message late = message(2, sync::ClockMessage{.entries = {{{id(1), {4, 4}}, 0}}});
  answer(2, true, {{id(1), {id(1), {7, 7}}}});
  REQUIRE(r.admit(late, true, now, now));
  r.on_clock(late, true, now, now);
  CHECK(r.peer_has(key(2), {id(1), {7, 0}}));
  CHECK_FALSE(r.peer_has(key(3), {id(1), {1, 0}}));
  CHECK_FALSE(r.peer_has(key(2), {id(1), {7, 8}}));  // another branch
  clock(2, {{{id(1), {8, 8}}, 5}});
  CHECK_FALSE(r.peer_has(key(2), {id(1), {5, 5}}));  // beyond its cut
  CHECK(r.peer_has(key(2), {id(1), {4, 4}}));
}

TEST_CASE_FIXTURE(Stage, "a missing list that a peer no longer announces is forgotten") {
  holdings[id(1)] = {{9, 9}, 0};
  clock(2, {{{id(1), {9, 9}}, 0}, {{id(2), {5, 5}}, 0}});
  CHECK(r.peer_has(key(2), {id(2), {5, 0}}));
  clock(2, {{{id(1), {9, 9}}, 0}});
  CHECK_FALSE(r.peer_has(key(2), {id(2), {5, 0}}));
  CHECK(r.peer_has(key(2), {id(1), {9, 0}}));
}

TEST_CASE_FIXTURE(
    Stage, "of many peers the silent strangers are forgotten first, members only for members") {
  holdings[id(1)] = {{9, 9}, 0};
  const auto sender = [](uint32_t number, bool member) {
    list::PublicKey out = key(member ? 1 : 0);
    for (size_t i = 0; i < 4; ++i) out.raw[i] = static_cast<uint8_t>(number >> 8 * i);
    return out;
  };
  const auto heard = [&](uint32_t number, bool member) {
    ++now;
    sync::ClockMessage body;
    body.entries = {{{id(1), {5, 5}}, 0}};
    Message m = message(0, body);
    m.sender = sender(number, member);
    if (!r.admit(m, member, now, now)) return false;
    r.on_clock(m, member, now, now);
    return true;
  };
  const auto known = [&](uint32_t number, bool member) {
    return r.peer_has(sender(number, member), {id(1), {5, 0}});
  };
  for (uint32_t i = 0; i < 100; ++i) CHECK(heard(i, true));
  for (uint32_t i = 0; i < 1000; ++i) CHECK(heard(i, false));
  CHECK(known(0, true));
  CHECK(known(999, false));
  CHECK_FALSE(known(0, false));
  for (uint32_t i = 100; i < 4200; ++i) CHECK(heard(i, true));
  CHECK_FALSE(known(999, false));
  CHECK_FALSE(heard(1000, false));
  CHECK(known(4199, true));
  CHECK_FALSE(known(0, true));  // heard of longest ago
}

TEST_CASE_FIXTURE(Stage,
                  "what is remembered of a stranger's clock is bounded, of a member's it is not") {
  std::vector<sync::ClockEntry> entries;
  for (uint8_t i = 0; i < 150; ++i)
    for (const uint8_t kind : {1, 2}) {
      list::ListId list = id(i);
      list.raw[0] = kind;
      holdings[list] = {{9, 9}, 0};
      entries.push_back({{list, {5, 5}}, 0});
    }
  clock(2, entries, false);
  clock(3, entries, true);
  const auto remembered = [&](uint8_t sender) {
    return std::count_if(entries.begin(), entries.end(), [&](const auto& e) {
      return r.peer_has(key(sender), {e.at.list, {5, 5}});
    });
  };
  CHECK(remembered(2) == 256);
  CHECK(remembered(3) == 300);
}

TEST_CASE_FIXTURE(Stage, "clocks of any number and time do no harm") {
  holdings[id(1)] = {{1, 1}, 0};
  for (const uint64_t n : {uint64_t{0}, uint64_t{1} << 63, UINT64_MAX}) {
    sync::ClockMessage body;
    body.wall_ms = n;
    body.entries = {{{id(1), {n, n}}, n}, {{id(2), {n, n}}, n}};
    const Message m = message(2, body);
    REQUIRE(r.admit(m, true, now, now));
    r.on_clock(m, true, now, 1'700'000'000'000);
    run(100);
  }
  for (const auto& [at, want] : wants)
    for (const sync::Range& range : want.ranges) {
      CHECK(range.from >= 1);
      CHECK(range.from <= range.to);
    }
}

TEST_CASE_FIXTURE(Stage,
                  "a replica that starts below its own past is heard once that has been silent") {
  CHECK(r.admit(message(2, sync::ClockMessage{}, 9), true, now, now));
  CHECK(r.admit(message(2, sync::ClockMessage{}, 8), true, now, now));
  now += 1'000;
  CHECK_FALSE(r.admit(message(2, sync::ClockMessage{}, 5), true, now, now));
  now += 60'000;
  CHECK(r.admit(message(2, sync::ClockMessage{}, 5), true, now, now));
}

TEST_CASE_FIXTURE(Stage,
                  "a fork that is only claimed does not keep a real one from being asked for") {
  holdings[id(1)].position = {9, 1};
  quiet();
  clock(2, {{{id(1), {9, 1}}, 2}});  // a lie
  clock(3, {{{id(1), {9, 1}}, 6}});
  run(3'000);
  const auto asks_for = [&](uint64_t number) {
    return std::any_of(wants.begin(), wants.end(), [&](const auto& want) {
      return std::any_of(
          want.second.ranges.begin(), want.second.ranges.end(),
          [&](const sync::Range& range) { return range.from == 1 && range.to == number; });
    });
  };
  CHECK(asks_for(2));
  CHECK(asks_for(6));
}

TEST_CASE_FIXTURE(Stage, "whoever went back behind a fork and names it is asked for the proof") {
  holdings[id(1)] = {{9, 9}, 0};
  quiet();
  clock(2, {{{id(1), {9, 9}}, 0}});
  clock(3, {{{id(1), {9, 9}}, 0}});
  clock(4, {{{id(1), {9, 9}}, 0}});
  clock(2, {{{id(1), {3, 3}}, 2}});
  run(200);
  REQUIRE(wants.size() == 1);
  CHECK(wants[0].second.to == key(2));
}

TEST_CASE_FIXTURE(Stage, "no proof is asked for of a fork among nodes that were compacted") {
  holdings[id(1)] = {.position = {9, 9}, .compacted = 5};
  quiet();
  clock(2, {{{id(1), {9, 9}}, 5}});
  run(200);
  CHECK(wants.empty());
  clock(2, {{{id(1), {9, 9}}, 6}});
  run(200);
  CHECK(wants.size() == 1);
}

TEST_CASE_FIXTURE(Stage, "another branch is asked of who does not hold the same as we do") {
  holdings[id(1)] = {{9, 9}, 0};
  quiet();
  for (const uint8_t same : {2, 3, 4}) clock(same, {{{id(1), {9, 9}}, 0}});
  clock(5, {{{id(1), {9, 8}}, 0}});
  run(200);
  REQUIRE(wants.size() == 1);
  CHECK(wants[0].second.to == key(5));
}

TEST_CASE_FIXTURE(Stage, "a fork is looked for 64 numbers at a time") {
  holdings[id(1)] = {{500, 1}, 0};
  quiet();
  clock(2, {{{id(1), {500, 2}}, 0}});
  run(200);
  REQUIRE(wants.size() == 1);
  REQUIRE(wants[0].second.ranges.size() == 1);
  CHECK(wants[0].second.ranges[0].from == 437);
  CHECK(wants[0].second.ranges[0].to == 500);
}

TEST_CASE_FIXTURE(Stage, "beyond a fork only what is claimed there is asked for, without hurry") {
  holdings[id(1)] = {{4, 40}, 4};
  quiet();
  clock(2, {{{id(1), {6, 60}}, 4}});
  run(5'000);
  CHECK(wants.empty());
  for (int s = 0; s < 60; ++s) {
    r.on_claim({id(1), {5, 50}}, now);
    run(1'000);
  }
  REQUIRE_FALSE(wants.empty());
  CHECK(wants.size() < 10);
  REQUIRE(wants[0].second.ranges.size() == 1);
  CHECK(wants[0].second.ranges[0].from == 5);
  CHECK(wants[0].second.ranges[0].to == 5);
  const size_t asked = wants.size();
  holdings[id(1)] = {{5, 50}, 4};
  r.on_held(id(1), false, now);
  run(60'000);
  CHECK(wants.size() == asked);
}

TEST_CASE_FIXTURE(Stage, "who takes nothing of what was said for long does not hear the topic") {
  holdings[id(1)] = {{9, 1}, 0};
  quiet();
  clock(2, {{{id(1), {5, 1}}, 0}});  // catches up
  clock(3, {{{id(1), {5, 1}}, 0}});  // does not
  CHECK(r.deaf(now).empty());
  run(10'000);
  clock(2, {{{id(1), {7, 1}}, 0}});
  clock(3, {{{id(1), {5, 1}}, 0}});
  CHECK(r.deaf(now) == std::vector{key(3)});
  // It is told by other ways for a while, whatever it has by then.
  run(10'000);
  clock(3, {{{id(1), {9, 1}}, 0}});
  CHECK(r.deaf(now) == std::vector{key(3)});
  now += 600'000;
  CHECK(r.deaf(now).empty());
}

TEST_CASE_FIXTURE(Stage,
                  "where nobody hears a question the little that is missing comes by roots") {
  holdings[id(1)] = {{9, 1}, 0};
  quiet();
  const auto root = ipld::Cid::of("a root");
  std::vector<uint64_t> fetched;
  const auto fetch = [&](const list::ListId&, const list::PublicKey&, const ipld::Cid& from,
                         uint64_t number) {
    CHECK(from == root);
    fetched.push_back(number);
    return true;
  };
  clock(2, {{{id(1), {10, 1}}, 0, 10, root}});
  now += 100;
  CHECK(r.tick(now, false, fetch, no_stream).wants.size() == 1);
  CHECK(fetched.empty());
  r.set_asks(false);
  now += 5'000;
  CHECK(r.tick(now, false, fetch, no_stream).wants.empty());
  CHECK(fetched == std::vector<uint64_t>{10});
}

// From the seed 9023384 of `sim`.
TEST_CASE_FIXTURE(Stage, "every list is requested although a large group limits the requests") {
  for (uint8_t member = 2; member < 14; ++member) clock(member, {});
  std::vector<sync::ClockEntry> entries;
  for (uint8_t list = 1; list <= 20; ++list) {
    entries.push_back({{id(list), {1, 1}}, 0});
    clock(2, entries);
    run(47);
  }
  run(20'000);
  std::set<list::ListId> requested;
  for (const auto& sent : wants)
    for (const auto& range : sent.second.ranges) requested.insert(range.list);
  CHECK(requested.size() == entries.size());
}

// From the seeds 9004891 and 9103477 of `sim`.
TEST_CASE_FIXTURE(Stage, "a clock goes out when a stranger's list may be requested again") {
  SUBCASE("part of it is held") { holdings[id(1)] = {{3, 30}, 0}; }
  SUBCASE("no member has been heard") {}
  clock(2, {{{id(1), {4, 40}}, 0}}, false);
  REQUIRE(r.wanted() == 1);
  while (r.wanted() && now < 1'000'000) run(1);
  run(59'990);
  clocks.clear();
  run(20);
  CHECK(clocks.size() == 1);
}

// From the seed 9100363 of `sim`.
TEST_CASE_FIXTURE(Stage,
                  "a peer that has erased the end of a list is no longer believed to have it") {
  holdings[id(1)] = {{1, 10}, 0};
  clock(2, {{{id(1), {2, 20}}, 0}});
  REQUIRE(r.peer_has(key(2), {id(1), {2, 0}}));
  SUBCASE("it names the new end") { clock(2, {{{id(1), {1, 10}}, 0}}); }
  SUBCASE("it no longer names the list") { clock(2, {}); }
  CHECK_FALSE(r.peer_has(key(2), {id(1), {2, 0}}));
}

// From the seed 9304051.
TEST_CASE_FIXTURE(Stage, "reconnecting does not extend the wait for a list that no peer sends") {
  r.on_claim({id(1), {5, 50}}, now);
  for (int round = 0; round < 30; ++round, run(3'000)) {
    clock(2, {});
    r.on_connected(now);
  }
  CHECK_FALSE(r.is_fetching(id(1)));
  clock(3, {{{id(1), {5, 50}}, 0}});
  CHECK(r.is_fetching(id(1)));
}

// From the seed 9503784.
TEST_CASE_FIXTURE(Stage, "the clock that reminds a stranger asks for a response") {
  holdings[id(1)] = {{3, 30}, 0};
  clock(2, {{{id(1), {4, 40}}, 0}}, false);
  while (r.wanted() && now < 1'000'000) run(1);
  run(59'990);
  CHECK(r.tick(now + 20, false, no_root, no_stream).ask);
}

// From the seed 9507150.
TEST_CASE_FIXTURE(Stage, "the wait for a list ends if its only holder keeps omitting it") {
  clock(2, {{{id(1), {5, 50}}, 0}});
  run(100);
  REQUIRE(r.is_fetching(id(1)));
  sync::ClockMessage body;
  body.digest = sync::digest_of({{id(1), {{1, 10}, 0}}});
  for (int round = 0; round < 30; ++round) r.on_clock(message(2, body), true, now, now);
  CHECK_FALSE(r.is_fetching(id(1)));
}

// Seed 9700411: the peers with streams had erased the list.
TEST_CASE_FIXTURE(Stage, "peers with streams that supply nothing do not starve one without") {
  const auto by_stream = [](const list::ListId&, const list::PublicKey& peer) {
    return peer != key(3);
  };
  sync::ClockEntry entry;
  entry.at = {id(1), {3, 3}};
  std::vector<list::PublicKey> asked;
  for (; asked.size() < 12; now += 1'000) {
    for (uint8_t peer = 1; peer <= 3; ++peer) clock(peer, {entry});
    for (const sync::Want& want : r.tick(now, false, no_root, by_stream).wants)
      asked.push_back(want.to);
  }
  CHECK(asked.front() != key(3));
  CHECK(std::ranges::count(asked, key(3)) > 0);
}

TEST_CASE("a peer with only its own lists is not told of the others in their parts") {
  Stage s;
  const auto in_one_part = [](uint8_t last) {
    list::ListId list{};
    list.raw.back() = last;
    return list;
  };
  for (uint8_t n = 1; n <= 50; ++n) s.holdings[in_one_part(n)] = {.position = {3, n}};
  s.holdings[in_one_part(9)].control = true;
  for (const bool ask : {false, true}) {
    sync::ClockMessage body;
    body.digest = sync::kOwnListsOnly;
    body.entries = {{{in_one_part(5), {2, 77}}}};
    body.ask = ask;
    const Message message = s.message(1, body);
    REQUIRE(s.r.admit(message, true, s.now, s.now));
    s.r.on_clock(message, true, s.now, s.now);
    sync::ClockMessage reply;
    s.r.fill(reply, s.now, nullptr);
    REQUIRE(reply.entries.size() == 2);
    CHECK(reply.entries[0].at.list == in_one_part(5));
    CHECK(reply.entries[1].at.list == in_one_part(9));
  }
}

namespace {

/// Peer 1 holds two long lists of a paced channel.
struct PacedStage : Stage {
  PacedStage() {
    r.set_paced(true);
    quiet();
    clock(1, {{{id(1), {1'000, 1}}, 0}, {{id(2), {1'000, 1}}, 0}});
    run(100);
  }
  /// Responds to the only open request after `ms`, and returns how many nodes it has asked for.
  uint64_t respond_after(uint64_t ms) {
    run(ms);
    REQUIRE(wants.size() == 1);
    uint64_t nodes = 0;
    std::map<list::ListId, list::At> sent;
    const sync::Want want = std::exchange(wants, {}).front().second;
    for (const sync::Range& range : want.ranges) {
      nodes += range.to - range.from + 1;
      sent[range.list] = {range.list, {range.to, 1}};
    }
    answer(1, true, sent);
    for (const auto& [list, at] : sent) {
      holdings[list].position = at.position;
      r.on_held(list, false, now);
    }
    run(1);
    return nodes;
  }
};

}  // namespace

TEST_CASE_FIXTURE(PacedStage, "paced requests double on a fast link, and shrink on a slow one") {
  for (const uint64_t nodes : {1U, 2U, 4U, 8U}) CHECK(respond_after(10) == nodes);
  CHECK(respond_after(7'900) == 16);
  CHECK(respond_after(7'900) == 4);
  for (int i = 0; i < 20; ++i) CHECK(respond_after(3'000) == 1);
  CHECK(r.stalled_ms(now) < 4'000);  // The second list only waits for its turn.
}

TEST_CASE_FIXTURE(PacedStage, "a paced list does not wait for the end of a long one") {
  for (int round = 0; round < 3; ++round) {
    const uint64_t before = holdings.contains(id(2)) ? holdings[id(2)].position.number : 0;
    for (int i = 0; i < 5; ++i) respond_after(3'000);
    CHECK(holdings[id(2)].position.number > before);
  }
}

TEST_CASE_FIXTURE(PacedStage, "paced lists that the peer never sends starve no other") {
  holdings[id(3)] = {{1, 1}, 0};
  clock(1, {{{id(1), {1'000, 1}}, 0}, {{id(2), {1'000, 1}}, 0}, {{id(3), {4, 1}}, 0}});
  run(3 * sync::RequestPace::kPatienceMs);
  CHECK(std::ranges::any_of(wants,
                            [](const auto& one) { return one.second.ranges[0].list == id(3); }));
}

TEST_CASE_FIXTURE(PacedStage, "paced lists that are only claimed get a turn, but not most turns") {
  for (uint8_t n = 100; n < 200; ++n) r.on_claim({id(n), {1, 1}}, now);
  size_t guesses = 0;
  for (int request = 0; request < 15; ++request) {
    run(1'000);
    REQUIRE(wants.size() == 1);
    std::erase_if(wants[0].second.ranges, [&](const sync::Range& range) {
      const bool is_guess = range.list != id(1) && range.list != id(2);
      guesses += is_guess;
      return is_guess;
    });
    respond_after(0);
  }
  CHECK(guesses > 0);
  CHECK(sync::number_held(holdings, id(1)) + sync::number_held(holdings, id(2)) > 100);
}

TEST_CASE_FIXTURE(PacedStage, "a paced request that is lost is repeated for one node") {
  for (const uint64_t nodes : {1U, 2U, 4U}) CHECK(respond_after(10) == nodes);
  wants.clear();
  SUBCASE("after a while") {
    run(sync::RequestPace::kPatienceMs - 100);
    CHECK(wants.empty());
    CHECK(respond_after(2'000) == 1);
  }
  SUBCASE("sooner on a new stream") {
    r.on_present(key(1), now);
    CHECK(respond_after(2'000) == 1);
  }
}

TEST_CASE_FIXTURE(Stage, "a sensor that leaves the topic asks its hub for what it was awaiting") {
  r.set_carries(false);
  holdings[id(1)] = {{3, 30}, 0};
  const sync::ClockEntry ahead{{id(1), {5, 50}}, 0};
  quiet();
  clock(2, {ahead});
  run(500);
  REQUIRE(wants.size() == 1);

  const auto has_stream = [](const list::ListId&, const list::PublicKey& peer) {
    return peer == key(3);
  };
  r.set_hears_topic(false);
  CHECK(r.tick(now, false, no_root, has_stream).wants.empty());
  clock(3, {ahead});
  const auto requests = r.tick(now + 3'000, false, no_root, has_stream).wants;
  REQUIRE(requests.size() == 1);
  CHECK(requests[0].to == key(3));
}
