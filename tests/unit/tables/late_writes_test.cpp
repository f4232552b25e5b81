// An upgrade spares the rows of newer versions, and lists the rows that it may have left wrong.
#include "releases.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const Script kLabels =
    release(2, {"ALTER TABLE item ADD label", "UPDATE item SET label = upper(name)"});
const Script kSales =
    release(1, {kItems[0], "CREATE TABLE sale(id INTEGER PRIMARY KEY, item INT REFERENCES item)"});
const Script kCopiedPrices = {
    "ALTER TABLE sale ADD price",
    "UPDATE sale SET price = (SELECT price FROM item WHERE id = sale.item)"};
const std::string kListedCells = "SELECT table_name, row_key, column_name FROM ptwop_conflicts";
const std::string kLabelValues = "SELECT label FROM item ORDER BY id";

}  // namespace

TEST_CASE("late writes: a step fills no gap in a row whose writer had run it") {
  const Script approve = release(2, {"UPDATE item SET price = 1 WHERE price IS NULL"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item(id) VALUES (1)");
  all.upgrade(kTill, approve);
  all.write(kTill, "INSERT INTO item(id) VALUES (2)");
  all.write(kVan, "INSERT INTO item(id) VALUES (3)");
  all.sync();
  all.upgrade(kVan, approve);
  CHECK(all.on_both(kPrices) == "[[1],[null],[1]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("late writes: a completed step computes nothing from a newer version's edit") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item(id) VALUES (1)");
  all.upgrade(kTill, kLabels);
  all.write(kTill, "UPDATE item SET name = 'tea'");
  std::string labels = "[[null]]";
  SUBCASE("without a late write") {}
  SUBCASE("with one") {
    all.write(kVan, "INSERT INTO item(id, name) VALUES (2, 'jam')");
    labels = R"([[null],["JAM"]])";
  }
  all.sync();
  all.upgrade(kVan, kLabels);
  CHECK(all.on_both(kLabelValues) == labels);
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("late writes: an old UNIQUE merges no rows of a later version") {
  const Script relax = release(2, {"DROP INDEX once"});
  Devices all(release(1, {kNotes[0], "CREATE UNIQUE INDEX once ON note(title)"}));
  all.write(kVan, "INSERT INTO note VALUES (1, 'waltz')");
  all.upgrade(kTill, relax);
  all.write(kTill, "INSERT INTO note VALUES (2, 'waltz'), (3, 'waltz')");
  CHECK(all.on(kVan, "SELECT kind FROM ptwop_conflicts") == R"([["unique"],["unique"]])");
  all.upgrade(kVan, relax);
  CHECK(all.on_both("SELECT count(*) FROM note") == "[[3]]");
}

TEST_CASE("late writes: a late row is listed until a run reads it") {
  Devices all(kItems);
  all.upgrade(kTill, kLabels);
  all.write(kVan, "INSERT INTO item VALUES (1, 'jam', 1)");
  CHECK(all.on(kTill, kListedCells) == R"([["item",1,"label"]])");
  CHECK(all.channel(kTill)->conflicts() == 1);
  CHECK(all.on(kVan, kListedCells) == "[]");
  // Ending the listing does not keep the row from its backfill.
  for (const char* const ending : {"DELETE FROM ptwop_conflicts", "UPDATE item SET price = 2"}) {
    SUBCASE(ending) {
      all.write(kTill, ending);
      CHECK(all.on(kTill, kListedCells) == "[]");
    }
  }
  SUBCASE("an old app's write") {
    all.write(kVan, "UPDATE item SET price = 2");
    CHECK(all.on(kTill, kListedCells) == R"([["item",1,"label"]])");
  }
  all.upgrade(kVan, kLabels);
  CHECK(all.on_both(kLabelValues) == R"([["JAM"]])");
  CHECK(all.on_both(kListedCells) == "[]");
  CHECK(all.channel(kTill)->conflicts() == 0);
}

TEST_CASE("late writes: only an edit of a used column is late") {
  Script step = kLabels;
  SUBCASE("read") {}
  SUBCASE("read by the app") { step = release(2, {"SELECT name FROM item"}); }
  SUBCASE("read through a view") {
    step = release(2, {"CREATE VIEW names AS SELECT name FROM item", "SELECT * FROM names"});
  }
  SUBCASE("read into a temporary table") {
    step = release(2, {"CREATE TABLE old AS SELECT id, upper(name) AS label FROM item", kLabels[0],
                       "UPDATE item SET label = (SELECT label FROM old WHERE id = item.id)",
                       "DROP TABLE old"});
  }
  SUBCASE("read by a rebuild") {
    step = release(2, rebuild("item", "id INTEGER PRIMARY KEY, name, price, label",
                              " SELECT id, name, price, upper(name)"));
  }
  SUBCASE("read after the version") { step = Script{kLabels[2], kLabels[0], kLabels[1]}; }
  SUBCASE("dropped") { step = release(2, {"ALTER TABLE item DROP name"}); }
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1), (2, 'jam', 2)");
  all.sync();
  all.upgrade(kTill, step);
  CHECK(all.on(kTill, kListedCells) == "[]");
  all.write(kVan, "UPDATE item SET price = 5 WHERE id = 1");
  all.write(kVan, "UPDATE item SET name = 'oil' WHERE id = 2");
  CHECK(
      all.on(kTill, "SELECT row_key, column_name, lost_value FROM ptwop_conflicts WHERE row_key") ==
      R"([[2,"name","oil"]])");
}

TEST_CASE("late writes: a rename or a rebuild makes no row late") {
  const std::string columns = "id INTEGER PRIMARY KEY, name, price";
  Script step;
  std::string listed = "[]";
  SUBCASE("a rename") {
    step = {"ALTER TABLE item RENAME name TO title", "ALTER TABLE item RENAME TO good"};
  }
  SUBCASE("a copied column") {
    step = {"ALTER TABLE item ADD title", "UPDATE item SET title = name",
            "ALTER TABLE item DROP name"};
  }
  SUBCASE("a copied table") {
    step = {"CREATE TABLE good(" + columns + ")", "INSERT INTO good SELECT * FROM item",
            "DROP TABLE item"};
  }
  SUBCASE("a rebuild") { step = rebuild("item", columns, " SELECT id, name, CAST(price AS INT)"); }
  SUBCASE("a rebuild by way of a copy") {
    step = {"CREATE TABLE old AS SELECT * FROM item", "DROP TABLE item", kItems[0],
            "INSERT INTO item SELECT * FROM old", "DROP TABLE old"};
  }
  SUBCASE("a rebuild that renames first") {
    step = {"ALTER TABLE item RENAME TO old", kItems[0], "INSERT INTO item SELECT * FROM old",
            "DROP TABLE old"};
  }
  SUBCASE("a constant that late rows show") {
    step = rebuild("item", columns + ", stock NOT NULL", " SELECT id, name, price, 0");
  }
  SUBCASE("but one that they lack") {
    step = rebuild("item", columns + ", stock", " SELECT id, name, price, 0");
    listed = R"([["item",2,"stock"]])";
  }
  SUBCASE("a default row") { step = {"INSERT INTO item VALUES (9, 'bag', 0)"}; }
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.sync();
  all.upgrade(kTill, release(2, step));
  all.write(kVan, "UPDATE item SET name = 'oil', price = 3 WHERE id = 1");
  all.write(kVan, "INSERT INTO item VALUES (2, 'jam', 2)");
  CHECK(all.on(kTill, kListedCells) == listed);
  all.upgrade(kVan, release(2, step));
  CHECK(all.on_both(kListedCells) == "[]");
}

TEST_CASE("late writes: a late row of a table that was copied and dropped is listed") {
  const Script move =
      release(2, {"CREATE TABLE good(name TEXT PRIMARY KEY, price)",
                  "INSERT INTO good SELECT name, price FROM item", "DROP TABLE item"});
  Devices all(kItems);
  all.upgrade(kTill, move);
  all.write(kVan, "INSERT INTO item VALUES (1, 'jam', 2)");
  CHECK(all.on(kTill, "SELECT table_name, lost_value ->> 'name' FROM ptwop_conflicts") ==
        R"([["good",null],["item","jam"]])");
  CHECK(all.channel(kTill)->conflicts() == 2);
  std::string listed = R"([["good",null,null]])";
  SUBCASE("and accepted") {
    all.write(kTill, "DELETE FROM ptwop_conflicts");
    CHECK(all.on(kTill, kConflicts) == "[]");
    listed = "[]";
  }
  all.upgrade(kVan, move);
  CHECK(all.on_both("SELECT * FROM good") == R"([["jam",2]])");
  CHECK(all.on_both(kListedCells) == listed);
}

TEST_CASE("late writes: a new device lists the rows that it cannot migrate") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.sync();
  all.upgrade(kPhone, kItems + kLabels);
  CHECK(all.on(kPhone, kListedCells) == R"([["item",1,"label"]])");
  all.upgrade(kTill, kLabels);
  CHECK(all.on(kPhone, kListedCells) == "[]");
}

TEST_CASE("late writes: the first result stands, and a differing one lists the row") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1), (2, 'jam', 2)");
  all.sync();
  all.separate();
  all.upgrade(kTill, kLabels);
  all.write(kVan, "UPDATE item SET name = iif(id = 1, 'oil', 'Jam')");
  SUBCASE("after a sync") { all.sync(); }
  SUBCASE("concurrently") {}
  all.upgrade(kVan, kLabels);
  CHECK(all.on_both(kLabelValues) == R"([["TEA"],["JAM"]])");
  CHECK(all.on_both(kListedCells) == R"([["item",1,"label"]])");

  // A doubtful row passes through later steps like any other, and lists the tables that get its
  // values.
  const Script later =
      release(3, {kNotes[0], "INSERT INTO note SELECT id, label FROM item", kCents[0]});
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, later);
    all.sync();
  }
  CHECK(all.on_both("SELECT title, price FROM note JOIN item USING (id)") ==
        R"([["TEA",100],["JAM",200]])");
  CHECK(all.on_both(kListedCells) == R"([["note",null,null],["item",1,"label"]])");
  all.write(kVan, "UPDATE item SET label = 'OIL' WHERE id = 1");
  CHECK(all.on_both(kListedCells) == R"([["note",null,null]])");
}

TEST_CASE("late writes: random results are not listed") {
  const Script codes = release(3, {"ALTER TABLE item ADD code", "UPDATE item SET code = random()"});
  const Script harmless = release(2, kNotes);
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.upgrade(kVan, harmless);
  all.write(kVan, "INSERT INTO item VALUES (2, 'jam', 2)");
  all.sync();
  all.separate();
  all.upgrade(kTill, harmless + codes);
  all.write(kVan, "INSERT INTO item VALUES (3, 'oil', 3)");
  SUBCASE("after a sync") { all.sync(); }
  SUBCASE("concurrently") {}
  all.upgrade(kVan, codes);
  CHECK(all.on_both("SELECT count(code) FROM item") == "[[3]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("late writes: a result that lacks a late write to another row is listed") {
  Script step;
  std::string late, listed;
  SUBCASE("of its parent") {
    step = kCopiedPrices;
    late = "UPDATE item SET price = 9 WHERE id = 2";
    listed = R"([["sale",null,null]])";
  }
  SUBCASE("of its child") {
    step = {"ALTER TABLE item ADD sold",
            "UPDATE item SET sold = (SELECT count(*) FROM sale WHERE item = item.id)"};
    late = "INSERT INTO sale VALUES (3, 2)";
    listed = R"([["item",null,null]])";
  }
  SUBCASE("that would have deleted it") {
    step = {"DELETE FROM item WHERE id NOT IN (SELECT item FROM sale)"};
    late = "UPDATE sale SET item = 1";
    listed = R"([["item",null,null]])";
  }
  Devices all(kSales);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1), (2, 'jam', 2)");
  all.write(kTill, "INSERT INTO sale VALUES (1, 1), (2, 2)");
  all.sync();
  all.upgrade(kTill, release(2, step));
  all.write(kVan, late);
  all.sync();
  all.upgrade(kVan, release(2, step));
  CHECK(all.on_both(kListedCells) == listed);
}

TEST_CASE("late writes: a result from another version's value in another table is listed") {
  const Script copy = release(2, kCopiedPrices);
  Devices all(kSales);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.sync();
  all.separate();
  all.write(kVan, "INSERT INTO sale VALUES (1, 1)");
  all.upgrade(kTill, copy);
  SUBCASE("converted") { all.upgrade(kTill, release(3, {kCents[0]})); }
  SUBCASE("edited") { all.write(kTill, "UPDATE item SET price = 5"); }
  SUBCASE("deleted") { all.upgrade(kTill, release(3, {"DELETE FROM item"})); }
  all.sync();
  all.upgrade(kVan, copy);
  CHECK(all.on_both(kListedCells + " WHERE kind = 'unconverted'") == R"([["sale",null,null]])");
}

TEST_CASE("late writes: a conversion that ends a conflict lists the row") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.sync();
  all.separate();
  std::string listed = "[]";
  SUBCASE("of two users") {
    all.write(kTill, "UPDATE item SET price = 2");
    listed = R"([["item",1,"price"]])";
  }
  SUBCASE("but not one with the same conversion") { all.upgrade(kTill, kCents); }
  all.write(kVan, "UPDATE item SET price = 3");
  all.sync();
  all.upgrade(kVan, kCents);
  CHECK(all.on(kVan, kPrices) == "[[300]]");
  CHECK(all.on(kVan, kListedCells) == listed);
}

TEST_CASE("late writes: a conversion of a late value keeps its row listed") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.upgrade(kTill, kLabels);
  all.sync();
  all.write(kVan, "UPDATE item SET name = 'oil'");
  all.sync();
  all.upgrade(kTill, release(3, {"UPDATE item SET name = name || '!'"}));
  CHECK(all.on(kTill, "SELECT name FROM item") == R"([["oil!"]])");
  CHECK(all.on(kTill, kListedCells) == R"([["item",1,"name"]])");
}

TEST_CASE(
    "late writes: a row that was hidden from the first run gets its backfill from a later one") {
  Devices all(release(1, {"CREATE TABLE item(id INTEGER PRIMARY KEY, name UNIQUE, price)"}));
  all.separate();
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.write(kVan, "INSERT INTO item VALUES (2, 'tea', 2)");
  all.sync();
  all.upgrade(kTill, kLabels);
  CHECK(all.on(kTill, "SELECT kind FROM ptwop_conflicts") == R"([["unique"]])");
  CHECK(all.channel(kTill)->conflicts() == 1);
  all.write(kTill, "UPDATE item SET name = 'jam' WHERE id = 1");  // This reveals the duplicate.
  all.write(kTill, "DELETE FROM item WHERE id = 1");
  CHECK(all.query(kTill, kListedCells).ok());
  CHECK(all.channel(kTill)->conflicts() == 1);
  CHECK(all.on(kTill, kListedCells) == R"([["item",2,"label"]])");
  all.upgrade(kVan, kLabels);
  CHECK(all.on_both(kLabelValues) == R"([["TEA"]])");
  CHECK(all.on_both(kListedCells) == "[]");
}

TEST_CASE("late writes: all late rows are listed, although the count has a limit") {
  Devices all(kSales);
  all.upgrade(kTill, release(2, {kLabels[0], kLabels[1], "SELECT * FROM sale"}));
  all.write(kVan,
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1100) INSERT INTO "
            "item(id) SELECT i FROM n");
  all.write(kVan, "INSERT INTO sale SELECT id, id FROM item WHERE id <= 200");
  all.sync();
  CHECK(sim::must(all.query(kTill,
                            "SELECT table_name, count(*), count(DISTINCT row_key) FROM "
                            "ptwop_conflicts GROUP BY 1")) ==
        R"([["item",1100,1100],["sale",200,200]])");
  all.write(kTill, "DELETE FROM ptwop_conflicts");
  CHECK(sim::must(all.query(kTill, kConflicts)) == "[]");
}

TEST_CASE("late writes: a result in an old column is listed if one of its inputs is late") {
  Script step;
  std::string listed = R"([["item",1,"price"]])";
  SUBCASE("its condition") { step = {"UPDATE item SET price = 0 WHERE name = 'tea'"}; }
  SUBCASE("its value") { step = {"UPDATE item SET price = price * length(name)"}; }
  SUBCASE("or its table, if the app has computed it") {
    step = {"SELECT * FROM item", "UPDATE item SET price = 200 WHERE id = 1"};
    listed = R"([["item",null,null]])";
  }
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 2)");
  all.sync();
  all.upgrade(kTill, release(2, step));
  all.write(kVan, "UPDATE item SET name = 'coffee'");
  all.sync();
  all.upgrade(kVan, release(2, step));
  CHECK(all.on_both(kListedCells) == listed);
}

TEST_CASE("late writes: a result is listed if a concurrent run had an edit, and wrote nothing") {
  Script step;
  std::string listed = R"([["item",1,"price"]])";
  SUBCASE("a conversion") { step = {"UPDATE item SET price = 0 WHERE name = 'tea'"}; }
  SUBCASE("a backfill") {
    step = {kLabels[0], kLabels[1] + " WHERE name = 'tea'"};
    listed = R"([["item",1,"label"]])";
  }
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 2)");
  all.sync();
  all.separate();
  all.write(kVan, "UPDATE item SET name = 'coffee'");
  for (const size_t i : {kTill, kVan}) all.upgrade(i, release(2, step));
  CHECK(all.on_both(kListedCells) == listed);
  all.write(kVan, "DELETE FROM ptwop_conflicts");
  CHECK(all.on_both(kListedCells) == "[]");
}

TEST_CASE("late writes: an edit that equals the converted value is listed") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 2)");
  all.sync();
  all.separate();
  all.write(kVan, "UPDATE item SET price = 200");
  all.upgrade(kTill, kCents);
  CHECK(all.on(kTill, kListedCells) == R"([["item",1,"price"]])");
  all.upgrade(kVan, kCents);
  CHECK(all.on_both(kConflicts) == R"([["unconverted",1,200]])");
}

TEST_CASE("late writes: a default that differs between devices lists no row") {
  const auto dated = [](int day) {
    return release(2, rebuild("item", "id INTEGER PRIMARY KEY, name, price, day NOT NULL",
                              fmt::format(" SELECT id, name, price, {}", day)));
  };
  Devices all(kItems);
  all.write(kVan, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.sync();
  all.upgrade(kTill, dated(1));
  all.sync();
  all.upgrade(kVan, dated(2));
  CHECK(all.on_both("SELECT day FROM item") == "[[1]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("late writes: a step that was corrected after its first run writes what it has added") {
  const Script corrected =
      release(2, {kLabels[0], kLabels[1],
                  "CREATE TABLE child(id INTEGER PRIMARY KEY, item INT REFERENCES item)",
                  "INSERT INTO child(item) SELECT id FROM item"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1), (2, 'jam', 2)");
  all.sync();
  size_t device = kTill;
  SUBCASE("on another device") {
    all.upgrade(kTill, release(2, {kLabels[0]}));
    device = kVan;
  }
  SUBCASE("after a downgrade") {
    all.upgrade(kTill, release(2, {kLabels[0], kLabels[1] + " WHERE id = 1"}));
    all.upgrade(kTill, release(1, {"ALTER TABLE item DROP label"}));
  }
  all.sync();
  all.upgrade(device, corrected);
  CHECK(all.on(device, "SELECT label FROM item JOIN child ON item = item.id ORDER BY item") ==
        R"([["TEA"],["JAM"]])");
  CHECK(all.on(device, kConflicts) == "[]");
}

TEST_CASE("late writes: a value from a withdrawn release is listed when another converts it") {
  const auto record = [](const std::string& step) {
    return "INSERT INTO schema_migrations VALUES ('" + step + "')";
  };
  Devices all({kItems[0], "CREATE TABLE schema_migrations(version)", record("first")});
  all.upgrade(kTill, {record("withdrawn")});
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 7)");
  all.upgrade(kTill, {"DELETE FROM schema_migrations WHERE version = 'withdrawn'"});
  for (const size_t i : {kTill, kVan}) {
    all.sync();
    all.upgrade(i, {kCents[0], record("cents")});
  }
  CHECK(all.on_both(kConflicts) == R"([["unconverted",1,7]])");
}
