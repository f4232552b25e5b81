// A revocation or rotation after an erasure loses no value, and keeps its force otherwise.
#include "access/again.h"
#include "engine/lists/lists.h"
#include "engine/rescue/cut_off_item.h"
#include "firm_fixture.h"
#include "seeds.h"
#include "types/count.h"
#include "types/owned.h"
#include "types/record.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

/// The owner catches up with the writes of `writer`. Returns the warning.
std::string owner_catches_up(Firm& net, const list::PublicKey& writer) {
  std::optional<std::string> warning;
  CHECK(!net[kOwner]->catch_up("", writer, [&](std::string text) { warning = std::move(text); }));
  net[kOwner]->turn();
  REQUIRE(net.run_until(5'000, [&] { return warning.has_value(); }));
  return warning.value_or("");
}

/// Delivers a range of the published messages again.
void deliver_late(Firm& net, size_t first, size_t end) {
  for (size_t i = first; i < end; ++i) net.inject(net.published[i].first, net.published[i].second);
}

}  // namespace

TEST_CASE(
    "cut off: only the write that replaced an erased value stays, until the rest is adopted") {
  for (const char* type : {"kv", "doc"}) {
    Firm net(type);
    net[kOwner].set_online(false);
    net.set(kShop, 1, 10);
    net.set(kDeputy, 2, 3);
    net.set(kDeputy, 2, 4);
    net.set(kDeputy, 1, 11);
    net.purge_by(kDeputy);
    net.set(kDeputy, 1, 12);
    net.revoke_deputy();
    net.check_both({{1, 11}});
    const list::PublicKey deputy = net.key_of(kDeputy);
    CHECK(net.cut_off(deputy).kept == 1);
    CHECK(net.cut_off(deputy).writes == 2);
    CHECK(net.adopt(deputy, AdoptAction::list).writes == 2);
    net.check_both({{1, 11}});
    CHECK(net.adopt(deputy).writes == 2);
    net.check_both({{1, 12}, {2, 4}});
    CHECK(net.cut_off(deputy).writes == 0);

    net.set(kDeputy, 3, 1);
    net.carry(kDeputy, kOwner);
    net.run_ms(kOneMinuteMs);
    CHECK(net.adopt(deputy, AdoptAction::discard).writes == 1);
    net.carry(kDeputy, kOwner);
    CHECK(net.adopt(deputy).writes == 0);
    net.check_both({{1, 12}, {2, 4}});
  }
}

TEST_CASE("cut off: values that the owner still has win over what a revoked admin purged") {
  Firm net;
  for (const int key : {1, 2}) net.set(kShop, key, 10);
  net[kOwner].set_online(false);
  net.apply(kDeputy, {net.set_op(1, 666), types::kv_del_op("2")});
  net.purge_by(kDeputy);
  REQUIRE(net.erased(kShop) > 0);
  net.revoke_deputy();
  net.check_both({{1, 10}, {2, 10}});
}

TEST_CASE(
    "cut off: a write to a document is undone if an older write has replaced the erased one") {
  const auto object = [](uint64_t value) {
    ipld::CborWriter out;
    return out.map(2).key("1").unsigned_integer(value).key("2").unsigned_integer(value).take();
  };
  const Bytes del = types::doc_del_op("d");
  const Bytes put = types::doc_put_op("d", object(666), {});
  const Bytes wider_patch = types::doc_patch_op("d", object(666));
  for (const bool erases_deletion : {false, true})
    for (const Bytes& cut_off_write : {del, put, wider_patch}) {
      CAPTURE(erases_deletion);
      CAPTURE(cut_off_write);
      Firm net("doc");
      net.set(kShop, 1, 9);
      for (const Bytes& op : {erases_deletion ? del : net.set_op(1, 10), net.set_op(1, 11)}) {
        net.apply(kShop, {op});
        net.run_ms(2'000);
      }
      for (const size_t i : {kShop, kDeputy}) net[i].set_online(false);
      net.purge_by(kOwner, 2 * kOneMinuteMs);
      net[kOwner].set_online(false);
      for (const size_t i : {kShop, kDeputy}) net[i].set_online(true);
      net.apply(kDeputy, {cut_off_write});
      net.run_ms(30'000);
      net[kDeputy].set_online(false);
      net.carry(kOwner, kShop);
      net.run_ms(kOneMinuteMs);
      REQUIRE(net.erased(kShop) > 0);
      net.revoke_deputy();
      net.check_both({{1, 11}});
      CHECK(net.cut_off(net.key_of(kDeputy)).kept == 0);
    }
}

TEST_CASE("cut off: a patch that has replaced an erased value stays, and a later write does not") {
  Firm net("doc");
  net[kOwner].set_online(false);
  net.set(kShop, 1, 10);
  net.set(kDeputy, 1, 11);
  net[kShop].set_online(false);
  net.purge_by(kDeputy, 2 * kOneMinuteMs);
  net.apply(kDeputy, {types::doc_del_op("d")});
  net[kShop].set_online(true);
  net.run_ms(2 * kOneMinuteMs);
  REQUIRE(net.erased(kShop) > 0);
  net.revoke_deputy();
  net.check_both({{1, 11}});
  CHECK(net.cut_off(net.key_of(kDeputy)).kept == 1);
}

TEST_CASE("cut off: a newer record that comes earlier in its batch meets a claim") {
  Firm net("owned", 4);
  const auto author = *access::Identity::from_seed(Bytes(32, 'a'));
  const std::string key = types::author_prefix(author.key()) + "post";
  const auto record = [&](BytesView value, uint64_t time_ms) {
    return types::sign_record(author, net.channel->address, {.key = key, .value = value}, time_ms);
  };
  const auto value_at = [&](size_t i) {
    const engine::StateView state(net[i].store(), net[i]->directory().find("c")->number);
    return types::kv_get(state, key, types::owned_format())->value().value;
  };
  net.make_admin(kBranch);
  net.apply(kShop, {record("\x02", 200), record("\x01", 100)});
  for (const size_t i : {kDeputy, kBranch}) net[i].set_side(1);
  net.purge_by(kOwner, kOneMinuteMs);
  net.apply(kDeputy, {record("\x03", 300)});
  net.carry(kOwner, kBranch);
  net.run_ms(kOneMinuteMs);
  REQUIRE(net.erased(kBranch) > 0);
  REQUIRE(value_at(kBranch) == "\x03");
  net[kDeputy].set_online(false);
  net.revoke(net[kDeputy].did());
  net[kBranch].set_side(0);
  net.run_ms(3 * kOneMinuteMs);
  for (const size_t i : {kOwner, kShop, kBranch}) CHECK(value_at(i) == "\x02");
}

TEST_CASE("cut off: a reader's offer waits for an adoption") {
  Firm net("kv", 5);
  for (const size_t i : {kOwner, kBranch}) net[i].set_online(false);
  net.set(kShop, 1, 10);
  net.set(kDeputy, 1, 11);
  net.purge_by(kDeputy);
  net[kShop].set_online(false);
  net.revoke_deputy();
  CHECK(net.numbers(kOwner).empty());
  CHECK(net.numbers(kReader).empty());
  CHECK(net.adopt(net.key_of(kDeputy)).writes == 1);
  CHECK(net.numbers(kReader)[1] == 11);
}

TEST_CASE("cut off: an adopted value is erased once it is overwritten") {
  Firm net;
  net[kOwner].set_online(false);
  net.set(kDeputy, 1, 11);
  net.revoke_deputy();
  net.adopt(net.key_of(kDeputy));
  REQUIRE(copies(net[kOwner]) == 1);
  net.set(kShop, 1, 12);
  net.purge_by(kOwner);
  CHECK(copies(net[kOwner]) == 0);
}

TEST_CASE("cut off: writes since a backup can be adopted after a rotation") {
  Firm net;
  net.set(kOwner, 1, 1);
  test::MemoryStore backup;
  backup.copy_from(net[kOwner].store());
  net.set(kOwner, 2, 2);
  const list::PublicKey old = net.key_of(kOwner);
  net[kOwner].restart_from(backup, true);
  SUBCASE("without a wait") {
    net[kOwner].rotate();
    net.run_ms(kOneMinuteMs);
    net.check_both({{1, 1}});
    CHECK(net.adopt(old).writes == 1);
  }
  SUBCASE("after catching up") {
    CHECK(owner_catches_up(net, old).empty());
    net[kOwner].rotate();
    net.run_ms(kOneMinuteMs);
  }
  net.check_both({{1, 1}, {2, 2}});
}

TEST_CASE("cut off: delayed messages do not end the catch-up before a revocation") {
  Firm net;
  const size_t first = net.published.size();
  REQUIRE(owner_catches_up(net, net.key_of(kDeputy)).empty());
  const size_t end = net.published.size();
  net[kOwner].set_online(false);
  net.set(kDeputy, 1, 1);
  net[kDeputy].set_online(false);
  net[kOwner].restart();
  net[kOwner].set_online(true);
  deliver_late(net, first, end);
  SUBCASE("the member responds") {
    CHECK(owner_catches_up(net, net.key_of(kDeputy)).empty());
    net.check_both({{1, 1}});
  }
  SUBCASE("the member has gone offline") {
    net[kShop].set_online(false);
    CHECK(!owner_catches_up(net, net.key_of(kDeputy)).empty());
  }
}

TEST_CASE("cut off: a digest that hides a write does not end the catch-up") {
  Firm net;
  for (int lists = 0; lists < 10; ++lists) {
    net[kShop].restart(true);
    net.set(kShop, 1, 1);
  }
  net[kOwner].set_online(false);
  net.set(kDeputy, 1, 2);
  net[kDeputy].set_online(false);
  net.run_ms(kOneMinuteMs);
  net[kOwner].unheard_by = {kShop};
  net[kOwner].set_online(true);
  net[kShop].restart();  // It sends its digest, without entries.
  CHECK(!owner_catches_up(net, net.key_of(kDeputy)).empty());
  net[kOwner].unheard_by.clear();
  CHECK(owner_catches_up(net, net.key_of(kDeputy)).empty());
  net.check_both({{1, 2}});
}

TEST_CASE("cut off: the catch-up fetches a write that only a reader holds") {
  for (const bool streams : {false, true}) {
    Firm net("kv", 5, 30 * kOneDayMs, streams);
    for (const size_t i : {kOwner, kShop, kBranch}) net[i].set_online(false);
    net.set(kDeputy, 1, 1);
    net[kDeputy].set_online(false);
    for (const size_t i : {kOwner, kShop, kBranch}) net[i].set_online(true);
    CHECK(owner_catches_up(net, net.key_of(kDeputy)).empty());
    CHECK(net.numbers(kOwner)[1] == 1);
    net.run_ms(10 * kOneMinuteMs);
    CHECK(owner_catches_up(net, net.key_of(kDeputy)).empty());
  }
}

TEST_CASE("cut off: the catch-up waits for a member that was added while the owner was offline") {
  Firm net("kv", 4);
  net.revoke(net[kBranch].did());
  net.run_ms(2'000);
  REQUIRE(net[kDeputy].grant("c", net[kShop].did(), "admin").ok());
  net.run_ms(2'000);
  net[kOwner].set_online(false);
  REQUIRE(net[kDeputy].grant("c", net[kBranch].did(), "read").ok());
  net.run_ms(kOneMinuteMs);
  net[kDeputy].set_online(false);
  net.set(kShop, 1, 1);
  REQUIRE(net.numbers(kBranch)[1] == 1);
  for (const size_t i : {kShop, kBranch}) net[i].set_online(false);
  for (const size_t i : {kOwner, kDeputy}) net[i].set_online(true);
  CHECK(!owner_catches_up(net, net.key_of(kShop)).empty());
  net[kBranch].set_online(true);
  CHECK(owner_catches_up(net, net.key_of(kShop)).empty());
  CHECK(net.numbers(kOwner)[1] == 1);
}

TEST_CASE("cut off: the catch-up succeeds in a large group, and after a purge") {
  Firm net("kv", 20);
  net[kOwner].set_online(false);
  for (const uint64_t value : {1U, 2U}) net.set(kDeputy, 1, value);
  net.purge_by(kDeputy);
  REQUIRE(net.erased(kShop) > 0);
  net[kOwner].set_online(true);
  net.run_ms(kOneMinuteMs);
  net[kOwner].restart();
  CHECK(owner_catches_up(net, net.key_of(kDeputy)).empty());
}

TEST_CASE("cut off: a creator that rotates from a backup can read the epochs since that backup") {
  Firm net;
  net[kDeputy].set_online(false);
  test::MemoryStore backup;
  backup.copy_from(net[kOwner].store());
  net.revoke(net[kDeputy].did());
  net.run_ms(2'000);
  net.set(kShop, 1, 1);
  net[kOwner].restart_from(backup, true);
  net[kOwner].rotate();
  net.run_ms(kOneMinuteMs);
  net.check_both({{1, 1}});
}

TEST_CASE("cut off: totals that a revoked admin wrote reach the members that lack the list") {
  Firm net("count", 3, kOneMinuteMs);
  net[kOwner].set_online(false);
  for (int i = 0; i < 40; ++i) net.apply(kShop, {types::count_add_op("n", 1)});
  net[kShop].restart();
  net.apply(kShop, {types::count_add_op("n", 1)});
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  const auto before = net.values(kShop);
  net.revoke_deputy();
  CHECK(net.values(kShop) == before);
  CHECK(net.values(kOwner) == before);
}

TEST_CASE("cut off: a purge by the creator's old key lets none of its later writes in") {
  for (const bool by_file : {false, true}) {
    CAPTURE(by_file);
    Firm net;
    net[kDeputy].set_online(false);
    for (const int key : {1, 2, 3}) net.set(kOwner, key, 10);
    test::MemoryStore backup;
    backup.copy_from(net[kOwner].store());
    net.set(kOwner, 2, 11);
    net.apply(kOwner, {types::kv_del_op("3")});
    net.set(kOwner, 4, 11);
    net.purge_by(kOwner);
    const list::PublicKey old = net.key_of(kOwner);
    net[kShop].set_online(!by_file);
    net[kOwner].restart_from(backup, true);
    net[kOwner].rotate();
    const auto sync = [&] {
      for (int round = 0; round < 4; ++round, net.run_ms(kOneMinuteMs)) {
        if (by_file) net.carry(kOwner, kShop);
        if (by_file) net.carry(kShop, kOwner);
      }
    };
    sync();
    net.check_both({{1, 10}, {2, 10}, {3, 10}});
    CHECK(net[kOwner].info("c").lost.empty());
    CHECK(net.adopt(old).writes == 3);
    sync();
    net.check_both({{1, 10}, {2, 11}, {4, 11}});
  }
}

TEST_CASE("cut off: another branch of a summed list counts exactly once") {
  Firm net("count", 4, std::nullopt);
  const auto add = [&](int times) {
    for (int i = 0; i < times; ++i) net.apply(kShop, {types::count_add_op("n", 1)});
  };
  add(11);
  test::MemoryStore image;
  image.copy_from(net[kShop].store());
  for (const size_t i : {kOwner, kDeputy}) net[i].set_online(false);
  int other = 0;
  SUBCASE("there is none") { other = 0; }
  SUBCASE("it ends before the next checkpoint") { other = 2; }
  SUBCASE("it passes checkpoints") { other = 20; }
  add(other);
  net[kBranch].set_online(false);
  net[kShop].restart_from(image);
  for (const size_t i : {kOwner, kDeputy}) net[i].set_online(true);
  net[kOwner].restart();
  add(300);
  net.keep(kOneMinuteMs);
  begin_anew(net[kShop]);
  add(1);
  REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(kShop) > 0; }));
  net[kBranch].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i) {
    CHECK(net.values(i)["n"] == ipld::CborWriter().integer(312 + other).out());
    CHECK(net[i].info("c").cut_off.empty());
  }
}

TEST_CASE("cut off: replicas agree after two branches of one length were summed") {
  Firm net("count", 3, std::nullopt);
  net.apply(kShop, {types::count_add_op("n", 1)});
  test::MemoryStore image;
  image.copy_from(net[kShop].store());
  for (const size_t admin : {kDeputy, kOwner}) {
    net[1 - admin].set_online(false);
    net[kShop].restart_from(image);
    net[admin].set_online(true);
    for (int i = 0; i < 40; ++i) net.apply(kShop, {types::count_add_op("n", admin ? 2 : 3)});
    net[admin]->keep("c", {kOneMinuteMs, {}}, [](const auto&) {});
    net[admin]->turn();
    begin_anew(net[kShop]);
    net.apply(kShop, {types::count_add_op("n", 1)});
    REQUIRE(becomes(net, 20 * kOneMinuteMs, [&] { return net.erased(admin) > 0; }));
  }
  net[kDeputy].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  CHECK(net.values(kOwner) == net.values(kDeputy));
  CHECK(net[kOwner].info("c").lost.size() + net[kDeputy].info("c").lost.size() == 1);
}

TEST_CASE("cut off: a late patch does not bring a purged document back") {
  enum class Deletion { alone, in_live_batch, by_slow_clock, by_absent_writer, already_tombstone };
  using enum Deletion;
  for (const size_t writer : {kOwner, kShop})
    for (const Deletion how :
         {alone, in_live_batch, by_slow_clock, by_absent_writer, already_tombstone}) {
      CAPTURE(writer);
      CAPTURE(how);
      Firm net("doc");
      net.apply(writer, {types::doc_put_op("d", "\xa1\x61\x31\x06", {})});  // {"1": 6}
      net.run_ms(2'000);
      net[kShop].set_online(false);
      const size_t deleter = how == by_slow_clock || how == by_absent_writer ? kDeputy : kOwner;
      if (how == by_slow_clock) net[deleter].clock_offset_ms = -10 * int64_t{kOneMinuteMs};
      std::vector ops{types::doc_del_op("d")};
      if (how == in_live_batch || how == by_absent_writer)
        ops.push_back(types::doc_put_op("empty", "\xa0", {}));
      net.apply(deleter, ops);
      net.run_ms(2'000);
      net[kDeputy].set_online(false);
      if (how == already_tombstone) {
        for (const Bytes& op : {net.set_op(3, 3), types::doc_del_op("d")}) net.apply(kOwner, {op});
        for (size_t i = 0; i < net.size(); ++i) net[i].clock_offset_ms = 90 * kOneDayMs;
        REQUIRE(becomes(net, 5 * kOneMinuteMs, [&] { return net.erased(kOwner) > 0; }));
      }
      net.purge_by(kOwner);
      const uint64_t erased = net.erased(kOwner);
      net.run_ms(kOneMinuteMs);
      CHECK(net.erased(kOwner) == erased);
      net.set(kShop, 2, 2);
      net[kShop].set_online(true);
      net.run_ms(3 * kOneMinuteMs);
      net.check_both({{2, 2}});
    }
}

// Each write has a higher value than all before it, so a key that falls back has lost something.
TEST_CASE("cut off: random purges, restores, rotations and revocations by admins that are behind") {
  for (uint64_t seed = test::first_seed(); seed < test::first_seed() + test::seeds(10); ++seed) {
    CAPTURE(seed);
    Firm net(seed % 2 ? "kv" : "doc", 5);
    std::mt19937_64 random(seed);
    std::vector<list::PublicKey> old_keys{net.key_of(kDeputy), net.key_of(kBranch)};
    Firm::Numbers written, seen;  // By the shop, which keeps its role and its disk.
    test::MemoryStore backup;
    backup.copy_from(net[kOwner].store());
    for (uint64_t step = 1; step <= 60; ++step) {
      const uint64_t event = random() % 100;
      const size_t who = random() % 4;
      const int key = static_cast<int>(random() % 6);
      if (event < 60) {
        if (net[who].write("c", net.type(), {net.set_op(key, step)}) && who == kShop)
          written[key] = step;
      } else if (event < 75) {
        net[random() % 5].set_online(random() % 2);
      } else if (event < 88) {
        net.purge_by(who % 2, random() % 8'000);
      } else if (event < 91) {
        net[who].restart();
      } else if (event < 94) {
        net[kOwner].restart_from(backup, true);
      } else if (step > 20 && event < 96) {
        old_keys.push_back(net.key_of(kOwner));
        net[kOwner].rotate();
        backup.copy_from(net[kOwner].store());
      } else if (step > 20) {
        net[who % 2]->revoke("c", net[key % 3 && who % 2 == kOwner ? kDeputy : kBranch].did(),
                             [](const auto&) {});
        net[who % 2]->turn();
      }
      net.run_ms(10 + random() % 2'000);
      for (const auto& [name, value] : net.numbers(kShop)) seen[name] = std::max(seen[name], value);
    }
    const auto check_at_least = [&](const Firm::Numbers& least) {
      Firm::Numbers now = net.numbers(kOwner);
      for (const size_t i : {kShop, kReader}) CHECK(net.numbers(i) == now);
      for (const auto& one : least) CHECK_MESSAGE(now[one.first] >= one.second, one.first);
    };
    for (size_t i = 0; i < net.size(); ++i) net[i].set_online(true);
    net.run_ms(5 * kOneMinuteMs);
    check_at_least(written);
    INFO("after the adoption");
    for (const list::PublicKey& key : old_keys) net.adopt(key);
    check_at_least(seen);
  }
}

TEST_CASE("cut off: a writer re-appends more when its fork turns out to lie lower") {
  Firm net("kv", 1);
  std::vector<Bytes> others;
  for (int key = 1; key <= 4; ++key) {
    if (key % 2 == 0) {
      test::MemoryStore image;
      image.copy_from(net[kOwner].store());
      others.push_back(
          list::encode(net.node_of(kOwner, net.apply(kOwner, {net.set_op(10 * key, 1)}))));
      net[kOwner].restart_from(image);
    }
    net.set(kOwner, key, 1);
  }
  for (; !others.empty(); others.pop_back()) {
    net.import(kOwner, {others.back()});
    net.run_ms(1'000);
  }
  CHECK(net.numbers(kOwner).size() == 6);
}

TEST_CASE("cut off: a revoked admin's epochs cause a bounded number of quotes") {
  Erasing net(1, 1);
  Puppet admin(net, 'a', "admin");
  net.revoke(admin.me.did());
  const auto nodes_after = [&](int epochs) {
    for (int i = 0; i < epochs; ++i) {
      Bytes key(24, 'k');
      append_be64(key, net.random());
      list::Node node = admin.node({access::encode(access::EpochOp{key, key, {}, key, {}})});
      node.list.control = true;
      std::ranges::copy_n(key.rbegin(), 4, node.list.incarnation.raw.begin());
      net.import(kOwner, {list::encode(admin.sign(node))});
    }
    net.run_ms(kOneMinuteMs);
    return net[kOwner].info("c").nodes;
  };
  const uint64_t before = nodes_after(0);
  CHECK(nodes_after(80) == before + 64);
}

TEST_CASE("cut off: all members get a key that was made long after a revocation") {
  Firm net;
  const auto must_succeed = [](const auto& done) { REQUIRE(done.ok()); };
  net[kDeputy]->rekey("c", must_succeed);
  net.run_ms(10'000);
  net[kOwner].set_online(false);
  for (uint64_t i = 0; i <= engine::ListState::kControlBeyondMax; ++i) {
    net[kDeputy]->keep("c", {.keep_ms = (100 + i) * kOneDayMs}, must_succeed);
    net.run_ms(100);
  }
  net[kDeputy]->rekey("c", must_succeed);
  net.run_ms(10'000);
  net.set(kShop, 1, 7);
  net.revoke_deputy();
  net.check_both({{1, 7}});
}

TEST_CASE("cut off: an adopted list applies although only one member has its grant") {
  Erasing net(2, 2, "kv", true);
  Puppet senior(net, 's', "admin"), writer(net, 'w', "write"), junior(net, 'j', "");
  const Bytes filler = access::encode(access::GrantOp{writer.me.key(), access::Role::write});
  senior.govern({filler});
  net.run_ms(10'000);
  net[0].set_online(false);
  list::Node last = *senior.last_control;
  const auto govern_at_member = [&](const Bytes& op) {
    last = senior.node({op}, &last, true);
    net.import(1, {list::encode(last)});
  };
  for (uint64_t i = 0; i < engine::ListState::kControlBeyondMax; ++i) govern_at_member(filler);
  govern_at_member(access::encode(access::GrantOp{junior.me.key(), access::Role::admin}));
  junior.grant = last.at();
  const list::Node settled = writer.node({put_op(1, "settled")});
  net.run_ms(1'000);
  const list::Node carrier = junior.node({access::settle_op(list::encode(settled))});
  net.import(1, {list::encode(carrier), list::encode(junior.node({put_op(2, "own")}, &carrier))});
  REQUIRE(shows(net[1], 1));
  net.revoke(senior.did());
  net[0].set_online(true);
  net.run_ms(3 * kOneMinuteMs);
  net[0]->grant("c", junior.did(), "write", true, [](const auto& at) { REQUIRE(at.ok()); });
  net.run_ms(3 * kOneMinuteMs);
  for (size_t i = 0; i < net.size(); ++i)
    for (const int key : {1, 2}) CHECK(shows(net[i], key));
}

TEST_CASE("cut off: no admin quotes a grant that a writer has signed for itself") {
  Erasing net(1, 1);
  Puppet writer(net, 'w', "write");
  const list::Node grant = writer.node(
      {access::encode(access::GrantOp{writer.me.key(), access::Role::admin})}, nullptr, true);
  list::Node waiting = writer.node({put_op(1, "unreadable")});
  waiting.epoch = grant.cid;
  waiting.nonce = Bytes(24, 'n');
  net.import(0, {list::encode(writer.sign(waiting))});
  const auto before = nodes(net[0]);
  const Bytes item = engine::encode_item(grant, {}, writer.me);
  writer.send(0, offer_piece(0, 1, ipld::CborWriter().array(1).bytes(item).out()));
  net.run_ms(kOneMinuteMs);
  CHECK(nodes(net[0]) == before);
}

TEST_CASE("cut off: no loss is reported after an admin's compactions are adopted") {
  Firm net;
  net[kOwner].set_online(false);
  for (const size_t writer : {kShop, kDeputy})
    for (const uint64_t value : {10, 11}) net.set(writer, static_cast<int>(writer), value);
  net.purge_by(kDeputy);
  net.revoke_deputy();
  std::set<std::string> grants;
  for (int repeat = 0; repeat < 2; ++repeat) {
    net[kOwner]->grant("c", net[kDeputy].did(), "admin", true,
                       [&](const auto& at) { grants.insert(*at); });
    net.run_ms(5 * kOneMinuteMs);
    net.check_both({{kDeputy, 11}, {kShop, 11}});
  }
  CHECK(grants.size() == 1);
  for (const size_t i : {kOwner, kShop}) CHECK(net[i].info("c").lost.empty());
}

TEST_CASE("cut off: an admin restates offered totals only if an admin has signed them") {
  for (const std::string role : {"admin", "write"}) {
    CAPTURE(role);
    Erasing net(1, 1, "count", true);
    Puppet signer(net, 's', role), writer(net, 'w', "write");
    const list::Node summed = writer.node({types::count_add_op("n", 1)});
    const access::SumsOp sums{summed.id, summed.number, {}};
    const list::Node compact = signer.node(
        {access::encode(signer.compaction(summed, summed)), access::encode(sums)}, nullptr, true);
    net.import(0, {engine::wrap_orphan(engine::encode_item(compact, {{0, {}}}, writer.me))});
    net.run_ms(kOneMinuteMs);
    CHECK(net.erased(0) == (role == "admin" ? 1 : 0));
  }
}
