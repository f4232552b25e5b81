"""A slow SQL statement ends at its deadline, when its client leaves, and at shutdown.

Run it when you change `sql/sqlite/watchdog`, `sql/sqlite/functions`, `sql/sqlite/patterns`.
"""

import contextlib
import itertools
import json
import random
import socket
import sqlite3
import time

import fixtures
from daemon import RpcError, wait_until
from http_case import HttpCase
from slow import slow
from slow_sql import QUADRATIC_IN_SQLITE, SLOW, SLOW_ROWS


def request(method, **params):
    return json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()


class Interruption(HttpCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.daemon.call("sql.exec", channel="sql", statements=[{"sql": "create table t(a)"}, {"sql": f"create view slow as {SLOW_ROWS}"}])

    def is_idle(self):
        before = self.daemon.cpu_seconds()
        time.sleep(0.2)
        return self.daemon.cpu_seconds() == before

    def times_out(self, method, **params):
        self.assertEqual(self.daemon.refusal(method, timeout_ms=150, **params).data["kind"], "timed_out")
        wait_until(self.is_idle)

    def test_a_query_ends_at_its_deadline(self):
        for name, sql in SLOW.items():
            with self.subTest(name):
                self.times_out("query.run", sql=sql)
                self.times_out("sql.query", channel="sql", sql=sql)
        self.times_out("query.run", sql='select * from "sql.slow"')
        self.times_out("sql.query", channel="sql", partition="*", sql="select * from slow")
        cursor = self.daemon.call("query.run", sql=f"values (1), (2) union all select * from ({SLOW_ROWS})", limit=1, cursor=True)["cursor"]
        self.times_out("query.next", cursor=cursor)
        self.assertEqual(self.daemon.call("sql.query", channel="sql", sql="select 'abc' like 'a%c'")["rows"], [[1]])

    def test_an_interrupted_transaction_writes_nothing(self):
        statements = [{"sql": "insert into t values (1)"}, {"sql": "insert into t select * from slow"}]
        self.times_out("sql.exec", channel="sql", statements=statements)
        tx = self.daemon.call("sql.begin", channel="sql")["tx"]
        self.times_out("sql.exec", channel="sql", statements=statements, tx=tx)
        self.assertEqual(self.daemon.refusal("sql.commit", tx=tx).data["kind"], "not_found")
        done = self.daemon.call("sql.exec", channel="sql", statements=[{"sql": "select count(*), upper('abc') from t"}])
        self.assertEqual(done["results"][0]["rows"], [[0, "ABC"]])

    @slow
    def test_a_query_ends_when_its_client_leaves(self):
        def over_socket(body):
            client = self.daemon.connect()
            client.send(body + b"\n")
            return client

        def over_http(body):
            client = socket.create_connection(("127.0.0.1", self.port))
            client.sendall(
                f"POST /rpc HTTP/1.1\r\nHost: db.test\r\nAuthorization: Bearer {self.token}\r\n"
                f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode()
                + body
            )
            return client

        requests = (
            request("query.run", sql=SLOW_ROWS, timeout_ms=600_000),
            request("sql.query", channel="sql", sql=SLOW_ROWS, timeout_ms=600_000),
        )
        for send, body in itertools.product((over_socket, over_http), requests):
            for _ in range(2):  # two queries run at a time
                before = self.daemon.cpu_seconds()
                with send(body):
                    wait_until(lambda: self.daemon.cpu_seconds() > before + 0.05)
            wait_until(self.is_idle)  # These queries never end by themselves.
            self.assertEqual(self.daemon.call("query.run", sql="select 1")["rows"], [[1]])

    def test_functions_that_are_quadratic_in_sqlite_take_large_arguments(self):
        for sql, args, expected in QUADRATIC_IN_SQLITE:
            with self.subTest(sql):
                self.assertEqual(self.daemon.call("query.run", sql=sql, args=args, timeout_ms=60_000)["rows"], [[expected]])


class Shutdown(fixtures.FolderCase):
    def test_slow_statements_do_not_delay_it(self):
        daemon = self.daemon("one", None)
        calls = [
            ("query.run", {"sql": SLOW_ROWS}),
            ("sql.exec", {"channel": "a", "statements": [{"sql": SLOW_ROWS}]}),
            ("sql.migrate", {"channel": "b", "version": 1, "statements": [{"sql": SLOW_ROWS}]}),
        ]
        for name in "ab":
            daemon.call("channel.create", name=name, type="sql")
            daemon.call("sql.exec", channel=name, statements=[{"sql": "create table t(a)"}])
        before = daemon.cpu_seconds()
        for method, params in calls:
            self.stack.enter_context(daemon.connect()).send(request(method, timeout_ms=600_000, **params) + b"\n")
        wait_until(lambda: daemon.cpu_seconds() > before + 0.5)
        daemon.stop()  # fails if that takes long


class SameResults(fixtures.FolderCase):
    """The functions that the daemon replaces, compared with SQLite's own."""

    VALUES = [
        "null",
        "''",
        "x''",
        "0",
        "12",
        "-1.5",
        "'1'",
        "'a'",
        "'aa'",
        "'aaaba'",
        "' äa€ä '",
        "'ä€ '",
        "x'61006100'",
        "'a' || char(0) || 'b'",
    ]
    BROKEN_TEXT = ["x'61'", "x'a4'", "cast(x'a461c3' as text)", "cast(x'c3' as text)", "char(0)"]

    def compare(self, encoding, expressions, args=()):
        file = self.folder / f"{encoding}.db"
        with contextlib.closing(sqlite3.connect(file)) as plain:
            if not file.stat().st_size:
                plain.executescript(f"pragma encoding='{encoding}'; create table t as select 1")
                self.one.call("sql.import", channel="sql", partition=encoding, file=str(file))
            for first in range(0, len(expressions), 500):
                part = expressions[first : first + 500]
                sql = "select " + ", ".join(f"typeof({one}) || hex({one})" for one in part) + " from t"
                try:
                    expected = plain.execute(sql, args).fetchone()
                except sqlite3.OperationalError as error:
                    with self.assertRaisesRegex(RpcError, str(error)):
                        self.one.call("sql.query", channel="sql", partition=encoding, sql=sql, args=list(args))
                    continue
                found = self.one.call("sql.query", channel="sql", partition=encoding, sql=sql, args=list(args))["rows"][0]
                self.assertEqual([(one, a[:200], b[:200]) for one, a, b in zip(part, found, expected) if a != b], [])

    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        self.one.call("channel.create", name="sql", type="sql")

    def test_text_functions(self):
        for encoding, values in (("UTF-8", self.VALUES + self.BROKEN_TEXT), ("UTF-16le", self.VALUES)):
            pairs = [f"{a}, {b}" for a in values for b in values]
            self.compare(encoding, [f"{name}({pair})" for name in ("instr", "trim", "ltrim", "rtrim") for pair in pairs])
            self.compare(
                encoding,
                [f"replace({pair}, {new})" for pair in pairs for new in ("null", "''", "'äaa'") if encoding == "UTF-8" or "x'" not in pair],
            )
            formats = ["'%s|%d|%.3c'", "'%*.*c%%%n%q'", "'%5-c%.9999999c'", "'%.*s%'", "'%!8.2f'", "null", "''"]
            self.compare(encoding, ["printf()"] + [f"printf({one}, {value}, 9, {value})" for one in formats for value in values])
        self.compare("UTF-8", ["printf('%%%n%*d%.*c', 3, 9999999, 4, 'x')", "length(printf('%.*c', 1000000, 'x'))"])

    def test_like_and_glob(self):
        for encoding, values in (("UTF-8", self.VALUES + self.BROKEN_TEXT), ("UTF-16le", self.VALUES)):
            self.compare(encoding, [f"{name}({a}, {b})" for name in ("like", "glob") for a in values for b in values])
        text = "ab" * 200_000 + "Cä"
        for name, any_text in (("like", "%"), ("glob", "*")):
            for end in ("Cä", "cä", "CÄ"):
                args = [any_text + "ba" * 100 + any_text + "b" + end, text]
                self.compare("UTF-8", [f"{name}(?1, ?2)"], args)
                found = self.one.call("query.run", sql=f"select {name}(?1, ?2)", args=args)["rows"]
                self.assertEqual(found, [[int(end == "Cä" or (name, end) == ("like", "cä"))]])

    def test_json_patch(self):
        chance = random.Random(1)

        def value(depth):
            if depth == 0 or chance.random() < 0.3:
                return chance.choice(["null", "1.50", "true", '"a\\"}:,"', '[null, {"a": null}]', "{}"])
            keys = (
                chance.choices("ab", k=3)
                if chance.random() < 0.05
                else chance.sample(["a", "b", "c", "", "\\u0061", "{"], chance.randrange(5))
            )
            return "{" + ", ".join(f'"{key}" : {value(depth - 1)}' for key in keys) + "}"

        for padding in ("", "x" * 40_000):  # only large arguments take the daemon's own code
            for _ in range(100):
                args = [f'{{"padding": "{padding}", "in": {value(3)}}}' for _ in range(2)]
                self.compare("UTF-8", ["json_array(json_patch(?1, ?2))"], args)
            for args in (
                [f'"{padding}"', f'{{"a": null, "b": "{padding}"}}'],
                [f'{{"a": "{padding}"}}', f'["{padding}"]'],
                [f'"{padding}', f'"{padding}"'],
                [None, "{}"],
            ):
                self.compare("UTF-8", ["json_patch(?1, ?2)"], args)
