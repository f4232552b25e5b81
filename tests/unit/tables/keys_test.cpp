// Generated keys with schema=own. The suite `live sqlite_oracle` compares them with SQLite's on one
// device, so these tests are mostly about restarts and several devices.
#include "devices.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const Script kJobs = {"CREATE TABLE job(id INTEGER PRIMARY KEY AUTOINCREMENT, n, code UNIQUE)"};

int64_t number_on(Devices& all, size_t device, const std::string& sql) {
  return std::stoll(all.on(device, sql).substr(2));
}

}  // namespace

TEST_CASE("keys: a new key exceeds all that the device shows, and stays below 2^53") {
  Devices all(kJobs);
  all.write(kTill, "INSERT INTO job(n) VALUES (1), (2)");
  all.write(kTill, "INSERT INTO job(n) VALUES (3)");
  CHECK(all.on(kTill, "SELECT max(id) - min(id) FROM job") == "[[2]]");
  all.write(kVan, "INSERT INTO job(n) SELECT 4");
  all.sync();
  all.write(kTill, "INSERT INTO job(n) VALUES (5)");
  all.restart(kTill);
  all.write(kTill, "INSERT INTO job(id, n) VALUES (NULL, 6), (1 << 50, 7), (NULL, 8)");
  all.write(kTill, "INSERT INTO job(id, n) VALUES (1 << 60, 10), (NULL, 9)");
  CHECK(all.on_both("SELECT group_concat(n) FROM job WHERE id < 1 << 53") ==
        R"([["1,2,3,4,5,6,7,8,9"]])");
  all.write(kTill, "INSERT INTO job(id, n) VALUES ((1 << 53) - 1, 0), (NULL, 0), (NULL, 0)");
  CHECK(all.on_both("SELECT count(*) FROM job WHERE n = 0 AND id < 1 << 53") == "[[3]]");
}

TEST_CASE("keys: devices that are apart choose different ones") {
  Devices all(kJobs);
  all.write(kTill, "INSERT INTO job(n) VALUES (1)");
  all.sync();
  all.separate();
  for (const size_t i : {kTill, kVan}) all.write(i, "INSERT INTO job(n) VALUES (2), (3)");
  CHECK(all.on_both("SELECT count(*) FROM job") == "[[5]]");
}

TEST_CASE("keys: AUTOINCREMENT remembers its start and deleted rows, on every device") {
  Devices all({kJobs[0], "INSERT INTO sqlite_sequence VALUES ('job', 1 << 40)"});
  all.write(kVan, "INSERT INTO job(n) VALUES (1)");
  CHECK(number_on(all, kTill, "SELECT id FROM job") > int64_t{1} << 40);
  all.write(kVan, "INSERT INTO job(id) VALUES (1 << 45)");
  all.write(kVan, "DELETE FROM job");
  CHECK(all.on(kTill, "SELECT * FROM job") == "[]");
  all.restart(kTill);
  all.write(kTill, "INSERT INTO job(n) VALUES (2)");
  CHECK(number_on(all, kTill, "SELECT id FROM job") > int64_t{1} << 45);
  all.write(kTill, "UPDATE sqlite_sequence SET seq = 1 << 50");
  CHECK(all.on(kTill, "SELECT count(*) FROM job") == "[[1]]");
  all.write(kTill, "INSERT INTO job(n) VALUES (3)");
  CHECK(number_on(all, kTill, "SELECT max(id) FROM job") > int64_t{1} << 50);
}

TEST_CASE("keys: devices that add a deleted link again agree on a new key") {
  Devices all(kJobs);
  const std::string add = "INSERT OR IGNORE INTO job(code) VALUES ('a')";
  all.write(kTill, add);
  const std::string first = all.on_both("SELECT id FROM job");
  all.write(kTill, "DELETE FROM job");
  all.sync();
  all.separate();
  for (const size_t i : {kTill, kVan}) all.write(i, add);
  CHECK(all.on_both("SELECT id FROM job") != first);
  CHECK(all.on_both("SELECT count(*) FROM job") == "[[1]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("keys: a transaction that is replayed after a conflict gets the same ones") {
  Devices all(kJobs);
  all.write(kTill, "INSERT INTO job(id, n) VALUES (1, 0)");
  all.sync();
  const Script script = {"UPDATE job SET n = n + 1 WHERE id = 1",
                         "INSERT INTO job(n) VALUES (7), (8) RETURNING id"};
  const std::string tx = all.begin(kTill), results = sim::must(all.exec(kTill, script, tx));
  all.write(kVan, "UPDATE job SET n = 5");
  all.run_ms(500);
  REQUIRE(all.commit(kTill, tx).error().code == Code::other_version);
  CHECK(sim::must(all.exec(kTill, script, all.begin(kTill))) == results);
}

TEST_CASE("keys: equal seeds stay apart, however a device groups the migrations") {
  Devices all(
      {kNotes[0], "CREATE TABLE log(line)",
       "CREATE TRIGGER t AFTER INSERT ON note BEGIN INSERT INTO log VALUES ('added'); END"});
  const Script seeds = {"INSERT INTO note(title) VALUES ('a')",
                        "INSERT OR ABORT INTO note DEFAULT VALUES"};
  for (int i = 0; i < 2; ++i) all.upgrade(kTill, seeds);
  SUBCASE("before a sync") { all.separate(); }
  SUBCASE("after a sync") { all.sync(); }
  all.upgrade(kVan, {seeds[0], seeds[1], seeds[0], seeds[1]});
  CHECK(all.on_both("SELECT count(*), count(title), (SELECT count(*) FROM log) FROM note") ==
        "[[4,2,4]]");
}

TEST_CASE("keys: a generated key does not make REPLACE miss a foreign key") {
  Devices all(
      {"CREATE TABLE tree(id INTEGER PRIMARY KEY, parent REFERENCES tree ON DELETE SET NULL)"});
  CHECK(mentions(all.error_of(kTill, {"REPLACE INTO tree(parent) VALUES (7)"}), "FOREIGN KEY"));
  all.write(kTill, "REPLACE INTO tree(parent) SELECT NULL RETURNING id");
}

TEST_CASE("keys: a late migration repeats a trigger's seed, whatever its statement") {
  Devices all(
      {"CREATE TABLE log(line)", "CREATE VIEW latest AS SELECT 1 AS n",
       "CREATE TRIGGER u INSTEAD OF UPDATE ON latest BEGIN INSERT INTO log VALUES (0); END"});
  const Script script = {
      "CREATE TABLE tag(name UNIQUE ON CONFLICT IGNORE)",
      "CREATE TRIGGER t AFTER INSERT ON tag BEGIN INSERT INTO log VALUES (new.name); END",
      "INSERT INTO tag VALUES (1), (1)", "INSERT OR ROLLBACK INTO tag VALUES (2)",
      "UPDATE latest SET n = 2"};
  all.upgrade(kTill, script);
  all.sync();
  all.upgrade(kVan, script);
  CHECK(all.on_both("SELECT line FROM log ORDER BY 1") == "[[0],[1],[2]]");
}

TEST_CASE("keys: a later migration may repeat a seed with REPLACE") {
  Devices all({kJobs[0], "INSERT INTO job(code) VALUES ('a'), ('b'), (NULL)"});
  all.upgrade(kTill, {"REPLACE INTO job(code) VALUES ('a'), ('c')",
                      "REPLACE INTO job(code) VALUES (NULL)"});
  CHECK(all.on_both("SELECT code FROM job ORDER BY 1") == R"([[null],[null],["a"],["b"],["c"]])");
}

TEST_CASE("keys: a migration may look for a key that SQLite gives to no default row") {
  const Script roles = {"CREATE TABLE role(id INTEGER PRIMARY KEY, name)",
                        "INSERT INTO role(name) VALUES ('a'), ('b'), ('c')",
                        "PRAGMA user_version = 1"};
  const auto update = [](int key) {
    return "UPDATE role SET name = 'x' WHERE id = " + std::to_string(key);
  };
  Devices all(roles);
  const auto is_refused = [&all](const Script& script) {
    return mentions(all.refusal_of(kTill, script), "keys are not 1, 2, 3");
  };
  all.write(kTill, "INSERT INTO role(name) VALUES ('u'), ('v'), ('w'), ('x'), ('y')");
  all.write(kTill, "DELETE FROM role WHERE name > 'v'");
  CHECK(is_refused({update(3)}));
  CHECK(is_refused({"DELETE FROM role WHERE name = 'a'", update(3)}));
  CHECK(is_refused({"INSERT INTO role VALUES (20, 'd'), (NULL, 'e')", update(21)}));
  CHECK(is_refused({"INSERT INTO role(name) VALUES ('d'), ('e')",
                    "DELETE FROM role WHERE name = 'd'", update(5)}));
  const Script second = {update(7), "DELETE FROM role WHERE id IN (4, 100)",
                         "DELETE FROM role WHERE name = 'a'", "PRAGMA user_version = 2"};
  all.upgrade(kTill, second);
  // The default rows of a later version must not stop a device that is behind.
  all.upgrade(kTill, {"INSERT INTO role(name) VALUES ('d'), ('e'), ('f'), ('g'), ('h')",
                      "PRAGMA user_version = 3"});
  all.sync();
  all.upgrade(kVan, second);
  CHECK(all.on_both("SELECT count(*) FROM role WHERE name = 'x'") == "[[0]]");
}

TEST_CASE("keys: on a new device, a deleted default row has used up its key") {
  Devices all;
  all.upgrade(kTill, {"CREATE TABLE role(id INTEGER PRIMARY KEY, name)",
                      "INSERT INTO role(name) VALUES ('a'), ('b')", "PRAGMA user_version = 1"});
  all.upgrade(kTill, {"DELETE FROM role WHERE name = 'a'", "PRAGMA user_version = 2"});
  CHECK(mentions(all.refusal_of(kTill, {"UPDATE role SET name = 'x' WHERE id = 2"}), "1, 2, 3"));
  CHECK(all.refusal_of(kTill, {"UPDATE role SET name = 'x' WHERE id = 3"}) == "");
}

TEST_CASE("keys: a migration that assumes SQLite's generated keys is refused") {
  Devices all({"CREATE TABLE role(id INTEGER PRIMARY KEY, name)",
               "CREATE TABLE user(id INTEGER PRIMARY KEY, role REFERENCES role)",
               "INSERT INTO role(name) VALUES ('admin')", "INSERT INTO role VALUES (7, 'guest')"});
  all.write(kTill, "INSERT INTO user DEFAULT VALUES");
  for (const char* const sql : {"INSERT INTO user(role) VALUES (1)", "UPDATE user SET role = '1'",
                                "ALTER TABLE user ADD other DEFAULT 1 REFERENCES role(id)",
                                "UPDATE role SET name = 'root' WHERE role.id = 1",
                                "DELETE FROM role WHERE id IN (7000, 1) AND name = 'admin'"})
    CHECK(mentions(all.refusal_of(kTill, {sql}), "keys are not 1, 2, 3"));
  all.upgrade(kTill, {"UPDATE user SET role = (SELECT id FROM role WHERE name = 'admin')"});
  all.write(kTill, "DELETE FROM role WHERE id = 7");
  all.upgrade(kTill, {"DELETE FROM user WHERE id = 1", "DELETE FROM role WHERE id = 7"});
  all.upgrade(kTill, {"INSERT INTO user(role) VALUES (7)"});
  CHECK(all.on(kTill, "SELECT kind FROM ptwop_conflicts") == R"([["foreign_key"]])");
  CHECK(all.error_of(kTill, {"PRAGMA foreign_keys = OFF", "UPDATE user SET role = 1"}) == "");
  all.upgrade(kTill,
              {"CREATE TABLE copy(id INTEGER PRIMARY KEY, role REFERENCES role, n DEFAULT 1)",
               "INSERT INTO copy(id, role) SELECT * FROM user", "PRAGMA user_version = 1"});
}
