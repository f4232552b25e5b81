// Channels with schema=own, in which each device migrates by itself.
#include "devices.h"

using namespace ptwop;
using namespace ptwop::test;

TEST_CASE("own schema: versions exchange rows across renames, which replicate nothing") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'a')");
  const uint64_t nodes = all.nodes();
  SUBCASE("ALTER") { all.upgrade(kTill, {"ALTER TABLE note RENAME title TO name"}); }
  SUBCASE("a rebuild") {
    all.upgrade(kTill,
                rebuild("note", "id INTEGER NOT NULL, name VARCHAR(9), PRIMARY KEY (id)",
                        "(id, name) SELECT note.id, CAST(note.title AS VARCHAR(9)) AS title"));
  }
  SUBCASE("a rebuild that begins with the rename") {
    all.upgrade(
        kTill, {"ALTER TABLE note RENAME TO old", "CREATE TABLE note(id INTEGER PRIMARY KEY, name)",
                "INSERT INTO note SELECT * FROM old", "DROP TABLE old"});
  }
  SUBCASE("two of those in one migration") {
    Script script;
    for (int i = 0; i < 2; ++i)
      script.insert(script.end(), {"ALTER TABLE note RENAME TO old",
                                   "CREATE TABLE note(id INTEGER PRIMARY KEY, name)",
                                   "INSERT INTO note SELECT * FROM old", "DROP TABLE old"});
    all.upgrade(kTill, script);
  }
  SUBCASE("a rebuild by way of a copy") {
    all.upgrade(kTill, {"CREATE TABLE copy AS SELECT id, title FROM note", "DROP TABLE note",
                        "CREATE TABLE note(id INTEGER PRIMARY KEY, name)",
                        "INSERT INTO note SELECT (id), title name FROM copy", "DROP TABLE copy"});
  }
  SUBCASE("a copy of the column") {
    all.upgrade(kTill, {"ALTER TABLE note ADD copy", "UPDATE note SET copy = CAST(title AS TEXT)",
                        "ALTER TABLE note DROP title", "ALTER TABLE note RENAME copy TO name"});
  }
  SUBCASE("a copy of the table") {
    all.upgrade(kTill, {"CREATE TABLE copy(id INTEGER PRIMARY KEY, name)",
                        "INSERT INTO copy SELECT * FROM note", "DROP TABLE note"});
    all.upgrade(kTill, {"ALTER TABLE copy RENAME TO note"});
  }
  SUBCASE("after a rollback") {
    all.upgrade(
        kTill, {"ALTER TABLE note RENAME COLUMN title TO name", "SAVEPOINT s",
                "ALTER TABLE note RENAME name TO x", "ALTER TABLE note ADD name", "ROLLBACK TO s"});
  }
  all.upgrade(kTill, {"ALTER TABLE note RENAME TO memo", "ALTER TABLE memo ADD title",
                      "CREATE TABLE note(id INTEGER PRIMARY KEY, title)"});
  CHECK(all.nodes() == nodes);
  all.write(kTill, "INSERT INTO memo VALUES (2, 'b', 'new')");
  all.write(kVan, "INSERT INTO note VALUES (3, 'c')");
  CHECK(all.on(kTill, "SELECT * FROM memo") == R"([[1,"a",null],[2,"b","new"],[3,"c",null]])");
  CHECK(all.on(kTill, "SELECT * FROM note") == "[]");
  CHECK(all.on(kVan, "SELECT * FROM note") == R"([[1,"a"],[2,"b"],[3,"c"]])");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("own schema: a late backfill overwrites no edit, and no earlier backfill") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'A'), (2, 'B'), (3, 'C')");
  all.sync();
  all.separate();
  all.upgrade(kTill, kSlugs);
  all.write(kTill, "UPDATE note SET slug = nullif(id, 2) WHERE id < 3");
  all.write(kTill, "INSERT INTO note VALUES (4, 'D', NULL)");
  all.write(kVan, "UPDATE note SET title = 'E' WHERE id = 3");
  SUBCASE("offline") {}
  SUBCASE("after a sync") { all.sync(); }
  all.upgrade(kVan, kSlugs);
  CHECK(all.on_both("SELECT slug FROM note") == R"([[1],[null],["c"],[null]])");
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("own schema: a backfill may follow its column in a later migration") {
  Devices all({kNotes[0], kSlugs[0]});
  all.write(kTill, "INSERT INTO note(id, title) VALUES (1, 'A'), (2, 'B')");
  all.upgrade(kTill, {kSlugs[1]});
  all.write(kTill, "UPDATE note SET slug = 'edit' WHERE id = 1");
  all.sync();
  all.upgrade(kVan, {kSlugs[1]});
  CHECK(all.on_both("SELECT slug FROM note") == R"([["edit"],["b"]])");
}

TEST_CASE("own schema: an old app keeps the columns that it lacks, and gets a tool's default") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'A'), (2, 'B')");
  all.upgrade(kTill, kSlugs);
  all.upgrade(kTill, rebuild("note", "id INTEGER PRIMARY KEY, title TEXT, slug, stars NOT NULL",
                             "(id, title, slug, stars) SELECT id, title, slug, 3"));
  all.write(kTill, "UPDATE note SET stars = 5 WHERE id = 1");
  all.sync();
  all.write(kVan, "REPLACE INTO note VALUES (1, NULL), (3, 'C')");
  CHECK(all.on(kTill, "SELECT * FROM note") == R"([[1,null,"a",5],[2,"B","b",3],[3,"C",null,3]])");
}

TEST_CASE("own schema: a rebuild keeps the values that a default has given") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'A')");
  const std::string old = "id INTEGER PRIMARY KEY, title TEXT, ";
  all.upgrade(kTill, rebuild("note", old + "n DEFAULT (random())", "(id, title) SELECT *"));
  all.upgrade(kTill, {"ALTER TABLE note ADD m DEFAULT 1"});
  all.upgrade(kTill, rebuild("note", old + "n, m DEFAULT 2", " SELECT *"));
  CHECK(all.on(kTill, "SELECT typeof(n), m FROM note") == R"([["integer",1]])");
  CHECK(mentions(
      all.refusal_of(kTill, rebuild("note", old + "n, m DEFAULT 2", "(id, n, m) SELECT id, n, m")),
      "changes note.title"));
}

TEST_CASE("own schema: seeds lose to rows, edits, deletions and older seeds") {
  const Script seeds = {"CREATE TABLE setting(name TEXT PRIMARY KEY, value)",
                        "INSERT INTO setting VALUES ('a', 1), ('b', 1), ('c', 1), ('d', random())",
                        "CREATE TABLE tag(id INTEGER PRIMARY KEY, name)",
                        "INSERT INTO tag(name) VALUES ('x'), ('x'), ('y')"};
  Devices all(seeds);
  all.write(kTill, "UPDATE setting SET value = 2 WHERE name = 'a'");
  all.write(kTill, "DELETE FROM setting WHERE name = 'b'");
  all.write(kTill, "REPLACE INTO setting VALUES ('c', 3)");
  const std::string both =
      "SELECT * FROM setting UNION ALL SELECT name, count(*) FROM tag GROUP BY 1 ORDER BY 1";
  const std::string before = sim::must(all.query(kTill, both));
  SUBCASE("before a sync") { all.separate(); }
  SUBCASE("after a sync") { all.sync(); }
  all.upgrade(kPhone, seeds);
  CHECK(all.on(kPhone, both) == before);
  CHECK(mentions(before, R"(["x",2],["y",1])"));
  CHECK(all.on_both(kConflicts) == "[]");
  all.write(kPhone, "INSERT OR IGNORE INTO setting VALUES ('b', 4)");
  CHECK(all.on_both("SELECT value FROM setting WHERE name = 'b'") == "[[4]]");
}

TEST_CASE("own schema: a late migration repeats a seed that has arrived") {
  Devices all(kNotes);
  const Script seeds = {"INSERT INTO note VALUES (1, 'a')", "INSERT INTO note(title) VALUES ('b')"};
  all.upgrade(kTill, seeds);
  all.write(kTill, "UPDATE note SET title = upper(title)");
  all.sync();
  all.upgrade(kVan, seeds);
  CHECK(all.on_both("SELECT title FROM note") == R"([["A"],["B"]])");
}

TEST_CASE("own schema: devices that add the same link add one row") {
  Devices all({"CREATE TABLE link(id INTEGER PRIMARY KEY, a, b, UNIQUE (a, b))"});
  all.separate();
  for (const size_t i : {kTill, kVan})
    all.write(i, "INSERT OR IGNORE INTO link(a, b) VALUES (1, 2)");
  CHECK(all.on_both(kConflicts) == "[]");
  all.write(kTill, "UPDATE link SET b = 3");
  all.write(kTill, "INSERT INTO link(a, b) VALUES (1, 2) ON CONFLICT DO NOTHING");
  CHECK(all.on_both("SELECT b FROM link ORDER BY b") == "[[2],[3]]");
}

TEST_CASE("own schema: of duplicates the oldest is shown, and the others are listed") {
  Devices all({"CREATE TABLE user(id INTEGER PRIMARY KEY, mail)",
               "CREATE UNIQUE INDEX one ON user(lower(mail))"});
  all.separate();
  all.write(kVan, "INSERT INTO user VALUES (2, 'a')");
  all.write(kTill, "INSERT INTO user VALUES (1, 'A')");
  CHECK(all.on_both("SELECT id FROM user") == "[[2]]");
  CHECK(all.on_both(kConflicts) == R"([["unique",1,"{\"id\":1,\"mail\":\"A\"}"]])");
  CHECK(all.channel(kTill)->conflicts() == 1);
  CHECK(mentions(all.error_of(kTill, {"INSERT INTO user VALUES (3, 'a')"}), "UNIQUE"));
  CHECK(mentions(all.error_of(kTill, {"INSERT INTO user VALUES (1, 'b')"}), "exists already"));
  std::string ids = "[[1],[2]]";
  SUBCASE("until the winner changes") { all.write(kTill, "UPDATE user SET mail = 'b'"); }
  SUBCASE("until the index is dropped") {
    for (const size_t i : {kTill, kVan}) all.write(i, "DROP INDEX one");
  }
  SUBCASE("until the winner is kept") {
    all.write(kTill, "DELETE FROM ptwop_conflicts");
    ids = "[[2]]";
  }
  SUBCASE("until the loser is restored") {
    all.write(kTill, "UPDATE ptwop_conflicts SET restore = 1");
    ids = "[[1]]";
  }
  CHECK(all.on_both("SELECT id FROM user ORDER BY id") == ids);
  CHECK(all.on_both(kConflicts) == "[]");
}

TEST_CASE("own schema: merged duplicates do not block a migration that adds UNIQUE") {
  Devices all({kNotes[0], kSlugs[0]});
  Script unique = {"CREATE UNIQUE INDEX one ON note(title)"};
  SUBCASE("by an index") {}
  SUBCASE("by a rebuild") {
    unique = rebuild("note", "id INTEGER PRIMARY KEY, title TEXT UNIQUE, slug", " SELECT *");
  }
  all.write(kTill, "INSERT INTO note(id, title) VALUES (2, 'a'), (3, 'a')");
  CHECK(mentions(all.refusal_of(kTill, unique), "UNIQUE"));
  all.write(kTill, "DELETE FROM note WHERE id = 3");
  all.write(kVan, "INSERT INTO note(id, title) VALUES (1, 'a')");
  all.sync();
  for (const size_t i : {kTill, kVan}) all.upgrade(i, unique);
  CHECK(all.on_both("SELECT id FROM note") == "[[2]]");
  CHECK(all.on_both("SELECT kind, row_key FROM ptwop_conflicts") == R"([["unique",1]])");
}

TEST_CASE("own schema: a row on which an expression fails is hidden and listed") {
  Devices all(kNotes);
  all.upgrade(kTill, {"ALTER TABLE note ADD n AS (title ->> 'n')", "CREATE INDEX i ON note(n)"});
  all.write(kVan, R"(INSERT INTO note VALUES (1, '{"n":7}'), (2, 'no JSON'))");
  CHECK(all.on(kTill, "SELECT id, n FROM note") == "[[1,7]]");
  CHECK(all.on(kTill, "SELECT kind, row_key FROM ptwop_conflicts") == R"([["rejected",2]])");
  all.write(kVan, "UPDATE note SET title = '{}'");
  CHECK(all.on(kTill, "SELECT count(*) FROM note") == "[[2]]");
}

TEST_CASE("own schema: triggers fire once, and rows without a key survive a rebuild") {
  Devices all(
      {kNotes[0], "CREATE TABLE log(line)",
       "CREATE TRIGGER t AFTER INSERT ON note BEGIN INSERT INTO log VALUES (new.title); END"});
  all.separate();
  for (const size_t i : {kTill, kVan}) all.write(i, "INSERT INTO note(title) VALUES ('a')");
  CHECK(all.on_both("SELECT * FROM log") == R"([["a"],["a"]])");
  const uint64_t nodes = all.nodes();
  Script script = rebuild("log", "text TEXT", "(text) SELECT line");
  script.insert(script.begin(), "DROP TRIGGER t");
  all.upgrade(kTill, script);
  CHECK(all.nodes() == nodes);
  all.write(kVan, "DELETE FROM log WHERE rowid = (SELECT min(rowid) FROM log)");
  CHECK(all.on_both("SELECT * FROM log") == R"([["a"]])");
}

TEST_CASE("own schema: triggers fire in SQLite's order, and not for a backfill") {
  Script schema = kNotes;
  for (const std::string name : {"a", "b"})
    schema.push_back("CREATE TRIGGER " + name + " AFTER UPDATE OF id, slug ON note BEGIN " +
                     "UPDATE note SET title = title || '" + name + "'; END");
  Devices all(schema);
  all.write(kTill, "INSERT INTO note VALUES (1, 'X')");
  all.upgrade(kTill, kSlugs);
  all.write(kTill, "UPDATE note SET slug = slug || '!'");
  CHECK(all.on(kTill, "SELECT title, slug FROM note") == R"([["Xba","x!"]])");
}

TEST_CASE("own schema: a full-text index follows local and merged rows") {
  Devices all({kNotes[0],
               "CREATE VIRTUAL TABLE find USING fts5(title, content=note, content_rowid=id)",
               "CREATE TRIGGER t AFTER INSERT ON note BEGIN "
               "INSERT INTO find(rowid, title) VALUES (new.id, new.title); END"});
  all.write(kTill, "INSERT INTO note VALUES (1, 'red tea'), (2, 'green tea')");
  all.write(kVan, "INSERT INTO note VALUES (3, 'black tea')");
  CHECK(all.on_both("SELECT rowid FROM find('tea')") == "[[1],[2],[3]]");
  all.write(kTill, "UPDATE note SET title = 'red wine' WHERE id = 1");
  all.write(kTill, "DELETE FROM note WHERE id = 2");
  CHECK(all.on_both("SELECT rowid FROM find('tea')") == "[[3]]");
  CHECK(mentions(
      all.refusal_of(kTill,
                     {"CREATE VIRTUAL TABLE f USING fts5(id, content=note, content_rowid=title)"}),
      "content_rowid"));
  for (const std::string module : {"fts5(a, content='')", "rtree(id, a, b)"})
    CHECK(mentions(all.refusal_of(kTill, {"CREATE VIRTUAL TABLE f USING " + module}),
                   "content=TABLE"));
  const std::string refusal = all.refusal_of(kTill, {"DROP TABLE note"});
  CHECK_MESSAGE(mentions(refusal, "FTS5"), refusal);
}

TEST_CASE("own schema: journals and user_version stay on their device") {
  Devices all(
      {"CREATE TABLE alembic_version(version_num)", "INSERT INTO alembic_version VALUES ('v1')"});
  all.upgrade(kTill, {"UPDATE alembic_version SET version_num = 'v2'", "PRAGMA user_version = 2"});
  all.restart(kTill, false);
  const std::string versions = "SELECT * FROM alembic_version, pragma_user_version";
  CHECK(all.on(kTill, versions) == R"([["v2",2]])");
  CHECK(all.on(kVan, versions) == R"([["v1",0]])");
}

TEST_CASE("own schema: merged rows that break constraints do not block a migration") {
  Devices all({kNotes[0], "CREATE TABLE line(id INTEGER PRIMARY KEY, note REFERENCES note)"});
  all.write(kTill, "INSERT INTO note VALUES (1, 'a')");
  all.sync();
  all.separate();
  all.write(kVan, "INSERT INTO line VALUES (1, 1)");
  all.write(kTill, "DELETE FROM note");
  all.upgrade(kTill, {"ALTER TABLE note ADD n NOT NULL DEFAULT 1"});
  all.upgrade(kTill,
              rebuild("note", "id INTEGER PRIMARY KEY, title TEXT NOT NULL", " SELECT id, title"));
  all.write(kVan, "INSERT INTO note VALUES (2, NULL)");
  all.sync();
  const std::string seen = sim::must(all.migrate(
      kTill,
      {"PRAGMA foreign_key_check", "ALTER TABLE line ADD x", "UPDATE line SET x = 7",
       "SELECT count(*) FROM sqlite_schema WHERE sql LIKE '%ptwop%'", "ALTER TABLE note ADD x"}));
  CHECK_FALSE(mentions(seen, "[[1]]"));
  CHECK_FALSE(mentions(seen, R"("line")"));
  CHECK(all.on(kTill, "SELECT x FROM line") == "[[7]]");
  CHECK(all.on(kTill, "SELECT kind FROM ptwop_conflicts ORDER BY 1") ==
        R"([["foreign_key"],["not_null"]])");
}

TEST_CASE("own schema: a schema that skips a rename is reported") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'a')");
  all.upgrade(kPhone, {"CREATE TABLE note(id INTEGER PRIMARY KEY, name)"});
  CHECK(all.on(kPhone, "SELECT kind, column_name FROM ptwop_conflicts") ==
        R"([["schema","title"]])");
}

TEST_CASE("own schema: what cannot merge is refused, and nothing is written") {
  Devices all({kNotes[0], "CREATE TABLE schema_migrations(version)"});
  all.write(kTill, "INSERT INTO note VALUES (1, 'a')");
  const std::string before = all.dump(kTill);
  const uint64_t nodes = all.nodes();
  CHECK(mentions(all.refusal_of(kTill, {kSlugs[0], kSlugs[1], "UPDATE note SET title = 'b'"}),
                 "changes note.title in the row 1"));
  CHECK(mentions(all.refusal_of(kTill, {"DELETE FROM note"}), "deletes the row 1 of note"));
  CHECK(mentions(all.refusal_of(kTill, {"DROP TABLE note", kNotes[0]}), "deletes 1 rows"));
  CHECK(mentions(all.error_of(kTill, {"CREATE TABLE x AS SELECT * FROM note"}), "migration=true"));
  CHECK(mentions(all.refusal_of(kTill, {"CREATE TABLE x(g AS (1), k PRIMARY KEY)"}), "generated"));
  CHECK(mentions(all.refusal_of(kTill, {"UPDATE note SET id = 2"}), "changes their keys"));
  CHECK(mentions(all.refusal_of(kTill, rebuild("note", "id, title PRIMARY KEY", " SELECT *")),
                 "primary key"));
  for (const Script& script : {Script{"DROP TABLE note"},
                               {"ALTER TABLE note DROP title"},
                               {"PRAGMA user_version = 1", "DELETE FROM note"},
                               {"ALTER TABLE note RENAME TO x"},
                               {"DELETE FROM note", "INSERT INTO schema_migrations VALUES (1)"},
                               kSlugs})
    CHECK(mentions(all.error_of(kTill, script), "migration=true"));
  CHECK(all.dump(kTill) == before);
  CHECK(all.nodes() == nodes);
}

TEST_CASE("own schema: a large backfill is written in parts") {
  Devices all(kNotes);
  all.write(kTill,
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30) "
            "INSERT INTO note SELECT i, 'a' FROM n");
  all.upgrade(kTill, {kSlugs[0], "UPDATE note SET slug = zeroblob(100000)"});
  CHECK(sim::must(all.query(kTill, "SELECT sum(length(slug)) FROM note")) == "[[3000000]]");
}

TEST_CASE("own schema: pages whose record a repair has lost take no writes, and are discarded") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'a')");
  const Bytes key = engine::meta_key(engine::Meta::own_schema, all.channel(kTill)->number);
  all.restart(kTill);
  CHECK_FALSE(sim::must(engine::has_loss_records(all.disk(kTill))));
  const engine::Change loss{engine::Change::Kind::erase, engine::Table::meta, key, {}};
  REQUIRE(all.disk(kTill).commit({loss}, true).ok());
  CHECK(all.error_of(kTill, {"UPDATE note SET title = 'b'"})
            .starts_with("The table note is missing from this device's schema"));

  all.restart(kTill);
  CHECK(sim::must(engine::has_loss_records(all.disk(kTill))));
  CHECK(all.on(kTill, "SELECT name FROM sqlite_schema") == "[]");
  all.upgrade(kTill, kNotes);
  CHECK(all.on(kTill, "SELECT title FROM note") == R"([["a"]])");
  all.write(kTill, "UPDATE note SET title = 'c'");
  CHECK(all.on_both("SELECT title FROM note") == R"([["c"]])");
}

TEST_CASE("own schema: a transaction that changes no row may record a version") {
  Devices all;
  CHECK(all.error_of(kTill, {kNotes[0], "CREATE TABLE alembic_version(version_num)",
                             "INSERT INTO alembic_version VALUES ('v1')"}) == "");
  all.write(kTill, "UPDATE alembic_version SET version_num = 'v2'");
  all.write(kTill, "PRAGMA user_version = 2");
  all.restart(kTill, false);
  CHECK(all.on(kTill, "SELECT * FROM alembic_version, pragma_user_version") == R"([["v2",2]])");
  CHECK(all.on(kVan, "SELECT * FROM sqlite_schema") == "[]");
}

TEST_CASE("own schema: a rebuild with SELECT * counts the generated columns") {
  Devices all({"CREATE TABLE t(id INTEGER PRIMARY KEY, a, twice AS (a * 2), b)"});
  all.write(kTill, "INSERT INTO t(id, a, b) VALUES (1, 2, 'x')");
  all.upgrade(kTill, rebuild("t", "id INTEGER PRIMARY KEY, a, twice, b", " SELECT *"));
  CHECK(all.on(kTill, "SELECT * FROM t") == R"([[1,2,4,"x"]])");
}

TEST_CASE("own schema: a rebuild cannot bring back a value's earlier type") {
  Devices all({"CREATE TABLE t(id INTEGER PRIMARY KEY, n REAL)"});
  all.write(kTill, "INSERT INTO t VALUES (1, 2)");
  all.upgrade(kTill, rebuild("t", "id INTEGER PRIMARY KEY, n INT", " SELECT *"));
  CHECK(mentions(all.refusal_of(kTill, rebuild("t", "id INTEGER PRIMARY KEY, n", " SELECT *")),
                 "changes t.n"));
  CHECK(all.on(kTill, "SELECT typeof(n) FROM t") == R"([["integer"]])");
}

TEST_CASE("own schema: a rebuild keeps what earlier steps of its migration have done") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, '007')");
  const auto copy = [](const std::string& columns) {
    return rebuild("note", "id INTEGER PRIMARY KEY, " + columns, " SELECT *");
  };
  Script script = copy("title TEXT, n DEFAULT 5");
  script.insert(script.begin(), "ALTER TABLE note ADD n");
  all.upgrade(kTill, script);
  CHECK(all.on(kTill, "SELECT * FROM note") == R"([[1,"007",null]])");
  script = copy("title INT, n DEFAULT 5");
  std::ranges::copy(copy("title TEXT, n DEFAULT 5"), std::back_inserter(script));
  CHECK(mentions(all.refusal_of(kTill, script), "changes note.title"));
}

TEST_CASE("own schema: a merged update keeps an integer that follows a virtual REAL column") {
  Devices all({"CREATE TABLE t(id INTEGER PRIMARY KEY, half REAL AS (id / 2.0), n)"});
  all.write(kTill, "INSERT INTO t(id) VALUES (1)");
  CHECK(all.on(kVan, "SELECT n FROM t") == "[[null]]");
  all.write(kTill, "UPDATE t SET n = 9007199254740993");
  CHECK(all.on(kVan, "SELECT quote(n) FROM t") == R"([["9007199254740993"]])");
}

TEST_CASE("own schema: a migration cannot silently overwrite this device's earlier defaults") {
  Devices all(kNotes);
  all.write(kTill, "INSERT INTO note VALUES (1, 'A')");
  all.upgrade(kTill, {kSlugs[0]});
  all.write(kTill, "INSERT INTO note VALUES (2, 'B', NULL)");
  all.write(kTill, "DELETE FROM note WHERE id = 1");
  all.upgrade(kTill, {kSlugs[1], "INSERT INTO note VALUES (3, 'C', 'c')"});
  CHECK(mentions(all.refusal_of(kTill, {"UPDATE note SET slug = 'x' WHERE id = 2"}), "changes"));
  CHECK(mentions(all.refusal_of(kTill, {"REPLACE INTO note VALUES (3, 'D', 'c')"}), "changes"));
  CHECK(mentions(all.refusal_of(kTill, {"INSERT INTO note VALUES (3, 'C', 'c')"}), "UNIQUE"));
  CHECK(all.on(kTill, "SELECT * FROM note") == R"([[2,"B","b"],[3,"C","c"]])");
}

TEST_CASE("own schema: an empty table can get another key, and late rows are listed") {
  Devices all({"CREATE TABLE metric(name TEXT PRIMARY KEY, value)"});
  const Script new_key =
      rebuild("metric", "name TEXT, step DEFAULT 0, value, PRIMARY KEY (name, step)",
              "(name, value) SELECT *");
  all.upgrade(kTill, new_key);
  all.write(kTill, "INSERT INTO metric VALUES ('loss', 1, 5), ('loss', 2, 4)");
  all.write(kVan,
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 150) "
            "INSERT INTO metric SELECT 'm' || i, i FROM n");
  CHECK(all.on(kTill, "SELECT count(*) FROM ptwop_conflicts") == "[[150]]");
  CHECK(all.on(kTill, kConflicts + " WHERE row_key = 'm7'") ==
        R"([["rejected","m7","{\"value\":7}"]])");
  CHECK(all.channel(kTill)->conflicts() == 150);
  CHECK(mentions(all.refusal_of(kVan, new_key), "while it has rows"));

  all.write(kTill, "DELETE FROM ptwop_conflicts");
  CHECK(all.on(kVan, "SELECT * FROM metric") == "[]");
  CHECK(all.channel(kTill)->conflicts() == 0);
  all.upgrade(kVan, new_key);
  CHECK(all.on_both("SELECT step FROM metric") == "[[1],[2]]");
  CHECK(all.on_both(kConflicts) == "[]");
}
