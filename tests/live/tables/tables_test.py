"""`tables` channels: the tutorial on SQLAlchemy, SQLite files, the shell, `dbapi`, the change feed and kills. Conflicts in
documents. Needs PyPI.

Run it when you change `tables`, `types/doc_conflicts`.
"""

import contextlib
import json
import re
import sqlite3
import sys
import threading
import unittest

import fixtures
from console import MANUAL, ConsoleCase, Machine, steps_of
from daemon import REPO, Daemon, wait_until

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402
from slow import slow

# The second line does what the client's entry point does where it is installed.
PYTHON = """#!/bin/sh
PYTHONPATH={client} exec {python} -B -c 'import runpy, sys, sqlalchemy.dialects
sqlalchemy.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
runpy.run_path(sys.argv.pop(1))' "$@"
"""
MUSIC = """
CREATE TABLE [Artist] ([ArtistId] INTEGER NOT NULL, [Name] NVARCHAR(120), CONSTRAINT [PK] PRIMARY KEY ([ArtistId]));
CREATE TABLE [Track] ([TrackId] INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, [ArtistId] INTEGER NOT NULL, [Price] NUMERIC(10,2), [Cover],
    FOREIGN KEY ([ArtistId]) REFERENCES [Artist] ([ArtistId]) ON DELETE NO ACTION);
CREATE TABLE [Listed] ([List] TEXT, [TrackId] INTEGER REFERENCES [Track], PRIMARY KEY ([List], [TrackId])) WITHOUT ROWID;
CREATE INDEX [ByArtist] ON [Track] ([ArtistId]);
CREATE VIEW [Sizes] AS SELECT List, Name, count(*) FROM Listed JOIN Track USING (TrackId) JOIN Artist USING (ArtistId) GROUP BY 1, 2;
WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000) INSERT INTO Track SELECT i, i % 7, i / 100.0, NULL FROM n;
INSERT INTO Artist SELECT DISTINCT ArtistId, 'Künstler ' || ArtistId FROM Track;
INSERT INTO Listed SELECT 'list ' || (TrackId % 3), TrackId FROM Track WHERE TrackId % 5 = 0;
INSERT INTO Track VALUES (9223372036854775807, 1, 9e999, randomblob(700000)), (-1, 1, -0.5, CAST(x'ff00' AS TEXT)), (0, 1, NULL, 1.0);
"""


def contents(file):
    with contextlib.closing(sqlite3.connect(file)) as db:
        db.text_factory = lambda text: ("text", text)
        names = ("Artist", "Track", "Listed", "Sizes")
        return [repr(db.execute(f"SELECT * FROM {name} ORDER BY 1, 2").fetchall()) for name in names]


@slow
class Tutorial(ConsoleCase):
    def test_a_shop_on_two_devices(self):
        text = (MANUAL / "start-shop.md").read_text()
        (self.folder / "shop.py").write_text(re.search(r"```python\n(.*?)```", text, re.DOTALL)[1])
        python = self.folder / "bin/python3"
        python.write_text(PYTHON.format(client=REPO / "rpc-schema/python", python=fixtures.python_with("sqlalchemy==2.1.10")))
        python.chmod(0o755)
        machines = {name: Machine(self, name, node) for name, node in zip(("till", "van"), self.nodes)}
        for step in steps_of(text):
            self.take(step, machines[step.machine])


class TwoDaemons(fixtures.FolderCase):
    """They have no Kubo, and exchange files."""

    def setUp(self):
        super().setUp()
        self.till, self.van = (self.stack.enter_context(Daemon(self.folder / name)) for name in ("till", "van"))
        self.till.call("channel.create", name="shop", type="tables")
        self.till.call("channel.grant", channel="shop", id=self.van.call("identity.show")["id"], role="write")
        self.carry(self.till, self.van)

    def carry(self, source, target, name="shop"):
        source.call("channel.export", channel=name, to=str(self.folder / "file.car"))
        target.call("channel.import", name=name, **{"from": str(self.folder / "file.car")})
        target.call("channel.wait", channel=name, at=source.call("channel.clock", channel=name)["at"], timeout_ms=60_000)

    def write(self, daemon, *statements):
        return daemon.call("sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements])

    def rows(self, daemon, sql):
        return daemon.call("sql.query", channel="shop", sql=sql, timeout_ms=60_000)["rows"]

    def plain(self, name, script):
        with contextlib.closing(sqlite3.connect(self.folder / name)) as db:
            db.executescript(script)
        return str(self.folder / name)

    @slow
    def test_a_file_arrives_exactly_on_another_replica(self):
        music, copy = self.plain("music.db", MUSIC), str(self.folder / "copy.db")
        self.till.call("sql.import", channel="shop", file=music)
        self.assertEqual(self.till.refusal("sql.import", channel="shop", file=music).data["kind"], "exists")
        self.write(self.till, "UPDATE Artist SET Name = NULL")
        self.till.call("sql.import", channel="shop", file=music, replace=True)
        self.carry(self.till, self.van)
        self.van.call("sql.export", channel="shop", file=copy)
        self.assertEqual(contents(copy), contents(music))
        self.assertEqual(self.rows(self.van, "SELECT * FROM ptwop_conflicts"), [])
        self.assertEqual(self.van.call("query.run", sql='SELECT count(*) FROM "shop.Listed"')["rows"], [[6000]])

    def test_a_refused_import_writes_nothing(self):
        file = self.plain("users.db", "CREATE TABLE u(id INTEGER PRIMARY KEY, mail); CREATE UNIQUE INDEX by_mail ON u(mail)")
        self.assertRegex(self.till.refusal("sql.import", channel="shop", file=file).message, "index by_mail.*UNIQUE")
        file = self.plain(
            "bad.db", "CREATE TABLE t(k PRIMARY KEY CHECK (k > 0)); PRAGMA ignore_check_constraints=1; INSERT INTO t VALUES (0)"
        )
        self.assertRegex(self.till.refusal("sql.import", channel="shop", file=file).message, "violates a constraint.*ptwop_conflicts")
        self.assertEqual(self.rows(self.till, "SELECT * FROM sqlite_schema"), [])

    def test_the_shell_loads_its_own_dump(self):
        script = "CREATE TABLE t(k TEXT PRIMARY KEY, n); BEGIN; INSERT INTO t VALUES ('a', 1.0), ('b', x'00'); COMMIT;"
        self.till.ctl("sql", "shop", stdin=script).check_returncode()
        self.van.call("channel.create", name="copy", type="tables")
        self.van.ctl("sql", "copy", stdin=self.till.ctl("sql", "shop", ".dump").stdout).check_returncode()
        self.assertEqual(self.van.ctl("--raw", "sql", "copy", "SELECT k, quote(n) FROM t ORDER BY k").stdout, "a|1.0\nb|X'00'\n")

    def test_the_commands_of_sql_channels_work(self):
        self.write(self.till, "CREATE TABLE t(k PRIMARY KEY)")
        self.assertIn("main", self.till.ctl("sql", "shop", ".partitions").stdout)
        self.till.ctl("channel", "verify", "shop").check_returncode()
        self.assertEqual(self.till.refusal("sql.query", channel="shop", sql="SELECT 1", partition="north").data["kind"], "invalid_params")

    def test_dbapi_replays_a_transaction_that_a_merge_has_overtaken(self):
        self.write(self.till, "CREATE TABLE t(k INTEGER PRIMARY KEY, n)", "INSERT INTO t VALUES (1, 0)")
        self.carry(self.till, self.van)
        self.write(self.van, "UPDATE t SET n = n + 10")
        with contextlib.closing(dbapi.connect("shop", socket=str(self.till.socket_path))) as db:
            db.create_function("twice", 1, lambda n: 2 * n)
            db.execute("UPDATE t SET n = n + twice(1)")
            parent = db.execute("INSERT INTO t(n) VALUES (0)").lastrowid
            db.execute("UPDATE t SET n = ? WHERE k = ?", (-1, parent))
            self.carry(self.van, self.till)
            db.commit()
            db.executemany("INSERT INTO t(n) VALUES (?)", [(n,) for n in range(3000)])
            db.commit()
            self.assertEqual(len(db.execute("SELECT * FROM t").fetchall()), 3002)
            self.assertEqual(db.execute("SELECT k FROM t WHERE n = -1").fetchall(), [(parent,)])
            db.execute("CREATE TABLE named(k TEXT PRIMARY KEY)")
            self.assertRaises(dbapi.IntegrityError, db.execute, "INSERT INTO named VALUES (NULL)")
        self.assertEqual(self.rows(self.till, "SELECT n FROM t WHERE k = 1"), [[12]])

    def test_the_feed_reports_rows(self):
        def changes(**since):
            page = self.van.call("channel.changes", channel="shop", **since)
            return [[one.get(name) for name in ("table", "key", "value", "deleted")] for one in page["changes"] if "table" in one], page

        self.write(self.till, "CREATE TABLE t(a, b, N, PRIMARY KEY (a, b))", "INSERT INTO t VALUES (1, 'x', NULL), (2, 'y', 5)")
        self.carry(self.till, self.van)
        rows, page = changes()
        self.assertEqual(rows, [["t", [1, "x"], {"a": 1, "b": "x", "N": None}, None], ["t", [2, "y"], {"a": 2, "b": "y", "N": 5}, None]])
        self.write(self.till, "DELETE FROM t WHERE a = 1", "ALTER TABLE t ADD c DEFAULT 7", "UPDATE t SET n = 6")
        self.carry(self.till, self.van)
        rows, page = changes(since=page["at"], prefix="main")
        self.assertEqual(rows, [["t", [1, "x"], None, True], ["t", [2, "y"], {"a": 2, "b": "y", "N": 6, "c": 7}, None]])
        self.assertEqual([one["partition"] for one in page["changes"] if "table" not in one], ["main"])

    def test_a_reader_cannot_write(self):
        self.write(self.till, "CREATE TABLE t(k PRIMARY KEY)")
        with Daemon(self.folder / "auditor") as auditor:
            self.till.call("channel.grant", channel="shop", id=auditor.call("identity.show")["id"], role="read")
            self.carry(self.till, auditor)
            refusal = auditor.refusal("sql.exec", channel="shop", statements=[{"sql": "INSERT INTO t VALUES (1)"}])
            self.assertEqual(refusal.data["kind"], "no_write_role")
            self.assertEqual(self.rows(auditor, "SELECT * FROM t"), [])

    def test_a_revoked_members_rows_are_named_and_can_be_adopted(self):
        self.write(self.till, "CREATE TABLE t(a, b, n, PRIMARY KEY (a, b))", "INSERT INTO t VALUES (1, 'x', 0), (2, 'x', 0)")
        self.carry(self.till, self.van)
        van = self.van.call("identity.show")["id"]
        for sql in (
            "INSERT INTO t VALUES (-3, 'y', 0)",
            "UPDATE t SET n = 1 WHERE a = 1",
            "DELETE FROM t WHERE a = 2",
            "ALTER TABLE t ADD c",
        ):
            self.write(self.van, sql)
        self.till.call("channel.revoke", channel="shop", id=van, now=True)
        self.van.call("channel.export", channel="shop", to=str(self.folder / "late.car"))
        self.till.call("channel.import", **{"from": str(self.folder / "late.car")})
        self.assertEqual(self.rows(self.till, "SELECT * FROM t ORDER BY a"), [[1, "x", 0], [2, "x", 0]])
        listed = self.till.call("channel.adopt", channel="shop", id=van, dry_run=True)["first"]
        self.assertEqual(
            [f"{one['op']} {one['key']}" for one in listed], ['insert t [-3,"y"]', 'update t [1,"x"]', 'delete t [2,"x"]', "change schema"]
        )
        self.till.call("channel.adopt", channel="shop", id=van)
        self.assertEqual(self.rows(self.till, "SELECT * FROM t ORDER BY a"), [[-3, "y", 0, None], [1, "x", 1, None]])

    def test_acknowledged_transactions_outlast_kills(self):
        self.write(self.till, "CREATE TABLE t(id INTEGER PRIMARY KEY, n)", "CREATE INDEX i ON t(n)")
        acknowledged = []

        def sell():
            with contextlib.suppress(OSError), self.till.connect() as connection:
                while True:
                    connection.call("sql.exec", channel="shop", statements=[{"sql": f"INSERT INTO t(n) VALUES ({n})"} for n in (1, -1)])
                    acknowledged.append(1)

        for kills in range(1, 4):
            seller = threading.Thread(target=sell)
            seller.start()
            wait_until(lambda kills=kills: len(acknowledged) > 50 * kills)
            self.till.kill()
            seller.join()
            self.till.start()
        self.carry(self.till, self.van)
        ((count, total),) = self.rows(self.till, "SELECT count(*) / 2, sum(n) FROM t")
        self.assertEqual((count - len(acknowledged) in range(4), total), (True, 0))
        self.assertEqual(*(self.rows(one, "SELECT count(*), sum(id % 1000) FROM t") for one in (self.till, self.van)))

    def test_the_daemon_stops_while_requests_wait_for_merged_rows(self):
        """Under the address sanitizer, a request that is never released fails the stop."""
        fill = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) INSERT INTO t SELECT i FROM n"
        self.write(self.till, "CREATE TABLE t(id INTEGER PRIMARY KEY)", fill)
        self.carry(self.till, self.van)
        requests = {
            "sql.query": {"sql": "SELECT count(*) FROM t"},
            "sql.exec": {"statements": [{"sql": "UPDATE t SET id = 1 WHERE id = 1"}]},
        }
        for method, params in requests.items():
            request = {"jsonrpc": "2.0", "id": 1, "method": method, "params": {"channel": "shop", **params}}
            self.stack.enter_context(self.van.connect()).send(json.dumps(request).encode() + b"\n")
        self.van.call("channel.info", channel="shop")
        self.van.restart()
        self.assertEqual(self.rows(self.van, "SELECT count(*) FROM t"), [[5000]])

    def test_conflicts_in_documents(self):
        self.till.call("channel.create", name="orders", type="doc")
        self.till.call("channel.grant", channel="orders", id=self.van.call("identity.show")["id"], role="write")
        self.till.call("doc.batch", channel="orders", ops=[{"put": {"id": key, "value": {"status": "open"}}} for key in "abc"])
        self.carry(self.till, self.van, "orders")
        self.till.call("doc.batch", channel="orders", ops=[{"patch": {"id": key, "patch": {"status": "paid"}}} for key in "abc"])
        self.van.call("doc.patch", channel="orders", id="a", patch={"note": "no conflict"})
        self.van.call("doc.patch", channel="orders", id="b", patch={"status": "cancelled"})
        self.van.call("doc.del", channel="orders", id="c")
        self.carry(self.van, self.till, "orders")
        (lost,) = self.till.call("doc.get", channel="orders", id="b", conflicts=True)["conflicts"]
        self.assertEqual((lost["path"], lost["value"], lost["writer"]), ("/status", "paid", self.till.call("identity.show")["id"]))
        self.assertEqual(self.till.refusal("doc.get", channel="orders", id="c", conflicts=True).data["conflicts"], [lost])
        self.assertIn('"value":"paid"', self.till.ctl("doc", "get", "orders", "c", "conflicts=true").stderr)
        pages = [page for page in self.till.pages("doc.conflicts", channel="orders", limit=1) if page]
        self.assertEqual(pages, [[{"id": key, "conflicts": [lost]}] for key in "bc"])
        self.till.call("doc.batch", channel="orders", ops=[{"patch": {"id": "b", "patch": {"status": "paid"}}}, {"del": {"id": "c"}}])
        self.assertEqual(self.till.entries("doc.conflicts", channel="orders"), [])

    def test_one_call_resolves_a_conflict_in_a_document(self):
        self.till.call("channel.create", name="orders", type="doc")
        self.till.call("channel.grant", channel="orders", id=self.van.call("identity.show")["id"], role="write")
        self.till.call("doc.batch", channel="orders", ops=[{"put": {"id": key, "value": {"n": 1, "s": "open"}}} for key in "ab"])
        self.carry(self.till, self.van, "orders")
        self.till.call("doc.batch", channel="orders", ops=[{"patch": {"id": key, "patch": {"n": 2, "s": "paid"}}} for key in "ab"])
        self.van.call("doc.batch", channel="orders", ops=[{"patch": {"id": "a", "patch": {"n": 3, "s": "late"}}}, {"del": {"id": "b"}}])
        self.carry(self.van, self.till, "orders")
        self.assertEqual(self.till.call("channel.info", channel="orders")["conflicts"], 4)
        self.till.ctl("doc", "resolve", "orders", "a", "path=/n")
        self.assertEqual(self.till.refusal("doc.resolve", channel="orders", id="a", path="/n").code, 102)
        for key in "ab":
            self.till.call("doc.resolve", channel="orders", id=key, restore=True)
        self.carry(self.till, self.van, "orders")
        for one in (self.till, self.van):
            values = [entry["value"] for entry in one.entries("doc.list", channel="orders")]
            self.assertEqual(values, [{"n": 3, "s": "paid"}, {"n": 2, "s": "paid"}])
            self.assertNotIn("conflicts", one.call("channel.info", channel="orders"))

    def contest_documents(self, keys):
        """Gives each document conflicts in /s, which is "late", and in /line/n, which is 3."""

        def batch(daemon, verb, **change):
            daemon.call("doc.batch", channel="orders", ops=[{verb: {"id": key, **change}} for key in keys])

        self.till.call("channel.create", name="orders", type="doc")
        self.till.call("channel.grant", channel="orders", id=self.van.call("identity.show")["id"], role="write")
        batch(self.till, "put", value={"s": "open", "line": {"n": 1}})
        self.carry(self.till, self.van, "orders")
        batch(self.till, "patch", patch={"s": "paid", "line": {"n": 2}})
        batch(self.van, "patch", patch={"s": "late", "line": {"n": 3}})
        self.carry(self.van, self.till, "orders")

    def test_a_write_of_only_the_fields_in_conflict_ends_them(self):
        choice = {"s": "late", "line": {"n": 2}}
        writes = {
            "patch": ([{"patch": {"patch": choice}}], []),
            "nested": ([{"patch": {"patch": {"s": None, "line": {"n": 3}}}}], []),
            "put": ([{"put": {"value": choice}}], []),
            "second": ([{"patch": {"patch": {"note": 1}}}, {"patch": {"patch": choice}}], []),
            "deleted": ([{"patch": {"patch": choice}}, {"del": {}}], []),
            "one field": ([{"patch": {"patch": {"line": {"n": 2}}}}], ["/s"]),
            "other field": ([{"patch": {"patch": choice | {"note": 1}}}], ["/s"]),
            "other nested field": ([{"patch": {"patch": {"s": "late", "line": {"n": 2, "note": 1}}}}], ["/s"]),
            "put removes": ([{"patch": {"patch": {"note": 1}}}, {"put": {"value": choice}}], ["/s"]),
        }
        self.contest_documents(writes)
        for key, (ops, _) in writes.items():
            self.till.call("doc.batch", channel="orders", ops=[{verb: {"id": key, **op[verb]} for verb in op} for op in ops])
        self.carry(self.till, self.van, "orders")
        for one in (self.till, self.van):
            listed = {doc["id"]: [lost["path"] for lost in doc["conflicts"]] for doc in one.entries("doc.conflicts", channel="orders")}
            self.assertEqual(listed, {key: paths for key, (_, paths) in writes.items() if paths})
            self.assertEqual(one.call("doc.get", channel="orders", id="patch")["value"], choice)
            self.assertEqual(one.refusal("doc.get", channel="orders", id="deleted").data["kind"], "not_found")

    @slow
    def test_repeated_winners_do_not_make_a_batch_too_large(self):
        keys = [f"{n:01000}" for n in range(600)]
        self.contest_documents(keys)
        self.till.call(
            "doc.batch", channel="orders", ops=[{"patch": {"id": key, "patch": {"s": "late", "line": {"n": 2}}}} for key in keys]
        )
        self.assertLess(self.till.call("channel.info", channel="orders")["conflicts"], len(keys))

    def contest_rows(self, keys):
        """Gives each row conflicts in `a` and `b`, which are both 2."""
        self.write(self.till, "CREATE TABLE t(k PRIMARY KEY, a, b, c)")
        insert = {"sql": "INSERT INTO t SELECT value, 0, 0, 0 FROM json_each(?)", "args": [json.dumps(list(keys))]}
        self.till.call("sql.exec", channel="shop", statements=[insert], split=True)
        self.carry(self.till, self.van)
        self.write(self.till, "UPDATE t SET a = 1, b = 1")
        self.write(self.van, "UPDATE t SET a = 2, b = 2")
        self.carry(self.van, self.till)

    def test_an_update_of_only_the_columns_in_conflict_ends_them(self):
        updates = {
            "same": (["a = a, b = 1"], []),
            "literal": (["a = 2, b = b + 1"], []),
            "second": (["c = 1", "a = 2, b = 1"], []),
            "one column": (["b = 1"], ["a"]),
            "other column": (["a = 2, b = 1, c = 0"], ["a"]),
            "changed back": (["a = 5, b = 1", "a = 2"], ["a"]),
        }
        self.contest_rows(updates)
        self.write(self.till, *(f"UPDATE t SET {one} WHERE k = '{key}'" for key, (sets, _) in updates.items() for one in sets))
        self.carry(self.till, self.van)
        for one in (self.till, self.van):
            listed = self.rows(one, "SELECT row_key, column_name FROM ptwop_conflicts")
            self.assertCountEqual(listed, [[key, column] for key, (_, columns) in updates.items() for column in columns])

    @slow
    def test_repeated_winners_do_not_make_a_transaction_too_large(self):
        self.contest_rows(f"{n:0900}" for n in range(700))
        self.write(self.till, "UPDATE t SET a = a, b = 1")
        self.carry(self.till, self.van)
        for one in (self.till, self.van):
            self.assertEqual(self.rows(one, "SELECT a, b, (SELECT count(*) FROM ptwop_conflicts) FROM t GROUP BY 1, 2"), [[2, 1, 0]])

    def test_a_conflict_is_announced(self):
        self.write(self.till, "CREATE TABLE item(id INTEGER PRIMARY KEY, cents)", "INSERT INTO item VALUES (1, 400)")
        self.carry(self.till, self.van)
        self.write(self.van, "UPDATE item SET cents = 450")
        self.write(self.till, "UPDATE item SET cents = 350")
        since = self.till.call("channel.changes", channel="shop", since="now")["at"]
        self.van.call("channel.export", channel="shop", to=str(self.folder / "van.car"))
        self.assertIn("Open conflicts: 1.", self.till.ctl("channel", "import", str(self.folder / "van.car")).stderr)
        (change,) = self.till.call("channel.changes", channel="shop", since=since)["changes"]
        self.assertEqual((change["value"]["cents"], change["conflicts"]), (350, 1))
        self.assertIn("Conflicts 1 open in shop", self.till.ctl("status").stdout)
        health = self.till.call("system.health")
        self.assertEqual(health["conflicts"], [{"channel": "shop", "count": 1}])
        self.assertEqual([one["verdict"] for one in health["findings"] if "conflict" in one["message"]], ["note"])


if __name__ == "__main__":
    unittest.main()
