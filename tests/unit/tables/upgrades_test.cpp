// Migrations that change or delete rows, which every device repeats.
#include <fmt/format.h>

#include "releases.h"
#include "sql/tables/schema/own_schema.h"

using namespace ptwop;
using namespace ptwop::test;

TEST_CASE("upgrades: each value is converted once, and newer writes stay") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1), (2, 'b', 2), (3, 'free', 0)");
  all.sync();
  all.separate();
  all.write(kVan, "INSERT INTO item VALUES (4, 'd', 4)");
  all.upgrade(kTill, kCents);
  all.write(kTill, "UPDATE item SET price = 250 WHERE id = 2");
  SUBCASE("offline") {}
  SUBCASE("after a sync") {
    CHECK(all.on(kTill, kConflicts) == R"([["unconverted",4,4]])");
    CHECK(all.channel(kTill)->conflicts() == 1);
    CHECK(all.on(kVan, kConflicts) == "[]");
  }
  all.upgrade(kVan, kCents);
  CHECK(all.on_both("SELECT price FROM item WHERE id != 2") == "[[100],[0],[400]]");
  CHECK(all.on_both(kConflicts + " WHERE row_key != 2") == "[]");
}

TEST_CASE("upgrades: a value that has missed one conversion waits for its device") {
  Devices all(kItems);
  all.upgrade(kTill, kCents);
  all.write(kVan, "INSERT INTO item VALUES (1, 'a', 1)");
  all.sync();
  all.upgrade(kTill, kPostage);
  all.upgrade(kPhone, kItems + kCents + kPostage);
  for (const size_t i : {kTill, kPhone}) CHECK(all.on(i, kConflicts) == R"([["unconverted",1,1]])");
  std::string prices = "[[105]]";
  SUBCASE("which takes each release") {
    all.upgrade(kVan, kCents);
    CHECK(all.on(kTill, kConflicts) == R"([["unconverted",1,100]])");
    all.upgrade(kVan, kPostage);
  }
  SUBCASE("which skips one") { all.upgrade(kVan, kCents + kPostage); }
  SUBCASE("or for a correction") {
    all.write(kTill, "UPDATE item SET price = 105");
    all.sync();
    all.upgrade(kVan, kCents + kPostage);
  }
  SUBCASE("or until it is accepted") {
    CHECK(mentions(all.error_of(kTill, {"UPDATE ptwop_conflicts SET restore = 1"}), "write it"));
    all.write(kTill, "DELETE FROM ptwop_conflicts");
    prices = "[[1]]";
  }
  CHECK(all.on_both(kPrices) == prices);
  CHECK(all.on_both(kConflicts) == "[]");
  CHECK(all.channel(kTill)->conflicts() == 0);
}

TEST_CASE("upgrades: a value that needs no change is not listed once a migration has seen it") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 0)");
  all.separate();
  all.write(kVan, "INSERT INTO item VALUES (2, 'Jam', 0), (3, 'oil', 0)");
  // An ORM names only the rows that it changes, so the till cannot tell that a column is converted.
  all.upgrade(kTill, release(2, {}));
  all.upgrade(kVan, release(2, {"UPDATE item SET name = 'jam', price = 0 WHERE id = 2"}));
  CHECK(all.on_both(kConflicts) == "[]");
  all.upgrade(kPhone, kItems);
  all.write(kPhone, "INSERT INTO item VALUES (4, 'Ham', 1)");
  CHECK(all.on_both(kConflicts) == R"([["unconverted",4,"Ham"]])");
}

TEST_CASE("upgrades: an old version that repeats a converted value does not make it old") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.upgrade(kTill, kCents);
  all.sync();
  std::string price = "[[100]]", conflicts = "[]";
  SUBCASE("REPLACE") { all.write(kVan, "REPLACE INTO item SELECT id, 'b', price FROM item"); }
  SUBCASE("a new key") {
    all.write(kVan, "UPDATE item SET id = 2");
    conflicts = R"([["unconverted",2,100]])";
  }
  SUBCASE("an increment") {
    all.write(kVan, "UPDATE item SET price = price + 1");
    price = "[[101]]";
    conflicts = R"([["unconverted",1,101]])";
  }
  all.upgrade(kVan, kCents);
  CHECK(all.on_both(kPrices) == price);
  CHECK(all.on_both(kConflicts) == conflicts);
}

TEST_CASE("upgrades: a deletion spares the rows that a newer version has written") {
  Devices all(kItems);
  const Script prune = release(2, {"DELETE FROM item WHERE price = 0"});
  all.write(kTill, "INSERT INTO item VALUES (1, 'old', 0), (2, 'edited', 2)");
  all.sync();
  all.separate();
  all.write(kVan, "INSERT INTO item VALUES (3, 'late', 0)");
  all.upgrade(kTill, prune);
  all.write(kTill, "UPDATE item SET price = 0");
  all.write(kTill, "INSERT INTO item VALUES (4, 'new', 0)");
  all.sync();
  all.upgrade(kVan, prune);
  CHECK(all.on_both("SELECT name FROM item") == R"([["edited"],["new"]])");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("upgrades: without a new version, or without DELETE, a change is refused") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.upgrade(kTill, kCents);
  for (const Script& script : {Script{kCents[0]}, release(1, {"UPDATE item SET price = 1"}),
                               release(1, {"DELETE FROM item"})})
    CHECK(mentions(all.refusal_of(kTill, script), "does not advance the schema's version"));
  for (const Script& script :
       {Script{"UPDATE item SET id = 2"}, rebuild("item", "id INTEGER PRIMARY KEY, name, price",
                                                  " SELECT * FROM item WHERE 0 EXCEPT SELECT *")})
    CHECK(mentions(all.refusal_of(kTill, release(3, script)), "without a DELETE statement"));
  all.upgrade(kTill, release(1, {}));
  all.upgrade(kTill, kCents);
  CHECK(all.on_both(kPrices) == "[[100]]");
}

TEST_CASE("upgrades: journals name their steps, whatever else they hold") {
  const auto versions = [](const std::string& journal, const std::string& first,
                           const std::function<std::string(int, size_t)>& record) {
    Devices all;
    for (const size_t i : {kTill, kVan}) all.upgrade(i, {kItems[0], journal, first});
    all.write(kVan, "INSERT INTO item VALUES (1, 'a', 1)");
    all.write(kTill, "INSERT INTO item VALUES (2, 'b', 2)");
    CHECK(all.error_of(kTill, {record(2, kTill)}) == "");
    all.sync();
    all.upgrade(kTill, {kCents[0], record(3, kTill)});
    CHECK(all.on_both(kPrices) == "[[100],[200]]");
    all.write(kVan, "INSERT INTO item VALUES (3, 'c', 3)");
    CHECK(all.on(kTill, kConflicts) == R"([["unconverted",3,3]])");
    all.upgrade(kVan, {record(2, kVan), kCents[0], record(3, kVan)});
    CHECK(all.on_both(kPrices) == "[[100],[200],[300]]");
    CHECK(all.on_both(kConflicts) == "[]");
  };
  versions("CREATE TABLE alembic_version(version_num)", "INSERT INTO alembic_version VALUES ('r1')",
           [](int step, size_t) {
             return fmt::format("UPDATE alembic_version SET version_num = 'r{}'", step);
           });
  versions("CREATE TABLE django_migrations(id INTEGER PRIMARY KEY, app, name, applied)",
           "INSERT INTO django_migrations VALUES (NULL, 'shop', 1, random())",
           [](int step, size_t device) {
             return fmt::format("INSERT INTO django_migrations VALUES ({}, 'shop', {}, random())",
                                step * 10 + static_cast<int>(device), step);
           });
}

TEST_CASE("upgrades: a named journal records steps, also if its name resembles a lock table's") {
  const auto steps = [](const std::string& name) {
    const tables::SchemaObject table{
        .type = "table", .name = name, .sql = fmt::format("CREATE TABLE {}(version)", name)};
    const std::string row = fmt::format("INSERT INTO {} VALUES (1)", name);
    return tables::steps_in({table}, {row}, {"app_metadata"}).size();
  };
  CHECK(steps("app_metadata") == 1);
  CHECK(steps("ar_internal_metadata") == 0);
}

TEST_CASE("upgrades: a seed that both devices have written is each one's own in the next step") {
  const std::string seed = "INSERT INTO item(name, price) VALUES ('seed', 1)";
  Devices all;
  all.separate();
  for (const size_t i : {kTill, kVan}) all.upgrade(i, release(1, {kItems[0], seed}));
  all.sync();
  all.separate();
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, release(2, {seed, kCents[0]}));
    CHECK(all.on(i, kPrices) == "[[100],[100]]");
  }
  CHECK(all.on_both(kPrices) == "[[100],[100]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("upgrades: a later release changes an earlier backfill, and replaces a seed") {
  const Script add = release(2, {"ALTER TABLE item ADD code", "UPDATE item SET code = 'same'",
                                 "INSERT INTO item VALUES (9, 'seed', 0, 'same')"});
  const Script fill = release(3, {"UPDATE item SET code = 'c' || id WHERE id > 0",
                                  "REPLACE INTO item VALUES (9, 'better', 0, 'c9')",
                                  "CREATE UNIQUE INDEX one ON item(code)"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1), (2, 'b', 2)");
  all.upgrade(kTill, add);
  all.sync();
  const std::string codes = "SELECT code, name FROM item ORDER BY id";
  const std::string expected = R"([["c1","a"],["c2","b"],["c9","better"]])";
  SUBCASE("on the same device") { all.upgrade(kTill, fill); }
  SUBCASE("on a device that skips it") {
    all.upgrade(kVan, add + fill);
    CHECK(all.on(kVan, codes) == expected);
    all.upgrade(kTill, fill);
  }
  CHECK(all.on(kTill, codes) == expected);
  CHECK(all.on(kTill, kConflicts) == "[]");
}

TEST_CASE("upgrades: a device that skips a release computes from values that are converted once") {
  const Script items = release(1, {"CREATE TABLE item(id INTEGER PRIMARY KEY, name, price, "
                                   "CHECK (price < 1000))"});
  Script cents = kCents;
  SUBCASE("by an update") {}
  SUBCASE("by a rebuild") {
    cents = release(
        2, rebuild("item", "id INTEGER PRIMARY KEY, name, price", " SELECT id, name, price * 100"));
  }
  const Script totals =
      release(3, {"ALTER TABLE item ADD total", "UPDATE item SET total = price + 1",
                  "CREATE TABLE offer(id INTEGER PRIMARY KEY, price)",
                  "INSERT INTO offer SELECT id, price - 1 FROM item"});
  Devices all(items);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 8)");
  all.upgrade(kTill, cents);
  all.write(kVan, "INSERT INTO item VALUES (2, 'b', 2)");
  all.sync();
  all.upgrade(kVan, cents + totals);
  CHECK(all.on(kVan, "SELECT item.price, total, offer.price FROM item JOIN offer USING (id)") ==
        "[[800,801,799],[200,201,199]]");
}

TEST_CASE("upgrades: nothing is computed from a value that has missed its conversion") {
  Script totals = {"ALTER TABLE item ADD total", "UPDATE item SET total = price + 1"};
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.upgrade(kTill, kCents);
  all.write(kVan, "INSERT INTO item VALUES (2, 'b', 2)");
  all.sync();
  const std::string select = "SELECT total FROM item ORDER BY id";
  SUBCASE("in SQL") {
    all.upgrade(kTill, release(3, totals));
    CHECK(all.on(kTill, select) == "[[101],[null]]");
  }
  SUBCASE("in the app") {
    all.upgrade(kTill, release(3, {totals[0], "SELECT * FROM item",
                                   "UPDATE item SET total = 101 WHERE id = 1",
                                   "UPDATE item SET total = 3 WHERE id = 2"}));
  }
  all.upgrade(kVan, kCents + release(3, totals));
  CHECK(all.on(kVan, select) == "[[101],[201]]");
}

TEST_CASE(
    "upgrades: a table that is filled from a value which has missed its conversion is listed") {
  for (const std::string value : {"price", "price + 1"}) {
    const Script offers = release(3, {"CREATE TABLE offer(id INTEGER PRIMARY KEY, total)",
                                      "INSERT INTO offer SELECT id, " + value + " FROM item"});
    Devices all(kItems);
    all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
    all.upgrade(kTill, kCents);
    all.write(kVan, "INSERT INTO item VALUES (2, 'b', 2)");
    all.sync();
    all.upgrade(kTill, offers);
    all.sync();
    all.upgrade(kVan, kCents + offers);
    CHECK(all.on_both("SELECT table_name FROM ptwop_conflicts WHERE row_key IS NULL") ==
          R"([["offer"]])");
  }
}

TEST_CASE("upgrades: a value is not computed from one that has had the same step") {
  const Script cents = release(2, {"UPDATE item SET name = name || ' ' || price", kCents[0]});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.upgrade(kTill, cents);
  all.sync();
  all.write(kVan, "UPDATE item SET name = 'b'");
  all.upgrade(kVan, cents);
  CHECK(all.on_both(kConflicts) == R"([["unconverted",1,"b"]])");
}

TEST_CASE("upgrades: a value that a converted one has kept from its conversion is listed") {
  const Script cents =
      release(2, {"UPDATE item SET price = price * 100, name = 'ct' WHERE name = 'eur'"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'eur', 1)");
  all.upgrade(kTill, cents);
  all.sync();
  all.write(kVan, "UPDATE item SET price = 5");
  all.upgrade(kVan, cents);
  CHECK(all.on_both(kConflicts) == R"([["unconverted",1,5]])");
}

TEST_CASE("upgrades: a row that a deletion spares keeps the rows that refer to it") {
  Devices all(
      release(1, {kItems[0], "CREATE TABLE part(id INTEGER PRIMARY KEY, item REFERENCES item)",
                  "CREATE TABLE bit(id INTEGER PRIMARY KEY, part INT REFERENCES part)"}));
  Script prune = {"DELETE FROM item WHERE price = 0"};
  const std::string orphans = " WHERE item NOT IN (SELECT id FROM item)";
  SUBCASE("CASCADE") {
    prune = prune + Script{"DELETE FROM part" + orphans,
                           "DELETE FROM bit WHERE part NOT IN (SELECT id FROM part)"};
  }
  SUBCASE("SET NULL") { prune.push_back("UPDATE part SET item = NULL" + orphans); }
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.upgrade(kTill, release(2, prune));
  all.write(kTill, "UPDATE item SET price = 0");
  all.sync();
  all.write(kVan, "INSERT INTO part VALUES (1, 1)");
  all.write(kVan, "INSERT INTO bit VALUES (1, 1)");
  all.upgrade(kVan, release(2, prune));
  CHECK(
      all.on_both("SELECT name FROM item JOIN part ON item = item.id JOIN bit ON part = part.id") ==
      R"([["a"]])");
}

TEST_CASE("upgrades: a repeated step copies only the rows that have not had it") {
  const Script copy =
      release(2, {"CREATE TABLE offer(id INTEGER PRIMARY KEY, item INT REFERENCES item, amount)",
                  "INSERT INTO offer(item, amount) SELECT id, price FROM item"});
  const Script cents = release(3, {kCents[0]});
  Devices all(kItems);
  all.write(kVan, "INSERT INTO item VALUES (1, 'old', 1)");
  all.sync();
  all.upgrade(kTill, copy + cents);
  all.write(kTill, "INSERT INTO item VALUES (2, 'new', 200)");
  std::string offers = "[[1,1]]";
  SUBCASE("on a new device") {
    all.sync();
    for (const Script& script : {kItems, copy, cents}) all.upgrade(kPhone, script);
  }
  SUBCASE("on a late one") {
    all.write(kVan, "INSERT INTO item VALUES (3, 'late', 3)");
    all.sync();
    all.upgrade(kVan, copy + cents);
    offers = "[[1,1],[3,3]]";
  }
  CHECK(all.on(kTill, "SELECT item, amount FROM offer ORDER BY 1") == offers);
}

TEST_CASE("upgrades: a repeated step copies a late row, whatever that refers to") {
  const Script copy =
      release(2, {"CREATE TABLE link(id INTEGER PRIMARY KEY, item INT REFERENCES item, title)",
                  "INSERT INTO link(item, title) SELECT item.id, title FROM item, note"});
  Devices all(kItems + kNotes);
  all.write(kTill, "INSERT INTO item VALUES (1, 'old', 1)");
  all.upgrade(kTill, copy);
  all.write(kVan, "INSERT INTO note VALUES (1, 'late')");
  all.sync();
  all.upgrade(kVan, copy);
  CHECK(all.on_both("SELECT title FROM link") == R"([["late"]])");
}

TEST_CASE("upgrades: a large migration that changes rows is stored whole or not at all") {
  const Script move =
      release(2, {kNotes[0], "INSERT INTO note SELECT id, name FROM item", "DELETE FROM item"});
  for (uint64_t commits = 1; commits <= 3; ++commits) {
    Devices all;
    all.separate();
    all.upgrade(kTill, kItems);
    all.write(kTill,
              "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9) "
              "INSERT INTO item SELECT i, printf('%.*c', 500000, 'x'), 0 FROM n");
    all.disk(kTill).crash_after(commits);
    all.refusal_of(kTill, move);
    all.run_ms(10'000);
    const auto count = [&all](const std::string& table) {
      auto rows = all.query(kTill, "SELECT count(*) FROM " + table);
      return sim::must(rows ? rows : all.query(kTill, "SELECT count(*) FROM " + table));
    };
    if (count("pragma_user_version WHERE user_version = 2") == "[[0]]") {
      CHECK(count("item") == "[[9]]");
      all.upgrade(kTill, move);
    }
    CHECK(count("note") == "[[9]]");
  }
}

TEST_CASE("upgrades: a choice in a conflict does not give a value another version") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.sync();
  all.separate();
  const std::string restore = "UPDATE ptwop_conflicts SET restore = 1";
  std::string conflicts = R"([["unconverted",1,7]])";
  SUBCASE("a restored value") {
    all.write(kVan, "UPDATE item SET price = 7");
    all.upgrade(kTill, kCents);
    all.sync();
    all.write(kTill, restore);
  }
  SUBCASE("after its writer has upgraded") {
    all.write(kVan, "UPDATE item SET price = 7");
    all.upgrade(kTill, kCents);
    all.sync();
    all.upgrade(kVan, kCents);
    all.sync();
    all.write(kTill, restore);
  }
  SUBCASE("a restored row") {
    all.write(kVan, "UPDATE item SET price = 7");
    all.upgrade(kTill, kCents);
    all.write(kTill, "DELETE FROM item");
    all.sync();
    all.write(kTill, restore);
  }
  SUBCASE("a confirmed winner") {
    all.write(kVan, "UPDATE item SET price = 7");
    all.upgrade(kTill, kCents);
    all.sync();
    all.write(kVan, "UPDATE item SET price = price");
    all.upgrade(kVan, kCents);
    CHECK(all.on_both(kPrices) == "[[100]]");
    conflicts = "[]";
  }
  CHECK(all.on(kTill, kConflicts) == conflicts);
}

TEST_CASE("upgrades: a new device's migrations do not undo an edit of a seed") {
  const Script seed = release(1, {kItems[0], "INSERT INTO item VALUES (1, 'seed', 1)"});
  Script change;
  SUBCASE("UPDATE") { change = {"UPDATE item SET name = 'new'"}; }
  SUBCASE("REPLACE") { change = {"REPLACE INTO item VALUES (1, 'new', 1)"}; }
  SUBCASE("DELETE") { change = {"DELETE FROM item"}; }
  Devices all;
  all.separate();
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, seed);
    all.upgrade(i, release(2, change));
    if (i == kTill)
      all.write(i,
                "INSERT INTO item VALUES (1, 'mine', 1) "
                "ON CONFLICT DO UPDATE SET name = 'mine'");
  }
  CHECK(all.on_both("SELECT name FROM item") == R"([["mine"]])");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("upgrades: a withdrawn seed does not keep another device from deleting its own") {
  const Script seed = release(1, {kItems[0], "INSERT INTO item VALUES (1, 'seed', 1)"});
  const Script clear = release(2, {"DELETE FROM item"});
  Devices all;
  all.separate();
  for (const size_t i : {kTill, kVan}) all.upgrade(i, seed);
  all.upgrade(kTill, clear);
  all.sync();
  all.upgrade(kVan, clear);
  CHECK(all.on_both("SELECT name FROM item") == "[]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("upgrades: a later release inserts the rows again that a migration has deleted") {
  const Script clear = release(2, {"DELETE FROM item"});
  const Script load = release(3, {"INSERT INTO item VALUES (1, 'new', 1), (2, 'new', 2)"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'old', 1), (2, 'old', 2)");
  all.sync();
  SUBCASE("after a sync") {}
  SUBCASE("offline") { all.separate(); }
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, clear);
    all.upgrade(i, load);
    all.run_ms(30'000);
  }
  CHECK(all.on_both("SELECT name FROM item") == R"([["new"],["new"]])");
  all.write(kTill, "DELETE FROM item WHERE id = 2");
  all.sync();
  for (const Script& script : {kItems, clear, load}) all.upgrade(kPhone, script);
  CHECK(all.on(kPhone, kPrices) == "[[1]]");
}

TEST_CASE("upgrades: a condition on a key or on NULL does not hide a conversion") {
  Devices all(kItems);
  std::string condition = "id > 0";
  SUBCASE("a range") {}
  SUBCASE("another column") { condition = "name IS NULL"; }
  std::string listed = R"([["unconverted",1,1]])";
  SUBCASE("a subquery") {
    condition = "id IN (SELECT id FROM item)";
    listed = R"([["unconverted",null,null],["unconverted",1,1]])";
  }
  all.upgrade(kTill, release(2, {kCents[0] + " WHERE " + condition}));
  all.write(kVan, "INSERT INTO item VALUES (1, NULL, 1)");
  CHECK(all.on(kTill, kConflicts) == listed);
}

TEST_CASE("upgrades: an equal seed of a later release leaves a converted one as it is") {
  const std::string seed = "INSERT INTO item(name, price) VALUES ('seed', 1)";
  Devices all(kItems);
  for (const Script& script : {release(2, {seed}), release(3, {kCents[0]}), release(4, {seed})})
    for (const size_t i : {kTill, kVan}) {
      all.upgrade(i, script);
      all.sync();
    }
  CHECK(all.on_both("SELECT price FROM item ORDER BY 1") == "[[1],[100]]");
}

TEST_CASE("upgrades: a hidden row is listed as unconverted") {
  Devices all(release(1, {"CREATE TABLE item(id INTEGER PRIMARY KEY, name UNIQUE, price)"}));
  all.separate();
  all.write(kVan, "INSERT INTO item VALUES (1, 'a', 1)");
  all.write(kTill, "INSERT INTO item VALUES (2, 'a', 2)");
  all.sync();
  for (const size_t i : {kTill, kVan}) all.upgrade(i, kCents);
  all.write(kTill, "UPDATE ptwop_conflicts SET restore = 1 WHERE kind = 'unique'");
  CHECK(all.on_both(kConflicts) == R"([["unconverted",2,2]])");
}

TEST_CASE("upgrades: a column that is added again starts with its default") {
  const Script drop = release(2, {"ALTER TABLE item DROP price"});
  const Script add = release(3, {"ALTER TABLE item ADD price DEFAULT 0"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 'on request')");
  SUBCASE("release by release") {
    all.upgrade(kTill, drop);
    all.upgrade(kTill, add);
  }
  SUBCASE("in one run") { all.upgrade(kTill, drop + add); }
  SUBCASE("in one step") { all.upgrade(kTill, Script{drop[0]} + add); }
  CHECK(all.on(kTill, kPrices) == "[[0]]");
  all.write(kTill, "UPDATE item SET price = 5");
  all.write(kVan, "INSERT INTO item VALUES (2, 'b', 'ask')");
  CHECK(all.on(kTill, kConflicts) == R"([["unconverted",2,"ask"]])");
  all.upgrade(kVan, drop);
  all.upgrade(kVan, add);
  all.upgrade(kPhone, kItems + drop + add);
  CHECK(all.on(kPhone, kPrices) == "[[5],[0]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("upgrades: a row without a value in a column that is added again is not listed") {
  Devices all(kItems);
  all.upgrade(kTill, release(2, {"ALTER TABLE item ADD stars"}));
  all.upgrade(kTill, {"ALTER TABLE item DROP stars"});
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.upgrade(kTill, release(3, {"ALTER TABLE item ADD stars DEFAULT 0"}));
  CHECK(all.on(kTill, kConflicts) == "[]");
}

TEST_CASE("upgrades: a downgrade keeps the values of a column and a table") {
  const Script add = release(2, {"ALTER TABLE item ADD stars", kNotes[0]});
  Devices all(kItems);
  all.upgrade(kTill, add);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1, 5)");
  all.write(kTill, "INSERT INTO note VALUES (1, 'n')");
  all.upgrade(kTill, release(1, {"ALTER TABLE item DROP stars", "DROP TABLE note"}));
  all.write(kTill, "REPLACE INTO item VALUES (1, 'b', 1)");
  all.upgrade(kTill, add);
  CHECK(all.on(kTill, "SELECT stars, title FROM item, note") == R"([[5,"n"]])");
  CHECK(all.on(kTill, kConflicts) == "[]");
}

TEST_CASE("upgrades: a table cannot take the name of a dropped one that has rows") {
  const Script drop = release(2, {"DROP TABLE item"}), create = release(3, {kItems[0]});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  CHECK(mentions(all.refusal_of(kTill, drop + create), "Choose another name"));
  all.upgrade(kTill, drop);
  CHECK(mentions(all.refusal_of(kTill, create), "Choose another name"));
  all.upgrade(kPhone, kItems + drop + create);
  all.sync();
  all.upgrade(kTill, create);
  CHECK(all.on(kTill, "SELECT DISTINCT kind, row_key FROM ptwop_conflicts") ==
        R"([["unconverted",1]])");
}

TEST_CASE("upgrades: a change that arrives during a migration is not overwritten") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'a', 1)");
  all.sync();
  const std::string begun =
      sim::must(all.ask(kTill, {.kind = sqldb::SqlTask::Kind::begin, .is_migration = true}));
  const std::string tx = sim::must(json::parse(begun)).find("tx")->text;
  REQUIRE(all.exec(kTill, kCents, tx).ok());
  all.write(kVan, "UPDATE item SET price = 2");
  all.run_ms(1'000);
  const auto committed = all.commit(kTill, tx);
  REQUIRE_FALSE(committed.ok());
  CHECK(committed.error().code == Code::other_version);
  all.upgrade(kTill, kCents);
  CHECK(all.on_both(kPrices) == "[[200]]");
}

TEST_CASE("upgrades: a seed's key leaves out the present time, but not a copied one") {
  Devices all(kItems);
  const auto now = [&all](size_t i) {
    return fmt::format("{:.3f}", static_cast<double>(all[i].clock().wall_ms() - 20) / 1000);
  };
  std::string form = "{}";
  SUBCASE("in seconds") {}
  SUBCASE("in microseconds") { form = "CAST({} * 1e6 AS INT)"; }
  SUBCASE("as text") { form = "strftime('%Y-%m-%d %H:%M:%f', {}, 'unixepoch')"; }
  SUBCASE("in a zone") { form = "strftime('%Y-%m-%dT%H:%M:%f', {}, 'unixepoch', '-330 minutes')"; }
  const auto upgrade = [&](size_t i) {
    all.upgrade(i, release(2, {"INSERT INTO item(name, price) SELECT 'copy', price FROM item "
                               "WHERE id = 1",
                               fmt::format("INSERT INTO item(name, price) VALUES ('token', {})",
                                           fmt::format(fmt::runtime(form), now(i)))}));
  };
  all.write(kTill, fmt::format("INSERT INTO item VALUES (1, 'recent', {})",
                               fmt::format(fmt::runtime(form), now(kTill))));
  all.run_ms(2'000);
  upgrade(kTill);
  all.write(kTill, "DELETE FROM item WHERE name = 'token'");
  all.run_ms(100'000);
  upgrade(kVan);
  CHECK(all.on_both("SELECT name FROM item ORDER BY 1") == R"([["copy"],["recent"]])");
}

TEST_CASE("starting schema: a record from another device must have the expected forms") {
  const auto record = [](const std::string& table, const std::string& member,
                         const std::string& state) {
    ipld::CborWriter out;
    out.array(6).bytes("table").bytes("t").bytes("CREATE TABLE t(a, b)");
    out.bytes("table").bytes("schema_migrations").bytes(table);
    out.array(3).bytes("t").bytes("t").array(6).bytes("a").bytes("a").bytes("");
    out.bytes("b").bytes(member).bytes("");
    return out.array(1).bytes(state).take();
  };
  const std::string journal = "CREATE TABLE schema_migrations(version)";
  const std::string insert = "INSERT INTO schema_migrations VALUES (1)";
  CHECK(tables::check_foreign_record(record(journal, "b", insert)).ok());
  for (const Bytes& bad :
       {record(journal, "a", insert), record(journal, "\xff", insert),
        record("CREATE TABLE schema_migrations AS SELECT 1", "b", insert),
        record(journal, "b", "PRAGMA hard_heap_limit = 1"),
        record(journal, "b", "INSERT INTO t VALUES (1, 2)"),
        record(journal, "b", "INSERT INTO schema_migrations VALUES (1, 2)"),
        record(journal, "b", "INSERT INTO schema_migrations SELECT 1"), Bytes("\x80"), Bytes()})
    CHECK_FALSE(tables::check_foreign_record(bad).ok());
}
