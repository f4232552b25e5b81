// Dead values leave every table and every pinned block by the deadline, however small the channel
// is. Deletions stay for longer, as tombstones.
#include "erasure_fixture.h"

using namespace ptwop;
using namespace test::forgetful;

namespace {

Bytes cbor_text(const std::string& text) { return ipld::CborWriter().text(text).take(); }

/// The document {"a": a, "b": "live"}.
Bytes two_fields(const std::string& a) {
  return ipld::CborWriter().map(2).key("a").text(a).key("b").text("live").take();
}

/// One way in which kSecret is written by replica `i`, and is dead a second later.
struct Death {
  const char *type, *name;
  void (*happen)(Erasing& net, size_t i);
};

const Death kDeaths[] = {
    {"kv", "overwritten",
     [](Erasing& net, size_t i) {
       net.apply(i, {put_op(1, kSecret)});
       net.apply(i, {put_op(1, "new")});
     }},
    {"kv", "deleted by another member",
     [](Erasing& net, size_t i) {
       net.apply(i, {put_op(1, kSecret)});
       net.apply(1 - i, {del_op(1)});
     }},
    {"kv", "expired",
     [](Erasing& net, size_t i) {
       net.apply(i, {types::kv_put_op("k1", cbor_text(kSecret), net.wall_ms() + 500)});
     }},
    {"kv", "deleted from a batch",
     [](Erasing& net, size_t i) {
       net.apply(i, {put_op(1, kSecret), put_op(2, "live")});
       net.apply(i, {del_op(1)});
     }},
    {"doc", "overwritten field",
     [](Erasing& net, size_t i) {
       net.apply(i, {types::doc_put_op("d", two_fields(kSecret), {})});
       net.apply(1 - i,
                 {types::doc_patch_op("d", ipld::CborWriter().map(1).key("a").text("new").out())});
     }},
    {"doc", "deleted",
     [](Erasing& net, size_t i) {
       net.apply(i, {types::doc_put_op("d", two_fields(kSecret), {})});
       net.apply(i, {types::doc_del_op("d")});
     }},
    {"doc", "expired",
     [](Erasing& net, size_t i) {
       net.apply(i, {types::doc_put_op("d", two_fields(kSecret), net.wall_ms() + 500)});
     }},
    {"doc", "ephemeral",
     [](Erasing& net, size_t i) {
       const auto closed = std::make_shared<std::atomic<bool>>(false);
       const auto admit = [&](const types::StateReader& state,
                              std::vector<Bytes>& ops) -> Result<void> {
         PTWOP_TRY(ops, types::doc_ops_upon(state, ops, net.wall_ms()));
         return {};
       };
       net[i]->write(
           "c", net.type(), {types::doc_put_op("d", two_fields(kSecret), {}, true)}, "",
           [](const auto& written) { CHECK(written.ok()); }, admit, closed);
       net[i]->turn();
       *closed = true;
       net[i]->on_ended();
       net[i]->turn();
     }},
    {"log", "deleted",
     [](Erasing& net, size_t i) {
       const auto id = *net.apply(i, {types::log_add_op(cbor_text(kSecret))}).result.id;
       net.apply(1 - i, {*types::log_del_op(id)});
     }},
};

void write_live(Erasing& net, size_t i, int key) {
  const std::string_view type = net.type().name();
  net.apply(i, {type == "kv"    ? put_op(key, "live")
                : type == "doc" ? types::doc_put_op(std::to_string(key), two_fields("live"), {})
                                : types::log_add_op(cbor_text("live"))});
}

size_t state_rows(Erasing& net, size_t i) {
  const uint32_t number = net[i]->directory().find("c")->number;
  return net[i].store().dump(engine::Table::state, number).size() + net.overwritten(i);
}

}  // namespace

TEST_CASE("sweep: a dead value is gone by the deadline, although its writer keeps writing") {
  for (const Death& death : kDeaths)
    for (const auto& [writer, history_ms] :
         {std::pair<size_t, uint64_t>(0, kOneMinuteMs), {1, 30 * kOneDayMs}}) {
      INFO(std::string(death.type), ", ", std::string(death.name), ", by replica ", writer);
      Erasing net(2, 2, death.type, true, history_ms);
      write_live(net, writer, 100);
      death.happen(net, writer);
      net.run_ms(10'000);
      REQUIRE(places_of(net[writer], kSecret).ends_with("pins"));
      auto expected = net.values(0);
      const uint64_t deadline_ms = std::max(2 * history_ms, kOneDayMs) - kOneMinuteMs;
      for (int step = 1; step <= 8; ++step) {
        write_live(net, writer, 100 + step);
        net.pass(deadline_ms / 8, 1);
        if (step * deadline_ms / 8 < history_ms) CHECK(net.erased(0) == 0);
      }
      CHECK(net.holders() == "");
      CHECK(net.values(0).size() == expected.size() + 8);
      CHECK(std::ranges::includes(net.values(0), expected));
      CHECK(net.values(1) == net.values(0));
      CHECK(reasons(net[0]) + reasons(net[1]) == "");
    }
}

TEST_CASE("sweep: a value that dies after it was copied goes too") {
  Erasing net(2, 2, "kv", true);
  net.apply(1, {put_op(1, kSecret), put_op(2, "live"), put_op(3, "dead")});
  net.apply(1, {del_op(3)});
  net.pass(kOneDayMs, 6);
  REQUIRE(excerpts(net[0]) == 1);
  net.apply(0, {del_op(1)});
  net.pass(kOneDayMs, 6);
  CHECK(net.holders() == "");
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.values(i).size() == 1);
}

TEST_CASE("sweep: an entry of a log goes once it is too old to be shown") {
  Erasing net(2, 2, "log", true, std::nullopt);
  net[0]->keep("c", {{}, kOneDayMs}, [](const auto& at) { CHECK(at.ok()); });
  net.apply(1, {types::log_add_op(cbor_text(kSecret))});
  net.pass(kOneDayMs - kOneMinuteMs, 4);
  CHECK(net.values(0).size() == 1);
  net.pass(2 * kOneDayMs, 8);
  CHECK(net.holders() == "");
}

TEST_CASE("sweep: a dead value that must stay is reported, and goes when the obstacle does") {
  Erasing net(2, 2, "kv", true);
  net.apply(1, {put_op(1, kSecret), put_op(2, "live")});
  net.apply(1, {del_op(1)});
  size_t away = 0;
  SUBCASE("no admin is online") {}
  SUBCASE("the writer of its batch is offline") { away = 1; }
  net[away].set_online(false);
  net.pass(2 * kOneDayMs, 8);
  CHECK(reasons(net[1 - away]) == (away ? "writer_away" : "admin_away"));
  CHECK(net.values(0).size() == 1);
  net[away].set_online(true);
  net.pass(4 * test::kHourMs, 8);
  CHECK(net.holders() == "");
  CHECK(reasons(net[0]) + reasons(net[1]) == "");
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.values(i).size() == 1);
}

TEST_CASE("sweep: a list that waited for an old member in format 8 is pending") {
  const Bytes stored = engine::encode(engine::ScanRecord{.why = "older_member"});
  CHECK(engine::decode_scan(stored)->why == "pending");
}

TEST_CASE("sweep: dead values leave a list that has forked, or whose writer was revoked") {
  Erasing net(3, 3, "kv", true);
  net.apply(1, {put_op(1, kSecret)});
  net.apply(1, {put_op(1, "new")});
  size_t live = 2;
  SUBCASE("forked") {
    test::MemoryStore old;
    old.copy_from(net[1].store());
    net.apply(1, {put_op(2, "one branch")});
    net[1].restart_from(old);
    net.apply(1, {put_op(3, "another branch")});
    live = 3;
  }
  SUBCASE("revoked") {
    net.apply(1, {put_op(2, "valid")});
    net[0].set_online(false);
    net.apply(1, {put_op(3, "beyond the end of the role")});
    net.revoke(net[1].did());
    net[0].set_online(true);
  }
  net.run_ms(kOneMinuteMs);
  const auto before = net.values(0);
  REQUIRE(before.size() == live);
  net.pass(kOneDayMs - kOneMinuteMs, 8);
  for (const size_t i : {0u, 2u}) {
    CHECK(places_of(net[i], kSecret) == "");
    CHECK(net.values(i) == before);
  }
}

TEST_CASE("sweep: an idle channel is not rewritten again and again") {
  for (const std::string type : {"kv", "doc", "log"}) {
    CAPTURE(type);
    Erasing net(2, 2, type.c_str(), true);
    net.make_admin(1);
    size_t writer = 0;
    for (const Death& death : kDeaths)
      if (death.type == type) {
        write_live(net, writer, 100);
        death.happen(net, writer);
        writer = 1 - writer;
        net.pass(kOneDayMs / 2, 2);
      }
    net.pass(2 * kOneDayMs, 8);
    const auto work = [&] { return std::pair(net.erased(0), net[0].info("c").nodes); };
    const auto before = work();
    REQUIRE(before.first > 0);
    net.pass(6 * kOneDayMs);
    CHECK(work() == before);
    CHECK(net.holders() == "");
  }
}

TEST_CASE("tombstones: a deletion is kept for the tombstone window, and then leaves nothing") {
  for (const Death& death : kDeaths) {
    if (std::string_view(death.name).starts_with("overwritten") ||
        std::string_view(death.name).ends_with("batch"))
      continue;
    INFO(std::string(death.type), ", ", std::string(death.name));
    Erasing net(2, 2, death.type, true);
    death.happen(net, 1);
    // Without a tombstone, the deletion itself would be rescued and compacted in an endless cycle.
    for (int step = 0; step < 3; ++step) {
      net.now_ms += 364 * kOneDayMs / 3 - 8'000;
      for (int look = 0; look < 80; ++look, net.run_ms(100)) REQUIRE(net.erased(0) < 20);
    }
    CHECK(net.holders() == "");
    for (size_t i = 0; i < net.size(); ++i) CHECK(state_rows(net, i) > 0);
    net.pass(3 * kOneDayMs, 4);
    for (size_t i = 0; i < net.size(); ++i) CHECK(state_rows(net, i) + copies(net[i]) == 0);
  }
}

TEST_CASE("tombstones: a write from before a deletion has the same effect on every replica") {
  Erasing net(4, 3);
  bool late = false;
  SUBCASE("it stays hidden within the tombstone window") {}
  SUBCASE("it applies after that, and is reported") { late = true; }
  if (late) net.keep_tombstones(kOneDayMs);
  net.apply(1, {put_op(1, "first")});
  net[2].set_online(false);
  net.apply(2, {put_op(1, "from the laptop")});
  net.apply(1, {del_op(1)});
  net.pass(3 * kOneDayMs, 8);
  net[2].set_online(true);
  net.run_ms(kOneMinuteMs);
  net.let_in(3);
  net.run_ms(10'000);
  for (size_t i = 0; i < net.size(); ++i) {
    CAPTURE(i);
    CHECK(shows(net[i], 1) == late);
    CHECK(net.values(i) == net.values(0));
  }
  for (const size_t i : {0u, 1u}) {
    net[i].restart();
    const engine::LateWrites reported = net[i].info("c").late;
    CHECK(reported.nodes == late);
    if (late) CHECK(reported.writer == net[2]->identity().key());
  }
}

TEST_CASE("space stays bounded although the daemon restarts every few seconds") {
  // The shortest window is 10 s, and a list that is mostly live is scanned again after 30 s.
  constexpr size_t kKeys = 30, kPerRound = 15, kRoundsInWindow = 14;
  Erasing net(2, 2, "kv", false, 0);
  net[1].set_online(false);
  for (size_t round = 0; round < 40; ++round) {
    for (size_t n = 0; n < kPerRound; ++n) {
      const Bytes op = put_op(static_cast<int>(net.random() % kKeys), net.filled(""));
      REQUIRE(net[0].write("c", net.type(), {op}).ok());
    }
    begin_anew(net[0]);
    net.run_ms(3'000);
    CHECK(net.overwritten(0) <= 2 * kKeys + (kRoundsInWindow + 1) * kPerRound);
  }
}

TEST_CASE("a compaction that a crash interrupted does not write its copies again") {
  constexpr size_t kLive = 12;
  Erasing net(1, 1);
  for (size_t n = 0; n < 3 * kLive; ++n) {
    std::string value;
    while (value.size() < 60'000) value += std::to_string(net.random());
    net.apply(0, {put_op(static_cast<int>(n % kLive), value)});
  }
  begin_anew(net[0]);
  net.apply(0, {put_op(-1, "")});
  const std::string before = shown(net[0]);
  net.run_ms(kOneMinuteMs - 2'000);
  REQUIRE(net.run_until(kOneMinuteMs, [&] { return copies(net[0]) > 0; }));
  REQUIRE(copies(net[0]) < kLive);
  net[0].restart();
  REQUIRE(becomes(net, kOneMinuteMs, [&] { return net.erased(0) == 1; }));
  CHECK(copies(net[0]) == kLive);
  CHECK(shown(net[0]) == before);
}

TEST_CASE("purge: dead values go at once on every replica, with or without retention") {
  for (const Death& death : kDeaths)
    for (const auto& [writer, history_ms] :
         {std::pair<size_t, std::optional<uint64_t>>(0, 30 * kOneDayMs), {1, std::nullopt}}) {
      INFO(std::string(death.type), ", ", std::string(death.name), ", by replica ", writer);
      Erasing net(2, 2, death.type, true, history_ms);
      write_live(net, writer, 100);
      death.happen(net, writer);
      net.run_ms(1'000);
      const auto before = net.values(0);
      const auto purged = net.purge(0);
      CHECK(purged->done);
      CHECK(places_of(net[0], kSecret).find("table") == std::string::npos);
      net.run_ms(10'000);
      CHECK(net.holders() == "");
      for (size_t i = 0; i < net.size(); ++i) {
        CHECK(net.values(i) == before);
        CHECK(net[i]->directory().find("c")->since_ms == purged->before_ms);
      }
    }
}

TEST_CASE("purge: it is neither skipped nor delayed if its moment comes in the middle of a turn") {
  for (uint64_t reads = 1; reads < 150; ++reads) {
    CAPTURE(reads);
    Erasing net(1, 1, "kv", true, 30 * kOneDayMs);
    net.apply(0, {put_op(1, kSecret)});
    net.apply(0, {del_op(1)});
    net.run_ms(1'000);
    net[0].clock_ticks_after_reads = reads;
    CHECK(net.purge(0, 5'000)->done);
    CHECK(places_of(net[0], kSecret).find("table") == std::string::npos);
  }
}

TEST_CASE("purge: without retention, later history is kept") {
  Erasing net(2, 2, "kv", true, std::nullopt);
  net.apply(1, {put_op(1, "first")});
  net.apply(1, {put_op(1, kSecret)});
  REQUIRE(net.purge(0)->done);
  net.apply(1, {put_op(1, "third")});
  net.pass(400 * kOneDayMs, 4);
  CHECK(net.holders("first") == "");
  for (size_t i = 0; i < net.size(); ++i) CHECK(net.overwritten(i) == 1);
  REQUIRE(net.purge(0)->done);
  net.run_ms(10'000);
  CHECK(net.holders() == "");
}

TEST_CASE("purge: a junior admin need not wait for the senior one") {
  Erasing net(3, 3, "kv", true, std::nullopt);
  net.make_admin(1);
  net.apply(2, {put_op(1, kSecret)});
  net.apply(2, {put_op(1, "new")});
  const std::string before = shown(net[2]);
  SUBCASE("which is online") {}
  SUBCASE("which is offline") { net[0].set_online(false); }
  SUBCASE("which purges too") {
    net[0]->purge("c", kOneMinuteMs, [](const auto& purged) { CHECK(purged->done); });
    net[0]->turn();
    net.run_ms(1);
  }
  CHECK(net.purge(1, 5'000)->done);
  CHECK(places_of(net[1], kSecret).find("table") == std::string::npos);
  net[0].set_online(true);
  net.run_ms(kOneMinuteMs);
  CHECK(net.holders() == "");
  CHECK(net.all_show(before));
}

TEST_CASE("purge: another admin completes it if the first one goes offline") {
  Erasing net(2, 2, "kv", true, std::nullopt);
  net.make_admin(1);
  net[0].set_online(false);
  net.apply(1, {put_op(1, kSecret)});
  net.apply(1, {put_op(1, "new")});
  REQUIRE(net.purge(0)->done);
  net.carry(0, 1);
  CHECK(becomes(net, kOneMinuteMs, [&] { return places_of(net[1], kSecret).empty(); }));
}

TEST_CASE("purge: it ends while members keep writing, and loses none of their writes") {
  Erasing net(2, 2, "kv", true, std::nullopt);
  net.apply(1, {put_op(-1, kSecret), put_op(-2, "live")});
  net.apply(1, {del_op(-1)});
  std::optional<bool> done;
  net[0]->purge("c", kOneMinuteMs, [&](const auto& purged) { done = purged->done; });
  int keys = 0;
  for (; !done || keys < 40; net.run_ms(20))
    for (size_t i = 0; i < net.size(); ++i)
      REQUIRE(net[i].write("c", net.type(), {put_op(++keys, "during")}).ok());
  CHECK(*done);
  net.run_ms(10'000);
  CHECK(net.holders() == "");
  for (size_t i = 0; i < net.size(); ++i) CHECK(std::ssize(net.values(i)) == keys + 1);
}

TEST_CASE("purge: it names the batch of a writer that is offline, and finishes later") {
  Erasing net(2, 2, "kv", true, std::nullopt);
  net.apply(1, {put_op(1, kSecret), put_op(2, "live")});
  net.apply(1, {del_op(1)});
  net[1].set_online(false);
  CHECK(net.purge(0)->done);
  CHECK(reasons(net[0]) == "writer_away");
  net[1].set_online(true);
  CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return net.holders().empty(); }));
  CHECK(reasons(net[0]) == "");
}

TEST_CASE("purge: it also covers earlier writes that arrive after it") {
  Erasing net(2, 2, "kv", true, std::nullopt);
  size_t writer = 1;
  SUBCASE("the value arrives late") {}
  SUBCASE("its deletion arrives late") { writer = 0; }
  net[1].set_online(writer == 0);
  net.apply(writer, {put_op(1, kSecret)});
  net[1].set_online(false);
  net.apply(1, {del_op(1)});
  REQUIRE(net.purge(0)->done);
  net.pass(kOneDayMs, 2);
  net[1].set_online(true);
  CHECK(becomes(net, 2 * kOneMinuteMs, [&] { return net.holders().empty(); }));
}

TEST_CASE("purge: it is refused without writing anything") {
  const auto check_refused = [](Erasing& net, size_t i, Code code) {
    const size_t before = nodes(net[i]);
    const auto purged = net.purge(i);
    REQUIRE_FALSE(purged.ok());
    CHECK(purged.error().code == code);
    CHECK(nodes(net[i]) == before);
  };
  Erasing net(2, 2), counters(1, 1, "count");
  check_refused(net, 1, Code::not_admin);
  check_refused(counters, 0, Code::wrong_type);
  net[0].trust_clock_after_ms = kOneDayMs;
  net[0].restart();
  net[0].clock_offset_ms = 5 * 365 * kOneDayMs;
  net.run_ms(1'000);
  check_refused(net, 0, Code::overloaded);
  net[0].clock_offset_ms = 0;
  net.run_ms(1'000);
  CHECK(net.purge(0)->done);
}
