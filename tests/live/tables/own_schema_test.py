"""Migrations of channels with `schema=own` from `dbapi`, Node and the shell, and their `.dump`.

Run it when you change `ctl/sql`, `rpc-schema/python/ptwop/migration.py`, `rpc-schema/typescript/transaction.js`.
"""

import contextlib
import ctypes
import json
import re
import sqlite3
import sys
import unittest

from daemon import REPO, wait_until
from own_schema_case import DevicesCase

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402

RENAME = "ALTER TABLE item RENAME name TO title"
OVERWRITE = "UPDATE item SET cents = 1"
WITH_NODE = """
const [client, ...statements] = process.argv.slice(1);
const db = new (await import(client)).Client(), outcomes = [];
for (const migration of [false, true])
  for (const sql of statements)
    outcomes.push(await db.transaction("shop", (tx) => tx.exec(sql), { migration }).then(() => "done", (error) => error.kind));
console.log(JSON.stringify(outcomes));
await db.close();
"""
NOTES = """
CREATE TABLE alembic_version(version_num TEXT PRIMARY KEY);
INSERT INTO alembic_version VALUES ('v7');
PRAGMA user_version = 7;
CREATE TABLE note(id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT UNIQUE, size INT AS (length(body)), loud TEXT AS (upper(body)) STORED);
CREATE INDEX by_lower ON note(lower(body));
CREATE TABLE event(what);
CREATE VIRTUAL TABLE search USING fts5(body, content=note, content_rowid=id);
CREATE TRIGGER added AFTER INSERT ON note BEGIN
  INSERT INTO search(rowid, body) VALUES (new.id, new.body);
  INSERT INTO event VALUES ('added');
END;
CREATE VIRTUAL TABLE events USING fts5(what);
CREATE TRIGGER logged AFTER INSERT ON event BEGIN INSERT INTO events(rowid, what) VALUES (new.rowid, new.what); END;
INSERT INTO events(events, rank) VALUES ('rank', 'bm25(2.0)');
"""


def plain_text(file) -> bytes:
    """Returns the export of a public channel, followed by the content of its compressed nodes."""
    zstd, size, data = ctypes.CDLL("libzstd.so.1"), ctypes.c_size_t, file.read_bytes()
    out, parts = ctypes.create_string_buffer(1 << 20), [data]
    for frame in (data[magic.start() :] for magic in re.finditer(rb"\x28\xb5\x2f\xfd", data)):
        length = zstd.ZSTD_decompress(out, size(len(out)), frame, size(zstd.ZSTD_findFrameCompressedSize(frame, size(len(frame)))))
        assert length > 0
        parts.append(out.raw[:length])
    return b"".join(parts)


class Migrations(DevicesCase):
    def setUp(self) -> None:
        super().setUp()
        self.write(self.till, "CREATE TABLE item(id INTEGER PRIMARY KEY, name, cents)", "INSERT INTO item VALUES (1, 'tea', 400)")

    def connect(self, channel: str = "shop", **options: object) -> dbapi.Connection:
        return self.stack.enter_context(contextlib.closing(dbapi.connect(channel, socket=str(self.till.socket_path), **options)))

    def assert_renamed(self, renamed: bool) -> None:
        self.assertEqual(self.columns("item"), ["id", "title" if renamed else "name", "cents"])
        self.assertEqual(self.rows(self.till, "SELECT * FROM item"), [[1, "tea", 400]])

    def test_transactions_are_savepoints_and_close_commits(self) -> None:
        db = self.connect(migration=True)
        db.executescript(f"BEGIN; {RENAME}; COMMIT; BEGIN IMMEDIATE; DROP TABLE item; ROLLBACK; PRAGMA foreign_keys = ON; VACUUM")
        self.assertFalse(db.in_transaction)
        with self.assertRaisesRegex(dbapi.OperationalError, "no such"), db:
            db.execute("INSERT INTO item VALUES (2, 'gin', 900)")
            db.execute("DROP TABLE absent")
        self.assertEqual(db.execute("PRAGMA foreign_keys").fetchall(), [(0,)])
        db.execute("INSERT INTO item(title) VALUES ('never committed')")
        self.assert_renamed(False)
        db.close()
        self.assert_renamed(True)

    def test_a_refused_commit_raises(self) -> None:
        db = self.connect(migration=True, isolation_level=None)
        db.executescript(f"{RENAME}; {OVERWRITE}")
        self.assertRaisesRegex(dbapi.OperationalError, "cents", db.close)
        with self.assertRaisesRegex(dbapi.OperationalError, "cents"), self.connect(migration=True) as db:
            db.execute(OVERWRITE)
        self.assert_renamed(False)

    def test_an_exception_rolls_back(self) -> None:
        with self.assertLogs("ptwop"), self.assertRaises(KeyError), contextlib.closing(self.connect(migration=True)) as db:
            db.execute(RENAME)
            raise KeyError
        self.assert_renamed(False)
        try:
            raise KeyError
        except KeyError:  # This one is older than the migration.
            with self.connect(migration=True) as db:
                db.execute(RENAME)
        self.assert_renamed(True)

    def test_a_block_on_an_ordinary_connection(self) -> None:
        db = self.connect()
        self.assertRaisesRegex(dbapi.OperationalError, "migration", db.execute, RENAME)
        with db.migration():
            db.execute(RENAME)
        self.assert_renamed(True)
        self.assertEqual(db.execute("PRAGMA foreign_keys").fetchall(), [(1,)])
        with db:
            db.execute(OVERWRITE)

    def test_a_lost_migration_is_not_replayed(self) -> None:
        db = self.connect(migration=True)
        db.execute(RENAME)
        self.till.restart()
        for _ in range(2):
            self.assertRaises(dbapi.OperationalError, db.execute, "DROP TABLE item")
        self.assertRaisesRegex(dbapi.OperationalError, "rolled back", db.close)
        self.assert_renamed(False)

    def test_a_connection_that_is_never_closed_reports_it(self) -> None:
        script = f"from ptwop import dbapi; db = dbapi.connect('shop', migration=True); db.execute({RENAME!r}); db.commit()"
        self.assertIn("was not closed", self.run_program(self.till, sys.executable, "-c", script))
        self.assert_renamed(False)

    def test_foreign_keys_are_also_off_on_a_sql_channel(self) -> None:
        self.till.call("channel.create", name="strict", type="sql")
        with self.connect("strict", migration=True) as db:
            db.executescript("CREATE TABLE a(id PRIMARY KEY); CREATE TABLE b(a REFERENCES a); INSERT INTO b VALUES (1)")
        self.assertEqual(self.rows(self.till, "SELECT * FROM b", "strict"), [[1]])

    def test_node(self) -> None:
        command = ["node", "--input-type=module", "-e", WITH_NODE, REPO / "rpc-schema/typescript/index.js"]
        outcomes = json.loads(self.run_program(self.till, *command, RENAME, "UPDATE item SET cents = cents + 1"))
        self.assertEqual(outcomes, ["invalid_params", "done", "done", "invalid_params"])
        self.write(self.till, "UPDATE item SET cents = cents - 1")
        self.assert_renamed(True)

    def test_the_shell(self) -> None:
        self.assertIn("migration", self.till.ctl("sql", "shop", RENAME).stderr)
        for wrong, message in ((OVERWRITE, "cents"), ("BEGIN", "no COMMIT"), ("COMMIT", "No transaction"), ("BEGIN; BEGIN", "already")):
            done = self.till.ctl("sql", "shop", "--migration", f"{RENAME}; SELECT title FROM item; {wrong}")
            self.assertIn(message, done.stderr)
            self.assertNotEqual(done.returncode, 0)
            self.assert_renamed(False)
        script = f"PRAGMA foreign_keys=OFF;\nBEGIN IMMEDIATE; {RENAME}; COMMIT;\nBEGIN; DROP TABLE item; ROLLBACK;\n.tables\n"
        done = self.till.ctl("sql", "shop", "--migration", stdin=script)
        self.assertEqual((done.returncode, done.stdout.split()), (0, ["item"]), done.stderr)
        self.assert_renamed(True)

    def test_a_dump_loads_into_another_channel(self) -> None:
        self.assertEqual(self.till.ctl("sql", "shop", "--migration", NOTES).stderr, "")
        self.write(self.till, "INSERT INTO note(body) VALUES ('green tea'), ('dry gin')")
        dump = self.till.ctl("sql", "shop", ".dump").stdout
        self.till.ctl("channel", "create", "copy", "tables", "schema=own").check_returncode()
        self.assertEqual(self.till.ctl("sql", "copy", stdin=dump).stderr, "")
        plain = self.stack.enter_context(contextlib.closing(sqlite3.connect(":memory:")))
        plain.executescript(dump)
        for sql in (
            "SELECT * FROM note ORDER BY id",
            "SELECT * FROM event",
            "SELECT * FROM alembic_version",
            "PRAGMA user_version",
            "SELECT rowid, body FROM search('tea')",
            "SELECT event.what, rank != bm25(events) FROM events('added') JOIN event ON event.rowid = events.rowid",
            "SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY name",
        ):
            expected = self.rows(self.till, sql)
            self.assertTrue(expected, sql)
            self.assertEqual(self.rows(self.till, sql, "copy"), expected, sql)
            self.assertEqual(list(map(list, plain.execute(sql))), expected, sql)

    def test_an_import_keeps_the_index_and_fires_no_trigger(self) -> None:
        self.assertEqual(self.till.ctl("sql", "shop", "--migration", NOTES).stderr, "")
        self.write(self.till, "INSERT INTO note(body) VALUES ('green tea'), ('dry gin')")
        file = str(self.folder / "shop.db")
        self.till.ctl("sql", "export", "shop", file).check_returncode()
        self.till.call("channel.create", name="copy", type="tables", schema="own")
        for replace in (False, True):
            self.till.call("sql.import", channel="copy", file=file, replace=replace)
            searches = ("SELECT body FROM search('tea')", "SELECT what, rank FROM events('added')")
            for sql in ("SELECT * FROM event", "SELECT * FROM alembic_version", "PRAGMA user_version", *searches):
                self.assertEqual(self.rows(self.till, sql, "copy"), self.rows(self.till, sql), sql)

    def test_an_import_refuses_text_that_only_an_index_has(self) -> None:
        file = self.folder / "notes.db"
        with contextlib.closing(sqlite3.connect(file)) as plain:
            plain.executescript(NOTES + "INSERT INTO events VALUES ('only here');")
        self.assertIn("do not replicate", self.till.ctl("sql", "import", "shop", str(file)).stderr)
        self.assertEqual(self.rows(self.till, "SELECT name FROM sqlite_schema"), [["item"]])

    def test_a_purge_erases_a_backfill_that_lost_to_an_edit(self) -> None:
        self.till.call("channel.leave", channel="shop", force=True)
        self.till.call("channel.create", name="shop", type="tables", schema="own", public=True)
        table = "CREATE TABLE item(id INTEGER PRIMARY KEY)"
        self.write(self.till, table, "INSERT INTO item VALUES (1)")
        van = self.device("van")
        self.write(van, table)
        self.write(van, "ALTER TABLE item ADD pin")
        self.write(van, "UPDATE item SET pin = 'none'")
        self.till.ctl("sql", "shop", "--migration", "ALTER TABLE item ADD pin; UPDATE item SET pin = 'a secret'").check_returncode()
        self.sync(van)
        file = self.folder / "file.car"
        self.assertIn(b"a secret", plain_text(file))
        self.assertTrue(self.till.call("channel.purge", channel="shop")["done"])
        self.carry(self.till, van)
        self.assertNotIn(b"a secret", plain_text(file))
        self.assertEqual(self.rows(self.till, "SELECT pin FROM item"), [["none"]])


def settings(daemon, channel: str = "shop") -> tuple:
    info = daemon.call("channel.info", channel=channel)
    return info.get("require_upgrade"), info.get("journal")


class Settings(DevicesCase):
    """The parameters `require_upgrade` and `journal`."""

    def recreate(self, **more: object) -> None:
        self.till.call("channel.leave", channel="shop", force=True)
        self.till.call("channel.create", name="shop", type="tables", schema="own", **more)

    def test_they_replicate_and_only_an_admin_changes_require_upgrade(self) -> None:
        self.assertEqual(settings(self.till), (True, None))
        self.recreate(require_upgrade=False)
        self.assertEqual(settings(self.till), (False, None))
        for public in (False, True):
            self.recreate(require_upgrade=True, journal="Applied Ä", public=public)
            van = self.device(f"van-{public}")
            self.assertEqual(settings(van), (True, "applied Ä"))
            self.assertEqual(van.refusal("channel.set", channel="shop", require_upgrade=False).data["kind"], "not_admin")
            self.till.ctl("channel", "set", "shop", "require_upgrade=false", "history_ms=5", "tombstone_ms=7").check_returncode()
            self.carry(self.till, van)
            self.assertEqual(settings(van), (False, "applied Ä"))
            info = van.call("channel.info", channel="shop")
            self.assertEqual((info["history_ms"], info["tombstone_ms"]), (5, 7))

    def test_they_outlast_a_rotation_of_the_creators_key(self) -> None:
        self.recreate(require_upgrade=True, journal="applied")
        self.till.call("identity.rotate", now=True)
        wait_until(lambda: not self.till.running())
        self.till.start()
        self.assertEqual([settings(one) for one in (self.till, self.device("van"))], [(True, "applied")] * 2)
        self.till.call("channel.set", channel="shop", require_upgrade=False)
        self.assertEqual(settings(self.till), (False, "applied"))

    def test_other_channels_refuse_them(self) -> None:
        for kind in ("tables", "sql", "kv"):
            wrong = ({"require_upgrade": True}, {"journal": "a"})
            refusals = [self.till.refusal("channel.create", name=kind, type=kind, **one) for one in wrong]
            self.till.call("channel.create", name=kind, type=kind, require_upgrade=False)
            refusals += [self.till.refusal("channel.set", channel=kind, require_upgrade=on) for on in (True, False)]
            for refusal in refusals:
                self.assertEqual(refusal.data["kind"], "wrong_type")
                self.assertIn("schema=own", str(refusal))
            self.assertEqual(settings(self.till, kind), (None, None))

    def test_the_journal_is_a_table_name_that_only_create_takes(self) -> None:
        for name in ("", "ä" * 101, "a\nb", "PTWOP_conflicts", "sqlite_schema"):
            refusal = self.till.refusal("channel.create", name="other", type="tables", schema="own", journal=name)
            self.assertEqual(refusal.data["kind"], "invalid_params")
        self.assertIn("Only channel.create", self.till.ctl("channel", "set", "shop", "journal=a", "require_upgrade=false").stderr)
        self.assertEqual(settings(self.till), (True, None))

    def test_a_dump_has_the_journal_in_its_migration(self) -> None:
        self.recreate(journal="applied")
        script = "CREATE TABLE Applied(name TEXT PRIMARY KEY); INSERT INTO Applied VALUES ('v1'); CREATE TABLE item(id INTEGER PRIMARY KEY)"
        self.till.ctl("sql", "shop", "--migration", script).check_returncode()
        rows, migration = self.till.ctl("sql", "shop", ".dump").stdout.split("PRAGMA ptwop_migration")
        self.assertEqual([("item" in part, "'v1'" in part) for part in (rows, migration)], [(True, False), (False, True)])


class HiddenRows(DevicesCase):
    def test_exports_need_omit_hidden(self) -> None:
        van, file = self.device("van"), self.folder / "shop.db"
        schema = "CREATE TABLE Invoice(id INTEGER PRIMARY KEY, number UNIQUE, customer); CREATE TABLE item(name)"
        for daemon, customer in ((self.till, "ada"), (van, "bob")):
            daemon.ctl("sql", "shop", "--migration", f"{schema}; CREATE VIEW billed AS SELECT * FROM invoice").check_returncode()
            self.write(daemon, f"INSERT INTO invoice(number, customer) VALUES (17, '{customer}')")
        self.carry(van, self.till)
        exports = [
            ("sql", "export", "shop", file, "force=true"),
            *(("sql", "shop", script) for script in (".dump", ".dump INVOICE", "BEGIN;\n.dump\nCOMMIT;")),
            ("dump", "shop", "table=invoice"),
            ("dump", "shop", "table=billed", "--csv"),
        ]
        for export in exports:
            done = self.till.ctl(*export)
            self.assertEqual((done.returncode, done.stdout, file.exists()), (1, "", False), export)
            self.assertRegex(done.stderr, "Invoice has hidden rows.*omit_hidden=true")
        db = self.stack.enter_context(contextlib.closing(dbapi.connect("shop", socket=str(self.till.socket_path))))
        self.assertRaisesRegex(sqlite3.OperationalError, "omit_hidden", db.iterdump)

        self.assertRegex("".join(db.iterdump(omit_hidden=True)), "ada|bob")
        for allowed in (
            *((*export, "omit_hidden=true") for export in exports),
            ("sql", "shop", ".dump invoice omit_hidden=true"),
            ("sql", "shop", ".dump item"),
            *(("dump", "shop", f"table={table}") for table in ("item", "ptwop_conflicts")),
        ):
            done = self.till.ctl(*allowed)
            self.assertEqual(done.returncode, 0, (allowed, done.stderr))

        self.write(self.till, "UPDATE ptwop_conflicts SET lost_value = json_set(lost_value, '$.number', 18)")
        for export in exports:
            self.till.ctl(*export).check_returncode()
        with contextlib.closing(sqlite3.connect(file)) as plain:
            self.assertEqual(plain.execute("SELECT customer FROM invoice ORDER BY 1").fetchall(), [("ada",), ("bob",)])


if __name__ == "__main__":
    unittest.main()
