// Cases that were hard for others, each as a schedule of its own. Chance is for
// tests/sim/groups.cpp.
#include "raft/core.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

using namespace ptwop;
using namespace ptwop::raft;

namespace {

Id id(size_t number) {
  Id out;
  out.raw[0] = static_cast<uint8_t>(number);
  return out;
}

/// Replicas 1, 2, … whose messages arrive when the test lets them.
struct Group {
  explicit Group(size_t voters, size_t more = 0) {
    Members members;
    for (size_t i = 1; i <= voters; ++i) members.voters.push_back(id(i));
    for (size_t i = 1; i <= voters + more; ++i)
      cores.emplace_back(Config{.me = id(i),
                                .persistent = {},
                                .members = i <= voters ? members : Members{},
                                .applied = 0,
                                .log = Log(),
                                .seed = i});
    applied.resize(cores.size());
  }
  Core& at(size_t number) { return cores[number - 1]; }

  void take(size_t number) {
    Output out = at(number).take();
    for (const Entry& entry : out.committed) applied[number - 1].push_back(entry.data);
    for (const ReadIndex& read : out.reads) reads.push_back({read.number, read.index});
    for (Message& message : out.messages) post.push_back(std::move(message));
  }
  /// Until nobody has anything to say. `deaf`: nothing arrives there.
  void settle(std::vector<size_t> deaf = {}) {
    const auto hears = [&](const Id& who) {
      return std::ranges::none_of(deaf, [&](size_t one) { return id(one) == who; });
    };
    for (size_t i = 1; i <= cores.size(); ++i) take(i);
    while (!post.empty()) {
      Message message = std::move(post.front());
      post.pop_front();
      if (!hears(message.to) || !hears(message.from)) continue;
      const size_t to = message.to.raw[0];
      at(to).receive(std::move(message));
      take(to);
    }
  }
  /// Lets `leader` send `count` heartbeats.
  void rounds(size_t leader, int count, const std::vector<size_t>& deaf = {}) {
    for (int round = 0; round < count; ++round) {
      at(leader).tick();
      settle(deaf);
    }
  }
  /// Starts a replica again with another log, and without its term and vote.
  void restart(size_t number, Log log, uint64_t applied_index, bool lost_log) {
    Config config{id(number), {},      at(number).members(), applied_index, std::move(log),
                  number,     lost_log};
    std::destroy_at(&at(number));
    std::construct_at(&at(number), std::move(config));
  }
  std::deque<Core> cores;
  std::vector<std::vector<Bytes>> applied;
  std::vector<std::pair<uint64_t, uint64_t>> reads;
  std::deque<Message> post;
};

void tick(Core& core, unsigned ticks) {
  for (unsigned i = 0; i < ticks; ++i) core.tick();
}

}  // namespace

TEST_CASE("one alone decides at once") {
  Group group(1);
  group.at(1).campaign();
  CHECK(group.at(1).role() == Core::Role::leader);
  CHECK(group.at(1).propose("a", 5));
  group.take(1);
  CHECK(group.applied[0] == std::vector<Bytes>{"", "a"});
  CHECK(group.at(1).log().last_time_ms() == 5);
  CHECK(group.at(1).propose("b", 3));  // its clock was set back
  CHECK(group.at(1).log().last_time_ms() == 5);
}

TEST_CASE("a majority decides, and all apply the same") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  REQUIRE(group.at(1).role() == Core::Role::leader);
  CHECK(group.at(2).leader() == id(1));
  group.at(1).propose("a", 0);
  group.settle({3});
  CHECK(group.applied[0] == std::vector<Bytes>{"", "a"});
  CHECK(group.applied[1] == group.applied[0]);
  CHECK(group.applied[2] == std::vector<Bytes>{""});
  group.at(1).tick();
  group.settle();
  CHECK(group.applied[2] == group.applied[0]);
  group.at(1).propose("b", 0);
  group.settle({2, 3});
  CHECK(group.applied[0].size() == 2);  // alone it decides nothing
}

TEST_CASE("who hears a leader helps nobody to replace it") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(3).campaign();
  group.settle();
  CHECK(group.at(1).role() == Core::Role::leader);
  CHECK(group.at(1).persistent().term == 1);
  CHECK(group.at(3).persistent().term == 1);
}

TEST_CASE("of two who stand at the same time one gives the other its vote") {
  Group group(3);
  group.at(1).campaign();
  group.at(2).campaign();
  group.settle({3});
  CHECK(group.at(2).role() == Core::Role::leader);
  CHECK(group.at(1).leader() == id(2));
}

TEST_CASE("who misses the leader soon stands, and nobody else is disturbed") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(2).on_leader_lost();
  tick(group.at(2), 4);
  group.settle();
  CHECK(group.at(1).role() == Core::Role::leader);
  CHECK(group.at(1).persistent().term == 1);
  for (const size_t one : {2, 3}) group.at(one).on_leader_lost();
  tick(group.at(2), 4);
  group.settle({1});
  CHECK(group.at(2).role() == Core::Role::leader);
}

TEST_CASE("who hears of it later is told at once where it waits") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(1).propose("a", 0, id(2));
  for (const Message& message : group.at(1).take(false).messages) group.post.push_back(message);
  const auto answers = [&] {
    for (; !group.post.empty(); group.post.pop_front()) {
      const size_t to = group.post.front().to.raw[0];
      group.at(to).receive(group.post.front());
      for (Message& message : group.at(to).take(false).messages)
        group.post.push_back(std::move(message));
    }
  };
  answers();
  CHECK(group.at(1).committed() == 2);
  CHECK(group.at(2).committed() == 2);
  CHECK(group.at(3).committed() == 1);
  CHECK(group.at(1).has_unsent_commit());
  group.settle();
  CHECK(group.at(3).committed() == 2);
  CHECK_FALSE(group.at(1).has_unsent_commit());
}

TEST_CASE("a leader that hears no majority leads no more") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  tick(group.at(1), 2 * Core::kElectionTicks);
  CHECK(group.at(1).role() == Core::Role::follower);
  CHECK_FALSE(group.at(1).propose("a", 0));
}

TEST_CASE("an entry of an earlier term is not committed by its copies alone") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(1).propose("old", 0);
  group.settle({2, 3});  // nobody else has it
  tick(group.at(1), 2 * Core::kElectionTicks);
  tick(group.at(2), 2 * Core::kElectionTicks);
  tick(group.at(3), 2 * Core::kElectionTicks);
  group.settle({1});  // the others lead meanwhile, and add nothing
  group.applied = {{}, {}, {}};
  // It leads again, and its first answer says only that the old entry is there.
  Core& core = group.at(1);
  const uint64_t term = 9;
  core.receive({.from = id(2), .to = id(1), .term = term, .refused = true});
  core.receive({.kind = Message::Kind::timeout_now, .from = id(2), .to = id(1), .term = term});
  core.receive({.kind = Message::Kind::vote, .from = id(2), .to = id(1), .term = term + 1});
  REQUIRE(core.role() == Core::Role::leader);
  const uint64_t old = core.log().last_index() - 1;
  core.receive({.kind = Message::Kind::append_response,
                .from = id(2),
                .to = id(1),
                .term = term + 1,
                .at = {0, old}});
  (void)core.take();
  CHECK(core.committed() < old);
  core.receive({.kind = Message::Kind::append_response,
                .from = id(2),
                .to = id(1),
                .term = term + 1,
                .at = {0, old + 1}});
  (void)core.take();
  CHECK(core.committed() == old + 1);
}

TEST_CASE("a read asks whether we still lead") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(1).read(1);
  group.settle({2, 3});
  CHECK(group.reads.empty());
  group.at(1).tick();
  group.settle();
  CHECK(group.reads.size() == 1);
  group.at(2).read(5);
  group.settle();
  REQUIRE(group.reads.size() == 2);
  CHECK(group.reads[1] == std::pair<uint64_t, uint64_t>{5, 1});
}

TEST_CASE("who joins votes once it has caught up, also where the leader falls meanwhile") {
  Group group(3, 1);
  group.at(1).campaign();
  group.settle();
  Members members = group.at(1).members();
  members.learners = {id(4)};
  REQUIRE(group.at(1).change(members, 0));
  CHECK_FALSE(group.at(1).change(members, 0));  // one at a time
  group.settle({4});
  CHECK(group.at(2).members().learners.size() == 1);
  group.at(1).transfer_leadership(id(2));
  group.settle({4});
  REQUIRE(group.at(2).role() == Core::Role::leader);
  for (int round = 0; round < 3; ++round) {
    group.at(2).tick();
    group.settle();
  }
  CHECK(group.at(2).votes(id(4)));
  CHECK(group.at(4).votes(id(4)));
  CHECK(group.at(1).members().learners.empty());
}

TEST_CASE("a leader that is put out hands over") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  Members members = group.at(1).members();
  members.voters = {id(2), id(3)};
  REQUIRE(group.at(1).change(members, 0));
  group.settle();
  CHECK(group.at(1).role() == Core::Role::follower);
  CHECK((group.at(2).role() == Core::Role::leader || group.at(3).role() == Core::Role::leader));
}

TEST_CASE("the last voter leads at its next tick if the handover was lost") {
  Group group(2);
  group.at(1).campaign();
  group.settle();
  REQUIRE(group.at(1).change({.voters = {id(2)}, .learners = {}}, 0));
  for (group.take(1); !group.post.empty(); group.post.pop_front()) {
    const Message message = group.post.front();
    if (message.kind == Message::Kind::timeout_now) continue;
    group.at(message.to.raw[0]).receive(message);
    group.take(message.to.raw[0]);
  }
  REQUIRE(group.at(2).members().voters == std::vector{id(2)});
  REQUIRE_FALSE(group.at(2).is_leader());
  group.at(2).tick();
  CHECK(group.at(2).is_leader());
}

TEST_CASE("what was forgotten is replaced by a snapshot") {
  Group group(2, 1);
  group.at(1).campaign();
  group.settle();
  for (int i = 0; i < 5; ++i) group.at(1).propose("x", 0);
  group.settle();
  group.at(1).forget(4);
  CHECK(group.at(1).log().base().index == 4);
  group.at(1).receive(group.at(3).follow(id(1)));
  Output out = group.at(1).take();
  const auto offered = std::ranges::find(out.messages, id(3), &Message::to);
  REQUIRE(offered != out.messages.end());
  CHECK(offered->kind == Message::Kind::snapshot);
  group.at(1).tick();
  group.settle();  // now it knows the leader
  group.at(3).restore({1, 6}, 0, group.at(1).members());
  group.at(1).propose("y", 0);
  group.settle();
  CHECK(group.applied[2] == std::vector<Bytes>{"y"});
}

TEST_CASE("a late snapshot takes nothing away that was acknowledged") {
  Group group(3);
  const auto pass = [&](size_t from, size_t to) {  // all that is on its way between the two
    for (Message& m : std::exchange(group.post, {}))
      if (m.from == id(from) && m.to == id(to)) group.at(to).receive(std::move(m));
    group.take(to);
  };
  group.at(1).campaign();
  group.settle();
  group.at(1).propose("a", 0);
  group.take(1);
  pass(1, 3);
  pass(3, 1);
  REQUIRE(group.at(1).committed() == 2);  // which nobody else hears
  group.at(1).forget(2);
  group.at(1).tick();
  group.take(1);
  pass(1, 2);
  pass(2, 1);
  REQUIRE(std::ranges::count(group.post, Message::Kind::snapshot, &Message::kind) == 1);

  // It is on its way for long. Meanwhile 3 leads, and decides with 2.
  tick(group.at(2), Core::kElectionTicks);
  group.at(2).take();
  group.at(3).campaign();
  group.take(3);
  for (int i = 0; i < 10 && group.at(3).committed() < 4; ++i) {
    pass(3, 2);
    pass(2, 3);
    if (group.at(3).log().last_index() == 3 && group.at(3).propose("b", 0)) group.take(3);
  }
  REQUIRE(group.applied[2] == std::vector<Bytes>{"", "a", "", "b"});
  REQUIRE(group.at(2).log().last() == Point{2, 4});
  REQUIRE(group.at(2).committed() < 2);
  group.at(2).restore({1, 2}, 0, group.at(1).members());
  CHECK(group.at(2).committed() == 2);
  CHECK(group.at(2).log().last() == Point{2, 4});

  // 3 falls, and 1 is back.
  group.post.clear();
  for (int i = 0; i < 3; ++i)
    for (const size_t one : {1, 2}) {
      tick(group.at(3 - one), Core::kElectionTicks);
      group.settle({3});
      group.at(one).campaign();
      group.settle({3});
    }
  REQUIRE((group.at(1).propose("c", 0) || group.at(2).propose("c", 0)));
  group.settle({3});
  REQUIRE(group.applied[0].size() >= 4);
  CHECK(group.applied[0][3] == "b");
}

TEST_CASE("an older copy elects nobody before it has what it acknowledged") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  const Log old = group.at(2).log();
  for (int i = 0; i < 3; ++i) group.at(1).propose("x", 0);
  group.settle({3});
  REQUIRE(group.at(1).committed() == 4);
  std::destroy_at(&group.at(2));
  std::construct_at(&group.at(2), Config{.me = id(2),
                                         .persistent = {},
                                         .members = group.at(1).members(),
                                         .applied = 1,
                                         .log = old,
                                         .seed = 2,
                                         .lost_log = true});
  tick(group.at(3), 2 * Core::kElectionTicks);  // it lacks what was decided
  group.settle({1});
  CHECK(group.at(3).role() == Core::Role::candidate);
  group.at(2).campaign();
  CHECK(group.at(2).role() == Core::Role::follower);
  for (int round = 0; round < 4; ++round) {
    group.at(1).tick();
    group.settle({3});
  }
  CHECK(group.at(2).committed() == 4);
  CHECK(group.at(2).log().last_index() == 5);  // the entry for its recovery
  CHECK(group.at(2).lost_log());               // 1 alone is no quorum
  group.rounds(1, 4);
  CHECK_FALSE(group.at(2).lost_log());
}

TEST_CASE("a deposed leader cannot use a wiped voter as its quorum") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  tick(group.at(3), Core::kElectionTicks);
  group.at(3).take();
  group.at(2).campaign();
  group.settle({1});
  REQUIRE(group.at(2).propose("acknowledged", 0));
  group.settle({1});
  group.restart(3, Log(), 0, true);
  REQUIRE(group.at(1).propose("conflicting", 0));
  group.rounds(1, 5, {2});
  CHECK(group.at(1).committed() == 1);
  CHECK(group.at(3).lost_log());
}

TEST_CASE("a leader repairs a follower that starts from an old image") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  const Log old = group.at(2).log();
  for (int i = 0; i < 3; ++i) group.at(1).propose("x", 0);
  group.settle();
  group.restart(2, old, 1, false);
  group.rounds(1, 1);
  CHECK(group.at(2).committed() == 4);
}

TEST_CASE("a replica whose committed entries were lost by the others asks for a snapshot") {
  for (const int new_entries : {0, 5}) {  // the new log is shorter than the old one, or longer
    Group group(3);
    group.at(1).campaign();
    group.settle();
    const Log old = group.at(2).log();
    for (int i = 0; i < 3; ++i) group.at(1).propose("lost", 0);
    group.settle({3});
    group.restart(2, old, 1, false);
    group.at(3).campaign();
    group.settle({1});
    REQUIRE(group.at(3).role() == Core::Role::leader);
    for (int i = 0; i < new_entries; ++i) group.at(3).propose("new", 0);
    group.settle({1});
    group.rounds(3, 3);
    REQUIRE(group.at(1).diverged());
    group.at(1).restore(group.at(3).log().last(), 0, group.at(3).members());
    group.at(3).propose("next", 0);
    group.rounds(3, 2);
    CHECK_FALSE(group.at(1).diverged());
    CHECK(group.applied[0].back() == "next");
  }
}

TEST_CASE("a follower notices that its leader was rolled back and uses a term again") {
  Group group(1, 1);
  const auto lead = [&](std::vector<Bytes> writes) {
    group.restart(1, Log(), 0, false);
    group.at(1).campaign();
    for (Bytes& write : writes) group.at(1).propose(std::move(write), 0);
    group.take(1);
  };
  const auto connect = [&] {
    group.post.push_back(group.at(2).follow(id(1)));
    group.rounds(1, 3);
  };
  lead({"a", "ada"});
  connect();
  REQUIRE(group.at(2).committed() == 3);
  bool diverges = true;
  SUBCASE("the last entry differs") { lead({"a", "bob"}); }
  SUBCASE("the log is longer") { lead({"a", "bob", "c"}); }
  SUBCASE("the log is a prefix") { lead({"a"}); }
  SUBCASE("only no-ops follow the difference") { lead({"a", ""}); }
  SUBCASE("the follower has compacted its log") {
    group.at(2).forget(3);
    lead({"a", "bob"});
  }
  SUBCASE("the follower has compacted its log beyond the leader's end") {
    group.at(2).forget(3);
    lead({});
  }
  SUBCASE("nothing was lost") {
    lead({"a", "ada", "c"});
    diverges = false;
  }
  SUBCASE("a read comes before any append") {
    for (const Bytes last : {"bob", ""}) {
      lead(last.empty() ? std::vector<Bytes>{"a"} : std::vector<Bytes>{"a", last});
      group.at(2).read(7);
      group.settle();
      CHECK(group.reads.empty());
    }
  }
  connect();
  CHECK(group.at(2).diverged() == diverges);
}

TEST_CASE("a follower replaces an uncommitted entry that has the leader's term and index") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(2).receive(
      {.from = id(1), .term = 1, .at = {1, 1}, .entries = {{{1, 2}, 0, {}, "ada"}}});
  REQUIRE(group.at(2).log().last_index() == 2);
  (void)group.at(2).take();
  group.at(1).propose("bob", 0);
  group.settle();
  group.rounds(1, 2);
  CHECK(group.applied[1] == std::vector<Bytes>{"", "bob"});
}

TEST_CASE("a non-member returns to an earlier term only for a leader that has a quorum") {
  Group group(3, 1);
  group.at(1).campaign();
  group.settle();
  group.at(4).receive({.from = id(2), .term = 5});
  (void)group.at(4).take();
  tick(group.at(4), 2 * Core::kElectionTicks);
  const auto hear_leader = [&](const std::vector<size_t>& deaf) {
    group.at(4).receive({.from = id(1), .term = 1});
    for (Message& message : group.at(4).take().messages)
      if (message.term == 1) group.post.push_back(std::move(message));  // Readers raise no term.
    group.settle(deaf);
  };
  hear_leader({2, 3});
  CHECK(group.at(4).persistent().term == 5);
  hear_leader({});
  CHECK(group.at(4).persistent().term == 1);
  CHECK(group.at(4).leader() == id(1));
  CHECK(group.at(4).lost_log());
}

TEST_CASE("a leader that meets another leader of its term steps down") {
  Group group(3);
  group.at(1).campaign();
  group.settle();
  group.at(1).receive({.from = id(2), .term = 1});
  CHECK_FALSE(group.at(1).is_leader());
}

TEST_CASE("who follows cannot take all terms from the others") {
  Group group(1);
  group.at(1).receive(
      {.kind = Message::Kind::follow, .from = id(2), .to = id(1), .term = UINT64_MAX});
  CHECK(group.at(1).next_era(0) > group.at(1).persistent().term);
}

// An assertion would abort the program.
TEST_CASE("wrong messages and inconsistent stored state trip no assertion") {
  size_t leaders = 0, committed = 0;
  for (uint64_t seed = 1; seed <= 2000; ++seed) {
    Jitter jitter(seed);
    const auto below = [&](uint64_t limit) { return jitter.next() % limit; };
    const auto members = [&] {
      Members drawn;
      for (size_t i = 1; i <= 3; ++i) (below(4) ? drawn.voters : drawn.learners).push_back(id(i));
      return drawn;
    };
    const auto entries = [&](uint64_t after, uint64_t term) {
      std::vector<Entry> drawn(below(4));
      for (Entry& entry : drawn) {
        entry.at = {term + below(3), ++after};
        if (below(4) == 0) entry = {entry.at, 0, Entry::Kind::members, {}, members()};
      }
      return drawn;
    };
    const Point base{below(4), below(4)};
    Core core({.me = id(1),
               .persistent = {below(4), below(2) ? std::optional(id(1 + below(3))) : std::nullopt},
               .members = members(),
               .applied = base.index + below(6),
               .log = Log(base, 0, entries(base.index, 0)),
               .seed = seed,
               .lost_log = below(4) == 0});
    for (int step = 0; step < 100; ++step) {
      const uint64_t term = core.persistent().term;
      Message m{.kind = static_cast<Message::Kind>(below(uint64_t(Message::Kind::redirect) + 1)),
                .term = below(100) ? term + below(3) - (term > 0) : core.next_era(0),
                .at = below(2) ? core.log().last() : Point{below(term + 2), below(12)},
                .committed = below(12),
                .refused = below(4) == 0,
                .pre_vote = below(4) == 0,
                .forced = below(2) == 0,
                .lost_log = below(4) == 0,
                .number = below(3)};
      if (below(2)) m.entries = entries(m.at.index, m.at.term);
      if (auto received = decode(encode(m))) {
        received->from = id(1 + below(4));
        core.receive(std::move(*received));
      }
      if (below(30) == 0) core.restore(m.at, 0, members());
      if (below(30) == 0) core.commit_all();
      if (below(10) == 0) core.forget(below(12));
      if (below(10) == 0) core.campaign();
      (void)core.propose("x", 0);
      core.tick();
      if (below(2)) committed += core.take().committed.size();
      leaders += core.is_leader();
    }
  }
  CHECK(leaders > 0);
  CHECK(committed > 0);
}
