// Random statements, run on pages that only ever get the ranges of commits, beside plain SQLite in
// memory.
#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <random>

#include "sql/sqlite/statement.h"
#include "stored.h"
#include "support/seeds.h"

using namespace ptwop;
using test::Client;

namespace {

class Plain {
 public:
  Plain() {
    sqlite3* made = nullptr;
    sqlite3_open(":memory:", &made);
    handle_.reset(made);
    run("PRAGMA foreign_keys = ON");
    run("CREATE TABLE none(x)");
  }
  /// As a client's answer has it, but for what a statement without rows tells.
  std::string run(const std::string& sql) {
    const auto statement = sql::prepare(handle_.get(), sql);
    if (!statement) return statement.error().message;
    std::string out;
    const auto done =
        sql::append_rows(out, statement->get(), {1000, 1 << 20, 0, [] { return false; }});
    if (!done) return done.error().message;
    return sqlite3_column_count(statement->get()) > 0 ? out : "";
  }
  void begin() {
    run("DELETE FROM none");  // now changes() is 0
    sqlite3_set_last_insert_rowid(handle_.get(), 0);
    run("BEGIN");
  }
  bool going() { return !sqlite3_get_autocommit(handle_.get()); }

 private:
  sql::Handle handle_;
};

/// Statements of which most succeed at some time, and each fails at another.
class Statements {
 public:
  explicit Statements(uint64_t seed) : random_(seed) {}
  size_t below(size_t n) { return random_() % n; }

  std::string next() {
    const std::string x = fmt::format("x{}", below(4)), c = fmt::format("c{}", below(4));
    switch (below(42)) {
      case 0:
        return fmt::format("CREATE TABLE {}({} PRIMARY KEY, c9 DEFAULT 7){}", x, c,
                           below(2) ? " WITHOUT ROWID" : "");
      case 1:
        return fmt::format("CREATE TABLE {} AS SELECT n AS {}, t AS c8 FROM a", x, c);
      case 2:
        return below(3) ? "SELECT 1" : fmt::format("DROP TABLE {}", x);
      case 3:
        return fmt::format("ALTER TABLE {} ADD COLUMN {} INT NOT NULL DEFAULT 5", x, c);
      case 4:
        return fmt::format("ALTER TABLE {} RENAME COLUMN {} TO c{}", x, c, below(4));
      case 5:
        return fmt::format("ALTER TABLE {} RENAME TO x{}", x, below(4));
      case 6:
        return fmt::format("ALTER TABLE {} DROP COLUMN {}", x, c);
      case 7:
        return fmt::format("CREATE {}INDEX i{} ON {}({})", below(2) ? "UNIQUE " : "", below(4), x,
                           c);
      case 8:
        return fmt::format("DROP INDEX i{}", below(4));
      case 9:
        return fmt::format(
            "CREATE TRIGGER g{} AFTER INSERT ON {} BEGIN INSERT INTO log(what) VALUES "
            "(new.{}); UPDATE a SET n = n + 1 WHERE id = new.{}; END",
            below(3), x, c, c);
      case 10:
        return fmt::format("DROP TRIGGER g{}", below(3));
      case 11:
        return fmt::format("CREATE VIEW v{} AS SELECT * FROM {} JOIN a ON a.id = {}", below(2), x,
                           c);
      case 12:
        return fmt::format("SELECT * FROM v{}", below(2));
      case 13:
      case 14:
        return fmt::format("INSERT INTO {}({}) VALUES ({}), ({})", x, c, value(), value());
      case 15:
        return fmt::format("SELECT * FROM {} ORDER BY 1, 2 LIMIT 20", x);
      case 16:
        return fmt::format("UPDATE {} SET {} = {} WHERE {} = {}", x, c, value(), c, value());
      case 17:
        return "SAVEPOINT s";
      case 18:
        return "ROLLBACK TO s";
      case 19:
        return "RELEASE s";
      case 20:
        return fmt::format("INSERT INTO f(x) VALUES ('{} {} {}')", word(), word(), word());
      case 21:
        return fmt::format(
            "SELECT rowid, highlight(f, 0, '<', '>') FROM f WHERE f MATCH '{}' "
            "ORDER BY rank, rowid LIMIT 9",
            word());
      case 22:
        return fmt::format("DELETE FROM f WHERE rowid = {}", below(50));
      case 23:
        return fmt::format("INSERT INTO r VALUES ({}, {}, {})", below(90), below(50),
                           50 + below(50));
      case 24:
        return fmt::format("SELECT id FROM r WHERE low < {} AND high > {} ORDER BY id", below(50),
                           50 + below(50));
      case 25:
        return "SELECT a.id, b.id, t, count(*) OVER () FROM a LEFT JOIN b ON a.id = b.a "
               "ORDER BY 1, 2 LIMIT 30";
      case 26:
        return fmt::format("DELETE FROM a WHERE id % 7 = {}", below(7));
      case 27:
        return fmt::format("DELETE FROM b WHERE id % 5 = {} RETURNING id, a", below(5));
      case 28:
        return "SELECT changes(), last_insert_rowid()";
      case 29:
        return fmt::format("REPLACE INTO a VALUES ({}, {}, 'replaced')", below(200), below(900));
      case 30:
        return fmt::format("INSERT OR {} INTO a(n, t) VALUES ({}, 'x'), ({}, 'y')",
                           std::array{"ROLLBACK", "FAIL", "IGNORE", "ABORT"}[below(4)], below(1005),
                           below(1005));
      case 31:
        return fmt::format(
            "WITH RECURSIVE k(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM k WHERE i "
            "< {}) INSERT INTO log(what) SELECT printf('%.*c', i % 700, 'z') FROM k",
            below(800));
      case 32:
        return fmt::format("DELETE FROM log WHERE id % 3 = {}", below(3));
      case 33:
        return "SELECT count(*), sum(length(what)) FROM log";
      case 34:
        return fmt::format("INSERT INTO b(a) VALUES ({}) RETURNING id", below(200));
      case 35:
        return below(2) ? "ANALYZE" : "REINDEX";
      default:
        return fmt::format(
            "INSERT INTO a(n, t) VALUES ({}, '{}') ON CONFLICT(n) DO UPDATE SET t = "
            "t || excluded.t RETURNING *",
            below(1005), std::string(below(300), 'a'));
    }
  }

 private:
  std::string value() {
    switch (below(5)) {
      case 0:
        return "NULL";
      case 1:
        return fmt::format("{}.5", below(20));
      case 2:
        return fmt::format("zeroblob({})", below(6000));
      default:
        return std::to_string(below(20));
    }
  }
  std::string word() { return std::array{"red", "green", "blue", "blues", "reds"}[below(5)]; }

  std::mt19937_64 random_;
};

const std::vector<std::string> kBegun = {
    "CREATE TABLE a(id INTEGER PRIMARY KEY, n INT UNIQUE CHECK (n < 1000), t TEXT)",
    "CREATE TABLE b(id INTEGER PRIMARY KEY, a REFERENCES a ON DELETE SET NULL DEFERRABLE INITIALLY "
    "DEFERRED)",
    "CREATE TABLE log(id INTEGER PRIMARY KEY AUTOINCREMENT, what)",
    "CREATE TRIGGER gone AFTER DELETE ON a BEGIN INSERT INTO log(what) VALUES (old.t); END",
    "CREATE VIRTUAL TABLE f USING fts5(x, prefix='2')",
    "CREATE VIRTUAL TABLE r USING rtree(id, low, high)"};

/// What follows "columns" in a client's answer.
std::string rows_of(const std::string& answer) {
  if (!answer.starts_with('{')) return answer;
  const size_t from = answer.find(R"("columns")");
  return from == answer.npos ? "" : answer.substr(from, answer.size() - from - 1);
}

/// The whole contents, as text.
std::string dump(const std::function<std::string(const std::string&)>& ask) {
  const std::string schema = "FROM sqlite_master WHERE name <> 'none'";
  std::string out = ask("SELECT type, name, tbl_name, sql " + schema + " ORDER BY 1, 2");
  const std::string tables =
      ask("SELECT group_concat(name, ' ') FROM (SELECT name " + schema +
          " AND type = 'table' AND name NOT LIKE 'sqlite_stat%' ORDER BY name)");
  const size_t from = tables.find("[[\"") + 3;
  std::string names = tables.substr(from, tables.find("\"]]") - from);
  for (size_t at = 0; at < names.size();) {
    const size_t end = std::min(names.find(' ', at), names.size());
    out += ask("SELECT * FROM " + names.substr(at, end - at) + " ORDER BY 1 LIMIT 1000");
    at = end + 1;
  }
  return out;
}

/// Where two long texts part.
std::string difference(const std::string& a, const std::string& b) {
  const auto at = std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first - a.begin();
  const size_t from = static_cast<size_t>(std::max<std::ptrdiff_t>(at - 60, 0));
  return a == b ? "" : a.substr(from, 120) + "\n" + b.substr(from, 120);
}

}  // namespace

TEST_CASE("the same answers, errors and contents as plain SQLite's") {
  size_t done = 0, failed = 0, kept = 0, refused = 0;
  for (uint64_t seed = 1; seed <= test::seeds(60); ++seed) {
    CAPTURE(seed);
    Statements statements(seed);
    Plain plain;
    Client client;
    client.change(kBegun);
    for (const auto& sql : kBegun) REQUIRE(plain.run(sql) == "");
    for (int transaction = 0; transaction < 25; ++transaction) {
      client.same = client.same && statements.below(4) > 0;  // now and then another carries it out
      client.begin();
      plain.begin();
      std::string history;
      for (size_t left = statements.below(12) + 1; left > 0 && plain.going(); --left) {
        const std::string sql = statements.next(), expected = plain.run(sql),
                          answer = client.run(sql);
        history += sql + "\n  " + answer.substr(0, 100) + "\n";
        REQUIRE_MESSAGE(rows_of(answer) == expected, history);
        REQUIRE_MESSAGE(client.connection.in_transaction() == plain.going(), sql);
        ++(answer.starts_with('{') ? done : failed);
      }
      if (!plain.going()) continue;
      if (statements.below(5) == 0) {
        client.connection.rollback();
        plain.run("ROLLBACK");
        continue;
      }
      const std::string expected = plain.run("COMMIT");
      const auto changes = client.connection.commit();
      REQUIRE((changes ? "" : changes.error().message) == expected);
      if (changes) client.stored.apply(*changes);
      client.same = true;
      ++(changes ? kept : refused);
      if (!changes) plain.run("ROLLBACK");
    }
    REQUIRE(client.rows("PRAGMA integrity_check") == R"([["ok"]])");
    client.change({"INSERT INTO f(f) VALUES ('integrity-check')"});
    REQUIRE(difference(dump([&](const std::string& sql) { return rows_of(client.ask(sql)); }),
                       dump([&](const std::string& sql) { return plain.run(sql); })) == "");
  }
  MESSAGE(done, " statements, ", failed, " errors, ", kept, " commits, ", refused, " refused");
  CHECK(std::min({done / 20, failed / 10, kept, refused * 10}) > 0);
}
