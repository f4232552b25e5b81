// What two replicas have after they have written while apart.
#include "shop.h"

using namespace ptwop;
using namespace ptwop::test;
using sim::must;

namespace {

const std::vector<std::string> kOrders = {
    "CREATE TABLE orders(id INTEGER PRIMARY KEY, status TEXT DEFAULT 'open', n INT)",
    "INSERT INTO orders VALUES (1, 'open', 0)"};

}  // namespace

TEST_CASE("updates of different columns both stay, and an unchanged column is not written") {
  Shop shop(kOrders);
  shop.separate();
  shop.write(kTill, "UPDATE orders SET status = 'paid'");
  shop.write(kVan, "UPDATE orders SET status = 'open', n = 3");
  CHECK(shop.merged("SELECT * FROM orders") == R"([[1,"paid",3]])");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("a lost value is listed until its column is set again") {
  Shop shop(kOrders);
  shop.separate();
  shop.write(kTill, "UPDATE orders SET status = 'paid'");
  shop.write(kVan, "UPDATE orders SET status = NULL");
  CHECK(shop.merged("SELECT * FROM orders") == "[[1,null,0]]");
  CHECK(shop.merged("SELECT writer, detail FROM ptwop_conflicts") ==
        "[[\"" + shop[kTill].did() + "\",\"overwritten\"]]");
  shop.write(kVan, "UPDATE orders SET n = 1");
  CHECK(shop.conflicts() == R"([["value",1,"status","paid"]])");
  shop.write(kVan, "UPDATE orders SET status = status");
  CHECK(shop.conflicts() == "[]");
  CHECK(mentions(shop.error_of(kVan, "INSERT INTO ptwop_conflicts(kind) VALUES ('value')"),
                 "DELETE from ptwop_conflicts"));
}

TEST_CASE("two increments are a conflict") {
  Shop shop(kOrders);
  shop.separate();
  for (const size_t i : {kTill, kVan}) shop.write(i, "UPDATE orders SET n = n + 1");
  CHECK(shop.conflicts() == R"([["value",1,"n",1]])");
}

TEST_CASE("a deletion wins over an earlier and a later update") {
  for (const size_t first : {kTill, kVan}) {
    Shop shop(kOrders);
    shop.separate();
    for (const size_t i : {first, 1 - first})
      shop.write(i, i == kTill ? "DELETE FROM orders" : "UPDATE orders SET status = 'paid'");
    CHECK(shop.merged("SELECT * FROM orders") == "[]");
    CHECK(shop.conflicts() == R"([["value",1,"status","paid"]])");
    must(shop.exec(kVan, {"INSERT INTO orders(id) VALUES (1)", "DELETE FROM orders"}));
    CHECK(shop.conflicts() == "[]");
  }
}

TEST_CASE("equal keys are one row, and the later insert wins whole") {
  Shop shop({"CREATE TABLE t(k PRIMARY KEY, a, b)"});
  shop.separate();
  shop.write(kTill, "INSERT INTO t VALUES (1, 'till', 'till'), ('1', 'text', NULL)");
  shop.write(kVan, "INSERT INTO t(k, a) VALUES (1.0, 'van')");
  shop.write(kTill, "UPDATE t SET b = 'late' WHERE k = 1");
  CHECK(shop.merged("SELECT * FROM t ORDER BY k") == R"([[1.0,"van",null],["1","text",null]])");
  CHECK(shop.conflicts() == R"([["value",1,"a","till"],["value",1,"b","late"]])");
}

TEST_CASE("generated keys are random, and below 2^53") {
  Shop shop({"CREATE TABLE t(a, id INTEGER PRIMARY KEY AUTOINCREMENT)",
             "CREATE TABLE s(a PRIMARY KEY)", "INSERT INTO s VALUES (1), (2)"});
  shop.separate();
  for (const size_t i : {kTill, kVan})
    for (const char* const sql :
         {"INSERT INTO t(a) VALUES (1), (2)",
          "insert into main.\"T\" as x values (1, null) returning id",
          "INSERT INTO t DEFAULT VALUES;", "REPLACE INTO t(rowid, a) SELECT NULL, a FROM s -- all",
          "WITH w(v) AS (SELECT 1) INSERT OR IGNORE INTO t(a) VALUES (1) UNION ALL SELECT v FROM w",
          "INSERT INTO t(a) SELECT a FROM s WHERE 1 ON CONFLICT (id) DO UPDATE SET a = 0"})
      shop.write(i, sql);
  CHECK(shop.merged("SELECT count(*), min(id) > 1e6, max(id) < 1 << 53 FROM t") == "[[20,1,1]]");
  CHECK(mentions(must(shop.exec(kTill, {"INSERT INTO t(a) VALUES ('mine')",
                                        "SELECT a FROM t WHERE id = last_insert_rowid()"})),
                 R"([["mine"]])"));
  CHECK(
      mentions(must(shop.exec(
                   kTill, {"INSERT INTO t(a) WITH r(v) AS (SELECT CAST(1 AS REAL)) SELECT v FROM r"
                           " UNION ALL SELECT 9007199254740993 ORDER BY v RETURNING a"})),
               "[[1.0],[9007199254740993]]"));
  CHECK(shop.error_of(kTill, "INSERT INTO t(a) VALUES (1, 2)") ==
        "SQLite says: 2 values for 1 columns.");
  CHECK(shop.error_of(kTill, "INSERT INTO t(a) VALUES (b)") ==
        "At character 26: no such column: b.");
}

TEST_CASE("a merge breaks constraints instead of dropping rows") {
  Shop shop({"CREATE TABLE item(id TEXT PRIMARY KEY, low INT, high INT, CHECK (low <= high))",
             "CREATE TABLE line(a, b, item REFERENCES item ON DELETE CASCADE, PRIMARY KEY (a, b))"
             " WITHOUT ROWID",
             "INSERT INTO item VALUES ('tea', 1, 9), ('rice', 1, 9)"});
  shop.separate();
  CHECK(mentions(shop.error_of(kTill, "UPDATE item SET low = 10"), "CHECK"));
  CHECK(mentions(shop.error_of(kTill, "INSERT INTO line VALUES (1, 1, 'gin')"), "FOREIGN KEY"));
  shop.write(kTill, "UPDATE item SET low = 8 WHERE id = 'tea'");
  shop.write(kVan, "UPDATE item SET high = 2 WHERE id = 'tea'");
  shop.write(kTill, "DELETE FROM item WHERE id = 'rice'");
  shop.write(kVan, "INSERT INTO line VALUES (1, 'x', 'rice')");
  CHECK(shop.conflicts() ==
        R"([["check","tea",null,null],["foreign_key","[1,\"x\"]","item",null]])");
  shop.write(kVan, "UPDATE item SET high = 8");
  shop.write(kVan, "DELETE FROM line");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("columns that are added concurrently get one order, and old rows get their defaults") {
  Shop shop(kOrders);
  shop.separate();
  shop.write(kTill, "ALTER TABLE orders ADD z BLOB DEFAULT x'00'");
  shop.write(kVan, "ALTER TABLE orders ADD y REAL DEFAULT -2");
  shop.write(kVan, "INSERT INTO orders VALUES (2, NULL, NULL, NULL)");
  shop.write(kVan, "CREATE INDEX by_y ON orders(y) WHERE y IS NOT NULL");
  CHECK(shop.merged("SELECT id, status, y, hex(z) FROM orders") ==
        R"([[1,"open",-2.0,"00"],[2,null,null,"00"]])");
  shop.write(kTill, "ALTER TABLE orders ADD a");
  shop.write(kTill, "DROP INDEX by_y");
  CHECK(shop.merged("SELECT group_concat(name) FROM pragma_table_info('orders')") ==
        R"([["id,status,n,y,z,a"]])");
  CHECK(shop.merged("SELECT name FROM sqlite_schema") == R"([["orders"]])");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("a column with two definitions is listed, and only a statement that sets it writes it") {
  Shop shop(kOrders);
  shop.separate();
  must(shop.exec(kTill, {"ALTER TABLE orders ADD c TEXT", "UPDATE orders SET c = 5"}));
  shop.write(kVan, "ALTER TABLE orders ADD c INTEGER");
  CHECK(shop.merged("SELECT kind, column_name FROM ptwop_conflicts") == R"([["schema","c"]])");
  shop.separate();
  shop.write(kTill, "UPDATE orders SET c = 6");
  shop.write(kVan, "UPDATE orders SET n = 1");
  CHECK(shop.merged("SELECT n, c FROM orders") == "[[1,6]]");
}

TEST_CASE("the same schema can be created on two replicas") {
  Shop shop;
  shop.separate();
  for (const size_t i : {kTill, kVan})
    must(shop.exec(i, {i == kTill ? "CREATE TABLE t(k TEXT PRIMARY KEY, a INT)"
                                  : "create table \"T\" (k text, \"a\"  int, primary key (k))",
                       "CREATE INDEX i ON t(a)", "CREATE VIEW v AS SELECT a FROM t",
                       "INSERT INTO t VALUES (" + std::to_string(i) + ", 5)"}));
  CHECK(shop.merged("SELECT sum(a) FROM v") == "[[10]]");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("NOT NULL gives way while a merged row has NULL") {
  Shop shop;
  shop.separate();
  must(shop.exec(kTill, {"CREATE TABLE t(k INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1)"}));
  shop.write(
      kVan,
      "CREATE TABLE t(k INTEGER PRIMARY KEY, at NOT NULL ON CONFLICT FAIL DEFAULT (random()))");
  CHECK(shop.merged("SELECT k FROM t WHERE at IS NULL") == "[[1]]");
  CHECK(shop.conflicts() == R"([["not_null",1,"at",null]])");
  CHECK(shop.error_of(kTill, "INSERT INTO t VALUES (2, NULL)") != "");
  CHECK(mentions(shop.error_of(kTill, "ALTER TABLE t ADD b"), "Correct them"));
  shop.write(kTill, "UPDATE t SET at = 1");
  CHECK(shop.merged("SELECT \"notnull\" FROM pragma_table_info('t')") == "[[0],[1]]");
}

TEST_CASE("of two tables with one name and different keys, the earlier keeps its rows") {
  Shop shop;
  shop.separate();
  must(shop.exec(kTill, {"CREATE TABLE t(id INTEGER PRIMARY KEY CHECK (t.id > 0))",
                         "INSERT INTO t VALUES (1)"}));
  shop.run_ms(10);
  must(shop.exec(kVan, {"CREATE TABLE t(name TEXT PRIMARY KEY)", "INSERT INTO t VALUES ('x')"}));
  CHECK(shop.merged("SELECT * FROM t") == R"([["x"]])");
  const std::string name =
      json::parse(shop.merged("SELECT name FROM sqlite_schema WHERE name GLOB 't_displaced_*'"))
          ->items.at(0)
          .items[0]
          .text;
  CHECK(mentions(shop.merged("SELECT detail FROM ptwop_conflicts WHERE kind = 'schema'"), name));
  shop.write(kVan, "INSERT INTO " + name + " VALUES (2)");
  CHECK(shop.merged("SELECT * FROM " + name) == "[[1],[2]]");
}

TEST_CASE("rows wait for a table whose creator was revoked") {
  sim::TablesReplicas all(3, 1);
  all[0].set_side(1);
  must(all.exec(1, {"CREATE TABLE t(k INTEGER PRIMARY KEY, a)", "INSERT INTO t VALUES (1, 1)"}));
  all.run_ms(5'000);
  must(all.exec(2, {"INSERT INTO t VALUES (2, 2)", "UPDATE t SET a = 9 WHERE k = 1"}));
  all[0]->revoke("c", all[1].did(), [](auto at) { must(at); });
  all[0]->turn();
  all[0].set_side(0);
  all.run_ms(20'000);
  CHECK(must(all.query(2, "SELECT kind, table_name FROM ptwop_conflicts")) ==
        R"([["schema","t"]])");
  must(all.exec(2, {"CREATE TABLE t(k INTEGER PRIMARY KEY, a)"}));
  CHECK(must(all.query(2, "SELECT * FROM t")) == "[[2,2]]");
}

TEST_CASE("a merged row may exceed the limit on a written one") {
  Shop shop({"CREATE TABLE t(k INTEGER PRIMARY KEY, a, b)", "INSERT INTO t(k) VALUES (1)"});
  shop.separate();
  shop.write(kTill, "UPDATE t SET a = zeroblob(800000)");
  shop.write(kVan, "UPDATE t SET b = zeroblob(800000)");
  shop.sync();
  CHECK(must(shop.query(kTill, "SELECT length(a || ''), length(b) FROM t")) == "[[0,800000]]");
  shop.write(kVan, "UPDATE t SET b = NULL");
}

TEST_CASE("a purge leaves no trace of deleted rows in the pages") {
  Shop shop({"CREATE TABLE t(k TEXT PRIMARY KEY, a)", "CREATE INDEX i ON t(a)"});
  shop.write(kTill, "INSERT INTO t VALUES ('a', 'secret'), ('b', 'public')");
  shop.sync();
  const std::vector<std::string> deletion = {"DELETE FROM t WHERE a = 'secret' RETURNING a"};
  CHECK(mentions(must(shop.exec(kTill, deletion, {}, "key")), "secret"));
  const std::vector<std::string> no_match = {"DELETE FROM t WHERE a = 'none' RETURNING a"};
  const std::string without_rows = must(shop.exec(kTill, no_match, {}, "other key"));
  shop.sync();
  const auto count = [&](size_t i, std::string_view word) {
    const Bytes prefix = engine::derived_pages_prefix(shop.channel(i)->number);
    return std::ranges::count_if(shop.disk(i).table(engine::Table::index), [&](const auto& row) {
      return row.first.starts_with(prefix) && mentions(row.second, word);
    });
  };
  for (const size_t i : {kTill, kVan}) {
    CHECK(count(i, "secret") == 0);
    // secure_delete misses such copies, which splitting a page can leave in its unused part.
    const Bytes key = engine::derived_page_key(shop.channel(i)->number, 3);
    const Bytes page =
        Bytes(*shop.disk(i).find(engine::Table::index, key)).replace(999, 6, "secret");
    REQUIRE(
        shop.disk(i).commit({{engine::Change::Kind::put, engine::Table::index, key, page}}, true));
  }
  shop[kTill]->purge("c", 0, [](const auto&) {});
  shop[kTill]->turn();
  shop.run_ms(60'000);
  CHECK(mentions(shop.exec(kTill, deletion, {}, "key").error().message, "purged"));
  CHECK(must(shop.exec(kTill, no_match, {}, "other key")) == without_rows);
  for (const size_t i : {kTill, kVan}) {
    CHECK(count(i, "secret") == 0);
    CHECK(count(i, "public") > 0);  // It was derived again without a query.
  }
}
