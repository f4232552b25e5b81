// Merging duplicates, and counting the constraints that a merge has broken.
#include <fmt/format.h>

#include "releases.h"
#include "sql/tables/documents/view.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const Script kTagged = {
    "CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE)",
    "CREATE TABLE post(id INTEGER PRIMARY KEY, title, tag INT REFERENCES tag ON DELETE CASCADE)",
    "CREATE TABLE link(id INTEGER PRIMARY KEY, post INT REFERENCES post, tag INT REFERENCES tag, "
    "UNIQUE (post, tag))",
    "CREATE TABLE pair(post INT REFERENCES post, tag INT REFERENCES tag, PRIMARY KEY (post, tag))"};
const Script kInvoices = {
    "CREATE TABLE invoice(id INTEGER PRIMARY KEY, number UNIQUE, code UNIQUE, day)",
    "CREATE TABLE line(id INTEGER PRIMARY KEY, invoice INT REFERENCES invoice, "
    "code REFERENCES invoice(code))"};

/// The till's tag is 1, and the van's is 2. Post 20 has the van's.
void tag_on_both(Devices& all) {
  all.write(kTill, "INSERT INTO post VALUES (7, 'both', NULL)");
  all.write(kTill, "INSERT INTO tag VALUES (9, 'other')");
  all.sync();
  all.separate();
  all.write(kTill, "INSERT INTO tag VALUES (1, 'fever')");
  all.write(kVan, "INSERT INTO tag VALUES (2, 'fever')");
  all.write(kVan, "INSERT INTO post VALUES (20, 'van', 2)");
}

/// Gives the till what the van has written, by way of the phone. The van receives nothing of the
/// till's.
void deliver_to_till(Devices& all) {
  all[kPhone].set_side(static_cast<int>(kVan));
  all.run_ms(30'000);
  all[kPhone].set_side(static_cast<int>(kTill));
  all.run_ms(30'000);
}

void write_invoices(Devices& all) {
  all.separate();
  all.write(kTill, "INSERT INTO invoice VALUES (1, 17, 'a', 'Monday')");
  all.write(kVan, "INSERT INTO invoice VALUES (2, 17, 'b', 'Monday')");
  all.write(kVan, "INSERT INTO line VALUES (1, 2, 'b')");
  all.sync();
}

}  // namespace

TEST_CASE("duplicates: equal rows become one, with their references and link rows") {
  Devices all(kTagged);
  tag_on_both(all);
  for (const size_t i : {kTill, kVan})
    for (const std::string table : {"link", "pair"})
      all.write(i, "INSERT INTO " + table + "(post, tag) SELECT 7, min(id) FROM tag");
  all.write(kVan, "INSERT INTO pair VALUES (20, 2)");
  CHECK(all.on_both("SELECT id FROM tag ORDER BY 1") == "[[1],[9]]");
  CHECK(all.on_both("SELECT tag FROM post WHERE id = 20") == "[[1]]");
  CHECK(all.on_both("SELECT post, tag FROM link") == "[[7,1]]");
  CHECK(all.on_both("SELECT * FROM pair ORDER BY 1") == "[[7,1],[20,1]]");
  CHECK(all.on_both(kConflicts) == "[]");
  CHECK(all.channel(kVan)->conflicts() == 0);
  const uint64_t nodes = all.nodes();
  CHECK(all.nodes() == nodes);
}

TEST_CASE("duplicates: a late reference follows, and a user's edit beats the move") {
  std::string edit, tags = "[[9]]";
  SUBCASE("a late reference") {
    edit = "INSERT INTO post VALUES (21, 'late', 2)";
    tags = "[[1],[1]]";
  }
  SUBCASE("an edit") { edit = "UPDATE post SET tag = 9 WHERE id = 20"; }
  SUBCASE("a deletion") {
    edit = "DELETE FROM post WHERE id = 20";
    tags = "[]";
  }
  for (const bool is_before_move : {true, false}) {
    Devices devices(kTagged);
    tag_on_both(devices);
    devices[kPhone].set_side(static_cast<int>(kVan));
    devices.run_ms(30'000);
    devices[kPhone].set_side(static_cast<int>(kPhone));
    if (is_before_move) devices.write(kVan, edit);
    devices[kPhone].set_side(static_cast<int>(kTill));
    devices.run_ms(30'000);
    REQUIRE(sim::must(devices.query(kTill, "SELECT tag FROM post WHERE id = 20")) == "[[1]]");
    if (!is_before_move) devices.write(kVan, edit);
    CHECK(devices.on_both("SELECT tag FROM post WHERE id >= 20") == tags);
    CHECK(devices.on_both(kConflicts) == "[]");
  }
}

TEST_CASE("duplicates: three devices end with one row and no conflict") {
  Devices all(kTagged);
  all.upgrade(kPhone, kTagged);
  tag_on_both(all);
  all.write(kPhone, "INSERT INTO tag VALUES (3, 'fever')");
  all.write(kPhone, "INSERT INTO post VALUES (30, 'phone', 3)");
  deliver_to_till(all);
  CHECK(all.on_both("SELECT tag FROM post WHERE id >= 20") == "[[1],[1]]");
  CHECK(all.on(kPhone, kConflicts) == "[]");
}

// REPLACE changes the age of a row, so devices can disagree on which of two is shown.
TEST_CASE("duplicates: the smaller key survives, also if its row is hidden") {
  Devices all(kTagged);
  all.separate();
  all.write(kTill, "INSERT INTO tag VALUES (2, 'fever')");
  all.write(kVan, "INSERT INTO tag VALUES (1, 'fever')");
  for (const size_t i : {kTill, kVan}) all.write(i, "INSERT INTO post(tag) SELECT id FROM tag");
  CHECK(all.on_both("SELECT tag.id FROM post JOIN tag ON tag = tag.id") == "[[1],[1]]");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("duplicates: a key that is used again no longer leads to the survivor") {
  Devices all(kTagged);
  tag_on_both(all);
  all.sync();
  all.write(kTill, "INSERT INTO tag VALUES (2, 'cough')");
  all.sync();
  all.separate();
  all.write(kTill, "DELETE FROM tag WHERE id = 2");
  all.write(kVan, "INSERT INTO post VALUES (21, 'cough', 2)");
  CHECK(all.on_both(kConflicts) == R"([["foreign_key",21,null]])");
}

TEST_CASE("duplicates: rows that may be different things stay a conflict") {
  std::string table, first, second;
  SUBCASE("another column") {
    std::tie(table, first, second) =
        std::tuple("id INTEGER PRIMARY KEY, name UNIQUE, day", "1, 'a', 5", "2, 'a', 5");
  }
  SUBCASE("another value") {
    std::tie(table, first, second) =
        std::tuple("id INTEGER PRIMARY KEY, name UNIQUE, slug UNIQUE", "1, 'a', 5", "2, 'a', 6");
  }
  SUBCASE("a key with a meaning") {
    std::tie(table, first, second) =
        std::tuple("guest TEXT PRIMARY KEY, seat UNIQUE", "'Ann', 1", "'Bob', 1");
  }
  SUBCASE("a key that is a reference") {
    std::tie(table, first, second) =
        std::tuple("id INTEGER PRIMARY KEY REFERENCES t, seat UNIQUE", "1, 1", "2, 1");
  }
  Devices all({"CREATE TABLE t(" + table + ")"});
  all.separate();
  all.write(kTill, "INSERT INTO t VALUES (" + first + ")");
  all.write(kVan, "INSERT INTO t VALUES (" + second + ")");
  CHECK(all.on_both("SELECT kind FROM ptwop_conflicts") == R"([["unique"]])");
}

TEST_CASE("duplicates: an old version does not merge rows that have a newer column") {
  Devices all(kTagged);
  all.upgrade(kVan, {"ALTER TABLE tag ADD colour"});
  all.separate();
  all.write(kTill, "INSERT INTO tag VALUES (1, 'fever')");
  all.write(kVan, "INSERT INTO tag VALUES (2, 'fever', 'red')");
  CHECK(all.on_both("SELECT kind FROM ptwop_conflicts") == R"([["unique"]])");
}

TEST_CASE("duplicates: rows of a later version are merged once this device has that version") {
  Devices all(kTagged + Script{"PRAGMA user_version = 1"});
  const Script upgrade{"CREATE TABLE other(id INTEGER PRIMARY KEY)", "PRAGMA user_version = 2"};
  all.upgrade(kVan, upgrade);
  tag_on_both(all);
  deliver_to_till(all);
  CHECK(sim::must(all.query(kTill, "SELECT DISTINCT kind FROM ptwop_conflicts ORDER BY 1")) ==
        R"([["foreign_key"],["unique"]])");
  all.upgrade(kTill, upgrade);
  CHECK(sim::must(all.query(kTill, "SELECT tag FROM post WHERE id = 20")) == "[[1]]");
  CHECK(sim::must(all.query(kTill, kConflicts)) == "[]");
}

TEST_CASE("hidden rows: a write to another row needs no derivation") {
  Devices all(kInvoices);
  write_invoices(all);
  REQUIRE(all.on_both("SELECT count(*) FROM ptwop_conflicts WHERE kind = 'unique'") == "[[1]]");
  all.write(kTill, "DELETE FROM line");
  const auto journal_end = [&all] {
    const Bytes key = engine::journal_end_key(all.channel(kTill)->number);
    return sim::must(all.disk(kTill).get(engine::Table::index, key));
  };
  const auto before = journal_end();
  all.write(kTill, "INSERT INTO invoice VALUES (3, 18, 'b', 'Friday'), (4, 19, 'd', 'Friday')");
  all.write(kTill, "UPDATE invoice SET day = 'Sunday' WHERE id = 3");
  all.write(kTill, "DELETE FROM invoice WHERE id = 4");
  CHECK(journal_end() == before);
  all.write(kTill, "UPDATE invoice SET number = 20 WHERE id = 1");
  CHECK(sim::must(all.query(kTill, "SELECT id FROM invoice ORDER BY 1")) == "[[1],[2]]");
  CHECK(all.on_both("SELECT row_key, shown_key FROM ptwop_conflicts") == "[[3,2]]");
}

TEST_CASE("hidden rows: their count follows a table that is filled again or dropped") {
  Devices all({kInvoices[0]});
  all.separate();
  for (const size_t i : {kTill, kVan})
    all.write(i,
              fmt::format("INSERT INTO invoice VALUES ({0}1, 1, NULL, 0), ({0}2, 2, NULL, 0)", i));
  const auto count = [&all] {
    all.sync();
    REQUIRE(all.query(kTill, "SELECT 1"));
    return all.channel(kTill)->derived_conflicts.load();
  };
  CHECK(count() == 2);
  all.upgrade(kTill, {"ALTER TABLE invoice ADD note"});
  CHECK(count() == 2);
  all.write(kTill, "UPDATE invoice SET number = 3 WHERE number = 1");
  CHECK(count() == 1);
  all.upgrade(kTill, {"DROP TABLE invoice"});
  CHECK(count() == 0);
}

TEST_CASE("hidden rows: pages whose notes have no index are derived again") {
  Devices all(kInvoices);
  write_invoices(all);
  REQUIRE(sim::must(all.query(kTill, "SELECT id FROM invoice")) == "[[1]]");
  const auto key = std::bind_front(engine::derived_note_key, all.channel(kTill)->number);
  engine::Changes erasures;
  REQUIRE(all.disk(kTill).scan(
      engine::Table::index, key(Bytes(1, tables::kDuplicateNote)), key(tables::kHiddenNotesEnd),
      false, [&](BytesView note, BytesView) {
        erasures.push_back({engine::Change::Kind::erase, engine::Table::index, Bytes(note), {}});
        return true;
      }));
  REQUIRE(!erasures.empty());
  REQUIRE(all.disk(kTill).commit(std::move(erasures), true));
  all.restart(kTill);
  all.write(kTill, "UPDATE invoice SET number = 18");
  CHECK(sim::must(all.query(kTill, "SELECT id FROM invoice ORDER BY 1")) == "[[1],[2]]");
}

TEST_CASE("duplicates: only merge = 1 moves references") {
  Devices all(kInvoices);
  write_invoices(all);
  CHECK(all.on_both("SELECT kind FROM ptwop_conflicts ORDER BY 1") ==
        R"([["foreign_key"],["foreign_key"],["unique"]])");
  CHECK(all.channel(kTill)->conflicts() == 3);
  CHECK(mentions(all.error_of(kTill, {"UPDATE ptwop_conflicts SET merge = 1"}), "kind = 'unique'"));
  const std::string chosen = " WHERE kind = 'unique'";
  std::string invoices = "[[1,17]]", line = R"([[1,2,"b"]])";
  uint64_t conflicts = 0;
  SUBCASE("merge") {
    all.write(kTill, "UPDATE ptwop_conflicts SET merge = 1" + chosen);
    line = R"([[1,1,"a"]])";
    CHECK(sim::must(all.query(kTill, "SELECT * FROM line")) == line);
  }
  SUBCASE("a merge that is rolled back") {
    CHECK(all.error_of(kTill, {"SAVEPOINT s", "UPDATE ptwop_conflicts SET merge = 1" + chosen,
                               "ROLLBACK TO s"}) == "");
    conflicts = 3;
  }
  SUBCASE("keep") {
    all.write(kTill, "DELETE FROM ptwop_conflicts" + chosen);
    conflicts = 2;
  }
  SUBCASE("restore") {
    all.write(kTill, "UPDATE ptwop_conflicts SET restore = 1" + chosen);
    invoices = "[[2,17]]";
  }
  SUBCASE("keep both") {
    const auto set = [&](const std::string& change) {
      return all.error_of(kTill, {"UPDATE ptwop_conflicts SET lost_value = json_set(lost_value, " +
                                  change + ")" + chosen});
    };
    CHECK(mentions(set("'$.day', 'Friday'"), "UNIQUE"));
    CHECK(mentions(set("'$.id', 5"), "the same key"));
    CHECK(set("'$.number', 18") == "");
    invoices = "[[1,17],[2,18]]";
  }
  CHECK(all.on_both("SELECT id, number FROM invoice ORDER BY 1") == invoices);
  CHECK(all.on_both("SELECT * FROM line") == line);
  CHECK(all.channel(kVan)->conflicts() == conflicts);
}

TEST_CASE("duplicates: what a choice changes through a foreign key or a trigger is written") {
  Devices all(
      {"CREATE TABLE invoice(id INTEGER PRIMARY KEY, number UNIQUE, day)",
       "CREATE TABLE line(id INTEGER PRIMARY KEY, seen, "
       "invoice INT REFERENCES invoice ON DELETE SET NULL)",
       "CREATE TRIGGER t AFTER INSERT ON invoice BEGIN UPDATE line SET seen = new.id; END"});
  all.separate();
  all.write(kTill, "INSERT INTO invoice VALUES (1, 17, 'Monday')");
  all.write(kTill, "INSERT INTO line VALUES (1, 0, 1)");
  all.write(kVan, "INSERT INTO invoice VALUES (2, 17, 'Friday')");
  all.sync();
  const std::string update = "UPDATE ptwop_conflicts SET ";
  SUBCASE("restore") {
    CHECK(all.error_of(kTill, {"PRAGMA foreign_keys = ON", update + "restore = 1"}) == "");
    CHECK(all.on_both("SELECT seen, invoice FROM line") == "[[2,null]]");
  }
  SUBCASE("keep both") {
    all.write(kTill, update + "lost_value = json_set(lost_value, '$.number', 18)");
    CHECK(all.on_both("SELECT seen, invoice FROM line") == "[[2,1]]");
  }
}

TEST_CASE("duplicates: a conflict names its row, and the writer of what is shown") {
  Devices all(kInvoices);
  write_invoices(all);
  CHECK(all.on_both("SELECT shown_key, row_json ->> 'code', shown_writer, shown_time_ms < time_ms "
                    "FROM ptwop_conflicts WHERE kind = 'unique'") ==
        R"([[1,"b",")" + all[kTill].did() + R"(",1]])");
  all.separate();
  all.write(kTill, "UPDATE invoice SET day = 'Friday'");
  all.write(kVan, "UPDATE invoice SET day = 'Sunday'");
  all.write(kTill, "UPDATE invoice SET code = 'c'");
  CHECK(all.on_both("SELECT lost_value, row_json ->> 'day', shown_writer FROM ptwop_conflicts "
                    "WHERE kind = 'value'") ==
        R"([["Friday","Sunday",")" + all[kVan].did() + R"("]])");
}

TEST_CASE("broken constraints: the count follows merges and local corrections") {
  std::string index = "SELECT 1";
  SUBCASE("without an index") {}
  SUBCASE("with an index") { index = "CREATE INDEX by_customer ON sale(customer)"; }
  Shop shop({"CREATE TABLE customer(id INTEGER PRIMARY KEY, low, high, CHECK (low <= high))",
             "CREATE TABLE sale(id INTEGER PRIMARY KEY, customer INT REFERENCES customer)", index,
             "INSERT INTO customer VALUES (1, 0, 9), (2, 0, 9), (3, 0, 9)"});
  const auto check_count = [&shop](uint64_t count) {
    shop.sync();
    for (const size_t i : {kTill, kVan}) CHECK(shop.channel(i)->conflicts() == count);
    CHECK(shop.merged("SELECT count(*) FROM ptwop_conflicts") ==
          "[[" + std::to_string(count) + "]]");
    CHECK(shop.channel(kVan)->conflicts() == count);
  };
  shop.separate();
  shop.write(kTill, "DELETE FROM customer WHERE id < 3");
  shop.write(kTill, "UPDATE customer SET low = 6");
  shop.write(kVan, "UPDATE customer SET high = 5 WHERE id = 3");
  shop.write(kVan, "INSERT INTO sale VALUES (1, 1), (2, 2), (3, 2), (4, 3)");
  check_count(4);
  shop.write(kTill, "DELETE FROM sale WHERE id = 1");
  check_count(3);
  shop.write(kTill, "INSERT INTO customer VALUES (2, 0, 0)");
  check_count(1);
  shop.write(kVan, "UPDATE customer SET high = 7");
  check_count(0);
}

TEST_CASE("broken constraints: the count has a limit, and is exact again below it") {
  Shop shop({"CREATE TABLE customer(id INTEGER PRIMARY KEY)",
             "CREATE TABLE sale(id INTEGER PRIMARY KEY, customer INT REFERENCES customer)",
             "INSERT INTO customer VALUES (0), (1)"});
  shop.separate();
  shop.write(kTill, "DELETE FROM customer");
  shop.write(kVan,
             "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1003) "
             "INSERT INTO sale SELECT i, i > 1000 FROM n");
  shop.sync();
  CHECK(shop.channel(kVan)->conflicts() == 1'000);
  shop.write(kTill, "INSERT INTO customer VALUES (0)");
  shop.sync();
  CHECK(shop.channel(kVan)->conflicts() == 3);
}
