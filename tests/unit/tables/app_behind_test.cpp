// A device whose app lacks a step that has changed data says so, and may not use the tables in
// which that step has changed values.
#include <fmt/ranges.h>

#include "releases.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

bool is_behind(Devices& all, size_t i) {
  all.on(i, "SELECT 1");
  return all.channel(i)->app_behind;
}

}  // namespace

TEST_CASE("app behind: only a step that converts, copies or deletes users' values counts") {
  const std::string columns = "id INTEGER PRIMARY KEY, name, price";
  const std::vector<std::pair<Script, bool>> steps{
      {{kCents[0]}, true},
      {{"UPDATE note SET title = upper(title)"}, true},  // The table is empty.
      {{"SELECT * FROM item", "UPDATE item SET price = 100 WHERE id = 1"}, true},
      {{"UPDATE item SET price = 100 WHERE id = 1"}, true},
      {rebuild("item", columns, " SELECT id, name, price * 100"), true},
      {{"ALTER TABLE item ADD label", "UPDATE item SET label = upper(name)"}, true},
      {{"INSERT INTO note(title) SELECT name FROM item"}, true},
      {{"DELETE FROM item WHERE price = 0"}, true},
      {{"ALTER TABLE item ADD stock", "UPDATE item SET stock = 0 WHERE stock IS NULL"}, false},
      {rebuild("item", columns + ", stock", " SELECT id, name, price, 0"), false},
      {{"CREATE TABLE other(id INTEGER PRIMARY KEY)", "CREATE INDEX by_name ON item(name)"}, false},
      {{"SELECT * FROM item WHERE name = 'bag'", "INSERT INTO item(name) VALUES ('bag')"}, false},
      {{"SELECT * FROM kind", "UPDATE kind SET name = 'good' WHERE id = 1"}, false},
      {{"ALTER TABLE item RENAME name TO title", "ALTER TABLE item RENAME TO good"}, false},
      {{"ALTER TABLE item ADD title", "UPDATE item SET title = name", "ALTER TABLE item DROP name"},
       false},
  };
  for (const auto& [step, changes_data] : steps) {
    const std::string text = fmt::format("{}", fmt::join(step, "; "));
    INFO(text);
    Devices all(Script{kNotes[0], "CREATE TABLE kind(id INTEGER PRIMARY KEY, name)",
                       "INSERT INTO kind VALUES (1, 'item')"} +
                kItems);
    all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
    all.upgrade(kTill, release(2, step));
    const bool expected = changes_data;
    CHECK(is_behind(all, kVan) == expected);
    CHECK_FALSE(is_behind(all, kTill));
  }
}

TEST_CASE("app behind: a table is refused if a step has changed values that the device can see") {
  const std::string columns = "id INTEGER PRIMARY KEY, name, price";
  const std::vector<std::pair<Script, bool>> steps{
      {{kCents[0]}, true},
      {{"SELECT * FROM item", "UPDATE item SET price = 100 WHERE id = 1"}, true},
      {rebuild("item", columns, " SELECT id, name, price * 100"), true},
      {{"REPLACE INTO item SELECT id, name, price * 100 FROM item"}, true},
      {{"ALTER TABLE item RENAME price TO cost", "UPDATE item SET cost = cost * 100"}, true},
      {{"DELETE FROM item WHERE price = 1"}, true},
      {{"DELETE FROM item WHERE price = 0"}, false},
      {{"ALTER TABLE item ADD label", "UPDATE item SET label = upper(name)"}, false},
      {release(2, {"ALTER TABLE item ADD n DEFAULT 1"}) + Script{"UPDATE item SET n = 2"}, false},
      {{"INSERT INTO note(title) SELECT name FROM item"}, false},
      {{"UPDATE note SET title = upper(title)"}, false},
  };
  for (const auto& [step, is_refused] : steps) {
    const std::string text = fmt::format("{}", fmt::join(step, "; "));
    INFO(text);
    Devices all(Script{kNotes[0]} + kItems);
    all.require_upgrade(true);
    all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
    all.upgrade(kTill, release(3, step));
    all.sync();
    const bool expected = is_refused;
    CHECK(mentions(all.error_of(kVan, {"SELECT * FROM item"}), "app_behind") == expected);
  }
}

TEST_CASE("app behind: each use of a changed table fails until the device has upgraded") {
  Devices all(Script{"CREATE TABLE sale(id INTEGER PRIMARY KEY, name, price)",
                     "CREATE TABLE visit(id INTEGER PRIMARY KEY, item REFERENCES item)",
                     "CREATE TABLE log(id INTEGER PRIMARY KEY)", kItems[0],
                     "CREATE VIEW goods AS SELECT sale.id FROM sale NATURAL JOIN item",
                     "CREATE TRIGGER t AFTER INSERT ON log BEGIN DELETE FROM item; END",
                     "CREATE VIRTUAL TABLE search USING fts5(name, content=item)", kItems[1]});
  all.upgrade(kTill, kCents);
  CHECK(is_behind(all, kVan));
  all.write(kVan, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.require_upgrade(true);
  const std::string tx = all.begin(kVan);
  for (const char* const sql :
       {"INSERT INTO item VALUES (2, 'jam', 2)", "UPDATE item SET price = 2", "DELETE FROM item",
        "SELECT count(*) FROM item", "SELECT * FROM goods", "SELECT * FROM search",
        "; SELECT sale.id FROM sale JOIN item USING (price)", "INSERT INTO sale SELECT * FROM item",
        "INSERT INTO log VALUES (1)"}) {
    INFO(sql);
    const auto refused = all.exec(kVan, {sql}, tx);
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().code == Code::app_behind);
  }
  CHECK(all.exec(kVan, {"INSERT INTO visit VALUES (1, 1)", "PRAGMA table_info(item)"}, tx).ok());
  CHECK(all.exec(kVan, {"INSERT INTO visit VALUES (2, 2)"}, tx).error().code != Code::app_behind);
  CHECK(all.commit(kVan, tx).ok());
  CHECK(all.query(kVan, kPrices).error().code == Code::app_behind);
  SUBCASE("or the setting is off") {
    all.require_upgrade(false);
    CHECK(all.query(kVan, kPrices).ok());
    all.write(kVan, "UPDATE item SET name = 'Tea'");
  }
  all.upgrade(kVan, kCents);
  CHECK_FALSE(is_behind(all, kVan));
  all.write(kVan, "INSERT INTO item VALUES (2, 'jam', 200)");
  CHECK(all.on_both(kPrices) == "[[100],[200]]");
}

TEST_CASE("app behind: a device without a version, or with a squashed one, may write") {
  const std::string journal = "CREATE TABLE schema_migrations(version)";
  const auto record = [](const std::string& step) {
    return "INSERT INTO schema_migrations VALUES ('" + step + "')";
  };
  Devices all({kItems[0], journal, record("first")});
  all.require_upgrade(true);
  all.upgrade(kTill, {kCents[0], record("cents")});
  CHECK(is_behind(all, kVan));
  SUBCASE("none") { all.upgrade(kPhone, {kItems[0]}); }
  SUBCASE("squashed") { all.upgrade(kPhone, {kItems[0], journal, record("squashed")}); }
  CHECK_FALSE(is_behind(all, kPhone));
  all.write(kPhone, "INSERT INTO item VALUES (1, 'tea', 100)");
}

TEST_CASE("app behind: a withdrawn release counts only if it has converted values") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  bool expected = false;
  Script step{"ALTER TABLE item ADD label", "UPDATE item SET label = upper(name)"};
  SUBCASE("a copy") {}
  SUBCASE("a conversion") {
    step.push_back(kCents[0]);
    expected = true;
  }
  all.upgrade(kTill, release(2, step));
  CHECK(is_behind(all, kVan));
  all.upgrade(kTill, release(1, {"ALTER TABLE item DROP label"}));
  for (const size_t i : {kTill, kVan}) CHECK(is_behind(all, i) == expected);
}
