#include <fmt/format.h>

#include "stored.h"

using namespace ptwop;
using test::Client;

namespace {

const std::vector<std::string> kRebuild = {
    "CREATE TABLE new(id INTEGER PRIMARY KEY, name NOT NULL)",
    "INSERT INTO new SELECT * FROM maker", "DROP TABLE maker", "ALTER TABLE new RENAME TO maker"};

void make_maker_and_part(Client& client, const std::string& action = "CASCADE",
                         const std::string& table_options = "") {
  client.change(
      {"CREATE TABLE maker(id INTEGER PRIMARY KEY, name)",
       fmt::format("CREATE TABLE part(name PRIMARY KEY, maker REFERENCES Maker ON DELETE {}) {}",
                   action, table_options),
       "INSERT INTO maker VALUES (1, 'a'), (2, 'b')",
       "INSERT INTO part VALUES ('bolt', 1), ('nut', 2)"});
}

/// Runs the statements, which must all succeed, and returns why the commit was refused.
Error refused_commit(Client& client, const std::vector<std::string>& statements) {
  client.begin();
  for (const std::string& sql : statements) CHECK_MESSAGE(client.run(sql).starts_with('{'), sql);
  const auto changes = client.connection.commit();
  REQUIRE_FALSE(changes.ok());
  CHECK_FALSE(client.connection.in_transaction());
  return changes.error();
}

}  // namespace

TEST_CASE("rebuilding a table keeps the rows that refer to it") {
  for (const std::string action : {"CASCADE", "SET NULL", "SET DEFAULT", "RESTRICT", "NO ACTION"}) {
    CAPTURE(action);
    Client client;
    make_maker_and_part(client, action);
    client.change(kRebuild);
    CHECK(client.rows("SELECT maker FROM part ORDER BY 1") == "[[1],[2]]");
  }
}

TEST_CASE("foreign keys are enforced again after a DROP TABLE") {
  Client client;
  make_maker_and_part(client);
  std::vector<std::string> statements = kRebuild;
  statements.emplace_back("DELETE FROM maker WHERE id = 1");
  client.change(statements);
  CHECK(client.rows("SELECT maker FROM part") == "[[2]]");
}

TEST_CASE("a DROP TABLE that leaves new orphans is refused at the commit") {
  const std::vector<std::vector<std::string>> transactions = {
      {"DROP TABLE maker"},
      {kRebuild[0], "INSERT INTO new SELECT * FROM maker WHERE id = 1", kRebuild[2], kRebuild[3]},
      // SQLite makes `part` refer to `old`.
      {"ALTER TABLE maker RENAME TO old", "CREATE TABLE maker AS SELECT * FROM old",
       "DROP TABLE old"},
      {"DROP TABLE maker", "CREATE TABLE maker(id INTEGER PRIMARY KEY)",
       "ALTER TABLE maker RENAME TO a", "ALTER TABLE part RENAME TO b"},
      {"CREATE TABLE z(a REFERENCES part)", "DROP TABLE maker", "ALTER TABLE z RENAME TO z2",
       "ALTER TABLE part RENAME TO z"},
      // Deferred violations, which SQLite forgets when the parent is refilled.
      {"PRAGMA defer_foreign_keys = ON", "INSERT INTO part VALUES ('x', 7)", "DROP TABLE maker",
       "CREATE TABLE maker(id INTEGER PRIMARY KEY)", "INSERT INTO maker VALUES (1), (2)"},
      {"PRAGMA defer_foreign_keys = ON", "DROP TABLE maker", "INSERT INTO stock VALUES (7)",
       "CREATE TABLE maker(id INTEGER PRIMARY KEY)", "INSERT INTO maker VALUES (1), (2)"},
      // The parent key is no longer unique.
      {"DROP TABLE maker", "CREATE TABLE maker AS SELECT 1 AS id UNION SELECT 2"}};
  for (const std::string options : {"", "WITHOUT ROWID"})
    for (const auto& statements : transactions) {
      CAPTURE(statements.back());
      Client client;
      make_maker_and_part(client, "CASCADE", options);
      client.change({"CREATE TABLE shelf(id INTEGER PRIMARY KEY)",
                     "CREATE TABLE stock(shelf REFERENCES shelf)"});
      const Error error = refused_commit(client, statements);
      CHECK(error.data == R"("constraint":"foreign_key")");
      CHECK(error.message.find("PRAGMA foreign_keys=OFF") != std::string::npos);
      CHECK(client.rows("SELECT count(*) FROM part JOIN maker ON maker = id") == "[[2]]");
    }
}

TEST_CASE("a DROP TABLE that leaves no new orphans commits") {
  Client client;
  make_maker_and_part(client);
  SUBCASE("both tables, the parent first") {
    client.change({"DROP TABLE maker", "DROP TABLE part"});
  }
  SUBCASE("the referring rows too") { client.change({"DELETE FROM part", "DROP TABLE maker"}); }
  SUBCASE("rolled back") { client.change({"SAVEPOINT a", "DROP TABLE maker", "ROLLBACK TO a"}); }
  SUBCASE("only explained") { client.change({"EXPLAIN DROP TABLE maker"}); }
  SUBCASE("with a deferred violation in the dropped table") {
    client.change(
        {"PRAGMA defer_foreign_keys = ON", "INSERT INTO part VALUES ('x', 9)", "DROP TABLE part"});
  }
  SUBCASE("with old orphans") {
    client.change({"PRAGMA foreign_keys = OFF", "INSERT INTO part VALUES ('x', 9)",
                   "CREATE TABLE other(a REFERENCES nowhere)", "INSERT INTO other VALUES (1)"});
    client.change(kRebuild);
    CHECK(client.rows("SELECT count(*) FROM part") == "[[3]]");
    // Removing the old one does not excuse a new one.
    refused_commit(client, {"DELETE FROM part WHERE name = 'x'", "DROP TABLE maker"});
  }
}

TEST_CASE("PRAGMA foreign_keys holds until the transaction ends") {
  Client client;
  make_maker_and_part(client);
  client.begin();
  client.run("PRAGMA foreign_keys = off");
  CHECK(client.run("PRAGMA foreign_keys").find("[[0]]") != std::string::npos);
  client.run("DELETE FROM maker WHERE id = 1");
  client.run("PRAGMA foreign_keys('ON')");
  client.run("DELETE FROM maker WHERE id = 2");
  client.run("PRAGMA foreign_keys = 0");
  client.commit();
  CHECK(client.rows("SELECT maker FROM part") == "[[1]]");
  client.begin();
  CHECK(client.run("INSERT INTO part VALUES ('x', 9)").find("FOREIGN KEY") != std::string::npos);
  client.change({"PRAGMA foreign_keys = no", "DROP TABLE maker"});
  CHECK(client.rows("SELECT maker FROM part") == "[[1]]");
}

TEST_CASE("a session continues in the next transaction") {
  Client client;
  client.change({"CREATE TABLE t(x)"});
  const std::string session =
      R"({"foreign_keys":false,"last_insert_rowid":7,"changes":2,"total_changes":5})";
  client.begin();
  client.connection.resume(*json::parse(session));
  CHECK(client.connection.session() == session);
  client.run("INSERT INTO t VALUES (last_insert_rowid()), (changes()), (total_changes())");
  client.connection.resume(*json::parse("{}"));
  CHECK(client.connection.session() ==
        R"({"foreign_keys":false,"last_insert_rowid":3,"changes":3,"total_changes":8})");
  client.run("DELETE FROM t WHERE 0");
  CHECK(client.run("SELECT changes()").find("[[0]]") != std::string::npos);
  client.commit();
  CHECK(client.rows("SELECT x FROM t") == "[[7],[2],[5]]");
}
