// FTS5 tables with schema=own, on several devices.
#include "devices.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const std::string kPosts = "CREATE TABLE post(id INTEGER PRIMARY KEY, body, draft)";
const std::string kOwnIndex = "CREATE VIRTUAL TABLE find USING fts5(body)";
const std::string kExternalIndex = "CREATE VIRTUAL TABLE find USING fts5(body, content=post)";
const std::string kTea = "SELECT rowid FROM find('tea')";

std::string adds(const std::string& when, const std::string& source) {
  return "CREATE TRIGGER added AFTER INSERT ON post " + when +
         " BEGIN INSERT INTO find(rowid, body) " + source + "; END";
}

}  // namespace

TEST_CASE("full text: an index holds what its trigger would write for the merged rows") {
  std::string index = kOwnIndex;
  SUBCASE("with its own content") {}
  SUBCASE("with external content") { index = kExternalIndex; }
  Devices all({kPosts, index, adds("WHEN NOT new.draft", "VALUES (new.id, lower(new.body))")});
  all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 1), (2, 'tea', 0), (3, 'tea', 0)");
  CHECK(all.on_both(kTea) == "[[2],[3]]");
  all.separate();
  all.write(kTill, "UPDATE post SET draft = NOT draft WHERE id < 3");
  all.write(kVan, "UPDATE post SET body = 'green tea' WHERE id = 1");
  all.write(kVan, "DELETE FROM post WHERE id = 3");
  CHECK(all.on_both(kTea) == "[[1]]");
  all.upgrade(kTill,
              {"DROP TRIGGER added", adds("", "SELECT id, body FROM post WHERE id = new.id")});
  CHECK(all.on(kTill, kTea) == "[[1],[2]]");
  CHECK(all.on(kVan, kTea) == "[[1]]");
}

TEST_CASE("full text: a rank function lasts as long as its index") {
  Devices all({kPosts, kExternalIndex});
  all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 0), (2, 'a', 0), (3, 'b', 0)");
  const std::string is_weighted = "SELECT rank != bm25(find) FROM find('tea')";
  CHECK(all.on(kTill, is_weighted) == "[[0]]");
  all.write(kTill, "INSERT INTO find(find, rank) VALUES ('rank', 'bm25(9.0)')");
  CHECK(all.on(kTill, is_weighted) == "[[1]]");
  all.upgrade(kTill, rebuild("post", "id INTEGER PRIMARY KEY, body, draft INT", " SELECT *"));
  CHECK(all.on(kTill, is_weighted) == "[[1]]");
  all.upgrade(kTill, {"DROP TABLE find", kExternalIndex});
  CHECK(all.on(kTill, is_weighted) == "[[0]]");
}

TEST_CASE("full text: a row that cannot be indexed is still shown") {
  Devices all({kPosts});
  all.write(kVan, R"(INSERT INTO post VALUES (1, '{"a":"tea"}', 0), (2, 'no JSON', 0))");
  all.sync();
  all.upgrade(kTill, {kOwnIndex, adds("", "VALUES (new.rowid, new.body ->> 'a')")});
  CHECK(all.on(kTill, kTea) == "[[1]]");
  all.write(kVan, "UPDATE post SET body = (SELECT body FROM post WHERE id = 1) WHERE id = 2");
  all.write(kVan, "UPDATE post SET body = '{' WHERE id = 1");
  CHECK(all.on(kTill, kTea) == "[[2]]");
  CHECK(all.on(kTill, "SELECT id FROM post") == "[[1],[2]]");
}

TEST_CASE("full text: a late migration repeats a seed that breaks the older schema") {
  Devices all({"CREATE TABLE post(id INTEGER PRIMARY KEY, body CHECK (body != 'tea'))", kOwnIndex,
               adds("", "VALUES (new.id, new.body)")});
  Script script = rebuild("post", "id INTEGER PRIMARY KEY, body", " SELECT *");
  script.insert(script.end(),
                {adds("", "VALUES (new.id, new.body)"), "INSERT INTO post VALUES (1, 'tea')"});
  all.upgrade(kTill, script);
  all.sync();
  all.upgrade(kVan, script);
  CHECK(all.on_both(kTea) == "[[1]]");
}

TEST_CASE("full text: the usual forms of a trigger work") {
  for (const char* const source :
       {"SELECT p.id, p.body FROM post AS p WHERE p.id = new.id AND NOT p.draft",
        "SELECT rowid, coalesce(body, '') AS body FROM post WHERE post.id = new.id AND draft = 0",
        "SELECT last_insert_rowid(), new.body WHERE iif(new.draft, 0, 1)"}) {
    Devices all({kPosts, kExternalIndex, adds("", source)});
    all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 1), (2, 'tea', 0)");
    CHECK(all.on_both(kTea) == "[[2]]");
  }
}

TEST_CASE("full text: a condition uses its column's collation") {
  Devices all({"CREATE TABLE post(id INTEGER PRIMARY KEY, body, state COLLATE NOCASE)", kOwnIndex,
               adds("WHEN new.state = 'live'", "VALUES (new.id, new.body)")});
  all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 'draft'), (2, 'tea', 'LIVE')");
  CHECK(all.on_both(kTea) == "[[2]]");
}

TEST_CASE("full text: external content is indexed in the columns that any trigger writes") {
  Devices all({"CREATE TABLE post(id INTEGER PRIMARY KEY, body, later, never)",
               "CREATE VIRTUAL TABLE find USING fts5(body, later, never, content=post)",
               adds("", "VALUES (new.id, new.body)"),
               "CREATE TRIGGER changed AFTER UPDATE ON post BEGIN "
               "INSERT INTO find(rowid, later) VALUES (new.id, new.later); END"});
  all.write(kTill, "INSERT INTO post VALUES (1, 'a', NULL, 'tea'), (2, 'b', NULL, NULL)");
  all.write(kTill, "UPDATE post SET later = 'tea' WHERE id = 2");
  CHECK(all.on_both(kTea) == "[[2]]");
}

TEST_CASE("full text: what another device could not derive is refused") {
  Devices all({kPosts, kOwnIndex});
  const auto is_refused = [&all](const std::string& sql) {
    return mentions(all.error_of(kTill, {sql}), "do not replicate");
  };
  CHECK(is_refused("INSERT INTO find VALUES ('tea')"));
  for (const auto& [trigger, reason] : std::map<std::string, std::string>{
           {adds("", "VALUES (new.draft, new.body)"), "set rowid"},
           {adds("", "VALUES (new.id, (SELECT 1 FROM post))"), "subqueries"},
           {adds("", "VALUES (new.id, new.gone)"), "columns"},
           {adds("", "VALUES (new.id, datetime('now'))"), "deterministic"},
           {adds("WHEN random() > 0", "VALUES (new.id, new.body)"), "deterministic"},
           {adds("", "SELECT id, body FROM post"), "one row"}})
    CHECK(mentions(all.error_of(kTill, {trigger}), reason));

  all.write(kTill, adds("", "VALUES (new.id, new.body)"));
  all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 0)");
  for (const char* const sql : {"INSERT INTO find(rowid, body) VALUES (2, 'tea')",
                                "UPDATE find SET body = 'TEA'", "DELETE FROM find"})
    CHECK(is_refused(sql));
  CHECK(is_refused("DROP TRIGGER added"));
  for (const char* const sql : {"INSERT INTO find VALUES ('tea')", "UPDATE find SET body = 'gin'"})
    CHECK(mentions(all.refusal_of(kTill, {sql}), "do not replicate"));
  CHECK(all.on(kTill, "SELECT rowid, body FROM find") == R"([[1,"tea"]])");
}

TEST_CASE("full text: rows that an index leaves out cannot return in silence") {
  Devices all({kPosts, kExternalIndex,
               adds("WHEN new.body NOT LIKE 'x%'", "VALUES (new.id, new.body)"),
               "CREATE TRIGGER withdrawn AFTER UPDATE OF draft ON post BEGIN "
               "INSERT INTO find(find, rowid, body) VALUES ('delete', old.id, old.body); END"});
  all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 0), (2, 'X tea', 0)");
  CHECK(mentions(all.error_of(kTill, {"UPDATE post SET draft = 1 WHERE id = 1"}), "a WHEN"));
  CHECK(mentions(all.error_of(kTill, {"DROP TRIGGER added"}), "trigger again"));
  CHECK(mentions(all.error_of(kTill, {"PRAGMA case_sensitive_like = ON",
                                      "INSERT INTO post VALUES (3, 'X tea', 0)"}),
                 "GLOB"));
  CHECK(all.on_both(kTea) == "[[1]]");
}
