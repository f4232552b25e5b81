"""`sql` channels: atomic transactions, many writers, SQLite files, and three daemons with real Kubos.

Run it when you change `sql`, `sql/databases/databases`, `types/sql`.
"""

import contextlib
import json
import pathlib
import signal
import socket
import sqlite3
import threading
import unittest

import fixtures
from daemon import RpcError, wait_until
from fixtures import identity
from kubo_nodes import free_port
from slow import slow
from voters import ThreeCase, leader_of


def execute(daemon, *statements, **params):
    """Each is a text, or (text, args)."""
    given = [{"sql": one} if isinstance(one, str) else {"sql": one[0], "args": one[1]} for one in statements]
    return daemon.call("sql.exec", channel="shop", statements=given, **params)


def ask(daemon, sql, **params):
    return daemon.call("sql.query", channel="shop", sql=sql, **params)["rows"]


class Alone(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        self.one.call("channel.create", name="shop", type="sql")

    def test_a_transaction_is_whole(self):
        made = execute(
            self.one,
            "create table stock(item text primary key, left_over integer check (left_over >= 0))",
            ("insert into stock values (?, ?), (?, ?)", ["tea", 2, "cup", 1]),
        )
        self.assertEqual(made["results"][1]["changed"], 2)
        with self.assertRaises(RpcError) as refused:
            execute(
                self.one,
                "update stock set left_over = left_over - 1 where item = 'tea'",
                "update stock set left_over = left_over - 2 where item = 'cup'",
            )
        self.assertEqual((refused.exception.code, refused.exception.data["statement"]), (-32602, 2))
        self.assertIn("CHECK", str(refused.exception))
        self.assertEqual(ask(self.one, "select * from stock order by item"), [["cup", 1], ["tea", 2]])
        sold = execute(self.one, "update stock set left_over = left_over - 1 returning item, left_over")["results"][0]
        self.assertEqual((sold["columns"], sorted(sold["rows"])), (["item", "left_over"], [["cup", 0], ["tea", 1]]))

    def test_each_question_sees_what_was_written_before_it(self):
        for partition in ("main", "other"):
            for number in range(1, 4):
                for value in (number, -number):  # a new table, and then only a new row
                    what = (
                        ["drop table if exists t", f"create table t(a, b{number})", f"insert into t values ({value}, 0)"]
                        if value > 0
                        else [f"update t set a = {value}"]
                    )
                    at = execute(self.one, *what, partition=partition)["at"]
                    for stale in (True, False, True) if value > 0 else (False, True):
                        asked = self.one.call("sql.query", channel="shop", sql="select * from t", partition=partition, stale=stale)
                        self.assertEqual((asked["columns"], asked["rows"], asked["at"]), (["a", f"b{number}"], [[value, 0]], at))

    def test_databases_that_are_asked_in_turn(self):
        names = ["main", *"abcdef"]
        for name in names:
            execute(self.one, "create table t(a)", f"insert into t values ('{name}')", partition=name)
        asked = lambda name: ask(self.one, "select a from t", partition=name, stale=True)
        self.assertEqual([asked(name) for name in names * 2], [[[name]] for name in names * 2])
        self.one.call("channel.leave", channel="shop")
        self.one.call("channel.create", name="shop", type="sql")
        for name in ("main", "f"):
            self.assertEqual(ask(self.one, "select count(*) from sqlite_schema", partition=name, stale=True), [[0]])

    def test_the_same_question_with_other_arguments(self):
        for number in (1, 2):
            self.assertEqual(ask(self.one, "select ? + 1", args=[number]), [[number + 1]])
            self.assertEqual(self.one.refusal("sql.query", channel="shop", sql="select ? + 1").code, -32602)
            self.assertEqual(ask(self.one, "select :a", args={"a": number}), [[number]])

    def test_what_was_answered_outlasts_a_kill(self):
        execute(self.one, "create table t(a integer primary key, b)")
        first = execute(self.one, "insert into t(b) values (random())", request="once")
        self.one.kill()
        self.one.start()
        again = execute(self.one, "insert into t(b) values (random())", request="once")
        self.assertEqual(again["results"], first["results"])
        self.assertEqual(ask(self.one, "select count(*) from t"), [[1]])
        with self.assertRaises(RpcError):
            execute(self.one, "insert into t(b) values (1)", request="once")

    def test_a_request_that_failed_can_be_sent_again(self):
        for failures in (1, 2, 12):
            table, key = f"t{failures}", f"key {failures}"
            insert = f"insert into {table} values (random()) returning a"
            for _ in range(failures):
                with self.assertRaisesRegex(RpcError, "no such table"):
                    execute(self.one, insert, request=key)
            execute(self.one, f"create table {table}(a)")
            first = execute(self.one, insert, request=key)
            self.assertEqual(ask(self.one, f"select a from {table}"), first["results"][0]["rows"])
            execute(self.one, f"drop table {table}")  # the statement would fail now
            self.assertEqual(execute(self.one, insert, request=key)["results"], first["results"])
            for other in ("select 1", "select missing"):
                with self.assertRaisesRegex(RpcError, "already used for a different request"):
                    execute(self.one, other, request=key)

    def test_a_request_that_failed_can_be_corrected(self):
        with self.assertRaisesRegex(RpcError, "syntax error"):
            execute(self.one, "selec 1", request="key")
        self.assertEqual(execute(self.one, "select 1", request="key")["results"][0]["rows"], [[1]])

    def test_a_transaction_over_several_calls(self):
        call = self.one.call
        execute(self.one, "create table t(a integer primary key, b)", "insert into t values (1, 1)")
        tx = call("sql.begin", channel="shop")["tx"]
        self.assertEqual(execute(self.one, "select b from t", tx=tx)["results"][0]["rows"], [[1]])
        execute(self.one, "update t set b = 2", tx=tx)
        with self.assertRaises(RpcError):
            execute(self.one, "insert into t values (1, 1)", tx=tx)
        self.assertEqual(ask(self.one, "select b from t"), [[1]])
        call("sql.commit", tx=tx)
        self.assertEqual(ask(self.one, "select b from t"), [[2]])
        tx = call("sql.begin", channel="shop")["tx"]
        execute(self.one, "delete from t", tx=tx)
        call("sql.rollback", tx=tx)
        self.assertEqual(ask(self.one, "select b from t"), [[2]])
        tx = call("sql.begin", channel="shop")["tx"]
        execute(self.one, "delete from t", tx=tx)
        self.assertEqual(self.one.refusal("sql.begin", channel="shop", wait_ms=100).code, -32001)
        execute(self.one, "insert into t values (3, 3)")  # waits until it was idle for too long
        self.assertEqual(self.one.refusal("sql.commit", tx=tx).code, 102)
        self.assertEqual(ask(self.one, "select a from t"), [[1], [3]])

    def test_a_commit_tells_again_what_became_of_it(self):
        execute(self.one, "create table t(a integer primary key)")
        for number in range(10):
            tx = self.one.call("sql.begin", channel="shop")["tx"]
            execute(self.one, ("insert into t values (?)", [number]), tx=tx)
            with self.one.connect() as gone:  # before it hears the answer
                gone.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.commit", "params": {"tx": tx}}).encode() + b"\n")
                if number % 2:
                    gone.read_reply()
            self.one.call("sql.commit", tx=tx)
            self.one.call("sql.commit", tx=tx)
        self.assertEqual(ask(self.one, "select count(*) from t"), [[10]])
        tx = self.one.call("sql.begin", channel="shop")["tx"]
        self.one.call("sql.rollback", tx=tx)
        self.assertEqual([self.one.refusal(f"sql.{way}", tx=tx).code for way in ("commit", "rollback")], [102, 102])

    def test_values(self):
        execute(self.one, "create table t(a)")
        given = [None, 1, 2.5, "text", {"/": {"bytes": "AAE"}}]
        for value in given:
            execute(self.one, ("insert into t values (:value)", {"value": value}))
        self.assertEqual(ask(self.one, "select a from t"), [[value] for value in given])
        self.assertEqual(ask(self.one, "select typeof(a) from t where a = ?", args=[given[4]]), [["blob"]])
        self.assertEqual(self.one.refusal("sql.query", channel="shop", sql="select :a, :b", args={"a": 1}).code, -32602)

    def test_who_follows_hears_which_database_changed(self):
        at = self.one.call("channel.changes", channel="shop")["at"]
        execute(self.one, "create table t(a)", partition="north")
        told = self.one.call("channel.changes", channel="shop", since=at, wait_ms=5000)["changes"]
        self.assertEqual([(one["partition"], one["value"]["bytes"] > 0) for one in told], [("north", True)])
        self.assertEqual(self.one.call("raft.aside", channel="shop")["entries"], [])

    def follow(self, at, **params):
        """What changed since, without who wrote it, and where that ends."""
        told = []
        while True:
            page = self.one.call("channel.changes", channel="shop", since=at, **params)
            self.assertFalse(page["anew"])
            told += page["changes"]
            at = page["at"]
            if not page["more"]:
                return told, at

    def test_who_follows_hears_which_rows_changed(self):
        execute(
            self.one,
            "create table stock(item text primary key, n integer)",
            "create table log(x)",
            "create table pair(a, b, c, primary key (b, a)) without rowid",
            "create trigger noted after update on stock begin insert into log values (new.item || new.n); end",
            "insert into stock values ('tea', 1), ('cup', 2)",
        )
        at = self.one.call("channel.changes", channel="shop")["at"]

        def changes(*statements, limit=2, **params):
            nonlocal at
            if statements:
                execute(self.one, *statements, **params)
            told, at = self.follow(at, limit=limit)
            partition = params.get("partition", "main")
            self.assertEqual({one.pop("partition") for one in told}, {partition} if told else set())
            return [tuple(one.items()) for one in told]

        row = lambda table, key, **value: (("table", table), ("key", key), ("value", value) if value else ("deleted", True))
        self.assertEqual(changes("insert into stock values ('pot', 3)"), [row("stock", "pot", item="pot", n=3)])
        self.assertEqual(
            changes("update stock set n = 5 where item = 'tea'"), [row("stock", "tea", item="tea", n=5), row("log", 1, x="tea5")]
        )
        self.assertEqual(changes("delete from stock where item = 'cup'"), [row("stock", "cup")])
        self.assertEqual(
            changes("insert into stock values ('tea', 1) on conflict do update set n = n + 1"),
            [row("stock", "tea", item="tea", n=6), row("log", 2, x="tea6")],
        )
        self.assertEqual(
            changes("replace into pair values (1, x'00', 2.5)"),
            [row("pair", [{"/": {"bytes": "AA"}}, 1], a=1, b={"/": {"bytes": "AA"}}, c=2.5)],
        )
        self.assertEqual(
            changes("savepoint s", "delete from stock", "rollback to s", "insert into log values (null)"), [row("log", 3, x=None)]
        )
        self.assertEqual(changes("select * from stock", "update stock set n = 0 where item = 'none'"), [])
        # Each once, as it is now, whoever was away meanwhile.
        execute(self.one, "delete from log", "insert into stock values ('a', 1), ('b', 2), ('c', 3)")
        self.one.kill()
        self.one.start()
        execute(self.one, "delete from stock where item = 'a'", "update stock set item = 'd' where item = 'b'")
        self.assertEqual(
            changes(limit=100),
            [
                (("table", "log"),),
                row("stock", "a"),
                row("stock", "b"),
                row("stock", "c", item="c", n=3),
                row("stock", "d", item="d", n=2),
                row("log", 1, x="d2"),
            ],
        )
        many = "with recursive n(i) as (select 1 union all select i + 1 from n where i < 5000) insert into log select i from n"
        self.assertEqual(changes(many), [(("table", "log"),)])
        self.assertEqual(len(changes(many.replace("5000", "900"))), 900)
        # Another partition, of which a prefix tells alone.
        self.assertEqual([dict(one)["value"]["bytes"] > 0 for one in changes("create table t(a)", partition="north")], [True])
        before = at
        self.assertEqual(changes("insert into t values (1)", partition="north"), [row("t", 1, a=1)])
        execute(self.one, "insert into stock values ('e', 1)")
        self.assertEqual([one["partition"] for one in self.follow(before, prefix="no")[0]], ["north"])

    def test_rows_that_are_large_or_broken(self):
        """Large ones fill a page, and one that SQLite fails to read is named without its value."""
        execute(self.one, "create table t(a integer primary key, b)")
        at = self.one.call("channel.changes", channel="shop")["at"]
        execute(self.one, "insert into t select value, randomblob(600000) from json_each('[1, 2, 3, 4, 5]')")
        page = self.one.call("channel.changes", channel="shop", since=at)
        self.assertTrue(page["more"] and len(page["changes"]) < 5)
        told, at = self.follow(at)
        self.assertEqual([(one["key"], one["value"]["a"]) for one in told], [(key, key) for key in range(1, 6)])
        execute(self.one, "create table part(a integer primary key, b)")
        _, at = self.follow(at)
        execute(self.one, """insert into part values (1, '{"x":5}'), (2, 'no JSON'), (3, '{}')""")
        execute(self.one, "alter table part add column c as (b ->> 'x')")
        told, at = self.follow(at)
        self.assertEqual([one.get("value", {}).get("c", "?") for one in told[:3]], [5, "?", None])
        self.assertEqual(told[1], {"partition": "main", "table": "part", "key": 2})

    @slow
    def test_a_large_transaction(self):
        execute(
            self.one,
            "create table t(a integer primary key, b)",
            "with recursive n(i) as (select 1 union all select i + 1 from n where i < 5000) insert into t select i, randomblob(1000) from n",
            timeout_ms=30_000,
        )
        self.assertEqual(ask(self.one, "select count(*), sum(length(b)) from t"), [[5000, 5_000_000]])
        self.assertEqual(ask(self.one, "pragma integrity_check"), [["ok"]])
        # Above 32 MiB it is staged. sql_large_test.py has the limit.
        execute(
            self.one,
            "with recursive n(i) as (select 6000 union all select i + 1 from n where i < 46000) insert into t select i, randomblob(1000) from n",
            timeout_ms=80_000,
        )
        self.assertEqual(ask(self.one, "select count(*), sum(length(b)) from t", timeout_ms=30_000), [[45_001, 45_001_000]])
        self.assertEqual(ask(self.one, "pragma integrity_check", timeout_ms=30_000), [["ok"]])

    def test_a_little_in_each_of_many_rows(self):
        execute(
            self.one,
            "create table t(a integer primary key, b integer, c text)",
            "with recursive n(i) as (select 1 union all select i + 1 from n where i < 200000) insert into t select i, (1 << 40) + abs(random() % (1 << 40)), 'between them' from n",
            timeout_ms=30_000,
        )
        changed = execute(self.one, "update t set b = (1 << 40) + abs(random() % (1 << 40))", timeout_ms=30_000)["results"][0]["changed"]
        self.assertEqual(changed, 200_000)
        self.assertEqual(ask(self.one, "pragma integrity_check"), [["ok"]])

    def test_a_schema_for_all(self):
        migrate = lambda version, *texts: self.one.call(
            "sql.migrate", channel="shop", version=version, statements=[{"sql": text} for text in texts]
        )
        execute(self.one, "create table odd(a)", partition="odd")
        migrate(1, "create table t(a)", "create table u(a)")
        migrate(1, "create table t(a)", "create table u(a)")
        execute(self.one, "insert into t values (1)", partition="new")
        migrate(2, "alter table t add column b", "create table odd(b)")
        self.assertEqual(ask(self.one, "select a, b from t", partition="new"), [[1, None]])
        listed = {one["partition"]: (one["schema"], one["behind"]) for one in self.one.call("sql.partitions", channel="shop")["entries"]}
        self.assertEqual((listed["new"], listed["odd"][0]), ((2, None), 1))
        self.assertIn("already exists", listed["odd"][1])
        execute(self.one, "insert into odd values (1)", partition="odd")
        for version, text in ((2, "create table other(a)"), (4, "create table other(a)")):
            self.assertEqual(self.one.refusal("sql.migrate", channel="shop", version=version, statements=[{"sql": text}]).code, -32602)

    def test_each_partition_is_a_database(self):
        for name in ("north", "south"):
            execute(self.one, "create table t(a)", ("insert into t values (?)", [name]), partition=name)
        self.assertEqual(ask(self.one, "select a from t", partition="south"), [["south"]])
        listed = self.one.call("sql.partitions", channel="shop")["entries"]
        self.assertEqual([one["partition"] for one in listed], ["north", "south"])
        execute(self.one, "insert into t values (1)", partition="north", request="once")
        execute(self.one, "insert into t values (1)", partition="south", request="once")  # another order: it is not done there
        self.assertEqual(ask(self.one, "select count(*) from t", partition="south"), [[2]])
        with self.assertRaises(RpcError) as refused:
            ask(self.one, "select a from t")
        self.assertIn("no such table", str(refused.exception))

    def test_all_partitions_as_one(self):
        for name, number in (("east", 1), ("north", 2), ("south", 3)):
            execute(
                self.one,
                "create table sold(id integer primary key, price)",
                ("insert into sold values (1, ?), (2, 10)", [number]),
                partition=name,
            )
        execute(self.one, "create table person(name)", "insert into person values ('ada')")
        everywhere = lambda sql, **params: self.one.call("sql.query", channel="shop", sql=sql, partition="*", **params)
        answer = everywhere("select * from sold where price < 10")
        self.assertEqual(
            (answer["columns"], answer["rows"]), (["partition", "id", "price"], [["east", 1, 1], ["north", 1, 2], ["south", 1, 3]])
        )
        self.assertEqual(answer["differs"], [{"table": "sold", "columns": None, "partitions": ["main"], "count": 1}])
        self.assertEqual(
            everywhere("select partition, sum(price) from sold where partition > ? group by partition", args=["east"])["rows"],
            [["north", 12], ["south", 13]],
        )
        self.assertEqual(
            everywhere(
                "select a.partition, b.price from sold a join sold b on b.partition = a.partition and b.id = a.id + 1 where a.partition in ('east', 'south')"
            )["rows"],
            [["east", 10], ["south", 10]],
        )
        execute(self.one, "alter table sold add column buyer text", "update sold set buyer = 'eve' where id = 1", partition="north")
        answer = everywhere("select partition, buyer from sold where buyer is not null or id = 2")
        self.assertEqual(answer["rows"], [["east", None], ["north", "eve"], ["north", None], ["south", None]])
        self.assertEqual(answer["differs"][0], {"table": "sold", "columns": ["id", "price", "buyer"], "partitions": ["north"], "count": 1})
        for sql in ("select * from nowhere", "delete from sold", "select name from sqlite_schema"):
            self.assertEqual(self.one.refusal("sql.query", channel="shop", sql=sql, partition="*").code, -32602, sql)
        self.assertEqual(self.one.refusal("sql.exec", channel="shop", statements=[{"sql": "select 1"}], partition="*").code, -32602)

    @slow
    def test_counts_over_a_thousand_partitions(self):
        self.one.call("sql.migrate", channel="shop", version=1, statements=[{"sql": "create table t(a integer primary key, b)"}])
        with self.one.connect() as client:
            made = client.pipeline(
                [
                    (
                        "sql.exec",
                        {
                            "channel": "shop",
                            "partition": f"p{number}",
                            "statements": [{"sql": "insert into t(b) values (1), (2)"}],
                            "timeout_ms": 60_000,
                        },
                    )
                    for number in range(1000)
                ]
            )
        self.assertEqual([one for one in made if isinstance(one, RpcError)], [])
        for sql, expected in (("select count(*) from t", [[2000]]), ("select b from t where partition = 'p500'", [[1], [2]])):
            self.assertEqual(ask(self.one, sql, partition="*", timeout_ms=60_000), expected)

    def test_many_write_at_once(self):
        execute(self.one, "create table t(a integer primary key, who)")
        failures = []

        def write(who):
            try:
                with self.one.connect() as client:
                    for _ in range(20):
                        client.call("sql.exec", channel="shop", statements=[{"sql": "insert into t(who) values (?)", "args": [who]}])
            except Exception as error:  # noqa: BLE001
                failures.append(error)

        threads = [threading.Thread(target=write, args=(number,)) for number in range(16)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])
        self.assertEqual(ask(self.one, "select count(*), count(distinct a) from t"), [[320, 320]])


def make_file(path, megabytes=0, *settings):
    """A database with what programs have in theirs."""
    with contextlib.closing(sqlite3.connect(path)) as made:
        for setting in settings:
            made.execute(f"pragma {setting}")
        made.executescript("""
            pragma user_version = 7;
            create table person(id integer primary key, name text not null collate nocase unique, age integer check (age > 0), born as (2026 - age));
            create table picture(person integer references person, at real, bytes blob, primary key (person, at)) without rowid;
            create index older on person(age) where age > 60;
            create view old as select name from person where age > 60;
            create trigger gone after delete on person begin delete from picture where person = old.id; end;
            create virtual table note using fts5(text);
            insert into person(name, age) values ('Ada', 36), ('Böhm', 86);
            insert into picture values (1, 1.5, x'00ff00'), (2, 2.5, zeroblob(9000));
            insert into note values ('a quick brown fox'), ('a lazy dog');""")
        made.execute("create table large(id integer primary key, bytes blob)")
        made.execute(
            "with recursive n(i) as (select 1 union all select i + 1 from n where i < ?) insert into large select i, randomblob(100000) from n where i <= ?",
            (megabytes * 10, megabytes * 10),
        )
        made.commit()
    return str(path)


def rows_of(path):
    with contextlib.closing(sqlite3.connect(path)) as opened:
        names = [name for (name,) in opened.execute("select name from sqlite_schema where type = 'table' order by name")]
        return {name: sorted(opened.execute(f"select * from {name}"), key=repr) for name in names}


class Files(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.one = self.daemon("one", None)
        self.one.call("channel.create", name="shop", type="sql")

    @slow
    def test_there_and_back(self):
        for name, settings in (
            ("small pages", ["page_size=1024"]),
            ("wal", ["journal_mode=wal"]),
            ("utf-16", ["encoding='UTF-16le'"]),
            ("shrinks", ["auto_vacuum=full"]),
        ):
            with self.subTest(name):
                file = make_file(self.folder / f"{name}?%.db", 30 if name == "wal" else 0, *settings)
                before = pathlib.Path(file).read_bytes()
                self.one.call("sql.import", channel="shop", file=file, partition=name)
                self.assertEqual(pathlib.Path(file).read_bytes(), before)
                self.assertEqual(ask(self.one, "select text from note where note match 'fox'", partition=name), [["a quick brown fox"]])
                self.assertEqual(ask(self.one, "pragma integrity_check", partition=name), [["ok"]])
                back = self.folder / "back.db"
                done = self.one.call("sql.export", channel="shop", file=str(back), partition=name)
                self.assertEqual((done["bytes"], back.stat().st_mode & 0o777), (back.stat().st_size, 0o600))
                self.assertEqual(rows_of(back), rows_of(file))
                execute(self.one, "delete from person where name = 'ada'", "insert into note values ('another fox')", partition=name)
                self.assertEqual(ask(self.one, "select count(*) from picture", partition=name), [[1]])
                self.assertEqual(ask(self.one, "select count(*) from note('fox')", partition=name), [[2]])
                self.one.call("sql.export", channel="shop", file=str(back), partition=name)
                with contextlib.closing(sqlite3.connect(back)) as opened:
                    self.assertEqual(opened.execute("pragma integrity_check").fetchall(), [("ok",)])
                    self.assertEqual(opened.execute("select name from old").fetchall(), [("Böhm",)])
                    self.assertEqual(
                        [
                            opened.execute(f"pragma {name}").fetchone()[0]
                            for name in ("user_version", "page_size", "auto_vacuum", "journal_mode")
                        ],
                        [7, 4096, 2, "delete"],
                    )
        self.assertEqual([path for path in self.folder.iterdir() if path.name.endswith("-part")], [])
        self.assertFalse((self.one.data / "import").exists())

    def test_what_is_refused(self):
        refusal = lambda file, **params: self.one.refusal("sql.import", channel="shop", file=str(file), **params)
        good = make_file(self.folder / "good.db", 1)
        text, short, row = (self.folder / name for name in ("text.db", "short.db", "row.db"))
        text.write_text("no database " * 100)
        short.write_bytes(pathlib.Path(good).read_bytes()[:500_000])
        with contextlib.closing(sqlite3.connect(row)) as made:
            made.executescript("create table t(a); insert into t values (zeroblob(2000000))")
        for file, code, word in (
            (text, 502, "not a SQLite database"),
            (short, 502, "damaged"),
            (row, 105, "1 MiB"),
            (self.folder / "none", -32602, "none"),
            (self.folder, -32602, "regular"),
        ):
            with self.subTest(file=file):
                refused = refusal(file)
                self.assertEqual(refused.code, code, refused)
                self.assertIn(word, str(refused))
        self.assertEqual(refusal(good, schema=1).code, -32602)
        with contextlib.closing(sqlite3.connect(self.folder / "used.db")) as used:
            used.executescript("pragma journal_mode=wal; create table t(a)")
            self.assertIn("in use", str(refusal(self.folder / "used.db")))
            self.assertIn("in use", str(self.one.refusal("sql.export", channel="shop", file=str(self.folder / "used.db"))))
        self.assertEqual(self.one.call("sql.partitions", channel="shop")["entries"], [])
        self.assertEqual(self.one.refusal("sql.export", channel="shop", file=str(self.folder / "x.db")).code, 102)

        execute(self.one, "create table mistake(a)", "insert into mistake values (1)")
        self.assertEqual(refusal(good).code, 104)
        self.assertEqual(ask(self.one, "select a from mistake"), [[1]])
        execute(self.one, "drop table mistake")
        self.one.call("sql.import", channel="shop", file=good)
        self.assertEqual(ask(self.one, "select count(*) from large"), [[10]])
        self.assertEqual(refusal(good).code, 104)

    def test_a_file_that_is_cut_short_is_refused(self):
        for number, setting in enumerate(("page_size=4096", "page_size=512", "page_size=65536", "journal_mode=wal")):
            file = self.folder / f"{number}.db"
            with contextlib.closing(sqlite3.connect(file)) as made:
                made.executescript(f"pragma {setting}; create table t(a, b); insert into t values ('ada', 1234567)")
            whole = file.read_bytes()
            uncounted = whole[:28] + bytes(4) + whole[32:]  # as SQLite before 3.7 wrote it
            for content in (whole[:-2], whole[: len(whole) // 2], uncounted[:-2]):
                file.write_bytes(content)
                refused = self.one.refusal("sql.import", channel="shop", file=str(file), partition=setting)
                self.assertIn(f"ends after {len(content)} of its {len(whole)} bytes", str(refused))
            for content in (uncounted, whole + b"padding"):
                file.write_bytes(content)
                self.one.call("sql.import", channel="shop", file=str(file), partition=setting, replace=True)
                self.assertEqual(ask(self.one, "select b from t", partition=setting), [[1234567]])

    def test_a_truncated_export_is_refused(self):
        execute(self.one, "create table cut as select randomblob(20000) as a")
        execute(self.one, "create table freed as select randomblob(20000) as a")
        execute(self.one, "drop table freed")
        file = self.folder / "export.db"
        self.one.call("sql.export", channel="shop", file=str(file))
        whole = file.read_bytes()
        for size in (page + offset for page in range(0, len(whole), 4096) for offset in (0, 1, 99, 100, 2048, 4095)):
            file.write_bytes(whole[:size])
            self.assertEqual(self.one.refusal("sql.import", channel="shop", file=str(file), replace=True).code, 502, size)

    def test_a_wal_or_hot_journal_is_found_through_a_link(self):
        for mode, suffix, word in (("wal", "-wal", "WAL"), ("delete", "-journal", "unfinished transaction")):
            used, copy, link = (self.folder / f"{mode}-{name}" for name in ("used", "copy", "link"))
            with contextlib.closing(sqlite3.connect(make_file(used, 1, f"journal_mode={mode}"))) as opened:
                opened.executescript("pragma cache_size=1; delete from note; begin; update large set bytes = zeroblob(100000)")
                for end in ("", suffix):
                    pathlib.Path(f"{copy}{end}").write_bytes(pathlib.Path(f"{used}{end}").read_bytes())
            link.symlink_to(copy)
            for file in (copy, link):
                self.assertIn(word, str(self.one.refusal("sql.import", channel="shop", file=str(file))))

    def test_a_schema_that_the_file_has(self):
        self.one.call("sql.migrate", channel="shop", version=1, statements=[{"sql": "create table t(a)"}])
        execute(self.one, "insert into t values (1)")
        file = str(self.folder / "x.db")
        self.assertEqual(self.one.call("sql.export", channel="shop", file=file)["schema"], 1)
        at = self.one.call("channel.changes", channel="shop")["at"]
        self.one.call("sql.import", channel="shop", file=file, partition="other", schema=1)
        told = self.one.call("channel.changes", channel="shop", since=at)
        self.assertEqual([(one["partition"], one.get("table")) for one in told["changes"]], [("other", None)])
        execute(self.one, "insert into t values (2)", partition="other")
        listed = {one["partition"]: (one["schema"], one["behind"]) for one in self.one.call("sql.partitions", channel="shop")["entries"]}
        self.assertEqual(listed, {"main": (1, None), "other": (1, None)})
        self.one.call("sql.migrate", channel="shop", version=2, statements=[{"sql": "update t set a = 5 where a = 1"}])
        told = self.one.call("channel.changes", channel="shop", since=told["at"])["changes"]
        self.assertEqual(
            sorted((one["partition"], one["key"], one["value"]["a"]) for one in told), [("main", 1, 5), ("other", 1, 5), ("other", 2, 2)]
        )

    @slow
    def test_an_import_that_is_killed_leaves_nothing(self):
        file = make_file(self.folder / "large.db", 50)
        failures = []

        def take_in():
            try:
                with self.one.connect() as client:
                    client.call("sql.import", channel="shop", file=file)
            except Exception as error:  # noqa: BLE001
                failures.append(error)

        thread = threading.Thread(target=take_in)
        thread.start()

        def half():
            work = self.one.call("system.info").get("work") or {}
            return work.get("method") == "sql.import" and work["done_bytes"] > 0.6 * work["bytes"] > 0

        wait_until(half)
        folder = self.one.data / "import"
        self.assertEqual([one.name for one in folder.iterdir()], ["copy"])
        self.one.kill()
        thread.join()
        self.assertEqual(len(failures), 1)
        self.one.start()
        self.assertFalse(folder.exists())
        self.assertEqual(self.one.call("sql.partitions", channel="shop")["entries"], [])
        self.assertEqual(ask(self.one, "select count(*) from sqlite_schema"), [[0]])
        self.one.call("sql.import", channel="shop", file=file)
        self.assertEqual(ask(self.one, "select count(*) from large"), [[500]])


class Three(ThreeCase):
    channel, kind = "shop", "sql"

    def test_all_write_the_same_database(self):
        execute(
            self.daemons[0],
            "create table account(name text primary key, money integer check (money >= 0))",
            "insert into account values ('a', 100), ('b', 100)",
        )
        failures = []
        ask(self.daemons[2], "select 1")  # it is here
        at = self.daemons[2].call("channel.changes", channel="shop")["at"]

        def move(daemon, frm, to):
            for _ in range(15):
                try:
                    execute(
                        daemon,
                        ("update account set money = money - 7 where name = ?", [frm]),
                        ("update account set money = money + 7 where name = ?", [to]),
                        timeout_ms=30_000,
                    )
                except RpcError as error:
                    if "CHECK" not in str(error):
                        failures.append(error)

        threads = [
            threading.Thread(target=move, args=(daemon, *way))
            for daemon, way in zip(self.daemons, (("a", "b"), ("b", "a"), ("a", "b")), strict=True)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])
        rows = [ask(daemon, "select name, money from account order by name") for daemon in self.daemons]
        self.assertEqual(sum(money for _, money in rows[0]), 200)
        self.assertEqual(rows[1:], rows[:1] * 2)
        told = self.daemons[2].call("channel.changes", channel="shop", since=at)
        self.assertEqual(sorted([one["key"], one["value"]["money"]] for one in told["changes"]), rows[0])
        self.assertEqual(self.daemons[1].call("channel.changes", channel="shop", since=told["at"])["changes"], [])

    def check_delayed_attempt(self, stalled, connection, frame):
        """Sends a request to a stalled follower, closes the connection, and retries on the leader."""
        leader = leader_of(self.daemons, "shop")
        execute(leader, "create table account(money integer check (money >= 0))", "insert into account values (0)", timeout_ms=30_000)
        pay = "update account set money = money - 10"
        params = {"channel": "shop", "statements": [{"sql": pay}], "request": "pay", "timeout_ms": 30_000}
        stalled.process.send_signal(signal.SIGSTOP)
        self.stack.callback(stalled.process.send_signal, signal.SIGCONT)
        with connection:
            connection.sendall(frame(json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.exec", "params": params})).encode())
        with self.assertRaisesRegex(RpcError, "CHECK"):
            execute(leader, pay, request="pay", timeout_ms=30_000)
        execute(leader, "update account set money = 100", timeout_ms=30_000)
        stalled.process.send_signal(signal.SIGCONT)
        for _ in range(50):  # the delayed attempt has its turn meanwhile
            execute(stalled, "update account set money = money + 1", timeout_ms=30_000)
        self.assertEqual(ask(leader, "select money from account"), [[150]])
        for daemon in self.daemons:  # a deliberate repetition commits once
            execute(daemon, pay, request="pay", timeout_ms=30_000)
        self.assertEqual(ask(leader, "select money from account"), [[140]])

    def follower(self):
        return next(daemon for daemon in self.daemons if daemon is not leader_of(self.daemons, "shop"))

    def test_a_delayed_attempt_does_not_commit_after_its_retry_has_failed(self):
        stalled, connection = self.follower(), socket.socket(socket.AF_UNIX)
        connection.connect(str(stalled.socket_path))
        self.check_delayed_attempt(stalled, connection, lambda request: request + "\n")

    @slow
    def test_a_delayed_attempt_over_http_does_not_commit_either(self):
        stalled, port = self.follower(), free_port()
        stalled.extra += ["--http", f"127.0.0.1:{port}"]
        stalled.restart()
        wait_until(lambda: leader_of(self.daemons, "shop"))
        token = stalled.call("token.add", name="till", role="write")["token"]
        head = f"POST /rpc HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nAuthorization: Bearer {token}\r\nContent-Type: application/json\r\n"
        connection = socket.create_connection(("127.0.0.1", port))
        self.check_delayed_attempt(stalled, connection, lambda request: f"{head}Content-Length: {len(request)}\r\n\r\n{request}")

    def test_who_follows_a_partition_with_its_own_order(self):
        execute(self.daemons[0], "create table t(a integer primary key)", partition="north")
        at = []
        for daemon in self.daemons:
            self.assertEqual(ask(daemon, "select count(*) from t", partition="north"), [[0]])
            at.append(daemon.call("channel.changes", channel="shop")["at"])
        execute(self.daemons[1], "insert into t values (7)", partition="north")
        for since, daemon in zip(at, self.daemons, strict=True):
            told = daemon.call("channel.changes", channel="shop", since=since, wait_ms=30_000)["changes"]
            self.assertEqual(told, [{"partition": "north", "table": "t", "key": 7, "value": {"a": 7}}])

    @slow
    def test_who_waits_is_answered_in_time(self):
        """Also where one who asked before has more patience, and there is no majority."""
        one, *others = self.daemons
        execute(one, "create table t(a)")
        wait_until(lambda: all(voter["state"] != "catching up" for voter in one.call("raft.status", channel="shop")["voters"]))
        for other in others:
            other.kill()
        answered = []

        def write(timeout_ms):
            with one.connect() as client, contextlib.suppress(RpcError):
                client.call("sql.exec", channel="shop", statements=[{"sql": "insert into t values (1)"}], timeout_ms=timeout_ms)
            answered.append(timeout_ms)

        patient = threading.Thread(target=write, args=(8000,))
        patient.start()
        for timeout_ms in (1000, 1001, 1002):
            write(timeout_ms)
        patient.join()
        self.assertEqual(answered, [1000, 1001, 1002, 8000])

    def partition(self, daemon, name):
        return next((one for one in daemon.call("sql.partitions", channel="shop")["entries"] if one["partition"] == name), {})

    @slow
    def test_a_partition_moves_while_it_is_used(self):
        a, b, c = self.daemons
        guest = self.daemon("guest", self.nodes[0])
        address = a.call("channel.info", channel="shop")["address"]
        guest.call("channel.join", address=address, name="shop")
        fixtures.wait_for(guest, "shop", a.call("channel.grant", channel="shop", id=identity(guest), role="write")["at"])
        execute(a, "create table t(a integer primary key, who)", partition="paris", timeout_ms=30_000)
        self.assertEqual(set(self.partition(a, "paris")["voters"]), {identity(one) for one in self.daemons})
        wait_until(lambda: self.partition(guest, "paris").get("here") is False)

        stop, written, failures = threading.Event(), [], []

        def write(daemon):
            try:
                while not stop.is_set():
                    execute(daemon, ("insert into t(who) values (?)", [identity(daemon)]), partition="paris", timeout_ms=60_000)
                    written.append(daemon)
            except BaseException as error:
                failures.append(error)

        threads = [threading.Thread(target=write, args=(daemon,)) for daemon in (a, guest)]
        for thread in threads:
            thread.start()
        wait_until(lambda: {a, guest} <= set(written) or failures)
        b.call("sql.place", channel="shop", partition="paris", voters=[identity(c)], timeout_ms=60_000)
        many = len(written)
        wait_until(lambda: len(written) > many + 20 or failures)
        stop.set()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])
        for daemon in (*self.daemons, guest):
            self.assertEqual(ask(daemon, "select count(*) from t", partition="paris", timeout_ms=30_000), [[len(written)]])
            # The guest has it only if nobody could be asked for a moment.
            self.assertIn(self.partition(daemon, "paris")["leader"], (identity(c), None) if daemon is guest else (identity(c),))
            wait_until(lambda: self.partition(daemon, "paris")["voters"] == [identity(c)])  # noqa: B023
        c.kill()
        execute(a, "create table other(a)", timeout_ms=30_000)
        self.assertEqual(a.refusal("sql.query", channel="shop", sql="select 1", partition="paris", timeout_ms=500).code, 601)
        c.start()
        wait_until(lambda: ask(b, "select count(*) from t", partition="paris", timeout_ms=30_000) == [[len(written)]])
        a.call("sql.place", channel="shop", partition="paris", drop=True)
        wait_until(lambda: not any("paris" in str(daemon.call("sql.partitions", channel="shop")["entries"]) for daemon in self.daemons))
        self.assertIn("no such table", str(a.refusal("sql.query", channel="shop", sql="select * from t", partition="paris")))

    @slow
    def test_a_file_reaches_all(self):
        file = make_file(self.folder / "x.db", 10)
        self.daemons[1].call("sql.import", channel="shop", file=file)
        back = str(self.folder / "back.db")
        for daemon in self.daemons:
            daemon.call("sql.export", channel="shop", file=back)
            self.assertEqual(rows_of(back), rows_of(file))


if __name__ == "__main__":
    unittest.main()
