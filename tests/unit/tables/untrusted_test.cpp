// A member can write any operation. No such write may stop a replica, or make two replicas differ.
#include <sqlite3.h>

#include "base/json.h"
#include "ipld/dag_json.h"
#include "shop.h"
#include "sql/tables/schema/row.h"
#include "types/doc.h"
#include "types/tables.h"

using namespace ptwop;
using namespace ptwop::test;
using sim::must;

namespace {

void put(Shop& shop, const std::string& id, const Bytes& object) {
  must(shop[kVan].write("c", types::tables_type(), {types::doc_put_op(id, object, {})}));
  shop.run_ms(500);  // Each is derived alone, whereas a rebuild takes them in key order.
}

}  // namespace

TEST_CASE("definitions that a local statement could not make are listed and ignored") {
  Shop shop(
      {"CREATE TABLE t(k INTEGER PRIMARY KEY, a)", "INSERT INTO t VALUES (1, '{'), (2, '{')"});
  const std::string before = shop.dump(kTill);
  const std::vector<std::string> tables = {
      "CREATE TABLE t(k INTEGER PRIMARY KEY, a UNIQUE)",
      "CREATE TABLE t(k INTEGER PRIMARY KEY, b AS (json(a)), a)",
      "CREATE TABLE u(k PRIMARY KEY); DROP TABLE t",
      "CREATE TABLE u AS WITH r(i) AS (SELECT 1 UNION ALL SELECT i FROM r) SELECT i FROM r",
      "CREATE TABLE  u(k PRIMARY KEY)",
      "CREATE TABLE u(k PRIMARY KEY",
      "CREATE TABLE sqlite_u(k PRIMARY KEY)",
      "CREATE TABLE \"u\x1f\"(k PRIMARY KEY)",
      "ATTACH 'x' AS x",
      "CREATE TABLE u(k PRIMARY KEY); PRAGMA hard_heap_limit=1",
      "CREATE TABLE u(k PRIMARY KEY DEFAULT '" + std::string(600'000, '\'') + "')",
      "CREATE TABLE u ("};
  const std::vector<std::pair<std::string, std::string>> objects = {
      {"a", "CREATE UNIQUE INDEX a ON t(a)"},
      {"b", "CREATE INDEX b ON t(json(a))"},
      {"c", "CREATE INDEX c ON t(a) WHERE a -> 'x'"},
      {"d", "CREATE INDEX d ON t(a) WHERE \"json\"(a)"},
      {"e", "CREATE TRIGGER e AFTER INSERT ON t BEGIN DELETE FROM t; END"},
      {"f", "CREATE VIEW other AS SELECT 1"},
      {"g", "CREATE INDEX g ON missing(a)"},
      {"h", "CREATE VIEW h AS SELECT 1; DROP TABLE t"},
      {"i", "CREATE INDEX i ON t(a) WHERE 0x1LIKE a"},
      {"j", "CREATE VIEW j AS SELECT 1; PRAGMA hard_heap_limit=1"},
      {"t", "CREATE VIEW t AS SELECT 1"}};
  for (const std::string& sql : tables)
    put(shop, tables::definition_id(sql), tables::schema_document(sql));
  for (const auto& [name, sql] : objects)
    put(shop, tables::object_id(name), tables::schema_document(sql));
  CHECK(shop.merged("SELECT count(*) FROM ptwop_conflicts WHERE kind = 'schema'") ==
        "[[" + std::to_string(tables.size() + objects.size()) + "]]");
  CHECK(shop.dump(kTill) == before);
  shop.write(kTill, "INSERT INTO t VALUES (3, '{')");
}

TEST_CASE("each row has only one id") {
  for (const std::string type : {"INTEGER", "INT", "TEXT", "REAL", "NUMERIC", "BLOB", "\"\""}) {
    INFO(type);
    const std::string sql = "CREATE TABLE t(k " + type + " PRIMARY KEY, a DEFAULT 0)";
    Shop shop({sql});
    const std::string prefix = must(tables::describe_table(sql)).prefix;
    int count = 0;
    for (const char* const key : {"t1",
                                  "t 1 ",
                                  "t1.",
                                  "t+.1e1",
                                  "t1e",
                                  "t.",
                                  "t0x1",
                                  "u31",
                                  "A1",
                                  "B01",
                                  "AA",
                                  "Aa",
                                  "b31",
                                  "t",
                                  "r3ff0000000000000",
                                  "r3ff8000000000000",
                                  "t1.5",
                                  "r7ff8000000000000",
                                  "r7ff0000000000000",
                                  "N20000000000001",
                                  "N20000000000000",
                                  "@8000000000000000",
                                  "A1\x1f",
                                  "",
                                  "?",
                                  "uff"})
      put(shop, prefix + key, ipld::CborWriter().map(1).key("a").integer(++count).take());
    for (const char* const object : {R"({"k":"other","a":true})", R"({"k":2.0,"a":{"b":1}})"})
      put(shop, prefix + "A2", *ipld::cbor_from_json(*json::parse(object)));
    CHECK(shop.merged("SELECT a FROM t WHERE k = 2") == (type == "TEXT" ? "[]" : "[[0]]"));
    shop.write(kTill, "DELETE FROM t");
    CHECK(shop.merged("SELECT * FROM t") == "[]");
  }
}

TEST_CASE("a constraint that cannot be evaluated is listed") {
  Shop shop(
      {"CREATE TABLE t(k INTEGER PRIMARY KEY, a, b REFERENCES ptwop_conflicts(kind),"
       " c REFERENCES v(kind))",
       "CREATE VIEW v AS SELECT * FROM ptwop_conflicts"});
  const std::string sql = "CREATE TABLE t(k INTEGER PRIMARY KEY, a CHECK (json(a)))";
  put(shop, tables::definition_id(sql), tables::schema_document(sql));
  put(shop, must(tables::describe_table(sql)).prefix + "A1",
      *ipld::cbor_from_json(*json::parse(R"({"a":"{","b":1,"c":1})")));
  CHECK(shop.merged(
            "SELECT kind, row_key FROM ptwop_conflicts WHERE kind <> 'schema' ORDER BY 1, 2") ==
        R"([["check",null],["foreign_key",1],["foreign_key",1]])");
}

TEST_CASE("damaged pages are derived again") {
  Shop shop({"CREATE TABLE t(k INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1)"});
  const Bytes key = engine::derived_page_key(shop.channel(kVan)->number, 3);
  REQUIRE(
      shop.disk(kVan).commit({{engine::Change::Kind::erase, engine::Table::index, key, {}}}, true));
  SUBCASE("when a query finds them") {
    CHECK(shop.query(kVan, "SELECT * FROM t").error().code == Code::corrupt);
    CHECK(must(shop.query(kVan, "SELECT * FROM t")) == "[[1]]");
  }
  SUBCASE("when a merge finds them, even if the disk is full at first") {
    shop.write(kTill, "INSERT INTO t VALUES (2)");
    shop.run_ms(30);
    shop.disk(kVan).full = true;
    shop.run_ms(1'000);
    CHECK(shop.merged("SELECT * FROM t") == "[[1],[2]]");
  }
}

TEST_CASE("no NOT NULL clause stops a merge") {
  // SQLite 3.46 and later need a space after a hexadecimal number.
  const bool needs_space = sqlite3_libversion_number() >= 3'046'000;
  for (const std::string column : {needs_space ? "a DEFAULT 0x1 NOT NULL" : "a DEFAULT 0x1NOT NULL",
                                   "a NOT NULL ON CONFLICT REPLACE DEFAULT (now())",
                                   "a CONSTRAINT c NOT NULL DEFAULT x'00' NOT/**/NULL"}) {
    const std::string sql = "CREATE TABLE t(k INTEGER PRIMARY KEY, " + column + ")";
    Shop shop({sql});
    put(shop, must(tables::describe_table(sql)).prefix + "A1",
        ipld::CborWriter().map(1).key("a").raw(tables::kNullCell).take());
    CHECK(shop.merged("SELECT * FROM t") == "[[1,null]]");
  }
}

TEST_CASE("views cannot take all of SQLite's memory" * doctest::test_suite("slow")) {
  Shop shop;
  std::string ones;
  while (ones.size() < 60'000) ones += ",1";
  for (int i = 0; i < 30; ++i) {
    const std::string name = "v" + std::to_string(i);
    put(shop, tables::object_id(name),
        tables::schema_document("CREATE VIEW " + name + " AS SELECT 1 IN (1" + ones + ")"));
  }
  CHECK(shop.merged("SELECT name FROM sqlite_schema") == R"([["v0"]])");
  CHECK(mentions(shop.error_of(kTill, "CREATE VIEW w AS SELECT 1 IN (1" + ones + ")"), "100,000"));
}
