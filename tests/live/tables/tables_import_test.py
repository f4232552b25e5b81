"""`sql.import` into a `tables` channel that has a schema: it adds rows, or refuses before it changes anything.

Run it when you change `rpc/methods/tables.cpp`, `sql/tables/import`.
"""

import contextlib
import sqlite3
import threading
import unittest

from daemon import RpcError, wait_until
from own_schema_case import DevicesCase
from slow import slow

TABLES = """
CREATE TABLE item(id INTEGER PRIMARY KEY, name UNIQUE);
CREATE TABLE event(what);
CREATE TABLE schema_migrations(version);
CREATE INDEX by_what ON event(what);
CREATE VIEW names AS SELECT 1;
"""
TRIGGER = "CREATE TRIGGER added AFTER INSERT ON item BEGIN INSERT INTO event VALUES ('{}'); END;"
VERSION = "INSERT INTO schema_migrations VALUES ({0}); PRAGMA user_version = {0};"
FIRST = TABLES + TRIGGER.format("old") + VERSION.format(1)
ROWS = "INSERT INTO item VALUES (1, 'tea'), (2, 'rice');"
ITEMS = [[1, "tea"], [2, "rice"]]


class ImportCase(DevicesCase):
    def file(self, script: str, name: str = "file.db") -> str:
        (self.folder / name).unlink(missing_ok=True)
        with contextlib.closing(sqlite3.connect(self.folder / name)) as db:
            db.executescript(script)
        return str(self.folder / name)

    def migrate(self, script: str) -> None:
        self.assertEqual(self.till.ctl("sql", "shop", "--migration", script).stderr, "")

    def load(self, file: str, channel: str = "shop") -> dict:
        return self.till.call("sql.import", channel=channel, file=file, replace=True)

    def table(self, name: str, channel: str = "shop") -> list:
        return self.rows(self.till, f"SELECT * FROM {name} ORDER BY 1", channel)

    def schema(self) -> list:
        objects = self.rows(self.till, "SELECT type, name, sql FROM sqlite_schema ORDER BY name")
        return [objects, self.table("schema_migrations"), self.rows(self.till, "PRAGMA user_version")]

    def assert_trigger_writes(self, what: str) -> None:
        self.write(self.till, "DELETE FROM event", "INSERT INTO item(name) VALUES (hex(randomblob(8)))")
        self.assertEqual(self.table("event"), [[what]])


class Backup(ImportCase):
    """The file is an export from before the device's last migration."""

    def setUp(self) -> None:
        super().setUp()
        self.migrate(FIRST)
        self.write(self.till, ROWS)
        self.backup = str(self.folder / "backup.db")
        self.till.call("sql.export", channel="shop", file=self.backup)
        self.write(self.till, "DELETE FROM item WHERE id = 2", "DELETE FROM event")

    def assert_refused(self, reason: str) -> None:
        before = self.schema(), self.till.call("channel.clock", channel="shop")["at"]
        refusal = self.till.refusal("sql.import", channel="shop", file=self.backup, replace=True)
        self.assertRegex(refusal.message, f"^Nothing was imported.*{reason}")
        self.assertEqual((self.schema(), self.till.call("channel.clock", channel="shop")["at"]), before)

    def test_the_schema_stays_and_no_trigger_fires(self) -> None:
        self.migrate("DROP TRIGGER added; DROP INDEX by_what; DROP VIEW names;" + TRIGGER.format("new") + VERSION.format(2))
        self.write(self.till, "CREATE TRIGGER loud AFTER INSERT ON event WHEN new.what = 'old' BEGIN UPDATE item SET name = id; END")
        before = self.schema()
        done = self.till.ctl("sql", "import", "shop", self.backup, "replace=true")
        self.assertRegex(done.stderr, "lacks the file's index by_what, view names")
        self.assertEqual((self.schema(), self.table("item"), self.table("event")), (before, ITEMS, [["old"], ["old"]]))
        self.assert_trigger_writes("new")

    def test_new_columns_keep_their_values(self) -> None:
        self.migrate("ALTER TABLE item ADD shelf DEFAULT 'A'; ALTER TABLE event ADD seen;" + VERSION.format(2))
        self.load(self.backup)
        self.write(self.till, "UPDATE item SET name = 'gin', shelf = 'B' WHERE id = 1", "UPDATE event SET what = 0, seen = 1")
        self.assertNotIn("warning", self.load(self.backup))
        self.assertEqual(self.table("item"), [[1, "tea", "B"], [2, "rice", "A"]])
        self.assertEqual(self.table("event"), [["old", 1], ["old", 1]])

    def test_a_required_column_gets_the_constant_of_its_migration(self) -> None:
        self.migrate("""CREATE TABLE new(id INTEGER PRIMARY KEY, name UNIQUE, shelf NOT NULL);
            INSERT INTO new(id, name, shelf) SELECT id, name, 'A' FROM item; DROP TABLE item; ALTER TABLE new RENAME TO item""")
        self.load(self.backup)
        self.assertEqual(self.table("item"), [[1, "tea", "A"], [2, "rice", "A"]])

    def test_renamed_and_dropped_names_are_refused(self) -> None:
        for version, (script, reason) in enumerate(
            {
                "ALTER TABLE item RENAME name TO title;": "no column name",
                "ALTER TABLE item ADD name;": "renamed the column name to title",
                "ALTER TABLE item RENAME TO product;": "no such table",
                "CREATE TABLE item(id INTEGER PRIMARY KEY, name);": "renamed the table to product",
                "DROP TABLE item; DROP TABLE product;": "no such table",
            }.items(),
            start=2,
        ):
            with self.subTest(script):
                self.migrate(script + VERSION.format(version))
                self.assert_refused(f"table item.*{reason}")

    def test_a_row_that_breaks_a_new_constraint_is_refused(self) -> None:
        self.migrate("ALTER TABLE item ADD shelf CHECK (name != 'rice')")
        self.assert_refused("table item.*CHECK")

    def test_a_newer_row_with_the_same_unique_value_is_not_deleted(self) -> None:
        self.write(self.till, "INSERT INTO item VALUES (3, 'rice')")
        self.assert_refused("UNIQUE")
        self.write(self.till, "DELETE FROM item WHERE id = 3", "UPDATE item SET name = 'rice'", "INSERT INTO item VALUES (2, 'tea')")
        self.load(self.backup)
        self.assertEqual(self.table("item"), ITEMS)

    def test_a_newer_version_is_refused(self) -> None:
        self.backup = self.file(FIRST + "CREATE TABLE later AS SELECT 1 AS n;" + VERSION.format(2))
        self.assert_refused("table later")

    def test_another_database_is_added(self) -> None:
        self.load(self.file("CREATE TABLE zip AS SELECT 1 AS code; CREATE VIEW zips AS SELECT * FROM zip"))
        self.assertEqual((self.table("zips"), self.schema()[1:]), ([[1]], [[[1]], [[1]]]))


class OtherVersion(ImportCase):
    """Version 2 converts the prices. The file has row 2, which the channel lacks."""

    TABLE = "CREATE TABLE item(id INTEGER PRIMARY KEY, price);"
    CENTS = "UPDATE item SET price = price * 100; PRAGMA user_version = 2;"

    def import_price(self, price: int, version: str) -> None:
        self.load(self.file(f"{self.TABLE} INSERT INTO item VALUES (2, {price}); {version}"))

    def listed(self) -> list:
        return self.rows(self.till, "SELECT kind, row_key, column_name FROM ptwop_conflicts")

    def test_an_older_files_values_are_listed_and_later_writes_are_not(self) -> None:
        self.migrate(self.TABLE + "PRAGMA user_version = 1;")
        self.migrate(self.CENTS)
        self.import_price(5, "PRAGMA user_version = 1")
        self.write(self.till, "INSERT INTO item VALUES (3, 600)")
        self.assertEqual(self.listed(), [["unconverted", 2, "price"]])

    def test_an_older_file_is_not_listed_if_no_step_uses_its_rows(self) -> None:
        self.migrate(self.TABLE + "PRAGMA user_version = 1;")
        self.migrate("ALTER TABLE item ADD stock; PRAGMA user_version = 2")
        self.import_price(5, "PRAGMA user_version = 1")
        self.assertEqual(self.listed(), [])

    def test_a_newer_files_values_are_not_converted_again(self) -> None:
        self.migrate(self.TABLE + "PRAGMA user_version = 1;")
        self.write(self.till, "INSERT INTO item VALUES (1, 4)")
        self.import_price(500, "PRAGMA user_version = 2")
        self.write(self.till, "INSERT INTO item VALUES (3, 6)")
        self.migrate(self.CENTS)
        self.assertEqual((self.table("item"), self.listed()), ([[1, 400], [2, 500], [3, 600]], []))

    def test_a_file_without_a_version_counts_as_the_devices(self) -> None:
        self.migrate(self.TABLE + self.CENTS)
        self.import_price(500, "")
        self.assertEqual(self.listed(), [])

    def test_all_rows_are_listed_if_the_steps_in_between_are_unknown(self) -> None:
        self.load(self.file(self.TABLE + "INSERT INTO item VALUES (1, 400); PRAGMA user_version = 2"))
        self.import_price(5, "PRAGMA user_version = 1")
        self.assertEqual(self.listed(), [["unconverted", 2, "id"]])
        self.write(self.till, "UPDATE item SET price = 500 WHERE id = 2")
        self.assertEqual(self.listed(), [])

    def test_all_rows_of_an_unrelated_version_are_listed(self) -> None:
        journal = "CREATE TABLE alembic_version(version_num); INSERT INTO alembic_version VALUES ('{}');"
        self.migrate(self.TABLE + journal.format("a"))
        self.import_price(500, journal.format("b"))
        self.assertEqual(self.listed(), [["unconverted", 2, "id"]])


class Stopped(ImportCase):
    def assert_complete(self, rows: int) -> None:
        self.assertEqual(self.rows(self.till, "SELECT (SELECT count(*) FROM item), count(*) FROM event"), [[rows, rows]])
        self.assertEqual(self.schema()[1:], [[[1]], [[1]]])
        self.assert_trigger_writes("old")

    def test_a_failed_import_leaves_the_triggers_and_can_be_repeated(self) -> None:
        too_large = self.file(FIRST + "INSERT INTO item VALUES (1, zeroblob(1000000))", "large.db")
        for _ in range(2):
            self.assertIn("The import stopped", self.till.refusal("sql.import", channel="shop", file=too_large, replace=True).message)
            self.assert_trigger_writes("old")
        self.write(self.till, "DELETE FROM item", "DELETE FROM event")
        self.load(self.file(FIRST + ROWS))
        self.assert_complete(2)

    def test_an_import_that_an_earlier_release_began_is_completed(self) -> None:
        self.migrate(TABLES)
        self.load(self.file(FIRST + ROWS))
        self.assert_complete(2)

    def test_a_dropped_trigger_stays_dropped_without_a_version(self) -> None:
        file = self.file(TABLES + TRIGGER.format("old") + ROWS)
        self.load(file)
        self.write(self.till, "DROP TRIGGER added")
        before = self.schema()
        self.assertIn("trigger added", self.load(file)["warning"])
        self.assertEqual(self.schema(), before)

    @slow
    def test_a_killed_import_leaves_the_triggers_and_can_be_repeated(self) -> None:
        file = self.file(FIRST + "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 40000) INSERT INTO item SELECT i, i FROM n")
        self.migrate(FIRST)
        before = self.schema()
        importer = threading.Thread(target=self.till.ctl, args=("sql", "import", "shop", file, "replace=true"))
        importer.start()
        wait_until(lambda: self.rows(self.till, "SELECT 1 FROM item LIMIT 1"))
        self.till.kill()
        importer.join()
        self.till.start()
        self.assertEqual(self.schema(), before)
        self.load(file)
        self.assert_complete(40000)


class StartingSchema(ImportCase):
    def share(self, daemon) -> dict:
        return daemon.call("sql.import", channel="shop", file=self.file(FIRST + ROWS), replace=True, share_schema=True)

    def test_a_new_device_starts_from_the_file(self) -> None:
        self.assertNotIn("hint", self.share(self.till))
        van = self.device("van")
        self.write(van, "INSERT INTO item VALUES (3, 'jam')")
        self.assertEqual(self.rows(van, "SELECT * FROM item"), [*ITEMS, [3, "jam"]])
        self.assertEqual(self.rows(van, "SELECT count(*), version FROM event, schema_migrations"), [[3, 1]])

    def test_an_admin_shares_its_first_schema_by_default(self) -> None:
        self.assertNotIn("hint", self.load(self.file(FIRST + ROWS)))
        self.assertEqual(self.rows(self.device("van"), "SELECT * FROM item"), ITEMS)

    def test_a_later_import_shares_it_only_on_request(self) -> None:
        self.migrate(FIRST)
        self.assertNotIn("hint", self.load(self.file(FIRST + ROWS)))
        van = self.device("van")
        self.assertEqual(self.rows(van, "SELECT name FROM sqlite_schema"), [])
        self.till.ctl("sql", "import", "shop", self.file("VACUUM"), "share_schema=true").check_returncode()
        self.carry(self.till, van)
        self.assertEqual(self.rows(van, "SELECT * FROM item"), ITEMS)

    def test_another_member_is_told_that_it_has_not_shared_it(self) -> None:
        van = self.device("van")
        done = van.ctl("sql", "import", "shop", self.file(FIRST + ROWS))
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stderr, "not an admin.*show no tables.*share_schema=true")
        self.carry(van, self.till)
        self.share(self.till)
        self.assertEqual(self.rows(self.device("desk"), "SELECT * FROM item"), ITEMS)

    def test_a_schema_that_is_too_large_to_share_is_imported(self) -> None:
        views = "".join(f"CREATE VIEW v{i} AS SELECT '{'x' * 50_000}';" for i in range(19))
        self.assertIn("larger than 900 KiB", self.load(self.file(FIRST + views + ROWS))["hint"])
        self.assertEqual(self.table("item"), ITEMS)

    def test_the_hint_says_how_to_share_it_later(self) -> None:
        done = self.till.call("sql.import", channel="shop", file=self.file(FIRST + ROWS), share_schema=False)
        self.assertIn("share_schema=true", done["hint"])
        van = self.device("van")
        self.assertEqual(self.rows(van, "SELECT name FROM sqlite_schema"), [])
        self.share(self.till)
        self.carry(self.till, van)
        self.assertEqual(self.rows(van, "SELECT * FROM item"), ITEMS)

    def test_only_an_admin_shares_it(self) -> None:
        van = self.device("van")
        with self.assertRaisesRegex(RpcError, "Only an admin"):
            self.share(van)
        self.assertEqual(self.rows(van, "SELECT name FROM sqlite_schema"), [])


class SharedSchema(ImportCase):
    def test_columns_that_only_one_side_has(self) -> None:
        self.till.call("channel.create", name="shared", type="tables")
        self.load(self.file("CREATE TABLE t(id INTEGER PRIMARY KEY, a, b); INSERT INTO t VALUES (1, 1, 1)"), "shared")
        wider = self.file("CREATE TABLE u(k PRIMARY KEY); CREATE TABLE t(id INTEGER PRIMARY KEY, c); INSERT INTO t VALUES (1, 3)")
        self.assertIn("no column c", self.till.refusal("sql.import", channel="shared", file=wider, replace=True).message)
        self.assertEqual(self.rows(self.till, "SELECT name FROM sqlite_schema", "shared"), [["t"]])
        self.load(self.file("CREATE TABLE t(id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (1, 2), (2, 2)"), "shared")
        self.assertEqual(self.table("t", "shared"), [[1, 2, 1], [2, 2, None]])


if __name__ == "__main__":
    unittest.main()
