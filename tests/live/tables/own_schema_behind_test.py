"""The reads of migrations and exports: they pass on a device whose app is behind, and the daemon sees those of a migration.

Run it when you change `sql/tables/versions`, `ctl/sql`, `rpc-schema/python/ptwop/dbapi.py`.
"""

import contextlib
import json
import sqlite3
import sys
import unittest

from daemon import REPO, wait_until
from own_schema_case import DevicesCase

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402

INSTALL = """
CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT, price INTEGER CHECK (price > 0));
CREATE VIEW priced AS SELECT name, price FROM item;
CREATE VIRTUAL TABLE search USING fts5(name, content=item, content_rowid=id);
PRAGMA user_version = 1;
"""
CONVERT = "UPDATE item SET price = price * 100; PRAGMA user_version = 2;"
PRICES = "SELECT price FROM item"


class Behind(DevicesCase):
    def setUp(self):
        super().setUp()
        self.van = self.device("van")
        for daemon in (self.till, self.van):
            daemon.ctl("sql", "shop", "--migration", INSTALL).check_returncode()
        self.write(self.till, "INSERT INTO item VALUES (1, 'tea', 4)")
        self.sync(self.van)
        self.till.ctl("sql", "shop", "--migration", CONVERT).check_returncode()
        self.sync(self.van)

    def connect(self, **options):
        return self.stack.enter_context(contextlib.closing(dbapi.connect("shop", socket=str(self.van.socket_path), **options)))

    def output(self, *arguments):
        done = self.van.ctl(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_the_dbapi_reads_only_for_a_migration(self):
        app = self.connect()
        with app.migration():
            self.assertEqual(app.execute(PRICES).fetchall(), [(400,)])
        for begin in ("", "BEGIN"):
            app.execute(begin)
            with self.assertRaisesRegex(sqlite3.OperationalError, "app_behind.*Upgrade the app"):
                app.execute(PRICES)
        app.rollback()
        self.assertEqual(self.connect(stale=True).execute(PRICES).fetchall(), [(400,)])
        with self.connect(migration=True) as tool:
            self.assertEqual(tool.execute(PRICES).fetchall(), [(400,)])
            tool.executescript(CONVERT)
        self.assertEqual(app.execute(PRICES).fetchall(), [(400,)])

    def test_the_shell_reads_only_for_a_migration_or_with_stale(self):
        self.assertRegex(self.van.ctl("sql", "shop", PRICES).stderr, "(?s)app_behind.*--stale")
        for flag in ("--stale", "--migration"):
            self.assertEqual(self.output("--raw", "sql", "shop", flag, PRICES), "400\n")
        self.assertIn("app_behind", self.van.ctl("sql", "shop", f".dump\n{PRICES};").stderr)
        self.assertEqual(self.output("--raw", "sql", "shop", "--migration", f"{PRICES}; {CONVERT}"), "400\n")
        self.assertEqual(self.rows(self.van, PRICES), [[400]])

    def test_exports_need_no_option(self):
        self.output("sql", "export", "shop", str(self.folder / "export.db"))
        with contextlib.closing(sqlite3.connect(self.folder / "export.db")) as file:
            self.assertEqual(file.execute(PRICES).fetchall(), [(400,)])
        for command in (".dump", ".dump item"):
            with contextlib.closing(sqlite3.connect(":memory:")) as copy:
                copy.executescript(self.output("sql", "shop", command))
                self.assertEqual(copy.execute(PRICES).fetchall(), [(400,)])
        for table in ("item", "priced"):
            self.assertEqual(json.loads(self.output("dump", "shop", f"table={table}"))["price"], 400)
        self.assertIn("1,tea,400", self.output("dump", "shop", "table=item", "--csv"))

    def test_the_schema_and_the_reports_need_no_option(self):
        self.assertIn("priced", self.output("sql", "shop", ".tables"))
        self.assertIn("CHECK (price > 0)", self.output("sql", "shop", ".schema item"))
        for command in ("status", "doctor"):
            self.assertIn("behind", self.output(command))


class EarlyQueries(DevicesCase):
    def test_a_query_before_the_first_write_is_part_of_the_migration(self):
        van = self.device("van")
        for daemon in (self.till, van):
            daemon.ctl("sql", "shop", "--migration", f"CREATE TABLE total(id INTEGER PRIMARY KEY, n); {INSTALL}").check_returncode()
        self.write(self.till, "INSERT INTO item VALUES (1, 'tea', 4)", "INSERT INTO total VALUES (1, 0)")
        self.sync(van)
        self.write(van, "INSERT INTO item VALUES (2, 'gin', 5)")
        for daemon in (self.till, van):
            with contextlib.closing(dbapi.connect("shop", socket=str(daemon.socket_path), migration=True, isolation_level=None)) as tool:
                tool.execute("UPDATE total SET n = ?", tool.execute("SELECT sum(price) FROM item").fetchone())
                tool.execute("PRAGMA user_version = 2")
            self.sync(van)
        wait_until(lambda: self.rows(van, "SELECT table_name FROM ptwop_conflicts WHERE row_key IS NULL") == [["total"]])


if __name__ == "__main__":
    unittest.main()
