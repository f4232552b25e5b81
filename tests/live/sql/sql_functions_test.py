"""User-defined functions in `sql` channels, through `ptwop.dbapi` and on the wire, and the built-in REGEXP.

User-defined functions give the same results as in `sqlite3`, stay out of schemas and other connections, and cannot hold a writer.
`REGEXP`.

Run it when you change `sql/sqlite/client_functions`, `sql/sqlite/schema_calls`, `sql/sqlite/regexp`, `sql/common/callbacks`, `rpc-schema/python`.
"""

import re
import sqlite3
import sys
import unittest
import unittest.mock

import fixtures
from daemon import REPO
from kubo_nodes import free_port

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402
from ptwop import dbapi  # noqa: E402

LONG_MS = 600_000  # longer than a test waits


def numbers(count, columns="n"):
    return f"with recursive c(n) as (select 1 union all select n + 1 from c where n < {count}) select {columns} from c"


class Total:
    def __init__(self):
        self.total = 0

    def step(self, value):
        self.total += value

    def inverse(self, value):
        self.total -= value

    def value(self):
        return self.total

    finalize = value


def failing_in(method):
    return type("Failing", (Total,), {method: lambda *_: 1 / 0})


def program(db):
    """Returns everything that a program with functions can observe."""
    seen = []

    def run(sql, args=()):
        try:
            seen.append((sql, repr(db.execute(sql, args).fetchall())))
        except sqlite3.Error as error:
            seen.append((sql, type(error), str(error)))

    db.execute("create table t(n integer primary key, word text)")
    db.executemany("insert into t values (?, ?)", enumerate(["tea", "Cup", "pot", "é\0x", ""], 1))
    db.commit()
    results = [None, True, -(2**63), 2**63, 1.0, float("inf"), float("nan"), "", "é\0", "\ud800", b"", bytearray(b"\0\xff"), [], object()]
    db.create_function("result", 1, results.__getitem__)
    db.create_function("Shown", -1, lambda *args: repr(args))
    db.create_function("shown", 1, lambda _: "one argument")
    db.create_function("odd name", 0, lambda: 7)
    db.create_function("logged", 1, lambda value: seen.append(value) or value)
    db.create_function("constant", 1, lambda value: seen.append(value) or value, deterministic=True)
    db.create_function("inverse", 1, lambda n: 1 / (n - 3))
    db.create_function("regexp", 2, lambda pattern, text: bool(re.search(pattern, text)))
    db.create_aggregate("total_of", 1, Total)
    db.create_window_function("moving", 1, Total)
    db.create_collation("backwards", lambda a, b: (a[::-1] > b[::-1]) - (a[::-1] < b[::-1]))
    for method in ("__init__", "step", "finalize"):
        db.create_aggregate(f"bad_{method}", 1, failing_in(method))
    db.create_aggregate("no_step", 1, object)
    for in_transaction in (False, True):
        if in_transaction:
            db.execute("begin")
        for index in range(len(results)):
            run("select result(?1), typeof(result(?1))", [index])
        run("select SHOWN(), shown(1), shown(null, 1, 1.0, -9e999, 'é', x'', x'00ff'), \"odd name\" /* */ ()")
        run("select result(1, 2)")
        run("select n from t where logged(n) > 1 and logged(logged(-n)) limit 2")
        run("select constant('once'), logged('often') from t")
        run("select inverse(n) from t where n = 3")
        run("select word from t where word regexp '^(?=t)'")
        run("select n % 2, total_of(n), total_of(logged(n * 2)) from t group by 1")
        run("select total_of(n) from t where 0")
        run(numbers(20_000, "total_of(n)"))
        run("select moving(n) over (order by n rows 1 preceding) from t")
        run("select moving(n) over (order by n) from t limit 2")
        run("select word from t order by word collate backwards")
        for name in ("bad___init__", "bad_step", "bad_finalize", "no_step"):
            run(f"select {name}(n) from t")
    run("update t set word = shown(word, n) where n < 3 returning word")
    run("update t set word = inverse(n)")
    db.executemany("insert into t(word) values (shown(?, 0))", [["a"], [b"b"]])
    run("create table copy as select logged(n) from t")
    db.create_function("upper", 1, lambda _: "overridden")
    db.create_function("instr", -1, lambda *_: "overridden")
    run("select upper('a'), instr('a')")
    db.create_function("upper", 1, lambda _: "again")
    run("select upper('a')")
    db.commit()
    db.isolation_level = None
    run("update t set word = inverse(n)")
    run("update t set word = upper(word) where n = 4")
    run("select * from t, copy limit 20")
    return seen


class Functions(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.one = self.daemon("one", None, extra=["--http", f"127.0.0.1:{port}"])
        self.one.call("channel.create", name="shop", type="sql")
        self.execute("create table item(n)", "insert into item values (1)")

    def connect(self, **more):
        db = dbapi.connect("shop", socket=str(self.one.socket_path), **{"timeout": 60, **more})
        self.stack.callback(db.close)
        db.create_function("twice", 1, lambda value: value * 2, deterministic=True)
        return db

    def execute(self, *statements, **params):
        return self.one.call(
            "sql.exec", channel="shop", statements=[{"sql": sql} for sql in statements], **{"timeout_ms": 60_000, **params}
        )

    def rows(self, sql, **params):
        return self.one.call("sql.query", channel="shop", sql=sql, timeout_ms=60_000, **params)["rows"]

    def token(self, name, **more):
        return self.one.call("token.add", name=name, **more)["token"]

    def start_update(self, connection, **params):
        """Returns the continuation of a write that waits for the function f."""
        statements = [{"sql": "insert into item values (5)"}, {"sql": "update item set n = f(n) where n = 1"}]
        response = connection.call(
            "sql.exec", channel="shop", statements=statements, functions=[{"name": "f"}], **{"timeout_ms": LONG_MS, **params}
        )
        self.assertEqual((response["results"], response["callback"]["calls"]), ([], [{"function": 0, "method": "call", "args": [1]}]))
        return response["callback"]["continuation"]

    def test_a_request_that_failed_runs_once_when_it_is_sent_again(self):
        with self.one.connect() as connection:
            connection.refusal("query.resume", continuation=self.start_update(connection, request="key"), error="not now")
            done = connection.call("query.resume", continuation=self.start_update(connection, request="key"), value=7)
        self.assertNotIn("callback", done)
        self.assertEqual(self.rows("select n from item order by n"), [[5], [7]])

    def test_a_program_for_sqlite3_sees_the_same(self):
        expected = program(sqlite3.connect(":memory:"))
        self.maxDiff = None
        self.assertEqual(program(self.connect()), expected)
        over_http = dbapi.connect("shop", timeout=60, url=self.url, token=self.token("writer", role="write"), partition="other")
        self.stack.callback(over_http.close)
        self.assertEqual(program(over_http), expected)

    def test_other_statements_declare_nothing(self):
        db = self.connect()
        db.create_function("item", 1, str)
        with unittest.mock.patch.object(db._client, "_send", wraps=db._client._send) as send:
            db.create_function("other", 1, str)
            self.assertEqual(send.call_count, 0)
            for sql in ("select 'twice(1)' as twice -- twice(1)", "create index i on item(n)", "insert into item(n) values (2)"):
                db.execute(sql)
            self.assertEqual([call for call in send.call_args_list if b"functions" in call.args[0].data], [])
            db.execute("select twice(1)")
            self.assertTrue(any(b"functions" in call.args[0].data for call in send.call_args_list))

    def test_other_clients_and_later_statements_see_no_function(self):
        db = self.connect(isolation_level=None)
        for arity in (1, -1):
            db.create_function("upper", arity, lambda _: "mine")
            db.create_collation("mine", lambda a, b: 0)
            query, update = "select upper('a')", "update item set n = upper('a') returning n"
            for sql, as_other in ((query, self.rows), (update, lambda sql: self.execute(sql)["results"][0]["rows"])):
                self.assertEqual(as_other(sql), [["A"]])
                self.assertEqual(db.execute(sql).fetchall(), [("mine",)])
                self.assertEqual(as_other(sql), [["A"]])
            db.create_function("upper", arity, None)
            self.assertEqual(db.execute(query).fetchall(), [("A",)])
        for sql in ("select twice(1)", "select 'a' < 'b' collate mine"):
            db.execute(sql)
            self.assertIn("no such", str(self.one.refusal("sql.query", channel="shop", sql=sql)))

    def test_a_schema_cannot_use_them(self):
        db = self.connect(isolation_level=None)
        db.create_collation("mine", lambda a, b: 0)
        db.create_function("abs", 1, abs, deterministic=True)
        schema = self.rows("select sql from sqlite_schema")
        uses = ("twice(1)", '"TWICE" /**/ (1)', "[twice](1)", "abs(1)", "'a' collate 'mine'", "1 not regexp 2", "regexp(1, 2)")
        for use in uses:
            for sql in (
                f"create table x(a check ({use}))",
                f"create table x(a default ({use}))",
                f"create table x(a, b as ({use}))",
                f"create index x on item(n + {use})",
                f"create index x on item(n) where {use}",
                f"create view x as select {use}",
                f"create trigger x after insert on item begin select {use}; end",
                f"alter table item add x check ({use})",
            ):
                with self.subTest(sql), self.assertRaisesRegex(sqlite3.OperationalError, "A schema cannot use"):
                    db.execute(sql)
        refusal = self.one.refusal("sql.migrate", channel="shop", version=1, statements=[{"sql": "; create view x as select 1 regexp 2"}])
        self.assertIn("A schema cannot use REGEXP", str(refusal))
        self.assertEqual(self.rows("select sql from sqlite_schema"), schema)
        db.executescript("""
            create table twice(regexp text, other references twice(regexp) default 'twice(1)');
            create index regexp on twice(regexp desc);
            create view v as select regexp, twice.regexp as b from twice where regexp > 1 order by regexp desc;
            create trigger t after update of regexp on twice begin insert into twice(regexp) values (new.regexp); end;
            alter table item add regexp text;
        """)
        self.assertEqual(db.execute("select twice(2)").fetchall(), [(4,)])

    def test_they_cannot_replace_what_the_schema_uses(self):
        self.execute("create table checked(a check (length(a) < 3))", "create index sorted on item(lower(n))")
        db = self.connect()
        for name in ("length", "lower"):
            db.create_function(name, 1, lambda _: 0)
            with self.assertRaisesRegex(sqlite3.OperationalError, f"function {name} cannot be user-defined, because the definition of"):
                db.execute(f"insert into checked values ({name}('long'))")
        self.assertRaises(sqlite3.IntegrityError, db.execute, "insert into checked values ('long')")
        db.create_collation("nocase", lambda a, b: 0)
        with self.assertRaisesRegex(sqlite3.OperationalError, "collation nocase cannot be user-defined"):
            db.execute("select 'a' < 'b' collate nocase")
        db.rollback()
        for sql in ("begin", "savepoint before", "drop table checked", "select length(1)", "rollback to before"):
            db.execute(sql)
        with self.assertRaisesRegex(sqlite3.OperationalError, 'definition of "checked"'):
            db.execute("insert into checked values ('long')")

    def test_a_silent_client_loses_the_writer(self):
        with self.one.connect() as silent:
            continuation = self.start_update(silent, timeout_ms=1000)
            self.execute("insert into item values (2)")
            self.assertEqual(silent.refusal("query.resume", continuation=continuation, value=9).data["kind"], "not_found")
            self.start_update(silent, tx=silent.call("sql.begin", channel="shop", wait_ms=60_000)["tx"])
            self.execute("insert into item values (3)")
            self.start_update(silent)
        self.execute("insert into item values (4)")
        self.assertEqual(self.rows("select n from item"), [[1], [2], [3], [4]])

    def test_waiting_queries_delay_neither_others_nor_a_stop(self):
        waiting = self.stack.enter_context(self.one.connect())
        for _ in range(4):
            waiting.call("sql.query", channel="shop", sql="select f()", functions=[{"name": "f"}], timeout_ms=LONG_MS)
        self.start_update(waiting)
        self.assertEqual(self.rows("select n from item"), [[1]])
        self.one.restart()
        self.assertEqual(self.rows("select n from item"), [[1]])

    def test_only_its_own_client_resumes_a_statement_and_only_once(self):
        mine, other = (
            self.stack.enter_context(ptwop.Client(self.url, token=self.token(name, role="write", channels=["shop"]))) for name in "ab"
        )
        response = mine.sql.exec("shop", [{"sql": "update item set n = f()"}], functions=[{"name": "f"}], timeout_ms=LONG_MS)
        continuation = response["callback"]["continuation"]
        self.assertRaises(ptwop.errors.NotFound, other.query.resume, continuation, value=2)
        self.assertEqual(self.one.refusal("query.resume", continuation=continuation, value=3).data["kind"], "not_found")
        self.assertEqual(mine.query.resume(continuation, value=4)["result"]["results"][0]["changed"], 1)
        self.assertRaises(ptwop.errors.NotFound, mine.query.resume, continuation, value=5)
        self.assertEqual(self.rows("select n from item"), [[4]])

    def test_invalid_declarations_and_results(self):
        for wrong in (
            1,
            {},
            {"name": ""},
            {"name": "a\0"},
            {"name": "f", "kind": 1},
            {"name": "f", "arity": -2},
            {"name": "f", "deterministic": 1},
            {"name": "sqlite_rename_table"},
            {"name": "->"},
        ):
            with self.subTest(wrong), self.one.connect(validate=False) as unchecked:
                self.assertEqual(
                    unchecked.refusal("sql.query", channel="shop", sql="select 1", functions=[wrong]).data["kind"], "invalid_params"
                )
        client = self.stack.enter_context(self.one.connect())
        for result, kind in (
            ({"value": [1]}, "invalid_params"),
            ({"value": "x" * ((1 << 20) + 1)}, "too_large"),
            ({"error": "no"}, "invalid_params"),
        ):
            self.assertEqual(client.refusal("query.resume", continuation=self.start_update(client), **result).data["kind"], kind)
        self.assertEqual(self.rows("select n from item"), [[1]])
        db = self.connect()
        db.create_function("count_of", -1, lambda *args: len(args))
        self.assertRaisesRegex(
            sqlite3.OperationalError, "exceed 8 MiB", db.execute, f"select count_of({', '.join(['zeroblob(1000000)'] * 7)})"
        )
        self.assertEqual(db.execute("select length(twice(zeroblob(1 << 19)))").fetchall(), [(1 << 20,)])
        self.assertRaises(sqlite3.DataError, db.execute, "select twice(zeroblob(600000))")
        self.assertRaisesRegex(sqlite3.OperationalError, "single partition", self.connect(partition="*").execute, "select twice(1)")
        db.execute("begin")
        with self.assertRaisesRegex(sqlite3.DataError, "at most 256"):
            for number in range(257):
                db.create_function(f"f{number}", 0, int)
                db.execute(f"select f{number}() where 0")

    def test_a_failed_collation_writes_nothing(self):
        db = self.connect(isolation_level=None)
        db.create_collation("broken", lambda a, b: 1 / 0)
        self.assertRaisesRegex(
            sqlite3.OperationalError, "collation failed", db.execute, "delete from item where 'a' || n = 'b' collate broken"
        )
        self.assertEqual(self.rows("select n from item"), [[1]])

    def test_exceptions_keep_their_cause(self):
        db = self.connect()
        db.create_function("fail", 0, lambda: 1 / 0)
        with self.assertRaises(sqlite3.OperationalError) as raised:
            db.execute("select fail()")
        self.assertIsInstance(raised.exception.__cause__.__cause__, ZeroDivisionError)
        db.create_function("leave", 0, sys.exit)
        self.assertRaises(SystemExit, db.execute, "update item set n = leave()")
        self.execute("select 1")

    def test_a_function_uses_its_own_connection_only_in_a_query(self):
        db = self.connect()
        db.create_function("lookup", 0, lambda: db.execute("select twice(n) from item").fetchone()[0])
        self.assertEqual(db.execute("select lookup()").fetchall(), [(2,)])
        self.assertRaisesRegex(sqlite3.OperationalError, "raised exception", db.execute, "update item set n = lookup()")
        self.assertEqual(db.execute("select n from item").fetchall(), [(1,)])

    def test_a_result_of_several_pages(self):
        db = self.connect()
        for _ in range(2):
            self.assertEqual([row[0] for row in db.execute(numbers(12, "twice(n), zeroblob(500000)"))], list(range(2, 26, 2)))
            db.execute("delete from item")  # begins a transaction

    def test_a_replay_calls_the_functions_of_that_time(self):
        db = self.connect()
        db.execute("update item set n = twice(n)")
        db.create_function("twice", 1, lambda value: value + 100)
        db.execute("update item set n = twice(n)")
        self.one.call("sql.rollback", tx=db._tx)
        db.commit()
        self.assertEqual(self.rows("select n from item"), [[102]])

    def test_regexp(self):
        sql = "select 'tea' regexp '^t', 'é' regexp '^.$', 'Tea' regexp 'e$', 12 regexp 2, null regexp 'a', 'a' regexp null, printf('%.99c', 'a') regexp '(a*)*b'"
        expected = [[1, 1, 0, 1, None, None, 0]]
        self.assertEqual([self.rows(sql), self.rows(sql, partition="*"), self.one.call("query.run", sql=sql)["rows"]], [expected] * 3)
        self.assertEqual(self.rows("select n from item where n regexp '^[0-9]$'", partition="*"), [[1]])
        for pattern, message in (("'('", "invalid REGEXP"), ("printf('%.1001c', 'a')", "1000 bytes"), ("'a{1000}'", "too complex")):
            self.assertIn(
                message, str(self.one.refusal("sql.query", channel="shop", sql=f"select printf('%.500000c', 'a') regexp {pattern}"))
            )


if __name__ == "__main__":
    unittest.main()
