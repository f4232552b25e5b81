#include "sql/sqlite/rights.h"

#include "stored.h"

using namespace ptwop;
using test::Client;

TEST_CASE("nothing gets beyond the database") {
  Client client;
  client.change({"CREATE TABLE t(x)", "CREATE VIRTUAL TABLE f USING fts5(x)"});
  for (const std::string sql : {"ATTACH '/tmp/x' AS x",
                                "ATTACH ':memory:' AS x",
                                "ATTACH 'file:x?vfs=unix' AS x",
                                "DETACH main",
                                "VACUUM",
                                "VACUUM INTO '/tmp/x'",
                                "SELECT load_extension('x')",
                                "SELECT readfile('/etc/passwd')",
                                "SELECT writefile('/tmp/x', 'x')",
                                "SELECT edit('x')",
                                "SELECT fts3_tokenizer('simple')",
                                "BEGIN",
                                "COMMIT",
                                "END",
                                "ROLLBACK",
                                "PRAGMA database_list",
                                "SELECT * FROM pragma_database_list",
                                "PRAGMA writable_schema = 1",
                                "PRAGMA writable_schema = RESET",
                                "PRAGMA journal_mode = WAL",
                                "PRAGMA journal_mode",
                                "PRAGMA locking_mode = EXCLUSIVE",
                                "PRAGMA trusted_schema = 1",
                                "PRAGMA foreign_keys = perhaps",
                                "PRAGMA temp_store_directory = '/tmp'",
                                "PRAGMA cache_size = 1000000",
                                "PRAGMA hard_heap_limit = 1",
                                "PRAGMA page_size = 512",
                                "PRAGMA schema_version = 7",
                                "PRAGMA wal_checkpoint",
                                "PRAGMA main.synchronous = 2",
                                "PRAGMA nothing_of_that_name",
                                "UPDATE sqlite_master SET sql = ''",
                                "DELETE FROM sqlite_schema",
                                "INSERT INTO f_data VALUES (1, x'00')",
                                "DROP TABLE f_content",
                                "CREATE TEMP TABLE x(a)",
                                "CREATE TABLE temp.x(a)",
                                "CREATE TEMP VIEW x AS SELECT 1",
                                "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END",
                                "CREATE VIRTUAL TABLE x USING csv(filename='/etc/passwd')",
                                "CREATE VIRTUAL TABLE x USING fts4(a)",
                                "CREATE VIRTUAL TABLE x USING dbstat",
                                "SELECT * FROM fsdir('/')",
                                "SELECT 1; SELECT 2",
                                "",
                                "-- nothing"}) {
    client.begin();
    const std::string answer = client.run(sql);
    CHECK_MESSAGE(!answer.starts_with("{"), sql << ": " << answer);
    CHECK_MESSAGE(client.connection.in_transaction(), sql);
    CHECK(client.commit().ranges.empty());
  }
  CHECK(client.rows("SELECT count(*) FROM sqlite_master WHERE name NOT LIKE 'f%'") == "[[1]]");
  client.begin();
  CHECK(client.run("COMMIT").find("SAVEPOINT") != std::string::npos);
  CHECK(client.run("PRAGMA page_size = 512") == "PRAGMA page_size is not available with a value.");
}

TEST_CASE("what says something of the database is there") {
  Client client;
  client.change({"CREATE TABLE t(x)", "PRAGMA user_version = 5", "CREATE INDEX i ON t(x)",
                 "ANALYZE", "REINDEX", "SAVEPOINT a", "INSERT INTO t VALUES (1)", "ROLLBACK TO a",
                 "RELEASE a", "PRAGMA defer_foreign_keys = 1",
                 "CREATE VIRTUAL TABLE r USING rtree(id, a, b)"});
  for (const std::string sql :
       {"PRAGMA user_version", "PRAGMA table_info(t)", "SELECT name FROM pragma_table_info('t')",
        "PRAGMA main.index_list(t)", "PRAGMA integrity_check", "PRAGMA page_count",
        "SELECT datetime('now')", "EXPLAIN QUERY PLAN SELECT * FROM t", "PRAGMA foreign_keys"})
    CHECK_MESSAGE(client.rows(sql).starts_with("[["), sql << ": " << client.rows(sql));
  CHECK(client.rows("PRAGMA user_version") == "[[5]]");
  CHECK(client.rows("PRAGMA foreign_keys") == "[[1]]");
  CHECK(client.rows("SELECT count(*) FROM t") == "[[0]]");
}

TEST_CASE("views and triggers can use full-text search and pragma tables") {
  Client client;
  client.change({"CREATE VIRTUAL TABLE f USING fts5(x)", "INSERT INTO f VALUES ('green tea')",
                 "CREATE VIRTUAL TABLE terms USING fts5vocab(f, row)", "CREATE TABLE t(word, hits)",
                 "CREATE VIEW found AS SELECT highlight(f, 0, '<', '>') FROM f WHERE f MATCH 'tea'",
                 "CREATE VIEW words AS SELECT term FROM terms",
                 "CREATE VIEW names AS SELECT name FROM pragma_table_info('t')",
                 "CREATE VIEW files AS SELECT file FROM pragma_database_list"});
  client.change(
      {"CREATE TRIGGER count_hits AFTER INSERT ON t BEGIN "
       "UPDATE t SET hits = (SELECT count(*) FROM f WHERE f MATCH new.word); END",
       "INSERT INTO t(word) VALUES ('tea')"});
  CHECK(client.rows("SELECT * FROM found") == R"([["green <tea>"]])");
  CHECK(client.rows("SELECT * FROM words") == R"([["green"],["tea"]])");
  CHECK(client.rows("SELECT * FROM names") == R"([["word"],["hits"]])");
  CHECK(client.rows("SELECT hits FROM t") == "[[1]]");
  CHECK(client.ask("SELECT * FROM files") == "PRAGMA database_list is not available.");
}

TEST_CASE("a question changes nothing") {
  Client client;
  client.change({"CREATE TABLE t(x)"});
  for (const std::string sql :
       {"INSERT INTO t VALUES (1)", "CREATE TABLE u(x)", "DROP TABLE t", "PRAGMA user_version = 5",
        "SAVEPOINT a", "ANALYZE", "INSERT INTO t VALUES (1) RETURNING x"})
    CHECK_MESSAGE(!client.ask(sql).starts_with("{"), sql);
  CHECK(client.ask("INSERT INTO t VALUES (1)") == "A query must be read-only. Use SELECT.");
  CHECK(Client().rows("SELECT count(*) FROM sqlite_master") == "[[0]]");
}
