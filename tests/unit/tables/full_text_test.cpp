// FTS5 tables with schema=own, on several devices.
#include "devices.h"
#include "plain_sqlite.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

const std::string kPosts = "CREATE TABLE post(id INTEGER PRIMARY KEY, body, draft)";
const std::string kOwnIndex = "CREATE VIRTUAL TABLE find USING fts5(body)";
const std::string kExternalIndex = "CREATE VIRTUAL TABLE find USING fts5(body, content=post)";
const std::string kTea = "SELECT rowid FROM find('tea')";

std::string adds(const std::string& when, const std::string& source,
                 const std::string& head = "added AFTER") {
  return "CREATE TRIGGER " + head + " INSERT ON post " + when +
         " BEGIN INSERT INTO find(rowid, body) " + source + "; END";
}

/// Compares searches with SQLite's after inserts, updates and a deletion. SQLite gets only the
/// final rows, because the triggers cover nothing but inserts.
void check_like_sqlite(const std::string& index, const Script& triggers) {
  INFO(index, "; ", triggers.back());
  Script schema = {
      "CREATE TABLE post(id INTEGER PRIMARY KEY, body, draft INT, tags, slug TEXT COLLATE NOCASE "
      "UNIQUE, loud AS (upper(body)))",
      index};
  schema.insert(schema.end(), triggers.begin(), triggers.end());
  const std::string rows =
      R"(INSERT INTO post VALUES (1, 'tea', 1, '["gin"]', 'a'), )"
      R"((2, 'tea tea rum', 0, '["gin","ale"]', 'B'), (3, NULL, 0, '[]', NULL))";
  Devices all;
  for (const size_t i : {kTill, kVan}) {
    const std::string refusal = all.refusal_of(i, schema);
    CHECK(refusal == "");
    if (!refusal.empty()) return;
  }
  const auto compare = [&](const std::string& insert) {
    PlainSqlite plain;
    for (const std::string& sql : schema) sim::must(plain.run(sql));
    sim::must(plain.run(insert));
    std::string search = "SELECT 0, 0 WHERE 0";
    for (const std::string word : {"tea", "rum", "gin", "ale"})
      search += " UNION ALL SELECT '" + word + "', rowid FROM find('" + word + "')";
    CHECK(sim::must(plain.run(search)) != "[]");
    CHECK(all.on_both(search) == sim::must(plain.run(search)));
  };
  all.write(kTill, rows);
  compare(rows);
  all.write(kVan, R"(UPDATE post SET body = 'rum', draft = 0, tags = '["ale"]' WHERE id = 1)");
  all.write(kVan, "UPDATE post SET body = 'tea', draft = 1 WHERE id = 3");
  all.write(kVan, "DELETE FROM post WHERE id = 2");
  compare(R"(INSERT INTO post VALUES (1, 'rum', 0, '["ale"]', 'a'), (3, 'tea', 1, '[]', NULL))");
  CHECK(all.on_both(kConflicts) == "[]");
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

TEST_CASE("full text: subqueries and joins on the inserted row give SQLite's results") {
  for (const std::string& index : {kOwnIndex, kExternalIndex})
    for (const char* const source : {
             "VALUES (new.id, (SELECT body FROM post WHERE id = new.id))",
             "VALUES (new.id, (SELECT loud FROM main.post p WHERE (new.slug = p.slug)))",
             "VALUES ((SELECT new.id), (SELECT group_concat(value, ' ') FROM json_each(new.tags)))",
             "SELECT id, body FROM post WHERE id = new.id AND draft = '0'",
             "SELECT id, body FROM post WHERE id IN (new.id) AND slug BETWEEN 'A' AND 'b'",
             "SELECT a.id, b.body FROM post a JOIN post b ON b.id = a.id WHERE a.id = new.id",
             "SELECT id, b.body FROM post a LEFT JOIN post b USING (id) WHERE a.rowid = new.id",
             "SELECT p.id, max(value) FROM post p LEFT JOIN json_each(p.tags) WHERE p.id = new.id",
             "SELECT id, body FROM (SELECT * FROM post WHERE id = last_insert_rowid())",
             "WITH r(k, t) AS (SELECT id, body FROM post WHERE id = new.id) SELECT * FROM r",
             "SELECT new.id, new.body WHERE new.draft UNION SELECT new.id, 'ale' WHERE NOT "
             "new.draft",
         })
      check_like_sqlite(index, {adds("", source)});
  for (const char* const source :
       {"SELECT new.id, value FROM json_each(new.tags)",
        "SELECT p.id, group_concat(value) FROM post p, json_each(p.tags) WHERE p.id = new.id"})
    check_like_sqlite(kExternalIndex, {adds("", source)});
  check_like_sqlite(kExternalIndex,
                    {adds("WHEN EXISTS (SELECT 1 FROM post WHERE id = new.id AND NOT draft)",
                          "VALUES (new.id, new.body)")});
}

TEST_CASE("full text: several triggers, and BEFORE, give SQLite's results") {
  const std::string body = "VALUES (new.id, new.body)", tags = "VALUES (new.id, new.tags)";
  for (const std::string& index : {kOwnIndex, kExternalIndex}) {
    check_like_sqlite(index, {adds("", body, "added BEFORE")});
    check_like_sqlite(index,
                      {adds("WHEN NOT new.draft", "VALUES (new.id, (SELECT new.body))", "a")});
    check_like_sqlite(
        index, {adds("WHEN new.draft", body), adds("WHEN NOT new.draft", tags, "other BEFORE")});
  }
  check_like_sqlite(kExternalIndex, {adds("", body), adds("", body, "again AFTER")});
  check_like_sqlite(kExternalIndex, {adds("", body), adds("", tags, "other AFTER")});
  check_like_sqlite(kExternalIndex, {adds("", body + "; INSERT INTO find(rowid, body) " + tags)});
  const std::string replaces =
      "CREATE TRIGGER other AFTER INSERT ON post BEGIN REPLACE INTO find(rowid, body) " + tags +
      "; END";
  check_like_sqlite(kOwnIndex, {replaces, adds("", body)});
  check_like_sqlite(kOwnIndex, {adds("", body, "added BEFORE"), replaces});
}

TEST_CASE("full text: a trigger that may read another row is refused") {
  Devices all({kPosts, "CREATE TABLE tag(id INTEGER PRIMARY KEY)", kExternalIndex});
  for (const std::string query : {
           "SELECT id FROM tag WHERE id = new.id",
           "SELECT new.id IN tag",
           "SELECT body FROM post WHERE id = new.draft",
           "SELECT body FROM post WHERE id = new.id - 1",
           "SELECT body FROM post WHERE id = id",
           "SELECT body FROM post WHERE body = new.body",
           "SELECT body FROM post WHERE id = new.id AND draft OR body",
           "SELECT body FROM post WHERE draft BETWEEN 0 AND id = new.id",
           "SELECT body FROM post WHERE CASE WHEN 1 AND id = new.id AND 1 THEN 0 ELSE 1 END",
           "SELECT body FROM post AS new WHERE id = new.id",
           "SELECT b.body FROM post a, post b WHERE a.id = new.id",
           "SELECT a.body FROM post a LEFT JOIN post b ON a.id = new.id AND b.id = new.id",
           "SELECT b.body FROM post a RIGHT JOIN post b ON b.id = a.id AND a.id = new.id",
           "SELECT (SELECT max(body) FROM post WHERE p.id = new.id) FROM post p WHERE id = new.id",
           "SELECT p.body FROM json_each(new.body) j, post p WHERE p.id = j.id",
           "SELECT name FROM sqlite_schema",
           "WITH r(n) AS (SELECT 1 UNION ALL SELECT n FROM r) SELECT max(n) FROM r",
       }) {
    INFO(query);
    CHECK(mentions(all.refusal_of(kTill, {adds("", "VALUES (new.id, (" + query + "))")}),
                   "the inserted one"));
  }
  for (const std::string call : {"random()", "date()", "strftime('%s')", "current_date",
                                 "date(new.body, 'localtime')", "changes()"})
    CHECK(mentions(all.refusal_of(kTill, {adds("", "VALUES (new.id, (SELECT " + call + "))")}),
                   "deterministic"));
  CHECK(mentions(all.refusal_of(kTill, {adds("", "SELECT id, value FROM json_each(new.body)")}),
                 "set rowid"));
  CHECK(mentions(all.refusal_of(kTill, {adds("", "SELECT id, body FROM post WHERE id = new.id",
                                             "added BEFORE")}),
                 "AFTER INSERT"));
}

TEST_CASE("full text: writes are checked against a trigger with a subquery") {
  const std::string source = "VALUES (new.id, (SELECT new.body ->> 'a'))";
  Devices all({kPosts});
  all.write(kVan, R"(INSERT INTO post VALUES (1, '{"a":"tea"}', 0), (2, 'no JSON', 0))");
  all.sync();
  SUBCASE("with its own content") {
    all.upgrade(kTill, {kOwnIndex, adds("", source)});
    for (const char* const sql : {"INSERT INTO find(rowid, body) VALUES (3, 'tea')",
                                  "UPDATE find SET body = 'TEA'", "DELETE FROM find"})
      CHECK(mentions(all.error_of(kTill, {sql}), "do not replicate"));
  }
  SUBCASE("with external content") {
    all.upgrade(kTill,
                {kExternalIndex, adds("", source),
                 "CREATE TRIGGER withdrawn AFTER UPDATE OF draft ON post BEGIN "
                 "INSERT INTO find(find, rowid, body) VALUES ('delete', old.id, 'tea'); END"});
    CHECK(mentions(all.error_of(kTill, {"UPDATE post SET draft = 1 WHERE id = 1"}), "a WHEN"));
  }
  CHECK(all.on(kTill, kTea) == "[[1]]");
  CHECK(all.on(kTill, "SELECT id FROM post") == "[[1],[2]]");
}

TEST_CASE("full text: a later migration may restore the trigger that a rebuild has dropped") {
  std::string index = kOwnIndex;
  SUBCASE("with its own content") {}
  SUBCASE("with external content") { index = kExternalIndex; }
  const std::string trigger = adds("WHEN NOT new.draft", "VALUES (new.id, coalesce(new.body, ''))");
  Devices all({kPosts, index, trigger});
  all.write(kTill, "INSERT INTO post VALUES (1, 'tea', 1), (2, 'tea', 0)");
  all.sync();
  for (const size_t i : {kTill, kVan}) {
    all.upgrade(i, rebuild("post", "id INTEGER PRIMARY KEY, body, draft, slug DEFAULT ''",
                           "(id, body, draft) SELECT *"));
    all.upgrade(i, {"CREATE TABLE other(a)"});
    CHECK(all.on(i, "SELECT kind, table_name FROM ptwop_conflicts") == R"([["schema","find"]])");
    all.upgrade(i, {trigger});
  }
  all.write(kVan, "INSERT INTO post(id, body, draft) VALUES (3, 'tea', 0)");
  CHECK(all.on_both(kTea) == "[[2],[3]]");
  CHECK(all.on_both(kConflicts) == "[]");
  all.upgrade(kTill, {"DROP TRIGGER added"});
  all.upgrade(kTill, {"DROP TABLE find"});
  all.upgrade(kTill, {index});
  CHECK(all.on(kTill, kConflicts) == "[]");
}
