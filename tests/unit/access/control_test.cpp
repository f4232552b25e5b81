#include "access/control.h"
#include "base/limits.h"
#include "support/chance.h"

#include <doctest/doctest.h>

#include <functional>
#include <random>

using namespace ptwop;
using access::ControlOp;
using access::Role;
using test::Chance;

namespace {

access::PublicKey key(char with) { return access::PublicKey::from(Bytes(32, with)); }
list::ListId list_of(char with) { return list::ListId::from(Bytes(16, with)); }

std::vector<ControlOp> one_of_each() {
  const Bytes boxes(2 * access::kBoxBytes, 'b');
  return {access::GrantOp{key('w'), Role::write, {}},
          access::GrantOp{key('w'), Role::admin, {list_of('2'), list_of('1'), list_of('2')}},
          access::RevokeOp{key('r'), {}},
          access::RevokeOp{key('r'), {{list_of('1'), {7, 3}}, {list_of('2'), {1, UINT64_MAX}}}},
          access::EpochOp{Bytes(32, 'e'), Bytes(32, 'k'), {}, Bytes(32, 'c'), {}},
          access::EpochOp{Bytes(32, 'e'),
                          Bytes(32, 'k'),
                          boxes,
                          Bytes(32, 'c'),
                          {{Bytes(32, '2'), Bytes(48, 'p')}, {Bytes(32, '1'), Bytes(48, 'q')}}},
          access::ShareOp{Bytes(32, 'e'), Bytes(32, 'k'), boxes},
          access::SealedOp{Bytes(32, 'k'), Bytes(90, 's'), Bytes(24, 'n')},
          access::KeepOp{},
          access::KeepOp{3'600'000},
          access::CompactOp{{key('w'), {}, false}, 7, ipld::Cid::of("head"), 9, {}, {}, {}, {}, 5},
          access::CompactOp{{key('w'), {}, false},
                            7,
                            ipld::Cid::of("head"),
                            9,
                            list::At{list_of('1'), {7, 3}},
                            {{list_of('2'), {8, 4}}, {list_of('1'), {2, 1}}},
                            {{list_of('3'), {5, 2}}},
                            {{6, 1}, {3, 2}},
                            5},
          access::SumsOp{list_of('1'), 7, {{"key", "sum"}, {"", "more"}}},
          access::PurgeOp{1'700'000'000'000},
          access::QuoteOp{"block"},
          access::TombstonesOp{},
          access::TombstonesOp{0},
          access::UpgradeOp{true},
          access::UpgradeOp{false},
          access::JournalOp{Bytes(16, 'n'), "applied"}};
}

bool refused(const std::function<void(ipld::CborWriter&)>& write) {
  ipld::CborWriter w;
  write(w);
  return !access::read_control(w.out()).ok();
}

}  // namespace

TEST_CASE("every control operation comes back as it was") {
  const auto ops = one_of_each();
  for (size_t i = 0; i < ops.size(); ++i) {
    CAPTURE(i);
    const Bytes bytes = access::encode(ops[i]);
    const auto read = access::read_control(bytes);
    REQUIRE(read.ok());
    CHECK(read->index() == ops[i].index());
    CHECK(access::encode(*read) == bytes);
    for (size_t other = 0; other < i; ++other) CHECK(bytes != access::encode(ops[other]));
  }
  const auto grant = std::get<access::GrantOp>(*access::read_control(access::encode(ops[1])));
  CHECK(grant.id == key('w'));
  CHECK(grant.role == Role::admin);
  CHECK(grant.adopt == std::vector{list_of('2'), list_of('1'), list_of('2')});
  const auto revoke = std::get<access::RevokeOp>(*access::read_control(access::encode(ops[3])));
  CHECK(revoke.id == key('r'));
  CHECK(revoke.last == list::ClockMap{{list_of('1'), {7, 3}}, {list_of('2'), {1, UINT64_MAX}}});
  const auto epoch = std::get<access::EpochOp>(*access::read_control(access::encode(ops[5])));
  CHECK(epoch.ephemeral == Bytes(32, 'e'));
  CHECK(epoch.key == Bytes(32, 'k'));
  CHECK(epoch.boxes.size() == 2 * access::kBoxBytes);
  CHECK(epoch.commitment == Bytes(32, 'c'));
  REQUIRE(epoch.prev.size() == 2);
  CHECK(epoch.prev[1] == std::pair(Bytes(32, '1'), Bytes(48, 'q')));
  const auto sealed = std::get<access::SealedOp>(*access::read_control(access::encode(ops[7])));
  CHECK(sealed.body == Bytes(90, 's'));
  CHECK(sealed.nonce == Bytes(24, 'n'));
  const auto keep = std::get<access::KeepOp>(*access::read_control(access::encode(ops[9])));
  CHECK(keep.history_ms == 3'600'000);
  const auto sums = std::get<access::SumsOp>(*access::read_control(access::encode(ops[12])));
  CHECK(std::pair(sums.list, sums.number) == std::pair(list_of('1'), uint64_t{7}));
  CHECK(sums.rows == std::vector<std::pair<Bytes, Bytes>>{{"key", "sum"}, {"", "more"}});
  const auto compact = std::get<access::CompactOp>(*access::read_control(access::encode(ops[11])));
  CHECK(compact.list.writer == key('w'));
  CHECK(compact.last() == list::Position{7, ipld::Cid::of("head").tag()});
  CHECK(compact.grant == list::At{list_of('1'), {7, 3}});
  CHECK(compact.copy.size() == 2);
  CHECK(compact.known == std::vector<list::Position>{{6, 1}, {3, 2}});
  CHECK(std::pair(compact.time, compact.since_ms) == std::pair<uint64_t, uint64_t>(9, 5));
}

TEST_CASE("purge and tombstones have the documented encodings") {
  ipld::CborWriter purge, tombstones;
  purge.map(2).key("op").text("purge").key("before").unsigned_integer(1'700'000'000'000);
  tombstones.map(2).key("op").text("tombstones").key("keep").unsigned_integer(60'000);
  CHECK(access::encode(access::PurgeOp{1'700'000'000'000}) == purge.out());
  CHECK(access::encode(access::TombstonesOp{60'000}) == tombstones.out());
  CHECK(std::get<access::PurgeOp>(*access::read_control(purge.out())).before_ms ==
        1'700'000'000'000);
  CHECK(std::get<access::TombstonesOp>(*access::read_control(tombstones.out())).keep_ms == 60'000);
  for (const auto& [op, key] : {std::pair("purge", "before"), {"tombstones", "keep"}}) {
    const auto start = [op = op](ipld::CborWriter& w, size_t size) -> ipld::CborWriter& {
      return w.map(size).key("op").text(op);
    };
    CHECK(refused([&](auto& w) { start(w, 1); }));
    CHECK(refused([&, key = key](auto& w) { start(w, 2).key(key).null(); }));
    CHECK(refused([&](auto& w) { start(w, 2).key("other").unsigned_integer(1); }));
  }
}

TEST_CASE("upgrade and journal have the documented encodings") {
  ipld::CborWriter upgrade, journal;
  upgrade.map(2).key("op").text("upgrade").key("require").boolean(true);
  journal.map(3).key("op").text("journal").key("nonce").bytes(Bytes(16, 'n'));
  journal.key("table").text("applied");
  const access::JournalOp op{Bytes(16, 'n'), "applied"};
  CHECK(access::encode(access::UpgradeOp{true}) == upgrade.out());
  CHECK(access::encode(op) == journal.out());
  CHECK(hex(op.salt()) == "a1c490eb1e94619977ebe1ff8984baa1");
  CHECK(refused([](auto& w) { w.map(2).key("op").text("upgrade").key("require").null(); }));
}

TEST_CASE("a journal operation is void unless it has a valid table name in lower case") {
  const auto is_read = [](const std::string& table, size_t nonce_size = 16) {
    const access::JournalOp op{Bytes(nonce_size, 'n'), table};
    return access::read_control(access::encode(op)).ok();
  };
  for (const std::string& name :
       std::vector<std::string>{"a", "my \"log\"", "Änderung", "£", "ptwop", std::string(200, 'x')})
    CHECK(is_read(name));
  for (const std::string& name :
       std::vector<std::string>{"", std::string(201, 'x'), std::string("a\0b", 3), "a\n", "\x7f",
                                "\xc2\x9b", "\xff", "ptwop_conflicts", "SQLite_schema"}) {
    CHECK_FALSE(access::is_journal_name(name));
    CHECK_FALSE(is_read(name));
  }
  CHECK(access::is_journal_name("Applied"));
  CHECK_FALSE(is_read("Applied"));
  CHECK_FALSE(is_read("applied", 15));
}

TEST_CASE("the horizon of a compaction is encoded as a position with the number 0") {
  auto released = std::get<access::CompactOp>(one_of_each()[11]);
  const auto read = [](const access::CompactOp& op) {
    return std::get<access::CompactOp>(*access::read_control(access::encode(op)));
  };
  CHECK_FALSE(read(released).horizon_ms.has_value());
  for (const uint64_t horizon_ms : {uint64_t{0}, uint64_t{1'700'000'000'000}})
    for (const auto& known : {released.known, std::vector<list::Position>()}) {
      access::CompactOp op = released, as_position = released;
      op.horizon_ms = horizon_ms;
      op.known = as_position.known = known;
      as_position.known.insert(as_position.known.begin(), {0, horizon_ms});
      CHECK(access::encode(op) == access::encode(as_position));
      CHECK(read(op).horizon_ms == horizon_ms);
      CHECK(read(op).known == known);
    }
}

TEST_CASE("what is cut off, longer or another is no control operation, or not the same one") {
  for (const ControlOp& op : one_of_each()) {
    const Bytes good = access::encode(op);
    for (size_t size = 0; size < good.size(); ++size)
      CHECK_FALSE(access::read_control(good.substr(0, size)).ok());
    CHECK_FALSE(access::read_control(good + '\0').ok());
    CHECK_FALSE(access::read_control(good + good).ok());
    for (size_t i = 0; i < good.size(); ++i)
      for (const int bits : {1, 32, 128}) {
        Bytes other = good;
        other[i] = static_cast<char>(other[i] ^ bits);
        const auto read = access::read_control(other);
        if (read) CHECK(access::encode(*read) == other);
      }
  }
}

TEST_CASE("control operations are strict") {
  const Bytes id(32, 'w'), list(16, '1'), tag(8, 't');
  const auto grant = [&](BytesView role) {
    return [&, role](ipld::CborWriter& w) {
      w.map(3).key("id").bytes(id).key("op").text("grant").key("role").text(role);
    };
  };
  for (const char* role : {"read", "write", "send", "admin"}) CHECK_FALSE(refused(grant(role)));
  for (const char* role : {"", "none", "owner", "Admin"}) CHECK(refused(grant(role)));
  CHECK(refused([&](auto& w) {  // an empty `adopt` is left out
    w.map(4).key("id").bytes(id).key("op").text("grant").key("role").text("read");
    w.key("adopt").array(0);
  }));
  CHECK(refused([&](auto& w) {
    w.map(4).key("id").bytes(id).key("op").text("grant").key("role").text("read");
    w.key("adopt").array(1).bytes(list.substr(1));
  }));
  CHECK(refused([&](auto& w) {  // a pair too many
    w.map(4).key("id").bytes(id).key("op").text("grant").key("role").text("read");
    w.key("extra").null();
  }));
  CHECK(refused([&](auto& w) {
    w.map(3).key("id").bytes(id.substr(1)).key("op").text("grant").key("role").text("read");
  }));
  for (const char* kind : {"", "settle", "epoch", "share", "sealed", "Grant"})
    CHECK(refused([&](auto& w) {
      w.map(3).key("id").bytes(id).key("op").text(kind).key("role").text("read");
    }));
  const auto revoke = [&](const std::vector<Bytes>& lists) {
    return [&, lists](ipld::CborWriter& w) {
      w.map(3).key("id").bytes(id).key("op").text("revoke").key("last").array(lists.size());
      for (const Bytes& one : lists) w.array(3).bytes(one).unsigned_integer(1).bytes(tag);
    };
  };
  const Bytes second(16, '2');
  CHECK_FALSE(refused(revoke({})));
  CHECK_FALSE(refused(revoke({list, second})));
  CHECK(refused(revoke({second, list})));  // out of order
  CHECK(refused(revoke({list, list})));
  CHECK(refused(revoke({list.substr(1)})));
  CHECK(refused([&](auto& w) { w.map(2).key("id").bytes(id).key("op").text("revoke"); }));
  for (const BytesView bytes : {BytesView(), BytesView("\xa0", 1), BytesView("\x01", 1),
                                BytesView("\x80", 1), BytesView("\xf6", 1)})
    CHECK_FALSE(access::read_control(bytes).ok());
}

TEST_CASE("keys, boxes and nonces have their sizes") {
  using access::EpochOp, access::SealedOp, access::ShareOp;
  const auto ok = [](const ControlOp& op) { return access::read_control(access::encode(op)).ok(); };
  const Bytes key(32, 'k'), box(access::kBoxBytes, 'b'), sealed(48, 'p');
  CHECK(ok(EpochOp{key, key, box, key, {{key, sealed}}}));
  for (const size_t size : {0, 31, 33}) {
    const Bytes bad(size, 'x');
    CHECK_FALSE(ok(EpochOp{bad, key, box, key, {}}));
    CHECK_FALSE(ok(EpochOp{key, bad, box, key, {}}));
    CHECK(ok(EpochOp{key, key, bad + box, key, {}}) == (size == 0));
    CHECK_FALSE(ok(EpochOp{key, key, box, bad, {}}));
    CHECK_FALSE(ok(EpochOp{key, key, box, key, {{bad, sealed}}}));
    CHECK_FALSE(ok(EpochOp{key, key, box, key, {{key, bad}}}));
    CHECK_FALSE(ok(ShareOp{bad, key, box}));
    CHECK_FALSE(ok(ShareOp{key, bad, box}));
    CHECK_FALSE(ok(SealedOp{bad, sealed, Bytes(24, 'n')}));
    CHECK_FALSE(ok(SealedOp{key, sealed, bad}));
  }
  CHECK(ok(ShareOp{key, key, {}}));
  CHECK_FALSE(ok(ShareOp{key, key, box.substr(1)}));
  CHECK(ok(ShareOp{key, key, Bytes(limits::kReadersMax * access::kBoxBytes, 'b')}));
  CHECK_FALSE(ok(ShareOp{key, key, Bytes((limits::kReadersMax + 1) * access::kBoxBytes, 'b')}));
  CHECK_FALSE(ok(EpochOp{key, key, {}, key, std::vector(4097, std::pair(key, sealed))}));
  CHECK_FALSE(
      ok(access::GrantOp{access::PublicKey{}, Role::read, std::vector<list::ListId>(4097)}));
}

TEST_CASE("a sealed operation opens with its epoch's secret, if it may be sealed at all") {
  Chance chance;
  const Bytes secret(32, 's'), epoch_key = access::public_part(secret);
  const auto sealed = [&](const ControlOp& op) {
    const Bytes bytes = access::seal_control(op, epoch_key, secret, chance);
    CHECK(bytes.find(Bytes(16, 'r')) == Bytes::npos);
    const auto read = access::read_control(bytes);
    REQUIRE(read.ok());
    return std::get<access::SealedOp>(*read);
  };
  const access::GrantOp grant{key('r'), Role::read, {}};
  const access::RevokeOp revoke{key('r'), {{list_of('1'), {7, 3}}}};
  for (const ControlOp& op : {ControlOp(grant), ControlOp(revoke)}) {
    const access::SealedOp good = sealed(op);
    CHECK(good.key == epoch_key);
    const auto opened = access::open_control(good, secret);
    REQUIRE(opened.ok());
    CHECK(access::encode(*opened) == access::encode(op));
    CHECK_FALSE(access::open_control(good, Bytes(32, 't')).ok());
    CHECK(sealed(op).body != good.body);  // by its nonce
    for (size_t i = 0; i < good.body.size(); ++i) {
      access::SealedOp bad = good;
      bad.body[i] = static_cast<char>(bad.body[i] ^ 1);
      CHECK_FALSE(access::open_control(bad, secret).ok());
    }
    access::SealedOp bad = good;
    bad.nonce[0] = static_cast<char>(bad.nonce[0] ^ 1);
    CHECK_FALSE(access::open_control(bad, secret).ok());
    bad.body.resize(15);
    CHECK_FALSE(access::open_control(bad, secret).ok());
  }
  for (const Role role : {Role::send, Role::write, Role::admin})
    CHECK_FALSE(access::open_control(sealed(access::GrantOp{key('r'), role, {}}), secret).ok());
  for (const ControlOp& op : one_of_each())
    CHECK(access::open_control(sealed(op), secret).ok() ==
          (std::holds_alternative<access::RevokeOp>(op) ||
           std::holds_alternative<access::SumsOp>(op)));
}

TEST_CASE("a secret opens the one before it, and so on") {
  std::vector<Bytes> secrets, keys, prev;
  for (char c = 'a'; c < 'f'; ++c) {
    secrets.push_back(Bytes(32, c));
    keys.push_back(access::public_part(secrets.back()));
    if (c > 'a')
      prev.push_back(
          access::seal_prev(keys[keys.size() - 2], secrets[keys.size() - 2], secrets.back()));
  }
  Bytes secret = secrets.back();
  for (size_t i = prev.size(); i-- > 0;) {
    CHECK_FALSE(access::open_prev(keys[i], prev[i], secrets[i]));
    CHECK_FALSE(access::open_prev(keys[i + 1], prev[i], secret));
    Bytes bad = prev[i];
    bad[i] = static_cast<char>(bad[i] ^ 1);
    CHECK_FALSE(access::open_prev(keys[i], bad, secret));
    const auto opened = access::open_prev(keys[i], prev[i], secret);
    REQUIRE(opened);
    CHECK(*opened == secrets[i]);
    CHECK(access::public_part(*opened) == keys[i]);
    secret = *opened;
  }
  CHECK_FALSE(access::open_prev(keys[0], {}, secrets[1]));
  CHECK(access::commitment_of(secrets[0]) != access::commitment_of(secrets[1]));
  CHECK(access::commitment_of(secrets[0]).find(secrets[0].substr(0, 8)) == Bytes::npos);
}

TEST_CASE("the roles' names") {
  for (const std::string_view name : {"read", "write", "send", "admin"})
    CHECK(access::role_name(*access::role_from(name)) == name);
  for (const std::string_view name : {"", "none", "Read", "writer"})
    CHECK_FALSE(access::role_from(name));
  CHECK(access::reads(Role::read));
  CHECK(access::reads(Role::write));
  CHECK(access::reads(Role::admin));
  CHECK_FALSE(access::reads(Role::send));
  CHECK_FALSE(access::reads(Role::none));
}
