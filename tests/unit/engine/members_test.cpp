// Members of a channel on several replicas: admins, revocations, new keys.
#include <doctest/doctest.h>

#include <algorithm>
#include <set>

#include "engine/engine.h"
#include "replicas.h"
#include "seeds.h"
#include "sync/message.h"
#include "types/count.h"

using namespace ptwop;
using test::kHourMs;
using test::Network;

namespace {

struct Members {
  Network net{5, 7};
  std::string address;
  std::vector<engine::ChannelRef> refs;

  Members(bool is_public = false) {
    refs.push_back(net[0].create("c", "count", is_public));
    address = refs[0]->address;
    for (size_t i = 1; i < net.size(); ++i) refs.push_back(net[i].join(address, "c"));
    net.run_ms(3'000);
  }
  bool grant(size_t by, size_t whom, const std::string& role) {
    return net[by].grant("c", net[whom].did(), role).ok();
  }
  Result<std::string> revoke(size_t by, size_t whom) {
    Result<std::string> out = fail(Code::internal, "no answer");
    net[by]->revoke("c", net[whom].did(), [&](Result<std::string> r) { out = std::move(r); });
    net[by]->turn();
    return out;
  }
  Code add(size_t i, int64_t by = 1) {
    const auto written = net[i].write("c", types::count_type(), {types::count_add_op("k", by)});
    return written.ok() ? Code{} : written.error().code;
  }
  int64_t value(size_t i) {
    return types::count_get(engine::StateView(net[i].store(), refs[i]->number), "k")->value;
  }
  std::string role(size_t at, size_t whom) {
    std::string out;
    net[at]->members("c", [&](const auto& all) {
      for (const engine::Member& m : all->now)
        if (m.id == net[whom].did()) out = m.role;
    });
    net[at]->turn();
    return out;
  }
  std::string cut(size_t at, size_t writer) {
    for (const engine::ListInfo& list : net[at].info("c").lists)
      if (!list.control && list.writer == net[writer].did()) return list.cut;
    return "none";
  }
  uint64_t missing() {
    uint64_t sum = 0;
    for (size_t i = 0; i < net.size(); ++i) sum += net[i].info("c").missing;
    return sum;
  }
};

}  // namespace

TEST_CASE("a revoked writer's later nodes count nowhere, the earlier ones everywhere") {
  Members m;
  REQUIRE(m.grant(0, 1, "write"));
  REQUIRE(m.grant(0, 2, "write"));
  REQUIRE(m.grant(0, 3, "read"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(1, 1) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(3) == 1);
  // It writes on where the revocation has not come yet, and 2 hears of that first.
  m.net[0].set_online(false);
  REQUIRE(m.add(1, 10) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(2) == 11);
  REQUIRE(m.revoke(0, 1).ok());
  CHECK(m.role(0, 1) == "");
  m.net[0].set_online(true);
  m.net.run_ms(30'000);
  for (const size_t i : {0, 2, 3}) {
    CAPTURE(i);
    CHECK(m.value(i) == 1);
    CHECK(m.role(i, 1) == "");
    CHECK(m.cut(i, 1) == "revoked");
  }
  CHECK(m.role(1, 1) == "");
  CHECK(m.add(1) == Code::no_write_role);
  const auto refused = m.net[1].write("c", types::count_type(), {types::count_add_op("k", 1)});
  CHECK(refused.error().message.find("was revoked") != std::string::npos);
  CHECK_FALSE(m.refs[1]->readable);
  CHECK(m.refs[2]->readable);
  CHECK(m.missing() == 0);
  // Life goes on, under a key that 1 does not have.
  REQUIRE(m.add(2, 100) == Code{});
  m.net.run_ms(5'000);
  CHECK(m.value(3) == 101);
  CHECK(m.value(1) != 101);
  // A newcomer is told the same, and a start changes nothing.
  REQUIRE(m.grant(0, 4, "read"));
  m.net.run_ms(20'000);
  CHECK(m.value(4) == 101);
  m.net[3].restart();
  m.net.run_ms(5'000);
  CHECK(m.value(3) == 101);
  CHECK(m.missing() == 0);
  // Granted again it goes on in a new list; what was cut off stays so.
  REQUIRE(m.grant(0, 1, "write"));
  m.net.run_ms(10'000);
  REQUIRE(m.add(1, 1'000) == Code{});
  m.net.run_ms(10'000);
  for (size_t i = 0; i < m.net.size(); ++i) CHECK(m.value(i) == 1'101);
}

TEST_CASE("who was revoked is told so, also who wrote nothing") {
  Members m;
  for (const char* role : {"read", "write"}) {
    CAPTURE(role);
    CHECK_FALSE(m.refs[1]->revoked);
    REQUIRE(m.grant(0, 1, role));
    REQUIRE(m.net.run_until(20'000, [&] { return m.refs[1]->readable.load(); }));
    REQUIRE(m.revoke(0, 1).ok());
    REQUIRE(m.net.run_until(20'000, [&] { return m.refs[1]->revoked.load(); }));
    CHECK_FALSE(m.refs[1]->readable);
    const auto refused = m.net[1].write("c", types::count_type(), {types::count_add_op("k", 1)});
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().code == Code::no_write_role);
    CHECK(refused.error().message.find("was revoked") != std::string::npos);
    REQUIRE(m.grant(0, 1, "read"));
    REQUIRE(m.net.run_until(20'000, [&] { return !m.refs[1]->revoked.load(); }));
  }
  CHECK_FALSE(m.refs[2]->revoked);  // to whom nobody gave anything
}

TEST_CASE("an admin who is no creator grants and revokes; seniors stay") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  CHECK_FALSE(m.grant(2, 3, "read"));
  m.net.run_ms(3'000);
  REQUIRE(m.grant(1, 2, "admin"));
  REQUIRE(m.grant(1, 3, "write"));
  m.net.run_ms(5'000);
  REQUIRE(m.add(3, 5) == Code{});
  m.net.run_ms(3'000);
  for (size_t i = 0; i < 4; ++i) CHECK(m.value(i) == 5);
  CHECK(m.revoke(2, 1).error().code == Code::not_admin);
  CHECK(m.revoke(1, 0).error().code == Code::not_admin);
  CHECK(m.revoke(1, 1).error().code == Code::not_admin);
  CHECK(m.revoke(1, 4).error().code == Code::not_found);
  CHECK(m.revoke(3, 2).error().code == Code::not_admin);
  REQUIRE(m.revoke(1, 2).ok());
  m.net.run_ms(5'000);
  CHECK_FALSE(m.grant(2, 4, "read"));
  for (size_t i = 0; i < 4; ++i) CHECK(m.role(i, 2) == "");
  CHECK(m.role(3, 3) == "write");
}

TEST_CASE("admins who are apart: all are equal afterwards, and readers have the key") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  REQUIRE(m.grant(0, 2, "write"));
  REQUIRE(m.grant(0, 3, "write"));
  m.net.run_ms(5'000);
  m.net[1].set_online(false);
  REQUIRE(m.revoke(0, 2).ok());
  REQUIRE(m.revoke(1, 3).ok());
  REQUIRE(m.grant(1, 4, "write"));
  m.net.run_ms(5'000);
  m.net[1].set_online(true);
  m.net.run_ms(60'000);
  for (const size_t i : {0, 1, 4}) {
    CAPTURE(i);
    CHECK(m.refs[i]->readable);
    CHECK(m.role(i, 2) == "");
    CHECK(m.role(i, 3) == "");
    CHECK(m.role(i, 4) == "write");
    CHECK(m.net[i].info("c").epoch == m.net[0].info("c").epoch);
  }
  for (const size_t i : {2, 3}) CHECK_FALSE(m.refs[i]->readable);
  REQUIRE(m.add(4, 3) == Code{});
  m.net.run_ms(5'000);
  CHECK(m.value(0) == 3);
  CHECK(m.value(1) == 3);
  CHECK(m.value(2) == 0);
}

TEST_CASE("a reader who was away through several keys catches up") {
  Members m;
  REQUIRE(m.grant(0, 1, "read"));
  REQUIRE(m.grant(0, 2, "write"));
  m.net.run_ms(5'000);
  m.net[1].set_online(false);
  for (int i = 0; i < 4; ++i) {
    m.net[0]->rekey("c", [](const Result<std::string>& r) { CHECK(r.ok()); });
    m.net[0]->turn();
    m.net.run_ms(2'000);
    REQUIRE(m.add(2) == Code{});
  }
  m.net[1].set_online(true);
  m.net.run_ms(30'000);
  CHECK(m.value(1) == 4);
  CHECK(m.net[1].info("c").epoch == 5);
  REQUIRE(m.grant(0, 3, "read"));
  m.net.run_ms(10'000);
  CHECK(m.value(3) == 4);
}

TEST_CASE("a public channel: roles end, and there is no key") {
  Members m(true);
  REQUIRE(m.grant(0, 1, "write"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(1) == Code{});
  m.net.run_ms(3'000);
  Result<std::string> rekeyed = std::string();
  m.net[0]->rekey("c", [&](Result<std::string> r) { rekeyed = std::move(r); });
  m.net[0]->turn();
  CHECK(rekeyed.error().code == Code::invalid_params);
  REQUIRE(m.revoke(0, 1).ok());
  m.net.run_ms(5'000);
  CHECK(m.add(1) == Code::no_write_role);
  for (size_t i = 0; i < m.net.size(); ++i) CHECK(m.value(i) == 1);
}

TEST_CASE("a sender writes what it cannot read") {
  Members m;
  REQUIRE(m.grant(0, 1, "send"));
  REQUIRE(m.grant(0, 2, "read"));
  m.net.run_ms(3'000);
  CHECK(m.role(0, 1) == "send");
  CHECK_FALSE(m.refs[1]->readable);
  CHECK(m.refs[1]->writable);
  const auto written = m.net[1].write("c", types::count_type(), {types::count_add_op("k", 5)});
  REQUIRE(written.ok());
  CHECK_FALSE(written->result.value);
  m.net.run_ms(3'000);
  CHECK(m.value(0) == 5);
  CHECK(m.value(2) == 5);
  CHECK(m.value(1) == 0);
  // Also after a start, under a new key, and many nodes at once.
  m.net[1].restart();
  m.net[0]->rekey("c", [](const Result<std::string>& r) { CHECK(r.ok()); });
  m.net[0]->turn();
  m.net.run_ms(3'000);
  for (int i = 0; i < 300; ++i) REQUIRE(m.add(1) == Code{});
  m.net.run_ms(10'000);
  CHECK(m.value(2) == 305);
  CHECK(m.value(1) == 0);
  const auto lists_of_1 = [&] {
    size_t count = 0;
    for (const engine::ListInfo& list : m.net[0].info("c").lists)
      count += !list.control && list.writer == m.net[1].did();
    return count;
  };
  CHECK(lists_of_1() == 2);  // one a start
  // Granted to read, it finds what it wrote itself, and goes on in the same list.
  REQUIRE(m.grant(0, 1, "read"));
  m.net.run_ms(5'000);
  CHECK(m.role(0, 1) == "write");
  CHECK(m.value(1) == 305);
  REQUIRE(m.add(1) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(0) == 306);
  CHECK(lists_of_1() == 2);  // one a start
  REQUIRE(m.revoke(0, 1).ok());
  m.net.run_ms(3'000);
  CHECK(m.add(1) == Code::no_write_role);
  CHECK(m.value(2) == 306);
}

TEST_CASE("two copies of a sender's folder fork nothing: all that they write counts") {
  Members m;
  REQUIRE(m.grant(0, 1, "send"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(1, 1) == Code{});
  m.net.run_ms(3'000);
  test::MemoryStore old;
  old.copy_from(m.net[1].store());
  REQUIRE(m.add(1, 10) == Code{});
  m.net.run_ms(3'000);
  m.net[1].restart_from(old);
  REQUIRE(m.add(1, 100) == Code{});
  m.net.run_ms(10'000);
  CHECK(m.value(0) == 111);
  CHECK(m.cut(0, 1) == "");
}

TEST_CASE("a sender of a public channel writes as others do") {
  Members m(true);
  REQUIRE(m.grant(0, 1, "send"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(1) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(0) == 1);
  CHECK(m.value(1) == 1);
}

namespace {

engine::Invited invite(Members& m, size_t by, const std::string& role, uint64_t ttl_ms, bool once) {
  Result<engine::Invited> out = fail(Code::internal, "no answer");
  m.net[by]->invite("c", role, ttl_ms, once,
                    [&](Result<engine::Invited> r) { out = std::move(r); });
  m.net[by]->turn();
  REQUIRE(out.ok());
  return *out;
}

bool redeem(Members& m, size_t who, const std::string& ticket) {
  bool ok = false;
  m.net[who]->join(ticket, "", [&](const auto& r) { ok = r.ok(); });
  m.net[who]->turn();
  return ok;
}

size_t open_tickets(Members& m, size_t at) {
  size_t count = 0;
  m.net[at]->members("c", [&](const auto& all) { count = all->invitations.size(); });
  m.net[at]->turn();
  return count;
}

/// Revokes a member, and returns the IDs of the tickets that were cancelled with it.
std::set<std::string> revoke_with_tickets(Members& m, size_t by, size_t whom) {
  std::set<std::string> ids;
  m.net[by]->revoke(
      "c", m.net[whom].did(), [](const auto& at) { CHECK(at.ok()); },
      [&ids](std::string id) { ids.insert(std::move(id)); });
  m.net[by]->turn();
  return ids;
}

}  // namespace

TEST_CASE("a revocation cancels the reusable tickets that the member may have used, and no other") {
  Members m;
  REQUIRE(m.grant(0, 4, "admin"));
  m.net.run_ms(3'000);
  const auto used = invite(m, 4, "write", kHourMs, false);
  const auto unused = invite(m, 0, "write", kHourMs, false);
  invite(m, 0, "write", kHourMs, true);
  invite(m, 0, "read", kHourMs, false);
  invite(m, 0, "write", 1, false);
  m.net.run_ms(3'000);
  REQUIRE(redeem(m, 1, used.ticket));
  m.net.run_ms(10'000);
  REQUIRE(m.role(0, 1) == "write");
  const auto later = invite(m, 4, "write", kHourMs, false);
  m.net.run_ms(3'000);
  CHECK(revoke_with_tickets(m, 0, 1) == std::set{used.id, unused.id});
  m.net.run_ms(3'000);
  CHECK(open_tickets(m, 4) == 3);
  m.net[0].set_online(false);
  REQUIRE(redeem(m, 2, used.ticket));
  REQUIRE(redeem(m, 3, later.ticket));
  m.net.run_ms(30'000);
  CHECK(m.role(4, 2) == "");
  CHECK(m.role(4, 3) == "write");
}

TEST_CASE("a revocation cancels no ticket for the later role of a member that was revoked before") {
  Members m;
  REQUIRE(m.grant(0, 2, "read"));
  REQUIRE(m.grant(0, 1, "write"));
  REQUIRE(m.revoke(0, 2).ok());  // With the grant before it, this looks like a key rotation.
  invite(m, 0, "read", kHourMs, false);
  REQUIRE(m.grant(0, 2, "read"));
  CHECK(revoke_with_tickets(m, 0, 1).empty());
}

TEST_CASE("a new role or key cancels no ticket, and does not hide it from a revocation") {
  Members m;
  const auto ticket = invite(m, 0, "read", kHourMs, false);
  REQUIRE(redeem(m, 1, ticket.ticket));
  m.net.run_ms(10'000);
  REQUIRE(m.role(0, 1) == "read");
  REQUIRE(m.grant(0, 1, "write"));
  const auto for_writers = invite(m, 0, "write", kHourMs, false);
  m.net.run_ms(3'000);
  std::set<std::string> expected{ticket.id};
  SUBCASE("with its first key") {}
  SUBCASE("after rotations") {
    m.net[0]->rekey("c", [](const auto& at) { CHECK(at.ok()); });
    m.net[0]->turn();
    for (const size_t i : {1, 0, 1}) {
      m.net[i].rotate();
      m.net.run_ms(30'000);
    }
    expected.insert(for_writers.id);  // It predates the grants to the new keys.
  }
  REQUIRE(m.role(0, 1) == "write");
  CHECK(open_tickets(m, 0) == 2);
  CHECK(revoke_with_tickets(m, 0, 1) == expected);
}

TEST_CASE("a ticket makes whoever has it a member, by any admin who is there") {
  Members m;
  REQUIRE(m.grant(0, 4, "admin"));
  m.net.run_ms(3'000);
  const auto many = invite(m, 0, "write", kHourMs, false);
  m.net.run_ms(3'000);
  CHECK(open_tickets(m, 4) == 1);
  CHECK(open_tickets(m, 1) == 0);  // in sight of readers
  m.net[0].set_online(false);
  REQUIRE(redeem(m, 1, many.ticket));
  REQUIRE(redeem(m, 2, many.ticket));
  m.net.run_ms(30'000);
  for (const size_t i : {1, 2}) {
    CHECK(m.role(4, i) == "write");
    REQUIRE(m.add(i) == Code{});
  }
  m.net[0].set_online(true);
  m.net.run_ms(10'000);
  CHECK(m.value(0) == 2);
  // Ended by its id; who redeemed it before stays.
  Result<std::string> ended = std::string();
  m.net[0]->revoke("c", many.id, [&](Result<std::string> r) { ended = std::move(r); });
  m.net[0]->turn();
  CHECK(ended.ok());
  m.net.run_ms(3'000);
  REQUIRE(redeem(m, 3, many.ticket));
  m.net.run_ms(30'000);
  CHECK(m.role(0, 3) == "");
  CHECK(m.role(0, 1) == "write");
  CHECK(open_tickets(m, 0) == 0);
}

TEST_CASE("a ticket that is good once, that expires, that the revoked have") {
  Members m;
  const auto once = invite(m, 0, "read", kHourMs, true), brief = invite(m, 0, "read", 5'000, false);
  REQUIRE(redeem(m, 1, once.ticket));
  m.net.run_ms(10'000);
  REQUIRE(redeem(m, 2, once.ticket));
  REQUIRE(redeem(m, 3, brief.ticket));
  m.net.run_ms(60'000);
  CHECK(m.role(0, 1) == "read");
  CHECK(m.refs[1]->readable);
  CHECK(m.role(0, 2) == "");
  CHECK(m.role(0, 3) == "");
  const auto open = invite(m, 0, "read", kHourMs, false);
  REQUIRE(m.revoke(0, 1).ok());
  m.net.run_ms(3'000);
  REQUIRE(redeem(m, 1, open.ticket));
  REQUIRE(redeem(m, 2, open.ticket));
  m.net.run_ms(60'000);
  CHECK(m.role(0, 1) == "");
  CHECK(m.role(0, 2) == "read");
  CHECK_FALSE(m.refs[1]->readable);
  CHECK_FALSE(redeem(m, 4, "ptwop-ticket:bnonsense"));
}

TEST_CASE("a ticket that nobody takes is shown now and then, after a start too") {
  Members m;
  const auto once = invite(m, 0, "read", kHourMs, true);
  REQUIRE(redeem(m, 1, once.ticket));
  m.net.run_ms(5'000);
  REQUIRE(redeem(m, 2, once.ticket));
  m.net.run_ms(5'000);
  m.net[2].restart();
  m.net.published.clear();
  m.net.run_ms(60'000);
  const auto shown = std::count_if(m.net.published.begin(), m.net.published.end(), [](auto& said) {
    Bytes covered;
    const auto message = sync::decode(said.second, covered);
    return message && std::holds_alternative<sync::Redeem>(message->body);
  });
  CHECK(shown >= 2);
  CHECK(shown < 10);
}

TEST_CASE(
    "who waits with a ticket asks now and then, also after a start, and sleeps without Kubo") {
  Members m;
  const auto open = invite(m, 0, "write", kHourMs, false);
  m.net.run_ms(3'000);
  m.net[0].set_online(false);
  REQUIRE(redeem(m, 1, open.ticket));
  m.net[1].restart();
  m.net.run_ms(20'000);
  const uint64_t turns = m.net[1]->stats().turns;
  const size_t said = m.net.published.size();
  m.net.run_ms(60'000);
  CHECK(m.net.published.size() < said + 100);
  CHECK(m.net[1]->stats().turns < turns + 2'000);
  m.net[1].set_online(false);
  m.net.run_ms(60'000);
  CHECK(m.net[1]->stats().turns < turns + 4'000);
  for (const size_t i : {0, 1}) m.net[i].set_online(true);
  m.net.run_ms(120'000);
  CHECK(m.role(0, 1) == "write");
}

TEST_CASE("two admins who are apart let two in by one ticket: one of them stays, with a new key") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  m.net.run_ms(3'000);
  const auto once = invite(m, 0, "write", kHourMs, true);
  m.net.run_ms(5'000);
  for (const size_t i : {1, 3}) m.net[i].set_side(1);
  REQUIRE(redeem(m, 2, once.ticket));
  REQUIRE(redeem(m, 3, once.ticket));
  m.net.run_ms(30'000);
  REQUIRE(m.role(0, 2) == "write");
  REQUIRE(m.role(1, 3) == "write");
  REQUIRE(m.add(2, 1) == Code{});
  REQUIRE(m.add(3, 10) == Code{});
  m.net.run_ms(5'000);
  CHECK(m.value(1) == 10);
  for (const size_t i : {1, 3}) m.net[i].set_side(0);
  m.net.run_ms(60'000);
  for (const size_t i : {0, 1, 2}) {
    CHECK(m.role(i, 2) == "write");
    CHECK(m.role(i, 3) == "");
    CHECK(m.value(i) == 1);
  }
  REQUIRE(m.add(0, 100) == Code{});
  m.net.run_ms(10'000);
  CHECK(m.value(2) == 101);
  CHECK_FALSE(m.refs[3]->readable);
}

// From the seed 33008091, compiled with clang.
TEST_CASE("the second user of a one-use ticket keeps a role that it was also granted directly") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  m.net.run_ms(3'000);
  const auto once = invite(m, 0, "read", kHourMs, true);
  m.net.run_ms(5'000);
  for (const size_t i : {1, 3}) m.net[i].set_side(1);
  for (const size_t i : {2, 3}) REQUIRE(redeem(m, i, once.ticket));
  m.net.run_ms(30'000);
  REQUIRE(m.grant(1, 3, "write"));
  for (const size_t i : {1, 3}) m.net[i].set_side(0);
  m.net.run_ms(60'000);
  CHECK(m.role(0, 2) == "read");
  CHECK(m.role(0, 3) == "write");
}

TEST_CASE("a grant adopts what its owner wrote beyond a revocation, on all replicas and new ones") {
  Members m;
  REQUIRE(m.grant(0, 1, "write"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(1, 1) == Code{});
  m.net.run_ms(3'000);
  m.net[0].set_online(false);
  REQUIRE(m.add(1, 10) == Code{});
  m.net.run_ms(2'000);
  REQUIRE(m.revoke(0, 1).ok());
  m.net[0].set_online(true);
  m.net.run_ms(20'000);
  REQUIRE(m.value(0) == 1);
  REQUIRE(m.cut(0, 1) == "revoked");
  // Granted again as it is: the old list stays where it was cut.
  REQUIRE(m.grant(0, 1, "write"));
  REQUIRE(m.grant(0, 3, "read"));
  m.net.run_ms(10'000);
  CHECK(m.value(1) == 1);
  Result<std::string> adopted = fail(Code::internal, "no answer");
  m.net[0]->grant("c", m.net[1].did(), "write", true,
                  [&](Result<std::string> r) { adopted = std::move(r); });
  m.net[0]->turn();
  REQUIRE(adopted.ok());
  m.net.run_ms(90'000);
  for (const size_t i : {0, 1, 3}) CHECK_MESSAGE(m.value(i) == 11, i);
  CHECK(m.cut(0, 1).empty());
  CHECK(m.missing() == 0);
}

TEST_CASE("a list under a grant that was cut off is adopted, also by who had refused it") {
  Members m;
  REQUIRE(m.grant(0, 4, "admin"));
  REQUIRE(m.grant(0, 1, "admin"));
  m.net.run_ms(3'000);
  m.net[4].set_online(false);
  REQUIRE(m.grant(1, 2, "write"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(2, 7) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(0) == 7);
  REQUIRE(m.revoke(4, 1).ok());  // which names nothing of what 1 did meanwhile
  m.net[4].set_online(true);
  m.net.run_ms(20'000);
  CHECK(m.role(2, 2).empty());
  CHECK(m.value(0) == 0);
  Result<std::string> adopted = fail(Code::internal, "no answer");
  m.net[0]->grant("c", m.net[2].did(), "write", true,
                  [&](Result<std::string> r) { adopted = std::move(r); });
  m.net[0]->turn();
  REQUIRE(adopted.ok());
  REQUIRE(m.grant(0, 3, "read"));
  m.net.run_ms(90'000);
  for (const size_t i : {0, 2, 3, 4}) CHECK_MESSAGE(m.value(i) == 7, i);
  CHECK(m.add(2, 1) == Code{});
  m.net.run_ms(30'000);
  for (const size_t i : {0, 2, 3, 4}) CHECK_MESSAGE(m.value(i) == 8, i);
}

TEST_CASE("a clock that is set back: who is granted again after a revocation is in again") {
  Members m;
  REQUIRE(m.grant(0, 1, "read"));
  m.net.run_ms(3'000);
  REQUIRE(m.revoke(0, 1).ok());
  m.net[0].clock_offset_ms = -10 * 60'000;
  REQUIRE(m.grant(0, 1, "read"));
  CHECK(m.role(0, 1) == "read");
  m.net[0].clock_offset_ms = 0;
  m.net.run_ms(10'000);
  CHECK(m.role(1, 1) == "read");
  REQUIRE(m.add(0, 3) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(1) == 3);
}

TEST_CASE("who comes later reads also what was written under a key made beside the current one") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  REQUIRE(m.grant(0, 2, "read"));
  REQUIRE(m.grant(0, 3, "write"));
  m.net.run_ms(3'000);
  // 1 makes a key and 3 writes under it, while 0 revokes 1 and so makes that key void.
  m.net[0].set_online(false);
  m.net[1]->rekey("c", [](Result<std::string> r) { CHECK(r.ok()); });
  m.net[1]->turn();
  m.net.run_ms(3'000);
  REQUIRE(m.add(3, 5) == Code{});
  m.net.run_ms(3'000);
  CHECK(m.value(2) == 5);
  REQUIRE(m.revoke(0, 1).ok());
  m.net[0].set_online(true);
  m.net.run_ms(20'000);
  CHECK(m.value(0) == 5);
  REQUIRE(m.grant(0, 4, "read"));
  m.net.run_ms(20'000);
  CHECK(m.value(4) == 5);
}

TEST_CASE("a reader whom an admin revoked in vain is given the key that came of it") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  REQUIRE(m.grant(0, 2, "write"));
  REQUIRE(m.grant(0, 3, "write"));
  m.net.run_ms(3'000);
  m.net[0].set_online(false);
  m.net[2].set_online(false);
  REQUIRE(m.revoke(1, 2).ok());
  m.net.run_ms(3'000);
  REQUIRE(m.add(3, 5) == Code{});
  m.net.run_ms(3'000);
  REQUIRE(m.revoke(0, 1).ok());  // what 1 did counts nowhere
  m.net[0].set_online(true);
  m.net[2].set_online(true);
  m.net.run_ms(20'000);
  CHECK(m.role(2, 2) == "write");
  CHECK(m.value(0) == 5);
  CHECK(m.value(2) == 5);
}

TEST_CASE("a reader who is revoked here and granted more there is out, for carriers too") {
  Members m;
  REQUIRE(m.grant(0, 1, "admin"));
  REQUIRE(m.grant(0, 2, "read"));
  m.net.run_ms(3'000);
  m.net[1].set_side(1);
  REQUIRE(m.revoke(0, 2).ok());
  REQUIRE(m.grant(1, 2, "write"));
  m.net.run_ms(3'000);
  m.net[1].set_side(0);
  m.net.run_ms(20'000);
  for (size_t i = 0; i < m.net.size(); ++i) CHECK(m.role(i, 2) == "");
  CHECK(m.add(2) == Code::no_write_role);
  REQUIRE(m.grant(1, 2, "write"));
  m.net.run_ms(20'000);
  for (size_t i = 0; i < m.net.size(); ++i) CHECK(m.role(i, 2) == "write");
}

// --- another key for the same owner --------------------------------------------------------------

TEST_CASE("the creator's new key has all that the old one had, also where nobody else is there") {
  Members m;
  REQUIRE(m.grant(0, 1, "write"));
  REQUIRE(m.grant(0, 2, "admin"));
  m.net.run_ms(3'000);
  REQUIRE(m.add(0, 1) == Code{});
  m.net[0].set_online(false);
  REQUIRE(m.add(0, 10) == Code{});  // nobody has it yet
  const std::string old = m.net[0].did();
  m.net[0].rotate();
  CHECK(m.net[0].did() != old);
  CHECK(m.value(0) == 11);
  REQUIRE(m.add(0, 100) == Code{});
  REQUIRE(m.grant(0, 3, "write"));
  m.net[0].set_online(true);
  m.net.run_ms(10'000);
  REQUIRE(m.add(3, 1'000) == Code{});
  m.net.run_ms(3'000);
  for (size_t i = 0; i < 4; ++i) {
    CHECK(m.value(i) == 1'111);
    CHECK(m.role(i, 0) == "admin");
    m.net[i]->members("c", [&](const auto& all) {
      for (const engine::Member& member : all->now) CHECK(member.id != old);
    });
    m.net[i]->turn();
  }
  CHECK(m.revoke(2, 0).error().code == Code::not_admin);
  // And once more.
  m.net[0].rotate();
  REQUIRE(m.add(0) == Code{});
  REQUIRE(m.revoke(0, 2).ok());
  m.net.run_ms(10'000);
  CHECK(m.value(1) == 1'112);
  CHECK(m.role(1, 2) == "");
  CHECK(m.role(1, 0) == "admin");
}

TEST_CASE("a member's new key has the role of the old one as soon as an admin hears of it") {
  std::string role;
  SUBCASE("read") { role = "read"; }
  SUBCASE("write") { role = "write"; }
  SUBCASE("send") { role = "send"; }
  SUBCASE("admin") { role = "admin"; }
  CAPTURE(role);
  Members m;
  const bool writes = role != "read";
  REQUIRE(m.grant(0, 1, role));
  REQUIRE(m.grant(0, 2, "admin"));
  m.net.run_ms(3'000);
  if (writes) REQUIRE(m.add(1, 1) == Code{});
  m.net.run_ms(3'000);
  // What it wrote while nobody heard it is not lost with the old key.
  m.net[1].set_online(false);
  if (writes) REQUIRE(m.add(1, 10) == Code{});
  const std::string old = m.net[1].did();
  m.net[1].rotate();
  CHECK(m.add(1) == Code::no_write_role);
  CHECK(m.net[1]->directory().find("c")->readable == (role != "send"));  // as before
  m.net[1].set_online(true);
  m.net.run_ms(30'000);
  for (const size_t i : {0, 2}) {
    CHECK(m.role(i, 1) == role);
    m.net[i]->members("c", [&](const auto& all) {
      for (const engine::Member& member : all->now) CHECK(member.id != old);
    });
    m.net[i]->turn();
  }
  if (writes) REQUIRE(m.add(1, 100) == Code{});
  m.net.run_ms(3'000);
  for (const size_t i : {0, 2}) CHECK(m.value(i) == (writes ? 111 : 0));
  // The old key is of no use any more, and is forgotten.
  CHECK(m.missing() == 0);
  m.net[1].restart();
  m.net.run_ms(3'000);
  CHECK(m.role(0, 1) == role);
}

TEST_CASE("a role moves to the new key again if a revocation cuts off the admin that moved it") {
  for (const std::string role : {"read", "write"}) {
    CAPTURE(role);
    Members m;
    REQUIRE(m.grant(0, 1, role));
    REQUIRE(m.grant(0, 2, "admin"));
    m.net.run_ms(3'000);
    if (role == "write") REQUIRE(m.add(1, 1) == Code{});
    m.net.run_ms(3'000);
    m.net[0].set_online(false);
    const std::string old = m.net[1].did();
    m.net[1].rotate();
    m.net.run_ms(60'000);
    REQUIRE(m.role(2, 1) == role);
    m.net[1].restart();
    m.net[2].set_online(false);
    REQUIRE(m.revoke(0, 2).ok());
    m.net[0].set_online(true);
    m.net.run_ms(120'000);
    CHECK(m.role(0, 1) == role);
    m.net[0]->members("c", [&](const auto& all) {
      for (const engine::Member& member : all->now) CHECK(member.id != old);
    });
    m.net[0]->turn();
    REQUIRE(m.add(role == "write" ? 1 : 0, 10) == Code{});
    m.net.run_ms(3'000);
    for (const size_t i : {0, 1}) CHECK(m.value(i) == (role == "write" ? 11 : 10));
  }
}

TEST_CASE("who was revoked gets in by no other key of theirs") {
  Members m;
  REQUIRE(m.grant(0, 1, "write"));
  m.net.run_ms(3'000);
  REQUIRE(m.revoke(0, 1).ok());
  m.net[1].rotate();
  m.net.run_ms(60'000);
  CHECK(m.role(0, 1) == "");
  CHECK(m.add(1) == Code::no_write_role);
}

TEST_CASE("who was revoked, and granted again, has that role under another key, too") {
  Members m;
  REQUIRE(m.grant(0, 1, "write"));
  m.net.run_ms(3'000);
  REQUIRE(m.revoke(0, 1).ok());
  m.net.run_ms(3'000);
  REQUIRE(m.grant(0, 1, "write"));
  m.net.run_ms(3'000);
  SUBCASE("before") { m.net[1].rotate(); }
  SUBCASE("while it is revoked") {
    const std::string old = m.net[1].did();
    REQUIRE(m.revoke(0, 1).ok());
    m.net[1].rotate();
    m.net.run_ms(10'000);
    REQUIRE(m.role(0, 1) == "");
    REQUIRE(m.net[0].grant("c", old, "write").ok());
  }
  m.net.run_ms(30'000);
  CHECK(m.role(0, 1) == "write");
  CHECK(m.add(1) == Code{});
}

TEST_CASE("who was left out of a key that a third admin made meanwhile is given it") {
  Members m;
  for (const size_t admin : {1, 4}) REQUIRE(m.grant(0, admin, "admin"));
  for (const size_t writer : {2, 3}) REQUIRE(m.grant(0, writer, "write"));
  m.net.run_ms(3'000);
  m.net[0].set_online(false);
  m.net[2].set_online(false);
  REQUIRE(m.revoke(1, 2).ok());
  m.net.run_ms(3'000);
  m.net[4]->rekey("c", [](const Result<std::string>& r) { REQUIRE(r.ok()); });
  m.net[4]->turn();
  m.net.run_ms(3'000);
  REQUIRE(m.add(3, 5) == Code{});
  m.net.run_ms(3'000);
  REQUIRE(m.revoke(0, 1).ok());  // what 1 did counts nowhere, what 4 did everywhere
  m.net[0].set_online(true);
  m.net[2].set_online(true);
  m.net.run_ms(20'000);
  CHECK(m.role(2, 2) == "write");
  CHECK(m.value(0) == 5);
  CHECK(m.value(2) == 5);
}

TEST_CASE("who waits for what a revocation cut off is told that it will not come") {
  Members m;
  REQUIRE(m.grant(0, 1, "write"));
  REQUIRE(m.grant(0, 2, "read"));
  m.net.run_ms(3'000);
  const auto write = [&] {
    const auto written = m.net[1].write("c", types::count_type(), {types::count_add_op("k", 1)});
    REQUIRE(written.ok());
    return written->at;
  };
  const std::string before = write();
  m.net.run_ms(3'000);
  m.net[0].set_online(false);
  const std::string after = write();
  m.net.run_ms(3'000);
  REQUIRE(m.revoke(0, 1).ok());
  m.net[0].set_online(true);
  m.net.run_ms(20'000);
  const auto wait = [&](const std::string& token) {
    Result<bool> out = fail(Code::internal, "no answer");
    m.net[2]->wait("c", {token}, 1'000, "", [&](Result<bool> r) { out = std::move(r); });
    m.net.run_ms(2'000);
    return out;
  };
  CHECK(*wait(before));
  CHECK(wait(after).error().code == Code::unreachable);
}

TEST_CASE("keys change while messages are lost and members come and go: no role and no write is") {
  for (uint64_t seed = 1; seed <= test::seeds(20); ++seed) {
    CAPTURE(seed);
    Members m(seed % 3 == 0);
    const std::vector<std::string> roles{"admin", "write", "admin", "write", "read"};
    for (size_t i = 1; i < roles.size(); ++i) REQUIRE(m.grant(0, i, roles[i]));
    m.net.run_ms(3'000);
    m.net.random.seed(seed);
    m.net.faults = {0.2, 0.1, 300};
    const auto below = [&](size_t n) { return static_cast<size_t>(m.net.random() % n); };
    int64_t sum = 0;
    for (int step = 0; step < 60; ++step) {
      const size_t who = below(roles.size()), what = below(10);
      const int64_t by = step + 1;
      if (what < 5 && m.add(who, by) == Code{}) sum += by;
      if (what == 5) m.net[who].rotate();
      if (what == 6) m.net[who].set_online(!m.net[who].online());
      if (what == 7) m.net[who].restart();
      m.net.run_ms(below(3) ? below(400) : below(6'000));
    }
    for (size_t i = 0; i < roles.size(); ++i) m.net[i].set_online(true);
    m.net.faults = {};
    m.net.run_until(600'000, [&] {
      bool all = true;
      for (size_t i = 0; i < roles.size(); ++i) all = all && m.role(0, i) == roles[i];
      return all;
    });
    m.net.run_ms(60'000);
    for (size_t at = 0; at < roles.size(); ++at) {
      CAPTURE(at);
      CHECK(m.value(at) == sum);
      for (size_t i = 0; i < roles.size(); ++i) CHECK(m.role(at, i) == roles[i]);
    }
  }
}
