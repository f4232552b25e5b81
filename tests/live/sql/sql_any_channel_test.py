"""`sql.query`, the shell and the Python driver read a channel of any type, and refuse to write it.

Run it when you change `rpc/methods/query`, `rpc/methods/sql`, `sql/query`.
"""

import sqlite3
import subprocess
import sys
import unittest

import fixtures
from daemon import PATIENCE_S, REPO
from slow import slow

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi

WRITE_METHODS = {"log": "log.add", "count": "count.add", "kv": "kv.put", "owned": "kv.put", "doc": "doc.put", "raft": "raft.put"}
WITH_PANDAS = """
import sys
import pandas
import sqlalchemy
from ptwop import dbapi
sqlalchemy.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
socket, channel = sys.argv[1:]
engine = sqlalchemy.create_engine(f"sqlite+ptwop:///{channel}?socket={socket}")
for db in (dbapi.connect(channel, socket=socket), engine):
    print(pandas.read_sql(f'SELECT "/n" AS n FROM {channel}', db)["n"].sum())
print(*pandas.read_sql(channel, engine).columns, *sqlalchemy.inspect(engine).get_table_names())
"""


class AnyChannel(fixtures.OfflineCase):
    def query(self, channel, sql, **more):
        return self.connection.call("sql.query", channel=channel, sql=sql, **more)

    def readings(self, count):
        log = self.channel("log")
        self.connection.call("log.batch", channel=log, ops=[{"add": {"value": {"n": n}}} for n in range(count)])
        return log

    def connect(self, channel):
        db = dbapi.connect(channel, socket=str(self.daemon.socket_path))
        self.addCleanup(db.close)
        return db

    def test_each_type_gives_the_rows_of_query_run(self):
        self.connection.call("log.add", channel="log", value={"n": 1})
        self.connection.call("count.add", channel="count", key="a")
        self.connection.call("kv.put", channel="kv", key="a", value=[1])
        self.connection.call("doc.put", channel="doc", id="a", value={"n": 1})
        self.connection.call("raft.put", channel="raft", key="a", value=1)
        for kind in WRITE_METHODS:
            with self.subTest(kind):
                sql = f'SELECT * FROM "{kind}"'
                found, expected = self.query(kind, sql), self.connection.call("query.run", sql=sql)
                self.assertEqual("at" in found, kind == "raft")
                found.pop("at", None)
                self.assertEqual(found, expected)
                self.assertEqual(len(found["rows"]), kind != "owned")

    def test_a_write_is_refused_with_the_method_to_use(self):
        methods = {method["name"] for method in self.daemon.call("rpc.discover")["methods"]}
        for kind, method in WRITE_METHODS.items():
            self.assertIn(method, methods)
            sql = f'DELETE FROM "{kind}"'
            for error in (
                self.refused("wrong_type", "sql.exec", {"channel": kind, "statements": [{"sql": sql}]}),
                self.refused("wrong_type", "sql.begin", {"channel": kind}),
                self.refused("invalid_params", "sql.query", {"channel": kind, "sql": sql}),
            ):
                self.assertIn(f"use {method}.", error["message"])
        shell = self.daemon.ctl("sql", "log", "DELETE FROM log")
        self.assertNotEqual(shell.returncode, 0)
        self.assertIn("log.add", shell.stderr)
        self.assertRaisesRegex(sqlite3.OperationalError, r"log\.add", self.connect("log").execute, "DELETE FROM log")

    def test_it_can_do_nothing_but_read_its_channel(self):
        for sql in ("ATTACH ':memory:' AS x", "CREATE TABLE x(a)", "PRAGMA user_version = 1", "PRAGMA temp_store = MEMORY", "BEGIN"):
            self.refused("invalid_params", "sql.query", {"channel": "log", "sql": sql})
        self.assertIn("query.run", self.refused("invalid_params", "sql.query", {"channel": "log", "sql": "SELECT * FROM kv"})["message"])
        for partition in ("north", "*"):
            self.refused("invalid_params", "sql.query", {"channel": "log", "sql": "SELECT 1", "partition": partition})
        db = self.connect("log")
        db.create_function("twice", 1, lambda n: 2 * n)
        self.assertRaisesRegex(sqlite3.OperationalError, "sql or tables channel", db.execute, "SELECT twice(1)")

    def test_the_table_is_described_like_an_ordinary_one(self):
        log = self.readings(3)
        db = self.connect(log)
        self.assertEqual(db.execute("SELECT type, name FROM sqlite_master").fetchall(), [("table", log)])
        for sql in (f"PRAGMA main.table_info({log})", f"SELECT * FROM pragma_table_info('{log}')"):
            self.assertEqual([row[1] for row in db.execute(sql)], ["id", "value", "writer", "time_ms"])
        self.assertEqual(db.execute(f"SELECT count(*) FROM {log} JOIN ptwop_members USING (writer)").fetchall(), [(3,)])
        self.assertEqual(self.daemon.ctl("sql", log, ".tables").stdout.split(), [log])
        self.assertRaisesRegex(sqlite3.OperationalError, "separate queries", db.execute, f"SELECT count(*) FROM sqlite_master, {log}")
        dump = self.daemon.ctl("sql", log, ".dump")
        self.assertEqual((dump.returncode, dump.stdout), (1, ""))
        self.assertIn("--sqlite", dump.stderr)

    def test_pages_and_session(self):
        log = self.readings(5)
        page = self.query(log, f'SELECT time_ms, "/n" FROM {log}', limit=2, cursor=True, session={"declared_types": True})
        self.assertEqual((page["declared_types"][0], [row[1] for row in page["rows"]]), ("INT", [0, 1]))
        self.assertEqual([row[1] for row in self.connection.call("query.next", cursor=page["cursor"])["rows"]], [2, 3, 4])
        for is_exact in (False, True):
            found = self.query(log, "SELECT 'a' LIKE 'A'", session={"case_sensitive_like": is_exact})
            self.assertEqual(found["rows"], [[not is_exact]])

    def test_a_misspelled_path_has_a_warning(self):
        log = self.readings(1)
        sql = f'SELECT "/m" FROM {log}'
        self.assertIn('"/m"', self.daemon.ctl("sql", log, sql).stderr)
        with self.assertWarnsRegex(UserWarning, '"/m"'):
            self.connect(log).execute(sql)

    @slow
    def test_pandas(self):
        log = self.readings(100)
        python = fixtures.python_with("sqlalchemy==2.1.10", "pandas==3.1.2")
        done = subprocess.run(
            [python, "-B", "-c", WITH_PANDAS, self.daemon.socket_path, log],
            capture_output=True,
            text=True,
            timeout=PATIENCE_S * 4,
            env={"PYTHONPATH": str(REPO / "rpc-schema/python")},
            check=False,
        )
        self.assertEqual((done.stderr, done.stdout.splitlines()), ("", ["4950", "4950", f"id value writer time_ms {log}"]))


if __name__ == "__main__":
    unittest.main()
