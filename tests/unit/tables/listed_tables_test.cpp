// A table is listed if a step has computed it from other rows, and a run has lacked a write.
#include "releases.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const Script kTrade = release(
    1, {kItems[0], kNotes[0], "CREATE TABLE sale(id INTEGER PRIMARY KEY, item, name, qty)"});
const Script kTotals =
    release(2, {"ALTER TABLE item ADD sold",
                "UPDATE item SET sold = (SELECT sum(qty) FROM sale WHERE item = item.id)"});
const std::string kWholeTables =
    "SELECT table_name FROM ptwop_conflicts WHERE row_key ISNULL ORDER BY 1";
const std::string kLateSale = "INSERT INTO sale VALUES (3, 1, 'tea', 5)";
const std::string kItemListed = R"([["item"]])";

/// Two devices with the same rows, which are apart.
struct Trade : Devices {
  Trade() : Devices(kTrade) {
    write(kTill, "INSERT INTO item VALUES (1, 'tea', 1), (2, 'jam', 2)");
    write(kTill, "INSERT INTO sale VALUES (1, 1, 'tea', 1), (2, 2, 'jam', 2)");
    sync();
    separate();
  }
};

}  // namespace

TEST_CASE("listed tables: any write that a run has lacked counts") {
  for (const bool syncs_first : {false, true})
    for (const std::string late : {kLateSale.c_str(), "UPDATE sale SET qty = 9 WHERE id = 1",
                                   "DELETE FROM sale WHERE id = 1"}) {
      INFO(late, syncs_first);
      Trade all;
      all.write(kVan, late);
      all.upgrade(kTill, kTotals);
      if (syncs_first) CHECK(all.on(kVan, kWholeTables) == "[]");  // It has not run the step.
      all.upgrade(kVan, kTotals);
      CHECK(all.on_both(kWholeTables) == kItemListed);
      all.write(kTill, "DELETE FROM sale");
      CHECK(all.on_both(kWholeTables) == kItemListed);
      all.write(kVan, "DELETE FROM ptwop_conflicts");
      CHECK(all.on_both(kConflicts) == "[]");
    }
}

TEST_CASE("listed tables: a step lists one only if it may depend on other rows") {
  const std::string columns = "id INTEGER PRIMARY KEY, item, name, qty";
  const std::vector<std::pair<Script, std::string>> steps{
      {{"UPDATE sale SET qty = qty * 10", "DELETE FROM sale WHERE qty > 100"}, "[]"},
      {rebuild("sale", columns, " SELECT id, item, name, qty * 10"), "[]"},
      {{"UPDATE sale SET qty = qty * 10", "SELECT * FROM sale"}, "[]"},
      {{"SELECT * FROM note", "UPDATE note SET title = 'x'"}, "[]"},
      {{"SELECT * FROM sale", "UPDATE sale SET qty = 7 WHERE id = 1"}, R"([["sale"]])"},
      {{"SELECT count(*) FROM sale", "INSERT INTO note(title) VALUES (2)"}, R"([["note"]])"},
      {rebuild("sale", columns, " SELECT id, item, name, sum(qty) OVER (ORDER BY id)"),
       R"([["sale"]])"},
      {{"DELETE FROM item WHERE id NOT IN (SELECT item FROM sale)"}, kItemListed},
      {{"DELETE FROM item WHERE id NOT IN (SELECT id FROM sale)"}, kItemListed},
      {{"CREATE TABLE k(id INTEGER PRIMARY KEY)", "INSERT INTO k SELECT item FROM sale",
        "DELETE FROM item WHERE id NOT IN k", "DROP TABLE k"},
       kItemListed},
      {{"UPDATE OR IGNORE sale SET qty = 1"}, R"([["sale"]])"},
      {{"UPDATE sale SET qty = 1", "UPDATE item SET price = changes()"}, kItemListed},
      {{"UPDATE sale SET qty = 1", "UPDATE item SET price = 2"}, "[]"},
      {{"DELETE FROM sale RETURNING qty", "UPDATE item SET price = 3"}, kItemListed},
      {{"UPDATE item SET price = qty FROM sale WHERE item = item.id"}, kItemListed},
      {{"UPDATE item SET price = (SELECT count(*) FROM item JOIN sale USING (name))"}, kItemListed},
      {{"CREATE TABLE old(" + columns + ")", "INSERT INTO old SELECT * FROM sale"}, R"([["old"]])"},
      {{"CREATE TRIGGER t AFTER DELETE ON sale BEGIN UPDATE item SET price = 0; END",
        "DELETE FROM sale WHERE qty = 5"},
       R"([["item"],["sale"]])"},
  };
  for (const auto& [step, listed] : steps) {
    const std::string text = step.back(), expected = listed;
    INFO(text);
    Trade all;
    all.write(kVan, kLateSale);
    all.upgrade(kTill, release(2, step));
    CHECK(all.on(kTill, kWholeTables) == expected);
  }
}

TEST_CASE("listed tables: the detail names the step, the tables and the device") {
  Trade all;
  all.write(kVan, kLateSale);
  all.upgrade(kTill, kTotals);
  CHECK(all.on(kTill,
               "SELECT kind, instr(detail, writer) > 0, detail LIKE '%user_version 2%of item from "
               "item, sale%' FROM ptwop_conflicts WHERE row_key ISNULL") ==
        R"([["unconverted",1,1]])");
  CHECK(all.channel(kTill)->conflicts() == 2);  // The late row is listed too.
}

TEST_CASE("listed tables: a later write or run lists an accepted table again") {
  Trade all;
  all.write(kVan, kLateSale);
  all.upgrade(kTill, kTotals);
  CHECK(all.on(kTill, kWholeTables) == kItemListed);
  all.write(kTill, "DELETE FROM ptwop_conflicts WHERE row_key ISNULL");
  CHECK(all.on(kTill, kWholeTables) == "[]");
  all.write(kVan, "UPDATE sale SET qty = 6 WHERE id = 3");
  CHECK(all.on(kTill, kWholeTables) == kItemListed);
}

TEST_CASE("listed tables: an upgrade without late writes lists nothing") {
  Trade all;
  all.upgrade(kTill, kTotals);
  all.write(kTill, kLateSale);
  SUBCASE("concurrently") {}
  SUBCASE("after a sync") {
    all.sync();
    all.upgrade(kPhone, kTrade + kTotals);
  }
  all.upgrade(kVan, kTotals);
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("listed tables: a new device that replays a step before its first sync lists nothing") {
  Devices all(kTrade);
  all.separate();
  all.write(kTill, "INSERT INTO item VALUES (1, 'tea', 1)");
  all.write(kTill, kLateSale);
  all.upgrade(kTill, kTotals);
  SUBCASE("in one migration") { all.upgrade(kPhone, kTrade + kTotals); }
  SUBCASE("in two") {
    for (const Script& step : {kTrade, kTotals}) all.upgrade(kPhone, step);
  }
  CHECK(all.on(kPhone, kConflicts) == "[]");
  CHECK(all.on(kTill, kConflicts) == "[]");
}

TEST_CASE("listed tables: a default row that a later step deletes is no doubt before that step") {
  const Script tea = release(2, {"INSERT INTO item VALUES (1, 'tea', 1)"});
  const Script no_tea = release(3, {"DELETE FROM item WHERE name = 'tea'"});
  Devices all;
  all.separate();
  // Neither knows of another writer, so the deletion removes only the till's copy of the row.
  for (const Script& step : {kItems, tea})
    for (const size_t i : {kTill, kVan}) all.upgrade(i, step);
  all.upgrade(kTill, no_tea);
  const std::string rows = "SELECT row_key FROM ptwop_conflicts WHERE row_key NOTNULL";
  CHECK(all.on(kVan, rows) == "[]");
  CHECK(all.on(kTill, rows) == "[[1]]");
  all.upgrade(kVan, no_tea);
  CHECK(all.on_both(rows) == "[]");
  CHECK(all.on_both(kPrices) == "[]");
}

TEST_CASE("listed tables: a write that only a later run makes counts") {
  const std::string count = "SELECT count(*) FROM sale WHERE qty = 5";
  Trade all;
  all.upgrade(kTill, release(2, {count}));
  all.write(kVan, kLateSale);
  all.sync();
  all.upgrade(kVan, release(2, {count, "UPDATE item SET price = price * 10"}));
  CHECK(all.on_both(kWholeTables) == kItemListed);
}

TEST_CASE("listed tables: a new device that leads has lacked all writes") {
  Trade all;
  all.upgrade(kPhone, kTrade + kTotals);
  all.write(kPhone, kLateSale);
  all.sync();
  all.upgrade(kTill, kTotals);
  CHECK(all.on(kTill, kWholeTables) == kItemListed);
}

TEST_CASE("listed tables: a later step that reads a listed table lists its own") {
  const Script copy = release(3, {"INSERT INTO note SELECT id, sold FROM item"});
  Trade all;
  all.write(kVan, kLateSale);
  std::string listed = R"([["item"],["note"]])";
  SUBCASE("in the same migration") { all.upgrade(kTill, kTotals + copy); }
  SUBCASE("unless the first was accepted") {
    all.upgrade(kTill, kTotals);
    CHECK(all.on(kTill, kWholeTables) == kItemListed);
    all.write(kTill, "DELETE FROM ptwop_conflicts");
    all.upgrade(kTill, copy);
    listed = "[]";
  }
  CHECK(all.on(kTill, kWholeTables) == listed);
}
