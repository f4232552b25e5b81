"""A definition that needs a newer SQLite is reported as that, and never as damage.

The older SQLite is simulated (older_sqlite.cpp). To test two real ones on a machine with SQLite 3.43 or earlier, set
PTWOP_NEWER_SQLITE to a folder that has a later libsqlite3.so.0.

Run it when you change `sql/sqlite/newer_definition`, `sql/common/integrity`, `sql/tables/derivation/starting_schema`.
"""

import os
import sqlite3
import subprocess
import sys
import unittest

import advice
import damage
import fixtures
import voters
from daemon import BUILD

if folder := os.environ.get("PTWOP_NEWER_SQLITE"):
    NEWER, OLDER, OLDER_VERSION = {"LD_LIBRARY_PATH": folder}, {}, sqlite3.sqlite_version
    UPGRADED = NEWER
    VIEW = "CREATE VIEW summary AS SELECT group_concat(x ORDER BY x) FROM t"
else:
    NEWER, OLDER, OLDER_VERSION = {}, {"LD_PRELOAD": str(BUILD / "tests/live/libolder_sqlite.so")}, "3.30.0"
    UPGRADED = OLDER | {"PTWOP_SQLITE_UPGRADED": "1"}
    VIEW = "CREATE VIEW summary AS SELECT x AS newer_syntax FROM t" + " UNION SELECT 1" * 20
SCHEMA = ("CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "INSERT INTO t VALUES (1, 'one')", VIEW)


def with_newer_sqlite(code, *arguments):
    command = [sys.executable, "-c", f"import sqlite3, sys; {code}", *map(str, arguments)]
    return subprocess.run(command, env=os.environ | NEWER, check=True, capture_output=True, text=True).stdout.strip()


NEWER_VERSION = with_newer_sqlite("print(sqlite3.sqlite_version)")


def write(daemon, *statements, **more):
    return daemon.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements], **more)["at"]


def rows(daemon, sql="SELECT x FROM t"):
    return daemon.call("sql.query", channel="shop", sql=sql)["rows"]


class Case(fixtures.FolderCase):
    def setUp(self):
        if "LD_PRELOAD" in OLDER and not os.path.exists(OLDER["LD_PRELOAD"]):
            self.skipTest("a build with sanitizers cannot preload a library")
        super().setUp()
        self.versions = [OLDER_VERSION, NEWER_VERSION]  # Those that an explanation must name.

    def file(self):
        path = self.folder / "app.db"
        with_newer_sqlite("sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])", path, ";".join(SCHEMA))
        return path

    def restart(self, daemon, environment):
        daemon.environment = environment
        daemon.restart()

    def assert_explains(self, text):
        for part in ('"summary"', "Upgrade SQLite", *self.versions):
            self.assertIn(part, text)
        self.assertNotRegex(text, "damaged|malformed")

    def assert_refused(self, daemon, method, **params):
        error = daemon.refusal(method, channel="shop", **params)
        self.assertEqual(error.data["kind"], "outdated", error)
        self.assert_explains(str(error))

    def assert_stopped(self, daemon):
        self.assert_refused(daemon, "sql.query", sql="SELECT x FROM t")
        self.assert_refused(daemon, "sql.exec", statements=[{"sql": "CREATE TABLE u (id INTEGER PRIMARY KEY)"}])
        self.assert_explains(advice.problem(daemon, "outdated")["advice"])
        self.assertEqual(daemon.ctl("doctor").returncode, 1)
        self.assertTrue(daemon.call("channel.verify", channel="shop")["ok"])
        self.assertFalse(damage.problems(daemon) & {"sql_corrupt", "damaged", "storage_failed"})


class Sql(Case):
    def test_a_member_names_the_definition_until_it_is_dropped(self):
        fixtures.needs_kubo()
        (node,) = voters.start_nodes(self.stack, self.folder, count=1)
        new, old = self.daemon("new", node, environment=NEWER), self.daemon("old", node, environment=OLDER)
        fixtures.share("shop", "sql", new, old)
        fixtures.wait_for(old, "shop", write(new, *SCHEMA))
        self.assertIn("outdated", damage.problems(old))  # Before any statement.
        self.assert_stopped(old)
        self.assertNotIn("rebuilding", old.call("channel.verify", channel="shop", repair=True))
        self.assertNotIn("outdated", damage.problems(new))
        fixtures.wait_for(old, "shop", write(new, "DROP VIEW summary"))
        self.assertEqual(rows(old), [["one"]])
        self.assertNotIn("outdated", damage.problems(old))

    def test_each_partition_is_named_until_sqlite_is_upgraded(self):
        one = self.daemon("one", None, environment=NEWER)
        one.call("channel.create", name="shop", type="sql")
        for number in range(40):
            write(one, *SCHEMA[: 2 + number % 2], partition=f"p{number:02}")
        self.restart(one, OLDER)
        self.assertEqual(advice.problem(one, "outdated")["partitions"], [f"p{number:02}" for number in range(1, 40, 2)])
        self.assert_refused(one, "sql.query", partition="p01", sql="SELECT 1")
        self.restart(one, NEWER)
        self.assertEqual(damage.problems(one), set())

    def test_a_file_is_refused_as_newer_unless_it_is_damaged(self):
        old, path = self.daemon("old", None, environment=OLDER), self.file()
        old.call("channel.create", name="shop", type="sql")
        self.assert_refused(old, "sql.import", file=str(path))
        intact = path.read_bytes()
        same_version = intact[:96] + (3_030_000).to_bytes(4, "big") + intact[100:]
        bad_root_page = intact.replace(b"tablett\x02", b"tablett\x7f")
        for damaged in (same_version, bad_root_page):
            path.write_bytes(damaged)
            error = old.refusal("sql.import", channel="shop", file=str(path))
            self.assertEqual(error.data["kind"], "corrupt", error)


class Tables(Case):
    def pair(self, **options):
        self.new, self.old = self.daemon("new", None, environment=NEWER), self.daemon("old", None, environment=OLDER)
        self.new.call("channel.create", name="shop", type="tables", **options)
        self.new.call("channel.grant", channel="shop", id=fixtures.identity(self.old), role="write")

    def carry(self):
        at = self.new.call("channel.clock", channel="shop")["at"]
        self.new.call("channel.export", channel="shop", to=str(self.folder / "file.car"))
        self.old.call("channel.import", name="shop", **{"from": str(self.folder / "file.car")})
        fixtures.wait_for(self.old, "shop", at)

    def test_a_starting_schema_waits_for_the_upgrade(self):
        self.pair(schema="own")
        self.new.call("sql.import", channel="shop", file=str(self.file()), share_schema=True)
        self.carry()
        self.assert_stopped(self.old)
        self.restart(self.old, UPGRADED)
        self.assertEqual(rows(self.old), [["one"]])
        self.assertNotIn("outdated", damage.problems(self.old))

    def test_an_own_schema_outlasts_a_downgrade(self):
        self.pair(schema="own")
        write(self.new, *SCHEMA)
        # At first, the pages may not have been derived yet, and only they record the newer version.
        for versions in ([OLDER_VERSION], self.versions):
            self.versions = versions
            self.restart(self.new, OLDER)
            self.assert_stopped(self.new)
            self.restart(self.new, NEWER)
            self.assertEqual(rows(self.new), [["one"]])

    def test_a_shared_schema_lacks_only_that_definition(self):
        self.pair()
        write(self.new, *SCHEMA)
        self.carry()
        self.assertEqual(rows(self.old), [["one"]])
        ((detail,),) = rows(self.old, "SELECT detail FROM ptwop_conflicts WHERE kind = 'schema'")
        self.versions = [OLDER_VERSION]
        for text in (detail, advice.problem(self.old, "outdated")["advice"]):
            self.assert_explains(text)
        self.restart(self.old, UPGRADED)
        self.assertTrue(rows(self.old, "SELECT * FROM summary"))
        self.assertNotIn("outdated", damage.problems(self.old))

    def test_a_shared_schema_is_derived_again_after_a_downgrade(self):
        self.pair()
        write(self.new, *SCHEMA)
        self.assertEqual(rows(self.new), [["one"]])
        self.restart(self.new, OLDER)
        self.assertEqual(rows(self.new), [["one"]])
        self.assertIn("outdated", damage.problems(self.new))


if __name__ == "__main__":
    unittest.main()
