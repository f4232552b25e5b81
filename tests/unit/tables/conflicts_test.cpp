// How conflicts are counted, found, kept and ended, and the statements that used to be refused.
#include "shop.h"

using namespace ptwop;
using namespace ptwop::test;
using sim::must;

namespace {

/// The till's price of tea has lost.
struct LostPrice : Shop {
  LostPrice()
      : Shop({"CREATE TABLE item(id TEXT PRIMARY KEY, cents INT, shelf NOT NULL, CHECK (cents < "
              "999))",
              "INSERT INTO item VALUES ('tea', 400, 'A'), ('rice', 200, 'B')"}) {
    separate();
    write(kTill, "UPDATE item SET cents = 450 WHERE id = 'tea'");
    write(kVan, "UPDATE item SET cents = 350 WHERE id = 'tea'");
  }
  std::string tea() { return merged("SELECT cents, shelf FROM item WHERE id = 'tea'"); }
  uint64_t count() {
    merged("SELECT 1");
    run_ms(500);
    CHECK(channel(kVan)->conflicts() == channel(kTill)->conflicts());
    return channel(kTill)->conflicts();
  }
};

const std::string kLostPrice = R"([["value","tea","cents",450]])";

}  // namespace

TEST_CASE_FIXTURE(LostPrice, "saving a whole row ends only the conflicts of its changed columns") {
  sync();
  write(kTill, "UPDATE item SET cents = 350, shelf = 'C' WHERE id = 'tea'");
  write(kVan, "REPLACE INTO item VALUES ('rice', 1, 'B')");
  sync();
  write(kVan, "REPLACE INTO item VALUES ('tea', 350, 'D')");
  CHECK(conflicts() == kLostPrice);
  CHECK(count() == 1);
  must(exec(kTill, {"UPDATE item SET cents = cents", "UPDATE item SET shelf = 'E'"}));
  CHECK(conflicts() == "[]");
  CHECK(count() == 0);
}

TEST_CASE("equal results are a conflict only where a statement adds to the old value") {
  const std::pair<const char*, bool> statements[] = {
      {"UPDATE t SET n = 5 WHERE n < 2 + 3", false},
      {"UPDATE t SET n = m + 1, m = 7", false},
      {"UPDATE t SET n = n * 100", false},
      {"INSERT INTO t VALUES (1, 2, 3) ON CONFLICT DO UPDATE SET n = excluded.n + 1", false},
      {"INSERT INTO t VALUES (1, 2, 3) ON CONFLICT DO UPDATE SET n = t.n + excluded.n", true},
      {"UPDATE t SET m = 7, \"N\" = (\"t\".\"n\" - 1)", true},
      {"UPDATE t SET n = n || 'x' RETURNING m", true}};
  for (const auto& statement : statements) {
    INFO(std::string(statement.first));
    Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY, n, m)", "INSERT INTO t VALUES (1, 1, 1)"});
    shop.separate();
    for (const size_t i : {kTill, kVan}) shop.write(i, statement.first);
    CHECK(shop.merged("SELECT column_name FROM ptwop_conflicts") ==
          (statement.second ? R"([["n"]])" : "[]"));
  }
}

TEST_CASE_FIXTURE(LostPrice, "one statement keeps the winner or restores the lost value") {
  std::string kept = R"([[350,"A"]])";
  SUBCASE("of a column") {}
  SUBCASE("of a deleted row") {
    write(kVan, "DELETE FROM item");
    kept = "[]";
  }
  REQUIRE(conflicts() == kLostPrice);
  const std::string tx = begin(kTill);
  must(exec(kTill, {"SAVEPOINT s", "DELETE FROM ptwop_conflicts", "ROLLBACK TO s"}, tx));
  must(commit(kTill, tx));
  CHECK(conflicts() == kLostPrice);
  separate();
  write(kTill, "DELETE FROM ptwop_conflicts WHERE row_key = 'tea'");
  CHECK(must(query(kTill, "SELECT cents, shelf FROM item WHERE id = 'tea'")) == kept);
  CHECK(must(query(kTill, "SELECT * FROM ptwop_conflicts")) == "[]");
  write(kVan, "UPDATE ptwop_conflicts SET restore = 1");
  CHECK(must(query(kVan, "SELECT * FROM ptwop_conflicts")) == "[]");
  CHECK(tea() == R"([[450,"A"]])");
}

TEST_CASE_FIXTURE(LostPrice, "a choice that cannot be carried out changes nothing") {
  write(kTill, "ALTER TABLE item ADD low INT CHECK (low <= cents)");
  write(kVan, "UPDATE item SET cents = 100 WHERE id = 'rice'");
  write(kTill, "UPDATE item SET low = 150 WHERE id = 'rice'");
  sync();
  CHECK(mentions(error_of(kTill, "DELETE FROM ptwop_conflicts"), "correct or delete its row"));
  CHECK(mentions(error_of(kTill, "UPDATE ptwop_conflicts SET detail = ''"), "SET restore = 1"));
  separate();
  write(kTill, "UPDATE item SET cents = 160 WHERE id = 'rice'");
  write(kVan, "UPDATE item SET cents = 300, low = 300 WHERE id = 'rice'");
  const std::string before = conflicts(), tx = begin(kTill);
  CHECK(mentions(error_of(kTill, "UPDATE ptwop_conflicts SET restore = 1", tx), "CHECK"));
  must(commit(kTill, tx));
  CHECK(conflicts() == before);
}

TEST_CASE("an insert that lost to a deletion is listed, also without other columns") {
  Shop shop({"CREATE TABLE tag(item, name, PRIMARY KEY (item, name))",
             "INSERT INTO tag VALUES (1, 'hot')"});
  shop.separate();
  shop.write(kTill, "DELETE FROM tag");
  shop.write(kTill, "INSERT INTO tag VALUES (1, 'hot')");
  shop.write(kVan, "DELETE FROM tag");
  CHECK(shop.conflicts() == R"([["value","[1,\"hot\"]",null,null]])");
  shop.write(kVan, "UPDATE ptwop_conflicts SET restore = 1 WHERE row_key = json_array(1, 'hot')");
  CHECK(shop.merged("SELECT * FROM tag") == R"([[1,"hot"]])");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE_FIXTURE(LostPrice, "schema conflicts are counted, and can be dismissed") {
  for (const size_t i : {kTill, kVan}) {
    write(i, i == kTill ? "ALTER TABLE item ADD note INT" : "ALTER TABLE item ADD note TEXT");
    write(i, "CREATE VIEW v AS SELECT " + std::to_string(i));
  }
  CHECK(count() == 3);
  const std::string schema = dump(kTill);
  CHECK(mentions(error_of(kTill, "UPDATE ptwop_conflicts SET restore = 1"), "write it again"));
  write(kTill, "DELETE FROM ptwop_conflicts WHERE kind = 'schema'");
  CHECK(conflicts() == kLostPrice);
  CHECK(count() == 1);
  CHECK(merged("SELECT * FROM v") == "[[1]]");
}

TEST_CASE_FIXTURE(LostPrice, "a default that the winner did not know is not counted") {
  write(kTill, "ALTER TABLE item ADD sold DEFAULT 0");
  for (const size_t i : {kTill, kVan}) write(i, "INSERT INTO item(id, shelf) VALUES ('gin', 'C')");
  CHECK(conflicts() == kLostPrice);
  CHECK(count() == 1);
}

TEST_CASE_FIXTURE(LostPrice, "a conflict stays until it is settled or purged") {
  const auto pass_days = [&](uint64_t days) {
    for (int step = 0; step < 2; ++step, run_ms(20'000)) net.now_ms += days * 12 * kHourMs;
  };
  const auto keep_days = [&](uint64_t days) {
    (*this)[kTill]->keep("c", {days * 24 * kHourMs, {}, {}}, [](auto kept) { must(kept); });
  };
  keep_days(30);
  pass_days(70);
  sync();
  pass_days(900);  // Tombstones are kept for a year.
  CHECK((*this)[kTill]->stats().lists_compacted > 0);
  restart(kTill);
  CHECK(conflicts() == kLostPrice);
  std::string row = R"([[350,"A"]])";
  SUBCASE("without history") {
    keep_days(0);
    pass_days(2);
  }
  SUBCASE("a purge") {
    (*this)[kTill]->purge("c", 0, [](const auto&) {});
  }
  SUBCASE("keeping the winner") { write(kVan, "DELETE FROM ptwop_conflicts"); }
  SUBCASE("restoring") {
    write(kVan, "UPDATE ptwop_conflicts SET restore = 1");
    row = R"([[450,"A"]])";
  }
  run_ms(1'000);
  CHECK(conflicts() == "[]");
  CHECK(count() == 0);
  CHECK(tea() == row);
}

TEST_CASE_FIXTURE(LostPrice, "a value that lost to a deletion outlasts the row's tombstone") {
  write(kVan, "DELETE FROM item WHERE id = 'tea'");
  (*this)[kTill]->keep("c", {30 * 24 * kHourMs, {}, {}}, [](auto kept) { must(kept); });
  sync();
  for (int step = 0; step < 3; ++step, run_ms(20'000)) net.now_ms += 400 * 24 * kHourMs;
  CHECK(conflicts() == kLostPrice);
  bool restores = false;
  SUBCASE("it is restored") { restores = true; }
  SUBCASE("it is dismissed") {}
  write(kVan, restores ? "UPDATE ptwop_conflicts SET restore = 1" : "DELETE FROM ptwop_conflicts");
  CHECK(tea() == (restores ? R"([[450,"A"]])" : "[]"));
  CHECK(count() == 0);
}

TEST_CASE("a search for one row or one table finds what a scan finds") {
  Shop shop({"CREATE TABLE a(id INTEGER PRIMARY KEY, v)", "CREATE TABLE b(id TEXT PRIMARY KEY, v)",
             "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)"
             " INSERT INTO a SELECT i, 0 FROM n",
             "INSERT INTO b SELECT * FROM a WHERE id < 10"});
  shop.separate();
  for (const size_t i : {kTill, kVan})
    for (const char* table : {"a", "b"})
      shop.write(i, "UPDATE " + std::string(table) + " SET v = 1 + " + std::to_string(i));
  const auto count = [&](const std::string& rest) {
    return shop.merged("SELECT count(*) FROM " + rest);
  };
  CHECK(count("ptwop_conflicts") == "[[309]]");
  CHECK(count("ptwop_conflicts WHERE table_name = 'b'") == "[[9]]");
  CHECK(count("ptwop_conflicts WHERE row_key = 5.0") == "[[1]]");
  CHECK(count("ptwop_conflicts WHERE row_key IN ('5', 200, NULL)") == "[[2]]");
  CHECK(count("a CROSS JOIN ptwop_conflicts ON row_key = id") ==
        count("a CROSS JOIN ptwop_conflicts ON (row_key = id) + 0"));
}

TEST_CASE("a split transaction is atomic here, and no row of it is split") {
  Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)"});
  const std::string fill =
      "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)"
      " INSERT INTO t SELECT i, zeroblob(10000), i FROM n";
  CHECK(mentions(shop.error_of(kTill, fill), "940 KiB"));
  CHECK(mentions(shop.error_of(kTill, fill), "split=true"));
  const uint64_t nodes = shop.channel(kTill)->nodes;
  for (const bool commits : {false, true}) {
    const std::string tx = shop.begin(kTill, true);
    must(shop.exec(kTill, {fill}, tx));
    commits ? void(must(shop.commit(kTill, tx))) : shop.roll_back(kTill, tx);
    CHECK(must(shop.query(kTill, "SELECT count(*) FROM t")) == (commits ? "[[300]]" : "[[0]]"));
  }
  CHECK(shop.channel(kTill)->nodes == nodes + 300 / 4);
  CHECK(shop.merged("SELECT count(*), sum(b = id AND length(a) = 10000) FROM t") == "[[300,300]]");

  const std::string fitting = shop.begin(kTill, true);
  must(shop.exec(kTill, {"UPDATE t SET a = zeroblob(10001) WHERE id <= 80"}, fitting));
  must(shop.commit(kTill, fitting));
  CHECK(shop.channel(kTill)->nodes == nodes + 300 / 4 + 1);
}

TEST_CASE("an empty table can be dropped, and rows that arrive for it later are listed") {
  Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY, a CHECK (a > 0))", "CREATE INDEX i ON t(a)",
             "INSERT INTO t VALUES (1, 1)"});
  shop.write(kTill, "ALTER TABLE t ADD b");
  shop.separate();
  shop.write(kVan, "INSERT INTO t(id, a) VALUES (2, 2)");
  CHECK(mentions(shop.error_of(kTill, "DROP TABLE t"), "Only an empty table"));
  must(shop.exec(kTill, {"SAVEPOINT s", "DELETE FROM t", "DROP TABLE t", "ROLLBACK TO s"}));
  CHECK(must(shop.query(kTill, "SELECT count(*) FROM t")) == "[[1]]");
  must(shop.exec(kTill, {"DELETE FROM t", "DROP TABLE IF EXISTS main.T"}));
  CHECK(shop.merged("SELECT name FROM sqlite_schema") == "[]");
  CHECK(shop.merged("SELECT kind, table_name FROM ptwop_conflicts") == R"([["schema","t"]])");
  shop.write(kVan, "DELETE FROM ptwop_conflicts");
  CHECK(shop.conflicts() == "[]");
  must(shop.exec(kTill,
                 {"CREATE TABLE t(id INTEGER PRIMARY KEY, x)", "DROP TABLE t",
                  "CREATE TABLE t(id INTEGER PRIMARY KEY, a)", "INSERT INTO t VALUES (3, -3)"}));
  CHECK(shop.merged("SELECT * FROM t") == "[[2,2],[3,-3]]");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("keeping a winner changes no data, and ends only the chosen conflict") {
  Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY, x, y)", "INSERT INTO t VALUES (1, 0, 0)"});
  shop.separate();
  shop.write(kTill, "UPDATE t SET x = 1, y = 1");
  SUBCASE("of an update") {
    shop.write(kVan, "UPDATE t SET x = 2, y = 2");
    shop.sync();
    shop.separate();
    shop.write(kTill, "UPDATE t SET id = id, x = 3, y = y");
    shop.write(kVan, "DELETE FROM ptwop_conflicts WHERE column_name = 'x'");
    CHECK(shop.merged("SELECT x FROM t") == "[[3]]");
  }
  SUBCASE("of a deletion") {
    shop.write(kVan, "DELETE FROM t");
    shop.sync();
    SUBCASE("with its table") {}
    SUBCASE("without its table") { shop.write(kVan, "DROP TABLE t"); }
    shop.write(kVan, "DELETE FROM ptwop_conflicts WHERE column_name = 'x'");
  }
  CHECK(shop.conflicts() == R"([["value",1,"y",1]])");
  CHECK(shop.channel(kTill)->conflicts() == 1);
}

TEST_CASE("replacing a row keeps the conflict of an update that an earlier REPLACE made void") {
  Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY, x, y)", "INSERT INTO t VALUES (1, 0, 0)"});
  shop.separate();
  shop.write(kTill, "REPLACE INTO t VALUES (1, 0, 1)");
  shop.write(kVan, "UPDATE t SET x = 5");
  shop.sync();
  shop.write(kVan, "REPLACE INTO t VALUES (1, 0, 2)");
  CHECK(shop.conflicts() == R"([["value",1,"x",5]])");
}

TEST_CASE("changing a value and changing it back confirms nothing") {
  Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY, x, y)", "INSERT INTO t VALUES (1, 0, 0)"});
  shop.separate();
  shop.write(kTill, "UPDATE t SET x = 1");
  shop.write(kVan, "UPDATE t SET x = 2");
  shop.sync();
  sim::must(shop.exec(kVan, {"UPDATE t SET x = 2, y = 5", "UPDATE t SET x = 2, y = 0"}));
  CHECK(mentions(shop.error_of(kVan, "UPDATE ptwop_conflicts SET lost_value = 7, restore = 1"),
                 "Only the column restore"));
  CHECK(shop.conflicts() == R"([["value",1,"x",1]])");
}

TEST_CASE("rows for a dropped table are counted, and listed again when more arrive") {
  Shop shop({"CREATE TABLE t(id INTEGER PRIMARY KEY)"});
  shop.separate();
  shop.write(kTill, "DROP TABLE t");
  shop.write(kVan, "INSERT INTO t VALUES (1)");
  CHECK(shop.conflicts() == R"([["schema",null,null,null]])");
  CHECK(shop.channel(kTill)->conflicts() == 1);
  shop.write(kTill, "DELETE FROM ptwop_conflicts");
  CHECK(shop.conflicts() == "[]");
  shop.write(kVan, "CREATE TABLE t(id INTEGER PRIMARY KEY)");
  shop.write(kVan, "INSERT INTO t VALUES (2)");
  shop.write(kVan, "DELETE FROM t WHERE id = 1");
  shop.sync();
  shop.separate();
  shop.write(kTill, "DELETE FROM t");
  shop.write(kTill, "DROP TABLE t");
  shop.write(kVan, "INSERT INTO t VALUES (3)");
  CHECK(shop.conflicts() == R"([["schema",null,null,null]])");
}
