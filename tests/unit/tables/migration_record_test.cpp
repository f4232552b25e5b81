// What a migration commits follows from the statements that are in effect at its end.
#include <fmt/ranges.h>

#include <random>

#include "releases.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const Script kItemsAndNotes = release(1, {kItems[0], kNotes[0]});
const std::string kGreeting = "INSERT INTO note(title) VALUES ('hello')";
const std::vector<Script> kStepParts{
    {kCents[0]},
    {kGreeting},
    {"SELECT * FROM item"},
    {"UPDATE item SET name = upper(name) WHERE id = 1"},
    {"DELETE FROM item WHERE price > 1"},
    {"REPLACE INTO item(id, name, price) SELECT id, name, price + 1 FROM item"},
    {"INSERT INTO note(title) SELECT name FROM item"},
    {"UPDATE item SET price = (SELECT count(*) FROM note)"},
    {"ALTER TABLE item DROP price", "ALTER TABLE item ADD price"},
    rebuild("item", "id INTEGER PRIMARY KEY, name, price", " SELECT id, name, price * 2"),
};

/// Runs `script` on the till, and later on the van, which has a late write. Statements may fail.
/// Returns all that the devices show meanwhile.
std::string outcome_of(const Script& script) {
  Devices all(kItemsAndNotes);
  all.require_upgrade(true);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1), (2, 'jam', 2)");
  all.sync();
  all.separate();
  all.write(kVan, "INSERT INTO item VALUES (3, 'oil', 3)");
  std::string out;
  for (const size_t device : {kTill, kVan}) {
    const std::string tx = all.begin(device, true, true);
    for (const std::string& sql : script) (void)all.exec(device, {sql}, tx);
    const auto committed = all.commit(device, tx);
    out += committed ? "" : committed.error().message;
    all.run_ms(10);
    all.sync();
    for (const size_t i : {kTill, kVan})
      for (const char* const sql :
           {"SELECT * FROM item", "SELECT * FROM note", "PRAGMA user_version",
            "SELECT kind, table_name, row_key, column_name FROM ptwop_conflicts"}) {
        const auto rows = all.query(i, sql);
        out += (rows ? *rows : rows.error().message) + '\n';
      }
  }
  return out;
}

}  // namespace

TEST_CASE("migration record: a statement that fails or is rolled back changes nothing") {
  for (uint32_t seed = 0; seed < 40; ++seed) {
    std::mt19937 dice(seed);
    const auto part = [&dice] { return kStepParts[dice() % kStepParts.size()]; };
    const Script plain = release(3, release(2, part() + part()) + part());
    Script undone = part();
    if (dice() % 3 == 0) undone = release(4, undone) + part();
    undone = Script{"SAVEPOINT s"} + undone + Script{"ROLLBACK TO s", "RELEASE s"};
    if (dice() % 4 == 0) undone = {kGreeting + ", (json('malformed'))"};
    Script script = plain;
    auto at = script.begin() + static_cast<ptrdiff_t>(dice() % (script.size() + 1));
    script.insert(at, undone.begin(), undone.end());
    const std::string text = fmt::format("{}", fmt::join(script, "; "));
    INFO(text);
    CHECK(outcome_of(script) == outcome_of(plain));
  }
}

TEST_CASE("migration record: OR FAIL keeps its changes") {
  Devices all(kItemsAndNotes);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  const std::string tx = all.begin(kTill, true, true);
  CHECK(all.exec(kTill, {"CREATE TABLE tag(id INTEGER PRIMARY KEY, name NOT NULL)"}, tx).ok());
  CHECK_FALSE(
      all.exec(kTill, {"INSERT OR FAIL INTO tag(name) SELECT name FROM item UNION ALL SELECT NULL"},
               tx)
          .ok());
  CHECK(all.exec(kTill, {kCents[1]}, tx).ok());
  CHECK(all.commit(kTill, tx).ok());
  CHECK(all.on(kTill, "SELECT name FROM tag") == R"([["tea"]])");
  all.on(kVan, "SELECT 1");
  CHECK(all.channel(kVan)->app_behind);  // The step has copied users' values.
}

TEST_CASE("migration record: REPLACE converts users' rows once") {
  const Script cents = release(2, {"REPLACE INTO item SELECT id, name, price * 100 FROM item"});
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.upgrade(kTill, cents);
  all.write(kTill, "INSERT INTO item VALUES (2, 'jam', 200)");
  all.write(kVan, "INSERT INTO item VALUES (3, 'oil', 3)");
  all.sync();
  all.upgrade(kVan, cents);
  CHECK(all.on_both(kPrices) == "[[100],[200],[300]]");
}

TEST_CASE("migration record: REPLACE deletes a user's row that is in its way") {
  const Script free = release(2, {"REPLACE INTO note(title) VALUES ('Free')"});
  Devices all(release(1, {kNotes[0], "CREATE UNIQUE INDEX once ON note(title)"}));
  all.write(kTill, "INSERT INTO note VALUES (1, 'Free')");
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, free);
    CHECK(all.on_both("SELECT id = 1, title FROM note") == R"([[0,"Free"]])");
  }
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("migration record: a step inserts a row that an older version has deleted") {
  for (const std::string verb : {"INSERT", "REPLACE"}) {
    const Script add = release(2, {verb + " INTO item VALUES (1, 'new', 50)"});
    Devices all(kItems);
    all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
    all.write(kTill, "DELETE FROM item");
    all.upgrade(kTill, add);
    CHECK(all.on_both(kPrices) == "[[50]]");
    all.write(kTill, "DELETE FROM item");
    all.sync();
    all.upgrade(kVan, add);
    CHECK(all.on_both(kPrices) == "[]");
  }
}

TEST_CASE("migration record: a copy outside a step is refused") {
  Script script = rebuild("item", "id INTEGER PRIMARY KEY, name NOT NULL, price", " SELECT *");
  Devices all(kItems);
  SUBCASE("of an empty table") {}
  SUBCASE("of a table") { all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)"); }
  SUBCASE("of a column") {
    all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
    script = {"ALTER TABLE item ADD title", "UPDATE item SET title = name"};
  }
  all.upgrade(kTill, {script[0]});
  CHECK(mentions(all.refusal_of(kTill, {script[1]}), "records no step"));
  all.upgrade(kTill, release(2, {script.begin() + 1, script.end()}));
}

TEST_CASE("migration record: an upgrade after a downgrade lists what may be converted back") {
  Devices all(kItems);
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 4), (2, 'jam', 7)");
  all.upgrade(kTill, kCents);
  CHECK(mentions(all.refusal_of(kTill, release(1, {"UPDATE item SET price = price / 100"})),
                 "add a new step"));
  all.write(kTill, "UPDATE item SET price = 4 WHERE id = 1");
  all.upgrade(kTill, release(1, {}));
  all.upgrade(kTill, kCents);
  CHECK(all.on(kTill, kPrices) == "[[4],[700]]");
  CHECK(all.on(kTill, kConflicts) == R"([["unconverted",1,4]])");
}
