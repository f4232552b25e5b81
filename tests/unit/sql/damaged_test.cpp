// Pages come from other people: whatever is in them, statements end, with an answer or an error.
#include <sqlite3.h>

#include <map>
#include <random>

#include "stored.h"
#include "support/seeds.h"

using namespace ptwop;
using test::Client;

namespace {

const std::vector<std::string> kUses = {
    "SELECT count(*), sum(length(x)), max(n) FROM t",
    "SELECT * FROM t JOIN u ON u.t = t.id ORDER BY t.x DESC",
    "SELECT x FROM f WHERE f MATCH 'wor* OR five' ORDER BY rank",
    "SELECT id FROM r WHERE low < 50 AND high > 20",
    "PRAGMA integrity_check",
    "PRAGMA foreign_key_check",
    "INSERT INTO t(n, x) SELECT n + 1000, x FROM t",
    "UPDATE t SET x = x || '!', n = -n WHERE id % 3 = 0",
    "INSERT INTO f SELECT 'more words ' || id FROM t",
    "INSERT INTO f(f) VALUES ('optimize')",
    "DELETE FROM r WHERE id % 2",
    "INSERT INTO r SELECT id + 500, n, n + 5 FROM t LIMIT 99",
    "DELETE FROM t WHERE id % 5 = 1",
    "DROP TABLE u",
    "ALTER TABLE t ADD COLUMN more DEFAULT 5",
    "REINDEX",
    "DROP TABLE f"};

/// A database of all kinds of pages.
test::StoredPages filled() {
  Client client;
  const std::string some =
      "WITH RECURSIVE k(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM k WHERE i < 300) ";
  client.change(
      {"CREATE TABLE t(id INTEGER PRIMARY KEY, n INT UNIQUE, x TEXT)", "CREATE INDEX tx ON t(x)",
       "CREATE TABLE u(t REFERENCES t, y, PRIMARY KEY(t, y)) WITHOUT ROWID",
       "CREATE VIRTUAL TABLE f USING fts5(x)", "CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
       some + "INSERT INTO t(n, x) SELECT i * 3, printf('%.*c', i % 200, 'x') FROM k",
       "INSERT INTO t(n, x) VALUES (7, printf('%.*c', 20000, 'y'))",
       some + "INSERT INTO u SELECT i, i % 7 FROM k",
       some + "INSERT INTO f SELECT 'word' || (i % 50) || ' five' FROM k",
       some + "INSERT INTO r SELECT i, i % 90, i % 90 + 9 FROM k",
       "DELETE FROM r WHERE id % 9 = 2"});
  return client.stored;
}

/// What plain SQLite, which lets anything be done, makes a file of.
test::StoredPages crafted(const std::string& sql) {
  sqlite3* made = nullptr;
  sqlite3_open(":memory:", &made);
  const sql::Handle handle(made);
  REQUIRE_MESSAGE(sqlite3_exec(made, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK,
                  sqlite3_errmsg(made));
  sqlite3_int64 size = 0;
  unsigned char* const bytes = sqlite3_serialize(made, "main", &size, 0);
  test::StoredPages out;
  for (sqlite3_int64 at = 0; at < size; at += sql::kPageBytes) {
    Bytes page(reinterpret_cast<const char*>(bytes) + at,
               std::min<size_t>(static_cast<size_t>(size - at), sql::kPageBytes));
    page.resize(sql::kPageBytes);
    out.pages.push_back(std::move(page));
  }
  sqlite3_free(bytes);
  return out;
}

}  // namespace

TEST_CASE("damaged pages give errors at worst") {
  const test::StoredPages whole = filled();
  std::map<bool, size_t> answered;
  size_t corrupt = 0;
  for (uint64_t seed = 1; seed <= test::seeds(500); ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    Client client;
    client.stored = whole;
    for (size_t left = random() % 8 + 1; left > 0; --left) {
      Bytes& page = client.stored.pages[random() % 3 ? random() % client.stored.pages.size() : 0];
      // Headers and cell pointers matter most.
      const size_t at = random() % (random() % 2 ? 120 : page.size());
      page[at] = static_cast<char>(random() % 2 ? random() : page[at] ^ (1 << random() % 8));
    }
    if (random() % 20 == 0) client.stored.pages.resize(random() % client.stored.pages.size());
    for (int uses = 0; uses < 12; ++uses) {
      client.bounds.until_ms = client.clock.looks + 3000;
      if (!client.connection.in_transaction() && !client.connection.begin(client.now(), false))
        break;
      std::string out;
      const auto done =
          client.connection.run(kUses[random() % kUses.size()], nullptr, client.bounds, out);
      ++answered[done.ok()];
      corrupt += !done && done.error().code == Code::corrupt;
      if (!client.connection.in_transaction() || random() % 3) continue;
      if (const auto changes = client.connection.commit()) client.stored.apply(*changes);
    }
  }
  MESSAGE(answered[true], " answers, ", answered[false], " errors, ", corrupt, " of them corrupt");
  CHECK(corrupt > 0);
}

TEST_CASE("pages that are no database say so") {
  Client client;
  for (const Bytes& page : {Bytes(sql::kPageBytes, 'x'), Bytes(sql::kPageBytes, '\0')}) {
    client.stored.pages = {page};
    const auto begun = client.connection.begin(client.now(), false);
    REQUIRE(!begun);
    CHECK(begun.error().code == Code::corrupt);
  }
  for (const std::string sql : {"PRAGMA page_size = 1024", "PRAGMA page_size = 8192"}) {
    client.stored = crafted(sql + "; CREATE TABLE t(x)");
    CHECK(client.ask("SELECT * FROM t").starts_with("The database is damaged"));
  }
}

TEST_CASE("a port's error is the answer") {
  struct Failing final : sql::Pages {
    test::StoredPages stored;
    uint32_t count() const override { return stored.count(); }
    Result<Bytes> page(uint32_t number) const override {
      if (number > 1) return fail(Code::disk_full, "as the store said");
      return stored.page(number);
    }
  };
  auto failing = std::make_shared<Failing>();
  Client client;
  client.change({"CREATE TABLE t(x)"});
  failing->stored = client.stored;
  REQUIRE(client.connection.begin(failing, false));
  CHECK(client.run("INSERT INTO t VALUES (1)") == "as the store said");
  CHECK(!client.connection.in_transaction());
  client.same = false;
  CHECK(client.change({"INSERT INTO t VALUES (1)"}).count == client.stored.count());
}

TEST_CASE("a schema from others gets no further than a statement") {
  Client client;
  client.stored = crafted(
      "CREATE TABLE t(x);"
      "CREATE VIEW files AS SELECT * FROM pragma_database_list;"
      "CREATE VIEW extension AS SELECT load_extension('x');"
      "CREATE VIEW token AS SELECT fts3_tokenizer('simple');"
      "CREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT load_extension('x'); END;"
      "CREATE VIEW endless AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
      "SELECT "
      "max(i) FROM n;");
  client.bounds.until_ms = 1000;
  for (const std::string sql : {"SELECT * FROM files", "SELECT * FROM extension",
                                "SELECT * FROM token", "SELECT * FROM endless"}) {
    CHECK_MESSAGE(!client.ask(sql).starts_with("{"), sql << client.ask(sql));
  }
  client.bounds.until_ms = UINT64_MAX;
  client.begin();
  CHECK(!client.run("INSERT INTO t VALUES (1)").starts_with("{"));
}

TEST_CASE("a database that was made to shrink gets fewer pages") {
  Client client;
  client.stored = crafted("PRAGMA auto_vacuum = FULL; CREATE TABLE t(x); CREATE TABLE u(x)");
  const uint32_t few = client.stored.count();
  client.change(
      {"INSERT INTO t VALUES (randomblob(50000))", "INSERT INTO u VALUES (randomblob(50000))"});
  CHECK(client.stored.count() > few + 20);
  client.change({"DELETE FROM t"});
  CHECK(client.stored.count() < few + 20);
  CHECK(client.rows("PRAGMA integrity_check") == R"([["ok"]])");
  client.change({"DELETE FROM u"});
  CHECK(client.stored.count() == few);
}
