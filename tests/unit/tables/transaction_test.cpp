// Local transactions: what is refused, and how they meet other members' writes.
#include "shop.h"

using namespace ptwop;
using namespace ptwop::test;
using sim::must;

namespace {

const std::vector<std::string> kStock = {"CREATE TABLE stock(item TEXT PRIMARY KEY, n INT)",
                                         "INSERT INTO stock VALUES ('tea', 5), ('rice', 5)"};

}  // namespace

TEST_CASE("a refused statement says why, and leaves the transaction as it was") {
  Shop shop(kStock);
  const std::string before = shop.dump(kTill), tx = shop.begin(kTill);
  const std::pair<const char*, const char*> refusals[] = {
      {"CREATE TABLE t(a)", "without a primary key"},
      {"CREATE TABLE t AS SELECT * FROM stock", "without a primary key"},
      {"CREATE TABLE t(a PRIMARY KEY, b UNIQUE)", "UNIQUE beyond"},
      {"CREATE TABLE t(a, b, PRIMARY KEY (a, b), UNIQUE (a))", "UNIQUE beyond"},
      {"CREATE UNIQUE INDEX i ON stock(n) WHERE n > 5", "UNIQUE beyond"},
      {"CREATE UNIQUE INDEX i ON stock(item COLLATE NOCASE)", "UNIQUE beyond"},
      {"CREATE TABLE t(a INT PRIMARY KEY) STRICT", "STRICT"},
      {"CREATE TABLE t(a PRIMARY KEY, b AS (a))", "generated columns"},
      {"ALTER TABLE stock ADD b AS (n)", "generated columns"},
      {"CREATE TABLE t(a TEXT COLLATE NOCASE PRIMARY KEY)", "collation"},
      {"CREATE TABLE t(a, PRIMARY KEY (a COLLATE RTRIM)) WITHOUT ROWID", "collation"},
      {"CREATE TABLE t(a REAL, b INT PRIMARY KEY) WITHOUT ROWID", "columns first"},
      {"CREATE INDEX i ON stock(lower(item))", "expression"},
      {"CREATE INDEX i ON stock(n) WHERE abs(n) > 1", "condition of an index"},
      {"CREATE TRIGGER stock AFTER INSERT ON stock BEGIN SELECT 1; END", "triggers"},
      {"CREATE VIRTUAL TABLE t USING fts5(a)", "virtual tables"},
      {"CREATE TABLE ptwop_conflicts(a PRIMARY KEY)", "ptwop_"},
      {"DROP TABLE stock", "cannot drop or rename"},
      {"ALTER TABLE stock RENAME TO s", "cannot drop or rename"},
      {"ALTER TABLE stock RENAME n TO m", "cannot drop or rename"},
      {"; ALTER TABLE stock DROP n", "cannot drop or rename"},
      {"PRAGMA main.user_version = 1", "Store the value in a table"}};
  for (const auto& refusal : refusals) {
    const std::string error = shop.error_of(kTill, refusal.first, tx);
    INFO(std::string(refusal.first), ": ", error);
    CHECK(mentions(error, refusal.second));
  }
  must(shop.commit(kTill, tx));
  CHECK(shop.dump(kTill) == before);
  shop.write(kTill, "CREATE UNIQUE INDEX i ON stock(n, item)");
  shop.write(kTill, "PRAGMA user_version");
  CHECK_FALSE(shop.exec(kTill, {"CREATE TABLE t(a PRIMARY KEY)", "ALTER TABLE t RENAME TO u"}));
}

TEST_CASE("a transaction that cannot be replicated is rolled back") {
  Shop shop(kStock);
  const auto rows = [](int count) {
    return "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT " + std::to_string(count) +
           ") INSERT INTO stock SELECT i, i FROM n";
  };
  CHECK(shop.exec(kTill, {rows(20'000)}).error().code == Code::too_large);
  CHECK(shop.exec(kTill, {"INSERT INTO stock VALUES ('big', zeroblob(930000))"}).error().code ==
        Code::too_large);
  CHECK(shop.exec(kTill, {"INSERT INTO stock VALUES (hex(zeroblob(600)), 1)"}).error().code ==
        Code::too_large);
  CHECK(mentions(shop.error_of(kTill, "INSERT OR FAIL INTO stock VALUES (NULL, 1), ('tea', 1)"),
                 "must not be NULL"));
  CHECK(shop.merged("SELECT count(*) FROM stock") == "[[2]]");
}

TEST_CASE("an open transaction stalls neither the merge nor queries") {
  Shop shop(kStock);
  const std::string tx = shop.begin(kTill);
  must(shop.exec(kTill, {"UPDATE stock SET n = n + 1 WHERE item = 'tea'"}, tx));
  shop.write(kVan, "UPDATE stock SET n = 0 WHERE item = 'rice'");
  shop.sync();
  CHECK(must(shop.query(kTill, "SELECT n FROM stock ORDER BY item")) == "[[0],[5]]");
  const std::string at = must(shop.commit(kTill, tx));
  CHECK(must(shop.commit(kTill, tx)) == at);
  CHECK(shop.merged("SELECT n FROM stock ORDER BY item") == "[[0],[6]]");
}

TEST_CASE("a transaction does not overwrite a value that arrived after it began") {
  Shop shop(kStock);
  const std::string tx = shop.begin(kTill);
  must(shop.exec(kTill, {"UPDATE stock SET n = n + 1"}, tx));
  shop.write(kVan, "UPDATE stock SET n = n + 10 WHERE item = 'rice'");
  shop.sync();
  CHECK(shop.commit(kTill, tx).error().code == Code::other_version);
  CHECK(shop.commit(kTill, tx).error().code == Code::not_found);
  CHECK(shop.merged("SELECT n FROM stock ORDER BY item") == "[[15],[5]]");
}

TEST_CASE("a replacement that is rolled back writes nothing") {
  Shop shop(kStock);
  shop.separate();
  shop.write(kVan, "DELETE FROM stock");
  const std::string tx = shop.begin(kTill);
  must(shop.exec(kTill,
                 {"SAVEPOINT a", "REPLACE INTO stock VALUES ('tea', 1)", "EXPLAIN SAVEPOINT a",
                  "SAVEPOINT explain", "ROLLBACK TO [explain]", "ROLLBACK TO A"},
                 tx));
  CHECK(shop.error_of(kTill, "REPLACE INTO stock VALUES ('rice', 1), ('x', json('{'))", tx) != "");
  must(shop.commit(kTill, tx));
  CHECK(shop.merged("SELECT * FROM stock") == "[]");
}

TEST_CASE("an idempotency key outlasts a restart, and so does its failure") {
  Shop shop(kStock);
  const std::vector<std::string> sale = {"UPDATE stock SET n = n - 1 RETURNING n"};
  const std::vector<std::string> twin = {"INSERT INTO stock VALUES ('tea', 1)"};
  const std::string first = must(shop.exec(kTill, sale, {}, "sale"));
  CHECK(mentions(shop.exec(kTill, twin, {}, "twin").error().message, "UNIQUE"));
  shop.restart(kTill, false);
  CHECK(must(shop.exec(kTill, sale, {}, "sale")) == first);
  CHECK(mentions(shop.exec(kTill, twin, {}, "sale").error().message, "a different request"));
  shop.write(kTill, "DELETE FROM stock WHERE item = 'tea'");
  CHECK(mentions(shop.exec(kTill, twin, {}, "twin").error().message, "failed before"));
  CHECK(shop.merged("SELECT * FROM stock") == R"([["rice",4]])");
}

TEST_CASE("a full disk fails the write, and leaves the tables readable") {
  Shop shop(kStock);
  shop.disk(kTill).full = true;
  CHECK(shop.exec(kTill, {"DELETE FROM stock"}).error().code == Code::disk_full);
  CHECK(must(shop.query(kTill, "SELECT count(*) FROM stock")) == "[[2]]");
  shop.disk(kTill).full = false;
  shop.write(kTill, "UPDATE stock SET n = 1");
  CHECK(shop.merged("SELECT sum(n) FROM stock") == "[[2]]");
}
