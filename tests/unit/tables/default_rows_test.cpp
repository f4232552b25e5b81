// The rows that a migration inserts, when several devices run it.
#include "releases.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const std::string kPlanTable = "CREATE TABLE plan(id INTEGER PRIMARY KEY, name, token)";
const std::string kRandomPlan = "INSERT INTO plan(name, token) VALUES ('Free', random())";
const std::string kPlanNames = "SELECT name FROM plan ORDER BY name";
const std::string kListedTables = "SELECT table_name FROM ptwop_conflicts";

}  // namespace

TEST_CASE("default rows: one that a device has received is not inserted again") {
  Script first = kItems, second = release(2, {kPlanTable, kRandomPlan});
  SUBCASE("in a new table") {}
  SUBCASE("in an old table") {
    first = Script{kPlanTable} + first;
    second = release(2, {kRandomPlan});
  }
  SUBCASE("under UNIQUE") {
    first = Script{kPlanTable, "CREATE UNIQUE INDEX once ON plan(name)"} + first;
    second = release(2, {kRandomPlan});
  }
  SUBCASE("with a random key") {
    second = release(2, {"CREATE TABLE plan(id TEXT PRIMARY KEY, name)",
                         "INSERT INTO plan VALUES (hex(randomblob(16)), 'Free')"});
  }
  SUBCASE("in a step that reads a late row") {
    second = release(2, {kPlanTable, kRandomPlan, kCents[0]});
  }
  Devices all(first);
  all.upgrade(kTill, second);
  all.write(kVan, "INSERT INTO item VALUES (1, 'late', 1)");
  all.sync();
  all.upgrade(kVan, second);
  all.sync();
  all.upgrade(kPhone, first + second);
  CHECK(all.on_both(kPlanNames) == R"([["Free"]])");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("default rows: one that a user has deleted or replaced does not return") {
  const Script plans = release(2, {kPlanTable, kRandomPlan});
  Devices all(kItems);
  all.upgrade(kTill, plans);
  std::string names = "[]";
  SUBCASE("deleted") { all.write(kTill, "DELETE FROM plan"); }
  SUBCASE("replaced") {
    all.write(kTill, "REPLACE INTO plan SELECT id, 'Mine', 0 FROM plan");
    names = R"([["Mine"]])";
  }
  all.sync();
  all.upgrade(kVan, plans);
  CHECK(all.on_both(kPlanNames) == names);
}

TEST_CASE("default rows: one that no run has written is inserted") {
  Devices all(kItems);
  all.upgrade(kPhone, release(2, {kItems[0], kPlanTable}));  // A new device skips the old steps.
  all.write(kPhone, "INSERT INTO plan(name) VALUES ('Mine')");
  all.sync();
  all.upgrade(kTill, release(2, {kPlanTable, kRandomPlan}));
  CHECK(all.on(kPhone, kPlanNames) == R"([["Free"],["Mine"]])");
}

TEST_CASE("default rows: each step decides on its own, and those after the last one are written") {
  const Script plans = release(2, {kPlanTable, kRandomPlan});
  const std::string pro = "INSERT INTO plan(name, token) VALUES ('Pro', random())";
  Devices all(kItems);
  all.upgrade(kTill, plans);
  all.sync();
  SUBCASE("a later step") { all.upgrade(kVan, plans + release(3, {pro})); }
  SUBCASE("no step") { all.upgrade(kVan, plans + Script{pro}); }
  CHECK(all.on_both(kPlanNames) == R"([["Free"],["Pro"]])");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("default rows: one that a late row refers to is inserted and listed") {
  std::string column = "ALTER TABLE item ADD plan";
  SUBCASE("by a foreign key") { column += " REFERENCES plan"; }
  SUBCASE("by its generated key") {}
  const Script plans =
      release(2, {kPlanTable, kRandomPlan, column, "UPDATE item SET plan = (SELECT id FROM plan)"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'old', 1)");
  all.upgrade(kTill, plans);
  all.write(kVan, "INSERT INTO item VALUES (2, 'late', 1)");
  all.sync();
  all.upgrade(kVan, plans);
  CHECK(all.on_both("SELECT count(DISTINCT plan.id) FROM item JOIN plan ON plan = plan.id") ==
        "[[2]]");
  CHECK(all.on_both("SELECT table_name, row_key = (SELECT plan FROM item WHERE id = 2) FROM "
                    "ptwop_conflicts") == R"([["plan",1]])");
}

TEST_CASE("default rows: those of concurrent runs are listed if they differ") {
  std::string insert = kRandomPlan, listed = R"([["plan"],["plan"]])";
  SUBCASE("random") {}
  SUBCASE("equal") {
    insert = "INSERT INTO plan(name) VALUES ('Free')";
    listed = "[]";
  }
  SUBCASE("one run had more rows") {
    insert = "INSERT INTO plan(name) SELECT 'Free' UNION SELECT name FROM item";
    listed = R"([["plan"]])";
  }
  Devices all(kItems);
  all.separate();
  all.write(kVan, "INSERT INTO item VALUES (1, 'late', 1)");
  for (const size_t i : {kTill, kVan}) all.upgrade(i, release(2, {kPlanTable, insert}));
  CHECK(all.on_both(kListedTables) == listed);
  all.write(kTill, "DELETE FROM ptwop_conflicts");
  CHECK(all.on_both(kListedTables) == "[]");
}

TEST_CASE("default rows: each old parent gets one child") {
  std::string value = "random()";
  bool edits = false;
  SUBCASE("with a random value") {}
  SUBCASE("with a copy that a late edit outdates") {
    value = "name";
    edits = true;
  }
  const Script children =
      release(2, {"CREATE TABLE child(id INTEGER PRIMARY KEY, item INT REFERENCES item, value)",
                  "INSERT INTO child(item, value) SELECT id, " + value + " FROM item"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'old', 1)");
  all.sync();
  all.upgrade(kTill, children);
  all.write(kTill, "INSERT INTO item VALUES (2, 'new', 1)");
  all.write(kVan, "INSERT INTO item VALUES (3, 'late', 1)");
  if (edits) all.write(kVan, "UPDATE item SET name = 'edited' WHERE id = 1");
  all.sync();
  all.upgrade(kVan, children);
  CHECK(all.on_both("SELECT item FROM child ORDER BY 1") == "[[1],[3]]");
  CHECK(all.on_both(kListedTables) == R"([["child"]])");
}

TEST_CASE("default rows: a late row is copied although no key refers to it") {
  Script first = kItems, copy;
  SUBCASE("into a new table") {
    copy = {kPlanTable, "INSERT INTO plan(name) SELECT name FROM item"};
  }
  SUBCASE("if the table lacks it") {
    first = Script{kPlanTable, "CREATE UNIQUE INDEX once ON plan(name)"} + first;
    copy = {"INSERT OR IGNORE INTO plan(name) SELECT name FROM item"};
  }
  Devices all(first);
  all.write(kTill, "INSERT INTO item VALUES (1, 'old', 1)");
  all.upgrade(kTill, release(2, copy));
  all.write(kVan, "INSERT INTO item VALUES (2, 'late', 1)");
  all.sync();
  all.upgrade(kVan, release(2, copy));
  CHECK(all.on_both(kPlanNames) == R"([["late"],["old"]])");
  CHECK(all.on_both(kListedTables) == R"([["plan"]])");
}

TEST_CASE("default rows: a copy that a late edit changes or removes is listed") {
  Script copy;
  std::string edit = "UPDATE item SET name = 'edited' WHERE id = 1";
  bool syncs = true;
  const auto with_the_same_key = [&] {
    copy = {kPlanTable, "INSERT INTO plan(id, name) SELECT id, name FROM item WHERE name NOTNULL"};
  };
  const std::string child =
      "CREATE TABLE plan(id INTEGER PRIMARY KEY, name, item INT REFERENCES item)";
  SUBCASE("changed") { with_the_same_key(); }
  SUBCASE("changed in a concurrent run") {
    with_the_same_key();
    syncs = false;
  }
  SUBCASE("removed") {
    with_the_same_key();
    edit = "UPDATE item SET name = NULL WHERE id = 1";
  }
  SUBCASE("removed, with a generated key") {
    copy = {child, "INSERT INTO plan(name, item) SELECT name, id FROM item WHERE name NOTNULL"};
    edit = "UPDATE item SET name = NULL WHERE id = 1";
  }
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'first', 1), (2, 'second', 2)");
  all.sync();
  all.separate();
  all.upgrade(kTill, release(2, copy));
  all.write(kVan, edit);
  if (syncs) all.sync();
  all.upgrade(kVan, release(2, copy));
  CHECK(all.on_both("SELECT table_name, row_key FROM ptwop_conflicts") == R"([["plan",null]])");
}

TEST_CASE("default rows: a copy is listed if the app makes none after a late edit") {
  const Script start = {"CREATE TABLE plan(id INTEGER PRIMARY KEY, name, item INT REFERENCES item)",
                        "SELECT id, name FROM item"};
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'first', 1)");
  all.sync();
  all.upgrade(kTill,
              release(2, start + Script{"INSERT INTO plan(name, item) VALUES ('first', 1)"}));
  all.write(kVan, "UPDATE item SET name = NULL");
  all.sync();
  all.upgrade(kVan, release(2, start));
  CHECK(all.on_both(kListedTables) == R"([["plan"]])");
}

TEST_CASE("default rows: a later step's equal row is another one, also where the first arrived") {
  const std::string insert = "INSERT INTO item(name, price) VALUES ('Free', 1)";
  Script first = release(2, {insert});
  SUBCASE("the step comes last") {}
  SUBCASE("the step comes first") { std::ranges::reverse(first); }
  const Script second = release(3, {kCents[0], insert});
  Devices all(kItems);
  all.upgrade(kTill, first);
  all.sync();
  all.upgrade(kVan, first);
  all.upgrade(kVan, second);
  CHECK(all.on_both("SELECT price FROM item ORDER BY 1") == "[[1],[100]]");
  all.upgrade(kTill, second);
  CHECK(all.on_both("SELECT price FROM item ORDER BY 1") == "[[1],[100]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("default rows: equal ones of several steps get the same keys in any grouping") {
  const auto step = [](int version) {
    return release(version, {"INSERT INTO item(name, price) VALUES ('Free', 1)"});
  };
  Devices all(kItems);
  all.upgrade(kTill, step(2) + step(3));
  all.sync();
  all.upgrade(kVan, step(2));
  all.upgrade(kVan, step(3) + step(4));
  CHECK(all.on_both("SELECT count(*) FROM item") == "[[3]]");
  all.upgrade(kTill, step(4));
  CHECK(all.on_both("SELECT count(*) FROM item") == "[[3]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("default rows: a later step replaces one that has arrived from another device") {
  std::string insert = "INSERT INTO plan(name, token) VALUES ('Free', 1)", replace, rows = "[[2]]";
  SUBCASE("by its name") { replace = "REPLACE INTO plan(name, token) VALUES ('Free', 2)"; }
  SUBCASE("with the same values") {
    replace = "REPLACE INTO plan(name, token) VALUES ('Free', 1)";
    rows = "[[1]]";
  }
  SUBCASE("by its key") {
    insert = "INSERT INTO plan VALUES (1, 'Free', 1)";
    replace = "REPLACE INTO plan VALUES (1, 'Free', 2)";
  }
  const Script first = release(2, {kPlanTable, "CREATE UNIQUE INDEX once ON plan(name)", insert});
  Devices all(kItems);
  all.upgrade(kTill, first);
  all.sync();
  all.upgrade(kVan, first);
  for (const size_t device : {kVan, kTill}) {
    all.upgrade(device, release(3, {replace}));
    CHECK(all.on_both("SELECT token FROM plan") == rows);
    CHECK(all.on_both(kConflicts) == "[]");
  }
}
