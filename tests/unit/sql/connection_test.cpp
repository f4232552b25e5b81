#include "sql/sqlite/connection.h"

#include <sqlite3.h>

#include <map>
#include <thread>

#include "sql/sqlite/free_pages.h"
#include "sql/sqlite/statement.h"
#include "stored.h"
#include "support/temp_folder.h"

using namespace ptwop;
using test::Client;

TEST_CASE("a transaction's answers, and what it changes") {
  Client client;
  client.begin();
  CHECK(client.run("CREATE TABLE t(id INTEGER PRIMARY KEY, x)") ==
        R"({"changed":0,"last_id":null})");
  CHECK(client.run("INSERT INTO t(x) VALUES (?), (:b)", R"(["ü",{"a":[1]}])") ==
        R"({"changed":2,"last_id":2})");
  CHECK(client.run("UPDATE t SET x = x || :more WHERE id = 1 RETURNING x", R"({"more":"!"})") ==
        R"({"changed":1,"last_id":null,"columns":["x"],"rows":[["ü!"]],"more":false})");
  CHECK(client.run("SELECT x, changes() AS c, last_insert_rowid() AS l FROM t WHERE id = 2") ==
        R"({"changed":0,"last_id":null,"columns":["x","c","l"],)"
        R"("rows":[["{\"a\":[1]}",1,2]],"more":false})");
  CHECK(client.commit().count == 3);
  CHECK(client.ask("SELECT id FROM t") == R"({"columns":["id"],"rows":[[1],[2]],"more":false})");

  client.begin();
  CHECK(client.run("SELECT changes(), total_changes(), last_insert_rowid()").find("[[0,0,0]]") !=
        std::string::npos);
  CHECK(client.commit().ranges.empty());

  const auto small = client.change({"INSERT INTO t(x) VALUES ('a small one')"});
  MESSAGE("a small insert changes ", test::bytes_of(small), " bytes in ", small.ranges.size());
  CHECK(test::bytes_of(small) < 500);
}

TEST_CASE("a schema may use SQLite's own JSON functions") {
  Client client;
  client.change({"CREATE TABLE t(body CHECK (json_valid(body)), a AS (json_extract(body, '$.a')))",
                 "CREATE INDEX by_a ON t(a)", "CREATE VIEW v AS SELECT body ->> 'a' AS a FROM t",
                 R"(INSERT INTO t VALUES ('{"a":5}'))"});
  CHECK(client.ask("SELECT t.a, v.a AS b FROM t JOIN v") ==
        R"({"columns":["a","b"],"rows":[[5,5]],"more":false})");
}

TEST_CASE("what is rolled back leaves nothing") {
  Client client;
  client.change({"CREATE TABLE t(x UNIQUE)", "INSERT INTO t VALUES (1)"});
  client.begin();
  client.run(
      "WITH RECURSIVE n(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) "
      "INSERT INTO t SELECT i FROM n");
  client.connection.rollback();
  CHECK(!client.connection.in_transaction());
  client.begin();
  CHECK(client.run("SELECT count(*) FROM t").find("[[1]]") != std::string::npos);
  CHECK(client.commit().ranges.empty());

  client.begin();  // one that begins while another goes on ends it
  client.run("INSERT INTO t VALUES (2)");
  client.begin();
  CHECK(client.run("INSERT INTO t VALUES (2)") == R"({"changed":1,"last_id":2})");
  client.commit();
}

TEST_CASE("mistakes leave the transaction, and some end it") {
  Client client;
  client.change({"CREATE TABLE t(x UNIQUE)",
                 "CREATE TABLE c(x REFERENCES t(x) DEFERRABLE INITIALLY DEFERRED)"});
  client.begin();
  client.run("INSERT INTO t VALUES (1)");
  CHECK(client.run("INSERT INTO t VALUES (2), (1)") ==
        "SQLite says: UNIQUE constraint failed: t.x.");
  CHECK(client.run("INSERT INTO t VALUE (2)") == "At character 15: near \"VALUE\": syntax error.");
  CHECK(client.run("SELECT 'üü' FRM t") == "At character 17: near \"t\": syntax error.");
  CHECK(client.run("SELECT ?", "[1,2]") == "\"args\" has 2 values, and the statement takes 1.");
  CHECK(client.connection.in_transaction());
  client.commit();
  CHECK(client.rows("SELECT x FROM t") == "[[1]]");

  client.begin();
  client.run("INSERT INTO t VALUES (2)");
  CHECK(client.run("INSERT OR ROLLBACK INTO t VALUES (1)") ==
        "SQLite says: UNIQUE constraint failed: t.x.");
  CHECK(!client.connection.in_transaction());
  CHECK(client.run("INSERT INTO t VALUES (3)").starts_with("The transaction has ended"));
  CHECK(!client.connection.commit());

  client.begin();
  CHECK(client.run("INSERT INTO c VALUES (5)") == R"({"changed":1,"last_id":1})");
  const auto refused = client.connection.commit();
  REQUIRE(!refused);
  CHECK(refused.error().message == "SQLite says: FOREIGN KEY constraint failed.");
  CHECK(client.rows("SELECT (SELECT count(*) FROM c), (SELECT count(*) FROM t)") == "[[0,1]]");
  CHECK(test::bytes_of(client.change({"INSERT INTO t VALUES (5)"})) > 0);
}

TEST_CASE("who sees other pages forgets what was there") {
  Client one, other;
  one.change({"CREATE TABLE t(x)", "INSERT INTO t VALUES ('one')"});
  other.change({"CREATE TABLE u(y, x)", "INSERT INTO u VALUES ('other', 1)"});
  one.stored = other.stored;  // as many commits, and the same schema number
  one.same = false;
  one.begin();
  CHECK(one.run("SELECT y FROM u").find("other") != std::string::npos);
  CHECK(one.run("SELECT x FROM t") == "SQLite says: no such table: t.");
}

TEST_CASE("a reader stays open through changes of rows, and notices any other change") {
  Client first, twin, other;
  first.change({"CREATE TABLE t(x)", "INSERT INTO t VALUES ('first')"});
  twin.change({"CREATE TABLE t(x)", "INSERT INTO t VALUES ('twin')"});
  other.change({"CREATE TABLE t(y, x)", "INSERT INTO t VALUES (0, 'other')"});
  sql::Connection reader(first.clock, false);
  int opened = 0;
  reader.set_setup([&opened](sqlite3*) {
    ++opened;
    return Result<void>();
  });
  const auto reads = [&](const Client& from, const std::string& value) {
    std::string out;
    REQUIRE(reader.begin(from.now(), false).ok());
    REQUIRE(reader.run_query("SELECT max(x) FROM t", nullptr, from.bounds, out).ok());
    return out.find("[[\"" + value + "\"]]") != std::string::npos;
  };
  CHECK(reads(first, "first"));
  first.change(
      {"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) "
       "INSERT INTO t SELECT i FROM n",
       "INSERT INTO t VALUES ('grown')"});
  CHECK(reads(first, "grown"));
  CHECK(opened == 1);

  twin.change({"INSERT INTO t VALUES ('with the same change counter')"});
  CHECK(reads(twin, "with the same change counter"));
  CHECK(reads(other, "other"));  // The schema's version number is the same.
}

TEST_CASE("a statement is bounded") {
  Client client;
  client.change({"CREATE TABLE t(x)"});
  const std::string endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) ";
  const auto failing = [&](const std::string& sql) {
    client.begin();
    std::string out;
    client.bounds.until_ms = client.clock.looks + 100;
    const auto done = client.connection.run(sql, nullptr, client.bounds, out);
    client.bounds.until_ms = UINT64_MAX;
    REQUIRE(!done);
    return done.error().code;
  };
  CHECK(failing(endless + "SELECT max(i) FROM n") == Code::timed_out);
  CHECK(!client.connection.in_transaction());
  CHECK(failing("SELECT randomblob(100000000)") == Code::too_large);
  CHECK(client.connection.in_transaction());

  client.begin();
  client.bounds.rows = 3;
  CHECK(client.run(endless + "SELECT i FROM n").ends_with(R"("rows":[[1],[2],[3]],"more":true})"));
  CHECK(client.run("INSERT INTO t VALUES (1), (2), (3), (4), (5) RETURNING x")
            .ends_with(R"("rows":[[1],[2],[3]],"more":true})"));
  CHECK(client.run("SELECT count(*) FROM t").find("[[5]]") != std::string::npos);
  client.commit();
}

TEST_CASE("a transaction that changes too much is refused") {
  Client client;
  client.change({"CREATE TABLE t(x)"});
  client.begin();
  const std::string many =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ";
  const std::string answer = client.run(many + "40000) INSERT INTO t SELECT zeroblob(1000) FROM n");
  CHECK(answer.find("smaller transactions") != std::string::npos);
  CHECK(!client.connection.in_transaction());
  client.change({many + "25000) INSERT INTO t SELECT zeroblob(1000) FROM n"});
  client.change({"UPDATE t SET x = 1"});
  CHECK(client.rows("SELECT count(*), sum(x) FROM t") == "[[25000,25000]]");
  CHECK(client.rows("PRAGMA integrity_check") == R"([["ok"]])");
}

TEST_CASE("a large transaction overflows to a file, and yields the whole database") {
  const test::TempFolder folder;
  Client client;
  client.connection.set_capacity(
      {.written_pages = 50'000, .temp_pages = 50'000, .folder = folder.path});
  client.begin();
  client.run("CREATE TABLE t(x)");
  client.run("CREATE TABLE dropped AS SELECT zeroblob(100000)");
  client.run(
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000) "
      "INSERT INTO t SELECT printf('%3500d', i) FROM n");
  client.run("SAVEPOINT s");
  client.run("UPDATE t SET x = printf('%3500d', 0)");
  client.run("ROLLBACK TO s");
  client.run("DROP TABLE dropped");
  CHECK(std::filesystem::is_empty(folder.path));
  const auto changes = client.connection.commit();
  REQUIRE(changes.ok());
  REQUIRE(changes->database);
  CHECK(changes->ranges.empty());
  const std::vector<uint32_t> unused = sql::unused_pages(*changes->database).value();
  CHECK(unused.size() + 1 == changes->free_pages);
  for (uint32_t page = 1; page <= changes->count; ++page)
    client.stored.pages.push_back(changes->database->page(page).value());
  for (const uint32_t page : unused) client.stored.pages[page - 1].assign(sql::kPageBytes, 'x');
  CHECK(client.rows("SELECT count(*) FROM t WHERE x + 0 = rowid") == "[[10000]]");
  CHECK(client.rows("PRAGMA integrity_check") == R"([["ok"]])");
}

TEST_CASE("what is sorted has bounds, and is no change" * doctest::test_suite("slow")) {
  Client client;
  client.change({"CREATE TABLE t(x)"});
  const std::string some =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ";
  const std::string sorted =
      ") SELECT length(x) FROM (SELECT randomblob(500) AS x FROM n) ORDER BY x LIMIT 1 OFFSET ";
  client.begin();
  CHECK(client.run(some + "20000" + sorted + "19999").find("[[500]]") != std::string::npos);
  CHECK(client.commit().ranges.empty());
  CHECK(client.ask(some + "200000" + sorted + "199999").find("64 MiB of temporary space") !=
        std::string::npos);
  std::string wide = "SELECT 1";
  for (int i = 0; i < 80; ++i) wide += ", randomblob(1000000)";
  CHECK(client.ask(wide).find("more memory") != std::string::npos);
  CHECK(client.rows("SELECT 1") == "[[1]]");
}

TEST_CASE("questions go on beside a transaction") {
  Client client;
  client.change({"CREATE TABLE t(x)", "INSERT INTO t VALUES (0)"});
  client.begin();
  client.run("UPDATE t SET x = 1");
  const Client& others = client;
  std::vector<std::thread> threads;
  std::atomic<int> right = 0;
  for (int i = 0; i < 4; ++i)
    threads.emplace_back([&, pages = client.now()] {
      test::LookedAt clock;
      for (int k = 0; k < 50; ++k) {
        std::string out;
        const auto asked =
            sql::run_query(pages, "SELECT x FROM t", nullptr, others.bounds, clock, out);
        right += asked && out.find("[[0]]") != std::string::npos;
      }
    });
  for (int k = 0; k < 200; ++k) client.run("INSERT INTO t VALUES (1)");
  for (auto& thread : threads) thread.join();
  CHECK(right == 200);
  client.commit();
  CHECK(client.rows("SELECT sum(x) FROM t") == "[[201]]");
}

TEST_CASE("errors say which kind of constraint was violated") {
  Client client;
  client.change(
      {"CREATE TABLE t(id INTEGER PRIMARY KEY, u UNIQUE, n NOT NULL DEFAULT 0 CHECK (n < 5))",
       "CREATE TABLE c(t REFERENCES t)",
       "CREATE TABLE d(t REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
       "CREATE TRIGGER no BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'kept'); END",
       "INSERT INTO t VALUES (1, 1, 1)"});
  client.begin();
  for (const auto& [sql, kind] :
       std::map<std::string, std::string>{{"INSERT INTO t(id) VALUES (1)", "unique"},
                                          {"INSERT INTO t(u) VALUES (1)", "unique"},
                                          {"INSERT INTO t(n) VALUES (NULL)", "not_null"},
                                          {"UPDATE t SET n = 9", "check"},
                                          {"INSERT INTO c VALUES (7)", "foreign_key"},
                                          {"DELETE FROM t", "trigger"}}) {
    std::string out;
    const auto done = client.connection.run(sql, nullptr, client.bounds, out);
    REQUIRE(!done);
    CHECK(done.error().data == "\"constraint\":\"" + kind + "\"");
  }
  client.run("INSERT INTO d VALUES (7)");
  CHECK(client.connection.commit().error().data == R"("constraint":"foreign_key")");
}

TEST_CASE("a database shrinks when it is told to") {
  Client client;
  client.begin();
  client.run("CREATE TABLE t(x)");
  client.connection.rollback();
  client.same = true;  // it knows how a new one is to be
  client.change({"CREATE TABLE t(x)", "CREATE TABLE u(x)",
                 "INSERT INTO t VALUES (randomblob(200000))",
                 "INSERT INTO u VALUES (randomblob(200000))"});
  const uint32_t full = client.stored.count();
  client.change({"DELETE FROM t"});
  CHECK(client.stored.count() == full);
  client.change({"PRAGMA incremental_vacuum(10)"});
  CHECK(client.stored.count() == full - 10);
  client.change({"PRAGMA incremental_vacuum"});
  CHECK(client.stored.count() < full - 40);
  CHECK(client.rows("PRAGMA integrity_check") == R"([["ok"]])");
  CHECK(client.rows("SELECT length(x) FROM u") == "[[200000]]");
}

TEST_CASE("statistics are made for what was asked") {
  Client client;
  client.change({"CREATE TABLE t(x)", "CREATE INDEX i ON t(x)", "INSERT INTO t VALUES (1), (2)"});
  client.change({"SELECT x FROM t WHERE x = 1", "PRAGMA optimize"});
  CHECK(client.rows("SELECT tbl, idx FROM sqlite_stat1") == R"([["t","i"]])");
}

TEST_CASE("a question is stepped through by who asked it") {
  Client client;
  client.change({"CREATE TABLE t(x)", "INSERT INTO t VALUES (1), (2)"});
  sql::Connection connection(client.clock, false, true);
  REQUIRE(connection.begin(client.now(), false).ok());
  auto first = connection.prepare_query("SELECT x FROM t", client.bounds);
  const auto second = connection.prepare_query("SELECT x FROM t ORDER BY x DESC", client.bounds);
  REQUIRE((first && second));
  for (const int x : {1, 2}) {
    CHECK((sqlite3_step(first->get()) == SQLITE_ROW && sqlite3_step(second->get()) == SQLITE_ROW));
    CHECK(sqlite3_column_int(first->get(), 0) == x);
    CHECK(sqlite3_column_int(second->get(), 0) == 3 - x);
  }
  CHECK(connection.prepare_query("SELECT * FROM u", client.bounds).error().code ==
        Code::invalid_params);
  CHECK(connection.prepare_query("ATTACH 'x' AS y", client.bounds).error().message.find("ATTACH") !=
        std::string::npos);
  sql::Bounds soon = client.bounds;
  soon.until_ms = client.clock.looks + 100;
  auto endless = connection.prepare_query(
      "WITH RECURSIVE i(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM i) SELECT max(x) FROM i", soon);
  REQUIRE(endless.ok());
  CHECK(connection.step_error(sqlite3_step(endless->get())).code == Code::timed_out);
}

TEST_CASE("a value is read as it was bound, also in a UTF-16 database") {
  using sql::Value;
  sql::Handle handle;
  REQUIRE(sql::open_database(handle, ":memory:", SQLITE_OPEN_READWRITE) == SQLITE_OK);
  REQUIRE(sql::run_script(handle.get(), "PRAGMA encoding='UTF-16le'") == SQLITE_OK);
  const auto select = sql::prepare(handle.get(), "SELECT ?");
  REQUIRE(select.ok());
  sqlite3_stmt* const row = select->get();
  for (const Value& value :
       {Value::of_integer(INT64_MIN), Value(), Value::of_real(0.5), Value::of_text("ü"),
        Value::of_text({}), Value::of_blob("\xff"), Value::of_blob({})}) {
    sqlite3_reset(row);
    REQUIRE(value.bind(row, 1) == SQLITE_OK);
    REQUIRE(sqlite3_step(row) == SQLITE_ROW);
    CHECK((Value::at(row, 0) == value));
  }
}

TEST_CASE("a null argument replaces the statement's previous one") {
  sql::Handle handle;
  REQUIRE(sql::open_database(handle, ":memory:", SQLITE_OPEN_READWRITE) == SQLITE_OK);
  const auto select = sql::prepare(handle.get(), "SELECT ?");
  const auto first = json::parse("[1]"), second = json::parse("[null]");
  REQUIRE(sql::bind(select->get(), &*first, true).ok());
  REQUIRE(sql::bind(select->get(), &*second, true).ok());
  REQUIRE(sqlite3_step(select->get()) == SQLITE_ROW);
  CHECK(sql::Value::at(select->get(), 0).is_null());
}
