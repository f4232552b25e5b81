// A device whose app lacks a step that has changed data says so. With require_upgrade, it may not
// write.
#include <fmt/ranges.h>

#include "releases.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

void require_upgrade(Devices& all, bool is_required) {
  all[kTill]->keep(
      "c", {}, [](auto set) { sim::must(set); }, is_required);
  all.run_ms(10);
  all.sync();
}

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

TEST_CASE("app behind: with require_upgrade, the first write fails until the device has upgraded") {
  Devices all(kItems);
  all.upgrade(kTill, kCents);
  CHECK(is_behind(all, kVan));
  all.write(kVan, "INSERT INTO item VALUES (1, 'tea', 1)");
  require_upgrade(all, true);
  const std::string tx = all.begin(kVan);
  for (const char* const write :
       {"INSERT INTO item VALUES (2, 'jam', 2)", "UPDATE item SET price = 2", "DELETE FROM item",
        "DELETE FROM ptwop_conflicts"}) {
    const auto refused = all.exec(kVan, {write}, tx);
    REQUIRE_FALSE(refused.ok());
    CHECK(refused.error().code == Code::app_behind);
  }
  CHECK(all.exec(kVan, {"SELECT * FROM item"}, tx).ok());
  CHECK(all.commit(kVan, tx).ok());
  SUBCASE("or the setting is off") {
    require_upgrade(all, false);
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
  require_upgrade(all, true);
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
