"""`ptwopctl dump --sqlite`, compared with what the daemon itself shows.

Run it when you change `ctl/sqlite_copy`, or the change feed.
"""

import contextlib
import json
import os
import random
import sqlite3
import subprocess
import unittest

from daemon import PTWOPCTL, wait_until
from fixtures import identity
from retention_case import RetentionCase
from slow import slow


class CopyCase(RetentionCase):
    def setUp(self):
        super().setUp()
        self.office = self.machine("office")
        self.file = self.folder / "copy.db"

    def dump(self, channel, *more):
        return self.office.ctl("dump", channel, "--sqlite", str(self.file), *more)

    def copy(self, channel, *more):
        done = self.dump(channel, *more)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def follow(self, channel, stderr=subprocess.DEVNULL):
        command = [PTWOPCTL, "--socket", self.office.socket_path, "dump", channel, "--sqlite", self.file, "--follow"]
        process = self.stack.enter_context(subprocess.Popen(command, stderr=stderr))
        self.stack.callback(process.kill)
        return process

    def read(self, sql):
        with contextlib.closing(sqlite3.connect(f"file:{self.file}?mode=rw", uri=True, timeout=60, isolation_level=None)) as connection:
            return connection.execute(sql).fetchall()

    def becomes(self, sql, expected):
        def matches():
            with contextlib.suppress(sqlite3.OperationalError):  # The file or the table may not exist yet.
                return self.read(sql) == expected

        wait_until(matches)

    def run_sql(self, *statements, daemon=None, **more):
        (daemon or self.office).call("sql.exec", channel="c", statements=[{"sql": sql} for sql in statements], **more)


class Entries(CopyCase):
    def test_no_value_changes_a_column_or_stops_the_copy(self):
        self.office.call("channel.create", name='a "log"', type="log")
        values = [
            {"celsius": 1.0, "on": True, "tags": [1], "photo": {"/": {"bytes": "AP8"}}, 'a"; --': "007"},
            {"Celsius": 2, "ID": 3, "writer": "me", "value": 4, "": 5, "a\0b": 6, "x" * 300: 7, "RowID": 8},
            "text",
            None,
            {f"f{number}": number for number in range(1200)},
        ]
        for value in values:
            self.office.call("log.add", channel='a "log"', value=value)
        self.copy('a "log"')
        table = '"a ""log"""'
        self.assertEqual([json.loads(value) for (value,) in self.read(f"SELECT value FROM {table} ORDER BY rowid")], values)
        self.assertEqual(
            self.read(f"""SELECT typeof(celsius), "on", tags, photo, "a""; --", writer FROM {table} ORDER BY rowid LIMIT 2"""),
            [("real", 1, "[1]", b"\0\xff", "007", identity(self.office)), ("null", None, None, None, None, identity(self.office))],
        )
        self.assertEqual(len(self.read(f"PRAGMA table_info({table})")), 4 + 1000)

    def test_the_users_generated_column_takes_a_name(self):
        self.office.call("channel.create", name="c", type="log")
        self.copy("c")
        self.read("ALTER TABLE c ADD COLUMN day AS (time_ms > 0)")
        self.office.call("log.add", channel="c", value={"day": "Monday"})
        self.copy("c")
        self.assertEqual(self.read("SELECT day, value FROM c"), [(1, '{"day":"Monday"}')])

    def test_the_wal_files_follow_the_files_mode_and_group(self):
        self.office.call("channel.create", name="c", type="log")
        self.copy("c")
        group = 4321 if os.geteuid() == 0 else max([os.getegid(), *os.getgroups()])
        os.chown(self.file, -1, group)
        for mode in (0o640, 0o600):
            self.file.chmod(mode)
            self.copy("c")
            found = [(path.stat().st_mode & 0o777, path.stat().st_gid) for path in self.folder.glob("copy.db*")]
            self.assertEqual(found, [(mode, group)] * 3)

    @slow
    def test_it_waits_for_a_writer_before_the_file_has_a_wal(self):
        self.office.call("channel.create", name="c", type="log")
        with contextlib.closing(sqlite3.connect(self.file, isolation_level=None)) as writer:
            writer.execute("BEGIN IMMEDIATE")
            follower = self.follow("c", stderr=subprocess.PIPE)
            self.assertIn(b"Waiting for another program", follower.stderr.readline())
        self.becomes("SELECT count(*) FROM c", [(0,)])

    def test_it_stops_if_the_file_is_deleted(self):
        self.office.call("channel.create", name="c", type="log")
        process = self.follow("c", stderr=subprocess.PIPE)
        self.becomes("SELECT count(*) FROM c", [(0,)])
        self.file.unlink()
        self.office.call("log.add", channel="c", value=1)
        self.assertIn(b"was deleted or replaced", process.communicate(timeout=60)[1])
        self.assertEqual(process.returncode, 1)

    def test_channels_of_all_types_share_a_file(self):
        for kind in ("kv", "doc", "count", "raft", "owned"):
            self.office.call("channel.create", name=kind, type=kind)
            self.follow(kind)
        self.office.call("member.name", did=identity(self.office), name="office")
        self.office.call("member.name", did="did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK", name="stranger")
        for number in (1, 2):
            for kind, method in (("kv", "kv.put"), ("raft", "raft.put"), ("owned", "kv.put")):
                self.office.call(method, channel=kind, key=f"~{identity(self.office)}/k", value={"n": number})
                self.becomes(f"SELECT n, name FROM {kind} JOIN ptwop_members USING (writer)", [(number, "office")])
            self.office.call("doc.put", channel="doc", id="d", value={"n": number})
            self.office.call("count.add", channel="count", key="k")
            self.becomes("SELECT id, n, count.value FROM doc, count", [("d", number, number)])
        self.assertEqual(self.read("SELECT name FROM ptwop_members"), [("office",)])

    def test_deleted_and_expired_values_leave_the_disk(self):
        self.office.call("channel.create", name="c", type="kv")
        self.file.touch(0o640)
        self.office.call("kv.put", channel="c", key="deleted", value="secret one")
        self.office.call("kv.put", channel="c", key="expires", value="secret two", ttl_ms=86_400_000)
        self.follow("c")
        self.becomes("SELECT count(*) FROM c", [(2,)])
        self.office.call("kv.del", channel="c", key="deleted")
        self.restart_on_day(2)
        self.becomes("SELECT count(*) FROM c", [(0,)])
        wait_until(lambda: not any(b"secret" in path.read_bytes() for path in self.folder.glob("copy.db*")), interval_s=0.1)
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o640)

    def test_keep_ms_applies_and_can_be_lifted(self):
        self.office.call("channel.create", name="c", type="log")
        self.office.call("log.add", channel="c", value=1)
        self.copy("c")
        for keep_ms in (1, 0):
            self.office.call("channel.set", channel="c", keep_ms=keep_ms)
            self.copy("c")
            self.assertEqual(self.read("SELECT count(*) FROM c"), [(len(self.office.call("log.list", channel="c")["entries"]),)])

    def test_a_restored_daemon_resets_the_copy_and_the_users_index_stays(self):
        self.office.call("channel.create", name="c", type="log")
        self.office.call("log.add", channel="c", value={"n": 1})
        roll_back = self.snapshot(self.office)
        self.office.call("log.add", channel="c", value={"n": 2, "lost": 1})
        self.copy("c")
        self.read("CREATE INDEX mine ON c(lost)")
        roll_back()
        self.copy("c")
        self.assertEqual(self.read("SELECT n FROM c INDEXED BY mine WHERE lost IS NULL"), [(1,)])
        self.assertEqual(self.read("SELECT count(*) FROM c"), [(1,)])

    def test_only_its_own_tables_are_replaced(self):
        self.office.call("channel.create", name="c", type="log")
        self.office.call("log.add", channel="c", value=1)
        self.assertNotEqual(self.dump("missing").returncode, 0)
        self.assertFalse(self.file.exists())
        self.copy("c")
        self.read("ALTER TABLE c RENAME TO kept")
        self.read("CREATE TABLE C AS SELECT 'mine'")
        self.assertIn("not a copy from this channel", self.dump("c").stderr)
        self.assertEqual(self.read("SELECT * FROM c"), [("mine",)])
        self.read("DROP TABLE c")
        self.copy("c")
        self.assertEqual(self.read("SELECT c.value, kept.value FROM c, kept"), [("1", "1")])
        self.file = self.folder / "notes.txt"
        self.file.write_text("not a database" * 100)
        self.assertIn("not a database", self.dump("c").stderr)
        self.assertEqual(self.file.read_text(), "not a database" * 100)


class Tables(CopyCase):
    def assert_same_as_export(self):
        export = self.folder / "export.db"
        self.office.call("sql.export", channel="c", file=str(export), omit_hidden=True)
        tables = (
            "SELECT name FROM pragma_table_list WHERE type IN ('table', 'virtual') AND name NOT LIKE 'sqlite%' AND name NOT LIKE 'ptwop%'"
        )
        with contextlib.closing(sqlite3.connect(export)) as source:
            self.assertCountEqual(self.read(tables), source.execute(tables).fetchall())
            for (table,) in self.read(tables):
                names = [column[0] for column in source.execute(f"SELECT * FROM {table}").description]
                select = f"SELECT {', '.join(f'quote({name})' for name in names)} FROM {table}"
                self.assertCountEqual(self.read(select), source.execute(select).fetchall(), table)

    def test_random_changes_of_rows_and_schema(self):
        for kind in ("sql", "tables"):
            with self.subTest(kind):
                self.file = self.folder / f"{kind}.db"
                self.office.call("channel.create", name="c", type=kind, schema="own" if kind == "tables" else "shared")
                self.change_randomly(kind)
                self.office.call("channel.leave", channel="c")

    def change_randomly(self, kind):
        chance = random.Random(1)
        tables = {"a": "(k INTEGER PRIMARY KEY, v)", "b": "(k TEXT, j DEFAULT x'ff', v REAL, PRIMARY KEY(k, j))"}
        if kind == "sql":
            tables |= {
                "c": "(k, v, kind AS (typeof(v)))",
                "d": "(k TEXT COLLATE NOCASE PRIMARY KEY, v UNIQUE)",
                "e": "(k INTEGER PRIMARY KEY, v) WITHOUT ROWID",
                "f": "(k ANY, v ANY, rowid INT) STRICT",
            }
            self.run_sql("CREATE VIRTUAL TABLE g USING fts5(k, v)")
        self.run_sql(*(f"CREATE TABLE {name}{columns}" for name, columns in tables.items()))
        names = [*tables, *(["g"] if kind == "sql" else [])]
        values = ["1", "1.0", "0.1", "9e999", "'007'", "NULL", "x'00ff'", "x''", "''", "hex(zeroblob(100000))", "-9223372036854775807"]
        for step in range(40):
            for table in chance.choices(names, k=4):
                keys = {"a": ["1", "2", "3"], "b": ["'a'", "'b'", "1"], "d": ["'a'", "'A'", "'b'", "NULL"], "e": ["1", "'one'"]}
                key, other = chance.choices(keys.get(table, ["1", "2"]), k=2)
                insert = f"INSERT OR REPLACE INTO {table}(k, v) VALUES ({key}, {chance.choice(values)})"
                delete, move = f"DELETE FROM {table} WHERE k = {key}", f"UPDATE OR IGNORE {table} SET k = {other} WHERE k = {key}"
                self.run_sql(chance.choices([insert, delete, move, f"DELETE FROM {table}"], [12, 2, 3, 1])[0])
            if step == 20:
                self.read("CREATE INDEX mine ON a(v)")
                self.run_sql(
                    "ALTER TABLE a ADD COLUMN w DEFAULT 5",
                    "ALTER TABLE b RENAME TO renamed",
                    "PRAGMA user_version = 1",
                    migration=kind == "tables",
                )
                names.remove("b")
            self.copy("c")
            self.assert_same_as_export()
        self.assertEqual(self.read("SELECT count(*) FROM sqlite_schema WHERE name = 'mine'"), [(1,)])

    def test_readers_see_only_whole_transactions(self):
        self.office.call("channel.create", name="c", type="sql")
        fill = "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) SELECT i, 0 FROM n"
        self.run_sql("CREATE TABLE t(k INTEGER PRIMARY KEY, v)", "CREATE TABLE total(k INTEGER PRIMARY KEY, v)", fill)
        self.run_sql("INSERT INTO total VALUES (1, 0)")
        follower = self.follow("c")
        self.becomes("SELECT count(*) FROM t", [(3000,)])
        total = 0
        for step, rows in enumerate([1, 3000, 20, 900, 3000, 1] * 4):
            self.run_sql(f"UPDATE t SET v = v + 1 WHERE k <= {rows}", f"UPDATE total SET v = v + {rows}")
            total += rows
            self.assertEqual(self.read("SELECT sum(t.v) - max(total.v) FROM t, total"), [(0,)])
            if step == 10:
                follower.kill()
                self.follow("c")
        self.becomes("SELECT sum(v) FROM t", [(total,)])

    def test_types_and_collations_stay(self):
        self.office.call("channel.create", name="c", type="sql")
        self.run_sql("CREATE TABLE t(k integer PRIMARY KEY, n VARCHAR(9) COLLATE NOCASE UNIQUE)", "INSERT INTO t VALUES (7, 'Ann')")
        self.copy("c")
        self.assertEqual(self.read("SELECT rowid FROM t WHERE n = 'ANN'"), [(7,)])
        self.assertEqual(self.read("SELECT type FROM pragma_table_info('t')"), [("INTEGER",), ("VARCHAR(9)",)])
        self.assertIn("INDEX", self.read("EXPLAIN QUERY PLAN SELECT k FROM t WHERE n = 'ANN'")[0][3])

    def test_text_that_is_not_utf8_stays_text(self):
        select = "SELECT typeof(k), hex(k), typeof(v), hex(v) FROM t ORDER BY k"
        for kind, schema in (("sql", "shared"), ("tables", "shared"), ("tables", "own")):
            self.file = self.folder / f"{kind}-{schema}.db"
            self.office.call("channel.create", name="c", type=kind, schema=schema)
            for statements in (
                ["CREATE TABLE t(k TEXT PRIMARY KEY, v VARCHAR(9))", "INSERT INTO t VALUES ('a', CAST(x'62ff' AS TEXT)), ('b', x'')"],
                ["INSERT INTO t VALUES (CAST(x'ff' AS TEXT), ''), (x'ff', x'74fe'), ('c', CAST(x'00fe' AS TEXT))"],
                ["DELETE FROM t WHERE k = CAST(x'ff' AS TEXT)"],
            ):
                self.run_sql(*statements)
                self.copy("c")
                shown = self.office.call("sql.query", channel="c", sql=select)["rows"]
                self.assertEqual([list(row) for row in self.read(select)], shown, (kind, schema, statements))
            self.office.call("channel.leave", channel="c")

    def test_a_single_partition_may_have_any_name(self):
        self.office.call("channel.create", name="c", type="sql")
        self.run_sql("CREATE TABLE t(k PRIMARY KEY)", "INSERT INTO t VALUES (1)", partition="north")
        self.copy("c")
        self.assertEqual(self.read("SELECT k FROM t"), [(1,)])

    def test_one_of_several_partitions_must_be_chosen(self):
        self.office.call("channel.create", name="c", type="sql")
        for partition in ("main", "north", "northeast"):
            self.run_sql("CREATE TABLE t(k PRIMARY KEY)", f"INSERT INTO t VALUES ('{partition}')", partition=partition)
        self.assertIn("--partition", self.dump("c").stderr)
        self.assertIn("no partition south", self.dump("c", "--partition", "south").stderr)
        self.copy("c", "--partition", "north")
        self.run_sql("INSERT INTO t VALUES ('more')", partition="northeast")
        self.copy("c", "--partition", "north")
        self.assertEqual(self.read("SELECT k FROM t"), [("north",)])

    def test_hidden_rows_are_reported_and_come_back(self):
        shop = self.machine("shop")
        self.office.call("channel.create", name="c", type="tables", schema="own")
        self.office.call("channel.grant", channel="c", id=identity(shop), role="write")
        self.carry("c", self.office, shop)
        for daemon in (self.office, shop):
            self.run_sql("CREATE TABLE t(k INTEGER PRIMARY KEY, code UNIQUE, note)", daemon=daemon)
        self.run_sql("INSERT INTO t VALUES (1, 'one', 'shop'), (4, 'two', 'shop')", daemon=shop)
        self.run_sql("INSERT INTO t VALUES (2, 'one', 'office'), (3, 'two', 'office')")
        self.assertEqual(self.copy("c"), "")
        self.carry("c", shop, self.office)
        self.assertIn("rows of t are hidden", self.copy("c"))
        self.assert_same_as_export()
        self.run_sql("UPDATE t SET note = 'edited'", daemon=shop)
        self.carry("c", shop, self.office)
        self.copy("c")
        self.assert_same_as_export()
        self.run_sql("UPDATE t SET code = k")
        self.assertEqual(self.copy("c"), "")
        self.assertEqual(self.read("SELECT count(*) FROM t"), [(4,)])
        self.assert_same_as_export()

    def test_merged_rows_under_a_shared_schema(self):
        shop = self.machine("shop")
        self.office.call("channel.create", name="c", type="tables")
        self.run_sql("CREATE TABLE t(k INTEGER PRIMARY KEY, a, b)", "INSERT INTO t VALUES (1, 1, 1), (2, 2, 2)")
        self.office.call("channel.grant", channel="c", id=identity(shop), role="write")
        self.carry("c", self.office, shop)
        self.copy("c")
        for sql in ("UPDATE t SET a = 1.0", "DELETE FROM t WHERE k = 2", "INSERT INTO t VALUES (3, x'00', 9e999)"):
            self.run_sql(sql, daemon=shop)
            self.run_sql("UPDATE t SET b = b + 1")
            self.carry("c", shop, self.office)
            self.copy("c")
            self.assert_same_as_export()
        self.run_sql("ALTER TABLE t ADD COLUMN w DEFAULT 5")
        self.copy("c")
        self.assert_same_as_export()


if __name__ == "__main__":
    unittest.main()
