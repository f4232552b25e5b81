// A write that removes what its author could not see lists it, so that it can be restored.
#include <fmt/format.h>

#include "devices.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const std::string kListed =
    "SELECT row_key, column_name, lost_value, detail, cause FROM ptwop_conflicts ORDER BY 1, 2";
const std::string kKinds = "SELECT DISTINCT kind, row_key FROM ptwop_conflicts ORDER BY 1, 2";
const std::string kRestore = "UPDATE ptwop_conflicts SET restore = 1 WHERE kind = 'value'";
const std::string kRestoreParent =
    "UPDATE ptwop_conflicts SET restore_parent = 1 WHERE kind = 'foreign_key'";
const std::string kRatings = "CREATE TABLE rating(id INTEGER PRIMARY KEY, song UNIQUE, stars)";

/// The till's row is shown, and the van's is hidden.
void insert_on_both(Devices& all, const std::string& table, const std::string& shown,
                    const std::string& hidden) {
  all.separate();
  all.write(kTill, "INSERT INTO " + table + " VALUES " + shown);
  all.write(kVan, "INSERT INTO " + table + " VALUES " + hidden);
  all.sync();
}

void rate_on_both(Devices& all) {
  insert_on_both(all, "rating", "(1, 'waltz', 1)", "(2, 'waltz', 2)");
}

}  // namespace

TEST_CASE("hidden duplicates: REPLACE replaces them too, and they can be restored") {
  const std::string replace = "REPLACE INTO rating(song, stars) VALUES ('waltz', 3)";
  const std::string insert = "INSERT INTO rating(song, stars) VALUES ('waltz', 3)";
  const std::vector<std::pair<Script, Script>> cases{
      {{kRatings}, {replace}},
      {{kRatings}, {"INSERT OR REPLACE INTO rating VALUES (1, 'waltz', 3)"}},
      {{kRatings}, {"DELETE FROM rating WHERE id = 1", replace}},
      {{kRatings}, {"SAVEPOINT s", replace, "ROLLBACK TO s", replace}},
      {{kRatings},
       {"INSERT INTO rating VALUES (9, 'tango', 3)",
        "UPDATE OR REPLACE rating SET song = 'waltz' WHERE id = 9"}},
      {{"CREATE TABLE rating(id INTEGER PRIMARY KEY, song UNIQUE ON CONFLICT REPLACE, stars)"},
       {insert}},
      {{"CREATE TABLE rating(id INTEGER PRIMARY KEY, song, stars)",
        "CREATE UNIQUE INDEX one ON rating(lower(song)) WHERE stars > 0"},
       {"REPLACE INTO rating(song, stars) VALUES ('WALTZ', 3)"}},
      {{kRatings, "CREATE TABLE play(id INTEGER PRIMARY KEY)",
        "CREATE TRIGGER t AFTER INSERT ON play BEGIN " + replace + "; END"},
       {"INSERT INTO play VALUES (1)"}}};
  for (const auto& [schema, statements] : cases) {
    INFO(schema.back(), statements.front());
    Devices all(schema);
    rate_on_both(all);
    CHECK(all.error_of(kTill, statements) == "");
    CHECK(sim::must(all.query(kTill, "SELECT stars FROM rating")) == "[[3]]");
    CHECK(all.on_both(kListed) == R"([[2,"song","waltz","row deleted","duplicate"],)"
                                  R"([2,"stars",2,"row deleted","duplicate"]])");
    all.write(kVan, kRestore);
    CHECK(all.on_both("SELECT * FROM rating") == R"([[2,"waltz",2]])");
    CHECK(all.on_both(kListed) == "[]");
  }
}

TEST_CASE("hidden duplicates: REPLACE with a hidden row's key lists the values that differ") {
  Devices all({kRatings});
  rate_on_both(all);
  all.write(kTill, "REPLACE INTO rating VALUES (2, 'waltz', 3)");
  CHECK(all.on_both("SELECT * FROM rating") == R"([[2,"waltz",3]])");
  CHECK(all.on_both(kListed) == R"([[2,"stars",2,"overwritten","duplicate"]])");
}

TEST_CASE("hidden duplicates: REPLACE and restore remove those of the rows that they remove") {
  const Script schema{"CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, b UNIQUE, note)"};
  Devices all(schema);
  all.upgrade(kPhone, schema);
  all.separate();
  for (const size_t i : {kTill, kVan, kPhone})
    all.write(i, fmt::format("INSERT INTO t VALUES ({0}, 'a', {0}, 0)", i));
  all.sync();
  std::string shown = "[[9]]", listed = R"([["value",1],["value",2]])";
  SUBCASE("both clash") {
    all.write(kTill, "REPLACE INTO t VALUES (9, 'a', 9, 0)");
    CHECK(mentions(all.error_of(kTill, {kRestore}), "Select one of them"));
  }
  SUBCASE("the shown row gets other unique values") {
    all.write(kTill, "REPLACE INTO t VALUES (0, 'other', 0, 0)");
    std::tie(shown, listed) = std::pair("[[0],[1]]", R"([["unique",2]])");
  }
  SUBCASE("the youngest is restored") {
    all.write(kTill, "UPDATE ptwop_conflicts SET restore = 1 WHERE row_key = 2");
    std::tie(shown, listed) = std::pair("[[2]]", R"([["value",1]])");
  }
  CHECK(all.on_both("SELECT id FROM t ORDER BY 1") == shown);
  CHECK(all.on_both(kKinds) == listed);
}

TEST_CASE("hidden duplicates: DELETE removes those of its row") {
  const Script schema{
      "CREATE TABLE page(id INTEGER PRIMARY KEY, name)",
      "CREATE TABLE access(id INTEGER PRIMARY KEY, person COLLATE NOCASE, "
      "page REFERENCES page ON DELETE CASCADE, kind, loud AS (upper(person)), UNIQUE(person, "
      "page))",
      "CREATE TABLE note(id INTEGER PRIMARY KEY, access REFERENCES access ON DELETE CASCADE)",
      "CREATE TABLE fired(id INTEGER PRIMARY KEY, person)",
      "CREATE TRIGGER t AFTER INSERT ON fired BEGIN DELETE FROM access WHERE person = new.person; "
      "END",
      "CREATE TABLE stop(id INTEGER PRIMARY KEY, action)",
      "CREATE TRIGGER s AFTER INSERT ON stop BEGIN DELETE FROM access; "
      "SELECT iif(new.action = 'fail', RAISE(FAIL, 'stop'), RAISE(ABORT, 'stop')); END",
      "INSERT INTO page VALUES (7, 'wages')"};
  const std::string by_person = "DELETE FROM access WHERE person = 'bob'";
  const std::vector<std::pair<Script, bool>> cases{
      {{by_person}, true},
      {{"DELETE FROM access"}, true},
      {{by_person + " RETURNING id, kind"}, true},
      {{"DELETE FROM main.access AS a WHERE a.loud = 'BOB';"}, true},
      {{"WITH p AS (SELECT id FROM page) DELETE FROM access WHERE page IN p"}, true},
      {{"UPDATE access SET person = 'bob', kind = 'x'", by_person}, true},
      {{"SAVEPOINT s", "UPDATE access SET person = 'al'", "ROLLBACK TO s", by_person}, true},
      {{"DELETE FROM page WHERE id = 7"}, true},
      {{"INSERT INTO fired(person) VALUES ('bob')"}, true},
      {{"DELETE FROM access WHERE id = 1"}, true},
      {{"DELETE FROM access WHERE rowid = 1"}, true},
      {{by_person + " AND kind = 'read'"}, true},
      {{"SAVEPOINT s", by_person, "ROLLBACK TO s", "DELETE FROM access WHERE id = 1"}, true},
      {{"UPDATE access SET person = 'al'", "DELETE FROM access"}, true},
      {{"SAVEPOINT s", by_person, "ROLLBACK TO s", "UPDATE access SET person = 'al', id = 3"},
       false}};
  for (const auto& [statements, is_removed] : cases) {
    INFO(statements.front(), statements.back());
    Devices all(schema);
    insert_on_both(all, "access", "(1, 'bob', 7, 'read')", "(2, 'Bob', 7, 'write')");
    CHECK(all.error_of(kTill, statements) == "");
    CHECK(all.on_both("SELECT id FROM access ORDER BY 1") == (is_removed ? "[]" : "[[2],[3]]"));
    CHECK(all.on_both(kKinds) == (is_removed ? R"([["value",2]])" : "[]"));
  }
  for (const std::string action : {"fail", "abort"}) {
    INFO(action);
    Devices all(schema);
    insert_on_both(all, "access", "(1, 'bob', 7, 'read')", "(2, 'Bob', 7, 'write')");
    const std::string tx = all.begin(kTill);
    CHECK(!all.exec(kTill, {"INSERT INTO stop VALUES (1, '" + action + "')"}, tx));
    REQUIRE(all.commit(kTill, tx));
    CHECK(all.on_both(kKinds) == (action == "fail" ? R"([["value",2]])" : R"([["unique",2]])"));
  }
}

TEST_CASE("hidden duplicates: a migration's DELETE spares them, and so does an earlier version's") {
  Devices all({kRatings, "PRAGMA user_version = 1"});
  SUBCASE("a migration") {
    rate_on_both(all);
    all.upgrade(kTill, {"DELETE FROM rating", "PRAGMA user_version = 2"});
  }
  SUBCASE("an earlier version") {
    all.upgrade(kVan, {kNotes[0], "PRAGMA user_version = 2"});
    rate_on_both(all);
    all.write(kTill, "DELETE FROM rating");
  }
  CHECK(all.on(kTill, "SELECT id FROM rating") == "[[2]]");
}

TEST_CASE("hidden duplicates: a row that is shown in the same transaction outlives its rival") {
  Devices all({kRatings});
  rate_on_both(all);
  CHECK(all.error_of(kTill, {"UPDATE ptwop_conflicts SET lost_value = "
                             "json_set(lost_value, '$.song', 'tango')",
                             "DELETE FROM rating WHERE id = 1"}) == "");
  CHECK(all.on_both("SELECT * FROM rating") == R"([[2,"tango",2]])");
  CHECK(all.on_both(kListed) == "[]");
}

TEST_CASE(
    "hidden duplicates: a restored row keeps NULL, and an edit that has lost to its removal") {
  Devices all({"CREATE TABLE t(id INTEGER PRIMARY KEY, name UNIQUE, a DEFAULT 5, b)"});
  all.separate();
  all.write(kTill, "INSERT INTO t VALUES (1, 'x', 1, 1)");
  all.write(kVan, "INSERT INTO t VALUES (2, 'x', NULL, 2)");
  for (const size_t side : {kVan, kTill}) {
    all[kPhone].set_side(static_cast<int>(side));
    all.run_ms(30'000);
  }
  all.write(kVan, "UPDATE t SET b = 3");
  all.write(kTill, "DELETE FROM t WHERE name = 'x'");
  CHECK(all.on_both("SELECT lost_value FROM ptwop_conflicts ORDER BY 1") == R"([[2],[3],["x"]])");
  SUBCASE("all values") { all.write(kTill, kRestore); }
  SUBCASE("one value") { all.write(kTill, kRestore + " AND column_name = 'name'"); }
  CHECK(all.on_both("SELECT * FROM t") == R"([[2,"x",null,3]])");
  CHECK(all.on_both(kListed) == "[]");
}

TEST_CASE("hidden duplicates: one that is restored with another unique value replaces no row") {
  Devices all({kRatings});
  all.separate();
  all.write(kTill, "INSERT INTO rating VALUES (1, 'waltz', 1)");
  all.write(kVan, "INSERT INTO rating VALUES (2, 'waltz', 2)");
  for (const size_t side : {kVan, kTill}) {
    all[kPhone].set_side(static_cast<int>(side));
    all.run_ms(30'000);
  }
  all.write(kTill, "REPLACE INTO rating VALUES (3, 'waltz', 3)");
  all.write(kVan, "UPDATE rating SET song = 'tango'");
  all.sync();
  all.write(kVan, kRestore + " AND lost_value = 'tango'");
  CHECK(all.on_both("SELECT * FROM rating ORDER BY id") == R"([[2,"tango",2],[3,"waltz",3]])");
  CHECK(all.on_both(kListed) == "[]");
}

TEST_CASE("hidden duplicates: a restore does not choose between concurrent values of a column") {
  const Script schema{"CREATE TABLE t(id INTEGER PRIMARY KEY, name UNIQUE, a, b)"};
  Devices all(schema);
  all.upgrade(kPhone, schema);
  all.separate();
  all.write(kTill, "INSERT INTO t VALUES (1, 'x', 1, 1)");
  all.write(kVan, "INSERT INTO t VALUES (2, 'x', 2, 2)");
  all[kPhone].set_side(static_cast<int>(kVan));
  all.run_ms(30'000);
  all[kPhone].set_side(static_cast<int>(kPhone));
  all.write(kPhone, "UPDATE t SET a = 'phone', b = 'phone'");
  all[kPhone].set_side(static_cast<int>(kTill));
  all.run_ms(30'000);
  all.write(kTill, "DELETE FROM t WHERE name = 'x'");
  all.run_ms(1'000);
  all.write(kVan, "UPDATE t SET b = 'van'");
  REQUIRE(
      all.on_both("SELECT lost_value FROM ptwop_conflicts WHERE column_name = 'b' ORDER BY 1") ==
      R"([["phone"],["van"]])");

  const std::string restore_name = kRestore + " AND column_name = 'name'";
  CHECK(all.error_of(kTill, {restore_name}).find("column b") != std::string::npos);
  std::string shown = R"([[2,"x","phone","phone"]])";
  SUBCASE("the copy's value") {
    all.write(kTill, kRestore + " AND column_name = 'b' AND lost_value = 'phone'");
  }
  SUBCASE("the edit's value") {
    all.write(kTill, kRestore + " AND lost_value = 'van'");
    shown = R"([[2,"x","phone","van"]])";
  }
  SUBCASE("after the other is dismissed") {
    all.write(kTill, "DELETE FROM ptwop_conflicts WHERE lost_value = 'van'");
    all.write(kTill, restore_name);
  }
  CHECK(all.on_both("SELECT * FROM t") == shown);
  CHECK(all.on_both(kListed) == "[]");
}

TEST_CASE("hidden duplicates: a restored value that has missed a conversion is listed") {
  Devices all({kRatings, "PRAGMA user_version = 1"});
  rate_on_both(all);
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, {"UPDATE rating SET stars = stars * 20", "PRAGMA user_version = 2"});
    all.sync();
  }
  all.write(kTill, "DELETE FROM rating");
  all.write(kTill, kRestore);
  CHECK(all.on_both(kConflicts) == R"([["unconverted",2,2]])");
}

TEST_CASE("merged duplicates: the values of a row that moves to another key are never dropped") {
  const Script schema{"CREATE TABLE product(id INTEGER PRIMARY KEY, name UNIQUE)",
                      "CREATE TABLE price(product INTEGER PRIMARY KEY REFERENCES product, cents)"};
  Devices all(schema);
  all.upgrade(kPhone, schema);
  all.separate();
  all.write(kTill, "INSERT INTO product VALUES (1, 'tea')");
  all.write(kVan, "INSERT INTO product VALUES (2, 'tea')");
  all.write(kVan, "INSERT INTO price VALUES (2, 200)");
  const auto visit = [&all](size_t side) {
    all[kPhone].set_side(static_cast<int>(side));
    all.run_ms(30'000);
  };
  std::string shown = "[[1,100]]", listed = R"([["value",1,200]])";
  SUBCASE("a concurrent insert") {
    visit(kTill);
    visit(kVan);
    all.write(kTill, "INSERT INTO price VALUES (1, 100)");
  }
  SUBCASE("an equal move undoes no edit") {
    visit(kTill);
    visit(kVan);
    REQUIRE(sim::must(all.query(kVan, "SELECT * FROM price")) == "[[1,200]]");
    all[kPhone].set_side(static_cast<int>(kPhone));
    all.write(kVan, "UPDATE price SET cents = 100");
    listed = "[]";
  }
  SUBCASE("a lost value of the row") {
    visit(kVan);
    all[kPhone].set_side(static_cast<int>(kPhone));
    all.write(kVan, "UPDATE price SET cents = 300");
    all.write(kPhone, "UPDATE price SET cents = 100");
    visit(kVan);
    CHECK(all.on_both(kConflicts) == R"([["value",2,300],["foreign_key",2,null]])");
    CHECK(all.on_both("SELECT count(parent_json) FROM ptwop_conflicts") == "[[0]]");
    all.write(kTill, "DELETE FROM ptwop_conflicts WHERE kind = 'value'");
    listed = "[]";
  }
  CHECK(all.on_both("SELECT * FROM price") == shown);
  CHECK(all.on_both(kConflicts) == listed);
}

TEST_CASE("hidden duplicates: one that has a lost value is not removed unseen") {
  const Script schema{kRatings};
  Devices all(schema);
  all.upgrade(kPhone, schema);
  all.separate();
  all.write(kTill, "INSERT INTO rating VALUES (1, 'waltz', 1)");
  all.write(kVan, "INSERT INTO rating VALUES (2, 'waltz', 2)");
  all[kPhone].set_side(static_cast<int>(kVan));
  all.run_ms(30'000);
  all[kPhone].set_side(static_cast<int>(kPhone));
  all.write(kPhone, "UPDATE rating SET stars = 3");
  all.write(kVan, "UPDATE rating SET stars = 4");
  REQUIRE(all.on_both(kKinds) == R"([["unique",2],["value",2]])");
  CHECK(mentions(all.error_of(kTill, {"DELETE FROM rating"}), "First settle"));
  all.write(kTill, "DELETE FROM ptwop_conflicts WHERE kind = 'value'");
  all.write(kTill, "DELETE FROM rating");
  CHECK(all.on_both("SELECT * FROM rating") == "[]");
}

TEST_CASE("a deleted row is restored with the lost edits of all devices") {
  const Script schema{"CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)"};
  Devices all(schema);
  all.upgrade(kPhone, schema);
  all.write(kTill, "INSERT INTO t VALUES (1, 0, 0)");
  all.sync();
  all.separate();
  all.write(kPhone, "UPDATE t SET a = 'phone'");
  all.write(kVan, "UPDATE t SET b = 'van'");
  all.write(kTill, "DELETE FROM t");
  all.sync();
  all.write(kTill, kRestore + " AND column_name = 'b'");
  CHECK(all.on_both("SELECT * FROM t") == R"([[1,"phone","van"]])");
}

TEST_CASE("deleted parents may refer to each other, and a row in the way is named") {
  Devices all({"CREATE TABLE staff(id INTEGER PRIMARY KEY, name UNIQUE, boss REFERENCES staff)"});
  all.write(kTill, "INSERT INTO staff VALUES (1, 'Ann', 2), (2, 'Bob', 1)");
  all.sync();
  all.separate();
  all.write(kTill, "DELETE FROM staff");
  all.write(kTill, "INSERT INTO staff VALUES (4, 'Bob', NULL)");
  all.write(kVan, "INSERT INTO staff VALUES (3, 'Cy', 1)");
  all.sync();
  CHECK(mentions(all.error_of(kTill, {kRestoreParent}), "staff.name. The row staff 2 cannot"));
  CHECK(all.error_of(kTill, {"DELETE FROM staff WHERE id = 4", kRestoreParent}) == "");
  CHECK(all.on_both("SELECT id FROM staff ORDER BY 1") == "[[1],[2],[3]]");
}

TEST_CASE("a deleted parent is shown and restored, with its own parents and its lost edits") {
  Shop shop({"CREATE TABLE shelf(id INTEGER PRIMARY KEY, name)",
             "CREATE TABLE item(id INTEGER PRIMARY KEY, name, cents, "
             "shelf REFERENCES shelf ON DELETE CASCADE)",
             "CREATE TABLE sale(id INTEGER PRIMARY KEY, item TEXT REFERENCES Item)",
             "INSERT INTO shelf VALUES (5, 'tools')", "INSERT INTO item VALUES (1, 'old', 0, 5)",
             "DELETE FROM item"});
  shop.write(kTill, "INSERT INTO item VALUES (1, 'whisk', 800, 5)");
  shop.write(kTill, "UPDATE item SET cents = 900");
  shop.sync();
  shop.separate();
  shop.write(kTill, "DELETE FROM shelf");
  shop.write(kVan, "INSERT INTO sale VALUES (1, '1'), (2, '1')");
  shop.write(kVan, "UPDATE item SET name = 'Whisk'");
  CHECK(shop.merged("SELECT DISTINCT parent_json ->> 'cents' FROM ptwop_conflicts") ==
        "[[null],[900]]");
  CHECK(mentions(shop.error_of(kTill, "UPDATE ptwop_conflicts SET restore_parent = 1"),
                 "kind = 'foreign_key'"));
  CHECK(mentions(shop.error_of(kTill, "UPDATE ptwop_conflicts SET restore = 1"), "restore_parent"));
  shop.write(kVan, kRestoreParent);
  CHECK(shop.merged("SELECT * FROM item, shelf") == R"([[1,"Whisk",900,5,5,"tools"]])");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("a deleted parent is not restored over a listed value") {
  Shop shop({"CREATE TABLE item(id INTEGER PRIMARY KEY, cents)",
             "CREATE TABLE sale(id INTEGER PRIMARY KEY, item REFERENCES item)",
             "INSERT INTO item VALUES (1, 700)"});
  shop.separate();
  shop.write(kVan, "INSERT INTO sale VALUES (1, 1)");
  shop.write(kVan, "UPDATE item SET cents = 800");
  shop.run_ms(1'000);
  shop.write(kTill, "UPDATE item SET cents = 900");
  shop.write(kTill, "DELETE FROM item");
  REQUIRE(shop.merged("SELECT lost_value FROM ptwop_conflicts WHERE kind = 'value'") == "[[800]]");
  CHECK(mentions(shop.error_of(kTill, kRestoreParent), "column cents"));
  shop.write(kTill, "DELETE FROM ptwop_conflicts WHERE kind = 'value'");
  shop.write(kTill, kRestoreParent);
  CHECK(shop.merged("SELECT * FROM item") == "[[1,900]]");
  CHECK(shop.conflicts() == "[]");
}

TEST_CASE("a deleted parent needs a primary key, and a deletion within the history window") {
  Devices all({"CREATE TABLE item(a, b, code UNIQUE, PRIMARY KEY (a, b))",
               "CREATE TABLE sale(id INTEGER PRIMARY KEY, x, y, code REFERENCES item(code), "
               "FOREIGN KEY (y, x) REFERENCES item(b, a))"});
  all.write(kTill, "INSERT INTO item VALUES (1, 'b', 'secret')");
  all.sync();
  all.separate();
  for (const size_t i : {kTill, kVan}) all.write(i, "DELETE FROM item");
  CHECK(all.error_of(kVan, {"PRAGMA foreign_keys = OFF",
                            "INSERT INTO sale VALUES (1, 1, 'b', NULL), (2, 0, NULL, 'secret')"}) ==
        "");
  const std::string parents = "SELECT parent_json ->> 'code' FROM ptwop_conflicts ORDER BY row_key";
  CHECK(all.on_both(parents) == R"([["secret"],[null]])");
  CHECK(mentions(all.error_of(kTill, {kRestoreParent}), "sale 2 cannot be restored"));
  CHECK(all.on_both("SELECT * FROM item") == "[]");
  all[kTill]->purge("c", 0, [](const auto&) {});
  all.run_ms(60'000);
  CHECK(all.on_both(parents) == "[[null],[null]]");
}

TEST_CASE("a deleted parent that a migration has missed is listed once it is restored") {
  const Script cents{"UPDATE item SET price = price * 100 WHERE price > 0",
                     "PRAGMA user_version = 2"};
  for (const bool is_missed : {true, false}) {
    Devices all({"CREATE TABLE item(id INTEGER PRIMARY KEY, price)",
                 "CREATE TABLE sale(id INTEGER PRIMARY KEY, item REFERENCES item)",
                 "PRAGMA user_version = 1"});
    all.write(kTill, "INSERT INTO item VALUES (1, 9), (2, 0)");
    all.sync();
    all.separate();
    all.write(kVan, "INSERT INTO sale VALUES (1, 1), (2, 2)");
    if (is_missed) all.write(kTill, "DELETE FROM item");
    all.upgrade(kTill, cents);
    all.write(kTill, "DELETE FROM item");
    all.sync();
    all.write(kTill, kRestoreParent);
    CHECK(all.on(kTill, "SELECT price FROM item") == (is_missed ? "[[9],[0]]" : "[[900],[0]]"));
    CHECK(all.on(kTill, kKinds) == (is_missed ? R"([["unconverted",1],["unconverted",2]])" : "[]"));
  }
}

TEST_CASE("hidden duplicates: showing a hidden row keeps its lost values") {
  const Script schema{"CREATE TABLE t(id INTEGER PRIMARY KEY, name UNIQUE, a)"};
  Devices all(schema);
  all.upgrade(kPhone, schema);
  all.separate();
  all.write(kTill, "INSERT INTO t VALUES (1, 'x', 1)");
  all.write(kVan, "INSERT INTO t VALUES (2, 'x', 2)");
  all[kPhone].set_side(static_cast<int>(kVan));
  all.run_ms(30'000);
  all[kPhone].set_side(static_cast<int>(kPhone));
  all.write(kPhone, "UPDATE t SET a = 'phone'");
  all.run_ms(1'000);
  all.write(kVan, "UPDATE t SET a = 'van'");
  all[kPhone].set_side(static_cast<int>(kTill));
  all.run_ms(30'000);
  REQUIRE(all.on_both(kKinds) == R"([["unique",2],["value",2]])");

  std::string rows = R"([[2,"x","van"]])", lost = R"([["phone"]])";
  SUBCASE("it is restored") {
    all.write(kTill, "UPDATE ptwop_conflicts SET restore = 1 WHERE kind = 'unique'");
  }
  SUBCASE("it is corrected") {
    all.write(kTill,
              "UPDATE ptwop_conflicts SET lost_value = json_set(lost_value, '$.name', 'y') "
              "WHERE kind = 'unique'");
    rows = R"([[1,"x",1],[2,"y","van"]])";
  }
  SUBCASE("it is restored with its lost value") {
    all.write(kTill, "UPDATE ptwop_conflicts SET restore = 1");
    rows = R"([[2,"x","phone"]])";
    lost = "[]";
  }
  SUBCASE("only its lost value is restored") {
    CHECK(all.error_of(kTill, {kRestore}).find("hidden row") != std::string::npos);
    rows = R"([[1,"x",1]])";
  }
  CHECK(all.on_both("SELECT * FROM t ORDER BY id") == rows);
  CHECK(all.on_both("SELECT lost_value FROM ptwop_conflicts WHERE kind = 'value'") == lost);
}
