"""What still reads on a device whose app is behind: migrations of the DB-API and the shell, and exports.

Run it when you change `sql/tables/versions`, `ctl/sql`, `rpc-schema/python/ptwop/dbapi.py`.
"""

import contextlib
import json
import sqlite3
import sys
import unittest

from daemon import REPO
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


if __name__ == "__main__":
    unittest.main()
