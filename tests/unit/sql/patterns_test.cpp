// LIKE and GLOB, compared with SQLite's own, and PRAGMA case_sensitive_like.
#include "sql/sqlite/patterns.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <random>

#include "sql/sqlite/statement.h"
#include "sql/sqlite/watchdog.h"
#include "stored.h"

namespace ptwop::test {
namespace {

sql::Handle open_in_memory() {
  sql::Handle handle;
  REQUIRE(sql::open_database(handle, ":memory:", SQLITE_OPEN_READWRITE) == SQLITE_OK);
  return handle;
}

/// The first column of the last row, or the error.
std::string outcome_of(sqlite3* connection, const std::string& query) {
  std::string value;
  const auto done = sql::execute(connection, query, [&](sqlite3_stmt* row) {
    value = sql::text_at(row, 0);
    return true;
  });
  return done ? value : done.error().message;
}

std::string random_text(std::mt19937& random, const std::vector<std::string>& parts) {
  std::string text;
  for (size_t left = random() % 7; left > 0; --left) text += parts[random() % parts.size()];
  return text;
}

bool has(const std::string& text, std::string_view part) { return text.find(part) != text.npos; }

TEST_CASE("random patterns match as in SQLite") {
  const std::vector<std::string> like = {"a", "A",  "b", "%",    "%",    "_",
                                         "ä", "\\", "Ä", "\xc3", "\xa4", "\xef\xbf\xbf"},
                                 glob = {"a", "c", "b", "*", "*", "?", "[",     "[",
                                         "]", "]", "^", "-", "ä", "A", "[a-c]", "[^b]"};
  std::mt19937 random(1);
  const sql::Handle plain = open_in_memory();
  for (const bool exact : {false, true}) {
    if (exact) sql::run_script(plain.get(), "PRAGMA case_sensitive_like=ON");
    const auto query = sql::prepare(plain.get(), "SELECT ?2 LIKE ?1 ESCAPE ?3, ?2 GLOB ?1");
    REQUIRE(query.ok());
    sqlite3_stmt* const row = query->get();
    int matches = 0;
    for (int i = 0; i < 100'000; ++i) {
      const auto& parts = i % 2 == 0 ? like : glob;
      const std::string pattern = random_text(random, parts), text = random_text(random, parts);
      const char escape = "\\%_a!"[random() % 5];
      sqlite3_bind_text(row, 1, pattern.c_str(), -1, SQLITE_STATIC);
      sqlite3_bind_text(row, 2, text.c_str(), -1, SQLITE_STATIC);
      sqlite3_bind_text(row, 3, &escape, 1, SQLITE_STATIC);
      sqlite3_step(row);
      const bool likes = sqlite3_column_int(row, 0) != 0, globs = sqlite3_column_int(row, 1) != 0;
      sqlite3_reset(row);
      matches += likes + globs;
      if (likes != sql::matches_pattern(pattern.c_str(), text.c_str(),
                                        exact ? sql::kExactLikeSyntax : sql::kLikeSyntax,
                                        static_cast<uint32_t>(escape)) ||
          globs != sql::matches_pattern(pattern.c_str(), text.c_str(), sql::kGlobSyntax))
        FAIL(text << " with the pattern " << pattern << " and the escape " << escape);
    }
    CHECK(matches > 5000);
  }
}

TEST_CASE("LIKE takes arguments of all types as in SQLite") {
  const std::vector<std::string> values = {"NULL",
                                           "''",
                                           "x'61'",
                                           "1",
                                           "1.5",
                                           "'A'",
                                           "'a%'",
                                           "'%'",
                                           "'_'",
                                           "'ä'",
                                           "'ab'",
                                           "'a' || char(0) || 'b'",
                                           "printf('%1001s', '')"};
  for (const bool exact : {false, true}) {
    const sql::Handle plain = open_in_memory(), ours = open_in_memory();
    sqlite3_limit(plain.get(), SQLITE_LIMIT_LIKE_PATTERN_LENGTH, sql::kPatternBytesMax);
    if (exact) sql::run_script(plain.get(), "PRAGMA case_sensitive_like=ON");
    REQUIRE(sql::replace_like(ours.get(), exact).ok());
    const auto compare = [&](const std::string& query) {
      CHECK_MESSAGE(outcome_of(ours.get(), query) == outcome_of(plain.get(), query), query);
    };
    for (const std::string& text : values)
      for (const std::string& pattern : values) {
        const std::string query = fmt::format("SELECT {} LIKE {}", text, pattern);
        compare(query);
        for (const std::string& escape : values)
          compare(fmt::format("{} ESCAPE {}", query, escape));
      }
  }
}

TEST_CASE("one slow LIKE or GLOB call is interrupted") {
  const std::atomic<bool> stopping = true;
  const sql::Watchdog watchdog(stopping);
  const sql::Handle ours = open_in_memory(), other = open_in_memory();
  REQUIRE(sql::apply_limits(ours.get()).ok());
  // SQLite itself does not learn of the interruption, so only a replacement can fail.
  const sql::Watch watch(other.get(), [] { return true; });
  while (!sql::Watch::interrupted()) std::this_thread::yield();
  for (const char* const comparison : {"LIKE '%'", "GLOB '*'"}) {
    const auto query = sql::prepare(
        ours.get(),
        fmt::format("SELECT hex(zeroblob(500000)) {} || hex(zeroblob(490)) || '1'", comparison));
    REQUIRE(query.ok());
    sql::replace_glob_if_slow(query->get());
    CHECK(sqlite3_step(query->get()) == SQLITE_INTERRUPT);
  }
}

TEST_CASE("GLOB is replaced only for a pattern that may be slow") {
  const auto is_replaced = [](const std::string& pattern, const std::string& argument = "") {
    const sql::Handle ours = open_in_memory();
    const auto query = sql::prepare(ours.get(), "SELECT ('a' GLOB " + pattern + ") AND 1");
    REQUIRE(query.ok());
    sqlite3_bind_text(query->get(), 1, argument.c_str(), -1, SQLITE_STATIC);
    return sql::replace_glob_if_slow(query->get());
  };
  const std::string many(100, 'a');
  CHECK(!is_replaced("'abc*'"));
  CHECK(!is_replaced("('abc*')"));
  CHECK(!is_replaced("?", many + "*.txt"));
  CHECK(is_replaced("?", "*" + many));
  CHECK(is_replaced("('*') || ?"));
  CHECK(is_replaced("lower(?)"));
}

TEST_CASE("LIKE and GLOB use an index for a prefix") {
  Client client;
  client.change({"CREATE TABLE t(a TEXT UNIQUE, b TEXT COLLATE NOCASE UNIQUE, c)",
                 "INSERT INTO t VALUES ('abcd', 'ABCD', 1)"});
  const auto searches = [&](const std::string& condition) {
    return has(client.run("EXPLAIN QUERY PLAN SELECT c FROM t WHERE " + condition), "SEARCH");
  };
  for (const bool exact : {false, true, false}) {
    client.begin();
    if (exact) client.run("PRAGMA case_sensitive_like=ON");
    CHECK(searches("a LIKE 'abc%'") == exact);
    CHECK(searches("b LIKE 'abc%'") == !exact);
    CHECK(searches("b LIKE 'a!_c%' ESCAPE '!'") == !exact);
    CHECK(searches("a GLOB 'abc*'"));
    CHECK(has(client.run("SELECT count(*) FROM t WHERE b LIKE 'abc%'"), exact ? "[[0]]" : "[[1]]"));
    CHECK(has(client.run("SELECT a GLOB 'a' || '*' FROM t"), "[[1]]"));
    client.commit();
  }
}

TEST_CASE("case_sensitive_like is refused where a table or index depends on it") {
  for (const char* const definition :
       {"CREATE INDEX x ON t(a) WHERE a LIKE 'a%'", "CREATE INDEX x ON t(like('a%', a))",
        "CREATE TABLE x(a CHECK (a NOT LIKE '%' || 'a'))", "CREATE TABLE x(a, b AS (a LIKE a))"}) {
    CAPTURE(definition);
    const std::string drop = has(definition, "INDEX") ? "DROP INDEX x" : "DROP TABLE x";
    Client client;
    client.change({"CREATE TABLE t(a)", "PRAGMA case_sensitive_like=ON"});
    client.begin();
    client.run("PRAGMA case_sensitive_like=ON");
    CHECK(has(client.run(definition), "cannot use LIKE"));
    client.change({definition});
    client.begin();
    client.run("PRAGMA case_sensitive_like=ON");
    CHECK(has(client.run("INSERT INTO t VALUES ('A')"), "the definition of \"x\" uses LIKE"));
    for (const std::string& sql :
         std::vector<std::string>{"PRAGMA case_sensitive_like=OFF", "SAVEPOINT s", drop,
                                  "PRAGMA case_sensitive_like=ON", "SELECT 1", "ROLLBACK TO s"})
      CHECK(client.run(sql).starts_with("{"));
    CHECK(has(client.run("INSERT INTO t VALUES ('A')"), "uses LIKE"));
  }
}

TEST_CASE("views, triggers and patterns without letters allow case_sensitive_like") {
  Client client;
  client.change({"PRAGMA case_sensitive_like=ON",
                 "CREATE TABLE t(a CHECK (a LIKE '%@%'), likes, like)",
                 "CREATE VIEW v AS SELECT count(*) FROM t WHERE a LIKE 'a%'",
                 "CREATE TRIGGER r AFTER INSERT ON t WHEN new.a LIKE 'a%' BEGIN DELETE FROM t; END",
                 "INSERT INTO t(a) VALUES ('A@b')"});
  CHECK(client.rows("SELECT * FROM v") == "[[1]]");
  client.begin();
  client.connection.resume(*json::parse(R"({"case_sensitive_like":true})"));
  CHECK(has(client.run("SELECT * FROM v"), "[[0]]"));
  CHECK(has(client.connection.session(), R"("case_sensitive_like":true)"));
}

}  // namespace
}  // namespace ptwop::test
