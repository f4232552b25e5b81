"""A program written for `sqlite3` gets the same results on a `sql` channel. So does SQLAlchemy.

Run it when you change `rpc-schema/`, `sql/databases/databases`, `sql`.
"""

import contextlib
import datetime
import json
import os
import pathlib
import re
import sqlite3
import subprocess
import sys
import threading
import unittest
import unittest.mock

import fixtures
from daemon import REPO, Daemon, RpcError
from kubo_nodes import free_port
from voters import ThreeCase

sys.path.insert(0, str(REPO / "rpc-schema/python"))
import ptwop  # noqa: E402
from ptwop import dbapi  # noqa: E402
from slow import slow

SQLALCHEMY = "sqlalchemy==2.1.10"
WITH_SQLALCHEMY = """
import sys
import sqlalchemy as sa
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship
sa.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")  # as its entry point does where the client is installed

class Base(DeclarativeBase): pass
class Person(Base):
    __tablename__ = "person"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)
    photo: Mapped[bytes | None]
    born: Mapped[sa.DateTime | None] = mapped_column(sa.DateTime)
    orders: Mapped[list["Order"]] = relationship(back_populates="person")
class Order(Base):
    __tablename__ = "order"
    id: Mapped[int] = mapped_column(primary_key=True)
    person_id: Mapped[int] = mapped_column(sa.ForeignKey("person.id"))
    what: Mapped[str]
    person: Mapped[Person] = relationship(back_populates="orders")

import datetime
engine = sa.create_engine(f"sqlite+ptwop:///shop?socket={sys.argv[1]}&partition=alchemy&timeout=20")
Base.metadata.create_all(engine)
Base.metadata.create_all(engine)
born = datetime.datetime(1815, 12, 10, 1, 2, 3)
with Session(engine) as session, session.begin():
    session.add_all([Person(name="ada", photo=b"\\0\\xff", born=born, orders=[Order(what="tea"), Order(what="cup")]), Person(name="bob")])
with Session(engine) as session:
    session.add(Person(name="eve"))
    session.flush()
    assert session.scalar(sa.select(sa.func.count()).select_from(Person)) == 3
    session.rollback()
    assert session.scalars(sa.select(Person.name).order_by(Person.name)).all() == ["ada", "bob"]
    ada = session.scalars(sa.select(Person).where(Person.name == "ada")).one()
    assert (ada.photo, ada.born, sorted(one.what for one in ada.orders)) == (b"\\0\\xff", born, ["cup", "tea"])
    session.add(Person(name="ada"))
    try:
        session.commit()
    except sa.exc.IntegrityError:
        session.rollback()
    else:
        sys.exit("two of one name")
    session.add(Person(name="fay"))
    session.flush()
    with session.begin_nested() as nested:
        session.add(Person(name="gus"))
        session.flush()
        nested.rollback()
    session.commit()
with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
    connection.execute(sa.insert(Person), [{"name": f"n{i}"} for i in range(2000)])
with engine.connect() as connection:
    assert connection.scalar(sa.text("select count(*) from person")) == 2003
    assert sa.inspect(connection).get_foreign_keys("order")[0]["referred_table"] == "person"
with sa.create_engine(engine.url.update_query_dict({"transaction_mode": "IMMEDIATE"})).begin():
    try:
        with sa.create_engine(engine.url.update_query_dict({"timeout": "2"})).begin() as other:
            other.execute(sa.insert(Person), {"name": "late"})
        sys.exit("the write lock was not held")
    except sa.exc.OperationalError as error:
        assert "database is locked" in str(error)
"""


def program(db, seen):
    """As somebody wrote it for sqlite3; `seen` gets what it sees."""
    db.row_factory = sqlite3.Row
    db.execute("PRAGMA foreign_keys = ON").fetchone()
    db.executescript("""
        create table item(id integer primary key, name text unique not null, price real check (price > 0), photo blob);
        create table sale(item integer references item, at text);  -- a comment; with a semicolon
        create trigger sold after insert on sale begin update item set price = price + 1 where id = new.item; select 1; end;
    """)
    with db:
        made = db.execute("insert into item(name, price, photo) values (?, ?, ?)", ("tea", 2, b"\0\xff'"))
        seen((made.lastrowid, made.rowcount, made.description, db.in_transaction))
        made.execute("insert into item(name, price) values (:name, $price)", {"name": "cup?", "price": 7.5, "unused": 1})
        seen((made.lastrowid, made.rowcount))
    seen(db.in_transaction)
    for row in db.execute("select *, length(photo) as size from item where name <> ':name' order by id"):
        seen((row["name"], tuple(row), row.keys(), row == row, row[-1], type(row)))
    for wrong in (
        "insert into item(name, price) values ('tea', 1)",
        "insert into item(price) values (1)",
        "insert into item(name, price) values ('x', -1)",
        "insert into sale(item) values (99)",
        "insert into item(id, name) values ('x', 'x')",
        "selec",
        "select * from absent",
        "select ?",
        "select 1; select 2",
    ):
        try:
            with db:
                db.execute("insert into item(name) values ('gone')")
                db.execute(wrong)
        except sqlite3.Error as error:
            seen((type(error), str(error)))
    try:
        db.execute("select :a", {"b": 1})
    except sqlite3.ProgrammingError as error:
        seen(str(error))
    cursor = db.cursor()
    cursor.executemany("insert into item(name, price) values (?, ?)", ((f"n{number}", number) for number in range(1, 2501)))
    seen((cursor.rowcount, cursor.lastrowid, db.in_transaction))
    db.rollback()
    cursor.executemany("update item set price = ? where name = ?", [(3, "tea"), (4, "cup?"), (5, "none")])
    seen((cursor.rowcount, db.total_changes > 0))
    db.commit()
    cursor.row_factory = lambda cursor, row: dict(zip([column[0] for column in cursor.description], row))
    cursor.execute("with dear as (select * from item where price > 1) select name, price from dear order by name")
    seen((cursor.fetchone(), cursor.fetchmany(5), cursor.fetchall(), cursor.fetchone(), cursor.rowcount))
    seen(db.execute("insert into sale values (1, ?) returning at", (datetime.date(2024, 2, 29).isoformat(),)).fetchall()[0]["at"])
    db.commit()
    db.isolation_level = None
    db.execute("delete from sale")
    seen(db.in_transaction)
    db.execute("begin immediate")
    db.execute("delete from item")
    db.execute("savepoint a")
    db.execute("insert into item(name) values ('a')")
    db.execute("rollback to a")
    seen((db.in_transaction, db.execute("select count(*) from item").fetchone()[0]))
    db.execute("rollback")
    seen((db.in_transaction, [tuple(row) for row in db.execute("select id, name, price from item")]))
    db.execute("savepoint b")
    db.execute("delete from item where id = 2")
    db.execute("release b")
    seen((db.in_transaction, db.execute("select max(id), 9223372036854775807, 1.0, null, 'ü\n' from item").fetchone()[:]))
    db.close()
    try:
        db.execute("select 1")
    except sqlite3.ProgrammingError as error:
        seen(str(error))


def conversions(connect):
    db = connect(detect_types=sqlite3.PARSE_DECLTYPES | sqlite3.PARSE_COLNAMES)
    db.execute("create table t(a raw blob(3), b text, c unknown)")
    db.executemany(
        "insert into t values (?1, ?1, ?1)", [[value] for value in (None, "", "ü", b"\0", 7, 2.0, 1 / 3, 1e20, 1.5e-7, -0.0, float("-inf"))]
    )
    for _ in ("in a transaction", "outside"):
        cursor = db.execute('select a, a as "x [named]", b as "y[none]", c, a || b from t')
        yield cursor.description, cursor.fetchall()
        db.commit()
    db.text_factory = bytes
    yield db.execute("select a, b from t").fetchall()
    db.execute("create table pair(a, b)")
    odd = (b"", bytearray(b"\xff\0"), memoryview(b"ab"), float("inf"), float("nan"), True, "ü", 2**63 - 1)
    db.executemany("insert into pair values (?, ?)", [(a, b) for a in odd for b in odd])
    db.executemany("insert into pair values (:a, :b)", [{"a": a, "b": b} for a in odd for b in odd])
    yield db.execute("select quote(a), quote(b) from pair").fetchall()


def factories(connect):
    class Cursor(sqlite3.Cursor):
        def execute(self, sql, parameters=()):
            return super().execute(sql.replace("%s", "?"), parameters)

    class Connection(sqlite3.Connection):
        def cursor(self, factory=Cursor):
            return super().cursor(factory)

    db = connect(factory=Connection)
    db.row_factory = lambda cursor, row: dict(sqlite3.Row(cursor, row))
    cursor = db.cursor()
    yield isinstance(db, Connection), isinstance(cursor, Cursor), cursor.connection is db, db.getlimit(dbapi.SQLITE_LIMIT_COLUMN)
    yield cursor.execute("select %s as a", [1]).fetchall(), cursor.execute('select 2 as "b""", 3 as c').fetchall()
    db.row_factory = None
    db.executescript("create table t(a primary key, b); create index i on t(b); insert into t values ('it''s', x'00')")
    yield list(db.iterdump())
    for sql in ("select * from absent", "insert into t(rowid) values ('x')"):
        try:
            db.execute(sql)
        except sqlite3.Error as error:
            yield type(error), error.sqlite_errorname, error.sqlite_errorcode


def pragmas(connect):
    db = connect()
    for pragma in (
        "user_version(4)",
        "user_version",
        "main.cache_size = -500",
        "cache_size",
        "read_uncommitted=1",
        "read_uncommitted",
        "busy_timeout",
        "busy_timeout=250",
        "database_list",
        "wal_checkpoint(full)",
        "synchronous=full",
        "'recursive_triggers'='on'",
        "legacy_alter_table=1",
    ):
        yield db.execute(f"pragma {pragma}").fetchall()
    yield len(db.execute("pragma compile_options").fetchall()) > 0
    db.executescript("""create table t(a); create view v as select * from t;
        create trigger down after insert on t when new.a > 0 begin insert into t values (new.a - 1); end""")
    for flag in ("off", "on"):
        db.execute("insert into t values (5)")
        db.execute(f"pragma recursive_triggers={flag}")  # Inside the transaction.
        db.commit()
        yield db.execute("select count(*) from t").fetchall(), db.execute("pragma recursive_triggers").fetchall()
    db.executescript("drop trigger down; alter table t rename to u")
    yield db.execute("select sql from sqlite_schema where name = 'v'").fetchall()


def row_ids(connect):
    db = connect()
    yield db.cursor().lastrowid, db.execute("create table t(a unique)").lastrowid
    yield db.executemany("insert or ignore into t values (?)", [[1], [2], [1]]).lastrowid
    for sql in ("insert or ignore into t values (1)", "insert into t values (3)", "update t set a = -a", "commit", "select 1"):
        yield db.execute(sql).lastrowid


def tracing(connect):
    db, traced = connect(), []
    db.set_trace_callback(traced.append)
    db.execute("create table t(a, b)")
    with db:
        db.execute("insert into t values (:a, :b)", {"a": "it's", "b": b"\1"})
        db.executemany("insert into t values (?, ?)", [(1, None), (True, 2.5)])
    db.execute("begin")
    db.rollback()
    db.set_trace_callback(None)
    db.execute("select 1")
    yield traced


class DbApi(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.port = free_port()
        self.daemon = self.stack.enter_context(Daemon(self.folder / "d", extra=["--http", f"127.0.0.1:{self.port}"]))
        self.daemon.call("channel.create", name="shop", type="sql")

    def connect(self, **more):
        db = dbapi.connect("shop", socket=str(self.daemon.socket_path), **more)
        self.stack.callback(db.close)
        return db

    def write(self, sql):
        """As somebody else."""
        self.daemon.call("sql.exec", channel="shop", statements=[{"sql": sql}])

    def test_a_program_for_sqlite3_sees_the_same(self):
        expected, seen, over_http = [], [], []
        usual = sqlite3.connect(":memory:")
        usual.execute("pragma foreign_keys = on")
        program(usual, expected.append)
        program(self.connect(), seen.append)
        token = self.daemon.call("token.add", name="x", role="write")["token"]
        program(dbapi.connect("shop", url=f"http://127.0.0.1:{self.port}", token=token, partition="other"), over_http.append)
        self.maxDiff = None
        self.assertEqual(seen, expected)
        self.assertEqual(over_http, expected)

    def test_a_library_for_sqlite3_sees_the_same(self):
        self.maxDiff = None
        for name in ("raw", "named"):
            self.stack.enter_context(unittest.mock.patch.dict(sqlite3.converters))
            dbapi.register_converter(name, lambda data, name=name: (name, data))
        for part in (conversions, factories, pragmas, row_ids, tracing):
            with self.subTest(part.__name__):
                expected = list(part(lambda **options: sqlite3.connect(":memory:", **options)))
                self.assertEqual(list(part(lambda part=part, **options: self.connect(partition=part.__name__, **options))), expected)

    def test_the_shell_answers_the_same_pragmas(self):
        db = self.connect()
        for pragma in (*ptwop.pragmas.FIXED, *ptwop.pragmas.HINTS, *ptwop.pragmas.ROWS, "wal_checkpoint(truncate)"):
            cursor = db.execute(f"pragma {pragma}")
            shell = json.loads(self.daemon.ctl("--json", "sql", "shop", f"pragma {pragma}").stdout)
            self.assertEqual((shell["columns"], shell["rows"]), ([one[0] for one in cursor.description], [list(row) for row in cursor]))

    def test_pragmas_report_what_is_in_effect(self):
        db, other = self.connect(), self.connect()
        self.assertEqual(db.execute("pragma journal_mode=wal").fetchall(), [("delete",)])
        db.execute("pragma synchronous=off")
        self.assertEqual(db.execute("pragma synchronous").fetchall(), [(2,)])
        for name in ("ignore_check_constraints", "query_only", "writable_schema"):
            self.assertRaisesRegex(dbapi.OperationalError, "not available", db.execute, f"pragma {name}=on")
        for name in ("legacy_alter_table", "recursive_triggers"):  # All clients share the daemon's connections.
            db.execute(f"pragma {name}=on")
            db.execute(f"create table {name}(a)")
            self.assertEqual([one.execute(f"pragma {name}").fetchone() for one in (db, other)], [(1,), (0,)])
            self.assertRaises(RpcError, self.write, f"select 1; pragma {name}=on")
            self.assertEqual(
                self.daemon.call("sql.exec", channel="shop", statements=[{"sql": f"pragma {name}"}])["results"][0]["rows"], [[0]]
            )

    def test_what_is_unsupported_fails(self):
        self.assertRaises(dbapi.NotSupportedError, self.connect().backup, sqlite3.connect(":memory:"))
        self.assertRaises(dbapi.NotSupportedError, self.connect(partition="*", detect_types=dbapi.PARSE_DECLTYPES).execute, "select 1")

    def test_a_write_can_be_explained_outside_a_transaction(self):
        self.write("create table t(a integer primary key)")
        self.write("insert into t values (1)")
        db = self.connect()
        self.assertIn("SEARCH t", db.execute("explain query plan delete from t where a = ?", (1,)).fetchone()[3])
        self.assertTrue(db.execute("explain drop table t").fetchall())
        self.assertEqual(db.execute("select a from t").fetchall(), [(1,)])

    def test_constraints_are_named(self):
        db = self.connect()
        db.execute("create table t(a primary key)")
        with self.assertRaises(dbapi.IntegrityError) as refused:
            db.executemany("insert into t values (?)", [[1], [1]])
        self.assertEqual(refused.exception.sqlite_errorname, "SQLITE_CONSTRAINT_UNIQUE")
        self.assertEqual(refused.exception.__cause__.data["constraint"], "unique")
        self.assertIsInstance(refused.exception.__cause__, ptwop.Error)
        with self.assertRaises(dbapi.OperationalError) as refused:
            dbapi.connect("none", socket=str(self.daemon.socket_path)).execute("select 1")
        self.assertEqual(refused.exception.__cause__.code, 101)

    def test_a_transaction_that_waited_too_long_runs_again(self):
        db = self.connect()
        db.execute("create table t(a integer primary key, b)")
        with db:
            db.execute("insert into t(b) values ('mine')")
            self.write("insert into t(b) values ('theirs')")  # comes first, as soon as ours was idle for a second
        self.assertEqual(db.execute("select b from t order by a").fetchall(), [("theirs",), ("mine",)])

        made = db.execute("insert into t(b) values ('known')")
        self.assertEqual(made.lastrowid, 3)
        self.write("insert into t(b) values ('theirs')")
        with self.assertRaisesRegex(dbapi.OperationalError, "open for too long.*Nothing was written"):
            db.commit()
        with self.assertRaisesRegex(dbapi.OperationalError, "rollback"):
            db.execute("insert into t(b) values ('half')")
        db.rollback()
        self.assertEqual(db.execute("select count(*) from t").fetchone(), (3,))

        (count,) = db.execute("select count(*) from t").fetchone()
        db.execute("update t set b = ?", (count,))
        self.assertEqual(db.execute("select count(*) from t").fetchone(), (3,))
        self.write("insert into t(b) values ('theirs')")
        with self.assertRaises(dbapi.OperationalError):
            db.execute("delete from t")
        db.rollback()

    def test_a_replay_must_give_the_same_types_and_errors(self):
        db = self.connect()
        db.execute("create table t(a unique)")
        for theirs, is_same in (("1", True), ("1.0", False), ("2", False)):
            for ours in ("select a from t where a = 1", "insert into t select 1.0 from t where typeof(a) = 'integer'"):
                with self.subTest(theirs=theirs, ours=ours):
                    db.rollback()
                    self.write("delete from t")
                    self.write("insert into t values (1)")
                    db.execute("begin")
                    with contextlib.suppress(dbapi.IntegrityError):
                        db.execute(ours)
                    self.daemon.call("sql.rollback", tx=db._tx)
                    self.write(f"update t set a = {theirs}")
                    with contextlib.nullcontext() if is_same else self.assertRaisesRegex(dbapi.OperationalError, "different results"):
                        db.execute("select 1")

    def test_a_converter_applies_to_a_statement_that_has_run_before(self):
        self.stack.enter_context(unittest.mock.patch.dict(sqlite3.converters))
        db, sql = self.connect(detect_types=dbapi.PARSE_COLNAMES), 'select 1 as "a [late]"'
        self.assertEqual(db.execute(sql).fetchone(), (1,))
        dbapi.register_converter("late", bytes)
        self.assertEqual(db.execute(sql).fetchone(), (b"1",))

    def test_who_waits_too_long_for_others(self):
        db, other = self.connect(), self.connect(timeout=0)
        db.execute("create table t(a)")
        db.execute("insert into t values (1)")
        with self.assertRaisesRegex(dbapi.OperationalError, "database is locked"):
            other.execute("insert into t values (2)")

    def test_a_commit_that_nobody_answered(self):
        db = self.connect(outcome_timeout=0.3)
        db.execute("create table t(a)")
        db.execute("insert into t values (1)")
        db._client.sql.outcome = unittest.mock.Mock(side_effect=ptwop.Disconnected("Gone", sent=False))
        with unittest.mock.patch.object(db._client.sql, "commit", side_effect=ptwop.Disconnected("Gone", sent=True)):
            with self.assertRaisesRegex(dbapi.OperationalError, "not known"):
                db.commit()
        with self.assertRaisesRegex(dbapi.OperationalError, "not known"):
            db.commit()
        db.rollback()
        db.commit()

    def test_an_interrupted_statement_ends_the_transaction(self):
        db = self.connect()
        db.execute("create table t(a)")
        db.execute("insert into t values (1)")
        with unittest.mock.patch.object(db._client.sql, "exec", side_effect=KeyboardInterrupt), self.assertRaises(KeyboardInterrupt):
            db.execute("insert into t values (2)")
        with self.assertRaisesRegex(dbapi.OperationalError, "interrupted"):
            db.commit()
        db.rollback()
        self.assertEqual(db.execute("select * from t").fetchall(), [])

    def test_a_forked_child_cannot_commit_its_parents_transaction(self):
        db = self.connect()
        db.execute("create table t(a)")
        db.execute("insert into t values (1)")
        if (child := os.fork()) == 0:
            try:
                db.commit()
            except dbapi.OperationalError:
                os._exit(0)
            finally:
                os._exit(1)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        db.rollback()
        self.assertEqual(db.execute("select * from t").fetchall(), [])

    def test_a_mistake_that_ends_the_transaction(self):
        db = self.connect()
        db.executescript(
            "create table t(a primary key); create table u(a primary key on conflict rollback); insert into t values (1); insert into u values (1)"
        )
        db.execute("insert into t values (2)")
        with self.assertRaises(dbapi.IntegrityError):
            db.execute("insert or rollback into t values (1)")
        self.assertFalse(db.in_transaction)
        db.execute("insert into t values (3)")
        with self.assertRaises(dbapi.IntegrityError):
            db.execute("insert into u values (1)")
        self.assertFalse(db.in_transaction)
        self.assertEqual(db.execute("select a from t").fetchall(), [(1,)])

    def test_or_rollback_ends_the_transaction_only_for_a_constraint(self):
        db = self.connect()
        db.executescript("create table t(a)")
        db.execute("insert into t values (1)")
        self.assertRaisesRegex(dbapi.OperationalError, "no such table", db.execute, "insert or rollback into missing values (1)")
        self.assertTrue(db.in_transaction)
        db.commit()
        self.assertEqual(db.execute("select a from t").fetchall(), [(1,)])

    def test_a_transaction_that_expires_after_an_error_is_not_continued(self):
        db = self.connect()
        db.executescript("create table t(a primary key); insert into t values (1)")
        db.execute("insert into t values (2)")
        check = db._check_after_error
        with unittest.mock.patch.object(
            db, "_check_after_error", lambda *arguments: (self.daemon.call("sql.rollback", tx=db._tx), check(*arguments))
        ):
            self.assertRaises(dbapi.IntegrityError, db.execute, "insert into t values (1)")
        with self.assertRaisesRegex(dbapi.OperationalError, "rollback"):
            db.execute("insert into t values (4)")

    @slow
    def test_many_rows(self):
        db = self.connect()
        db.execute("create table t(a, b)")
        rows = [(number, "text" * 10) for number in range(50_000)]
        db.executemany("insert into t values (?, ?)", rows)
        db.commit()
        db.execute("delete from t")
        db.commit()
        db.isolation_level = None
        self.assertEqual(db.executemany("insert into t values (?, ?)", rows).rowcount, 50_000)
        self.assertEqual(db.execute("select * from t").fetchall(), rows)

    def test_vacuum(self):
        db = self.connect()
        db.execute("create table t(a)")
        for _ in range(4):
            with db:
                db.execute(
                    "with recursive n(i) as (select 1 union all select i + 1 from n where i < 800) insert into t select zeroblob(900) from n"
                )
        (before,) = db.execute("pragma page_count").fetchone()
        db.execute("delete from t where rowid % 800 > 10")
        db.commit()
        db.execute("vacuum")
        self.assertLess(db.execute("pragma page_count").fetchone()[0], before / 10)

    def test_a_daemon_that_starts_again_within_a_transaction(self):
        db = self.connect()
        db.execute("create table t(a)")
        db.execute("insert into t values (1)")
        self.daemon.restart()
        db.execute("insert into t values (2)")
        self.daemon.restart()
        db.rollback()
        self.assertEqual(db.execute("select * from t").fetchall(), [])

    def wide_table(self):
        """Fills a table whose 100 rows take three responses."""
        self.write("create table t(a integer primary key, b text)")
        self.write(
            "with recursive n(i) as (select 1 union all select i + 1 from n where i < 100) insert into t(b) select hex(zeroblob(50000)) from n"
        )

    def before_first_page(self, db, action):
        """Runs `action` with the cursor before the connection's first call of query.next."""
        actions, original = [action], db._client.query.next

        def next_page(cursor, **params):
            while actions:
                actions.pop()(cursor)
            return original(cursor, **params)

        return unittest.mock.patch.object(db._client.query, "next", next_page)

    def test_a_large_result_is_one_execution_on_one_snapshot(self):
        self.wide_table()
        db, all_keys = self.connect(timeout=60), list(range(1, 101))
        keys = lambda sql: sorted(a for a, _ in db.execute(sql))
        db.execute("begin")
        self.assertEqual(keys("select * from t order by random()"), all_keys)
        self.assertEqual(keys("delete from t returning *"), all_keys)
        db.rollback()
        with self.before_first_page(db, lambda _: self.write("delete from t")):
            self.assertEqual(keys("select * from t order by random()"), all_keys)
        self.assertEqual(keys("select * from t"), [])

    def test_a_lost_cursor_loses_no_rows_and_repeats_no_write(self):
        self.wide_table()
        db = self.connect(timeout=60)
        close = lambda cursor: self.daemon.call("query.close", cursor=cursor)
        with self.before_first_page(db, close):
            self.assertEqual([a for a, _ in db.execute("select * from t order by b, a desc")], list(range(100, 0, -1)))
        db.execute("delete from t where a = 1")
        with self.before_first_page(db, close):
            self.assertEqual(len(db.execute("update t set a = a + 1000 returning *").fetchall()), 99)
        db.commit()
        self.assertEqual(db.execute("select min(a), max(a) from t").fetchall(), [(1002, 1100)])

    @slow
    def test_a_replay_compares_the_rows_of_every_page(self):
        self.wide_table()
        db = self.connect(timeout=60)
        db.execute("begin")
        db.execute("select * from t")
        self.daemon.restart()
        self.write("update t set b = '' where a = 100")
        with self.assertRaisesRegex(dbapi.OperationalError, "different results"):
            db.execute("delete from t")

    def test_a_write_outside_a_transaction_does_not_return_part_of_its_rows(self):
        self.wide_table()
        db = self.connect(timeout=60, isolation_level=None)
        with self.assertRaisesRegex(dbapi.DataError, "was executed"):
            db.execute("delete from t returning *")
        self.assertEqual(db.execute("select count(*) from t").fetchall(), [(0,)])

    def test_a_value_beyond_a_request_is_refused_with_the_limit_for_a_row(self):
        db = self.connect()
        db.execute("create table photo(data)")
        db.execute("insert into photo values (?)", [bytes(1_000_000)])
        for value in (bytes(3_000_000), memoryview(bytes(3_000_000)), "x" * 5_000_000, "é" * 3_000_000):
            with self.assertRaisesRegex(dbapi.DataError, "row must not exceed 1 MiB"):
                db.execute("insert into photo values (?)", [value])
            with self.assertRaisesRegex(dbapi.DataError, "row must not exceed 1 MiB"):
                db.executemany("insert into photo values (:data)", [{"data": value}])
        db.commit()
        self.assertEqual(db.execute("select length(data) from photo").fetchall(), [(1_000_000,)])

    def test_a_daemon_that_lacks_a_parameter_is_not_asked_again_without_it(self):
        db = self.connect()
        refusal = ptwop.errors.InvalidParams({"code": -32602, "message": 'sql.begin has no parameter "immediate".', "data": {}})
        with unittest.mock.patch.object(db._client.sql, "begin", side_effect=refusal) as begin:
            self.assertRaisesRegex(dbapi.NotSupportedError, '"immediate".*Upgrade the daemon', db.execute, "begin immediate")
        self.assertEqual((begin.call_count, db.in_transaction), (1, False))

    def test_sqlalchemy(self):
        python = fixtures.python_with(SQLALCHEMY)
        done = subprocess.run(
            [python, "-B", "-c", WITH_SQLALCHEMY, self.daemon.socket_path],
            capture_output=True,
            text=True,
            timeout=120,
            env={"PYTHONPATH": str(REPO / "rpc-schema/python")},
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_the_example_runs(self):
        page = pathlib.Path(REPO / "rpc-schema/python/README.md").read_text()
        (example,) = [block for block in re.findall(r"```python\n(.*?)```", page, re.DOTALL) if "dbapi" in block]
        done = subprocess.run(
            [sys.executable, "-B", "-c", example],
            capture_output=True,
            text=True,
            timeout=60,
            env={"PYTHONPATH": str(REPO / "rpc-schema/python"), "PTWOP_SOCKET": str(self.daemon.socket_path)},
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""))


class Three(ThreeCase):
    channel, kind = "shop", "sql"

    def test_machines_that_write_at_once(self):
        with dbapi.connect("shop", socket=str(self.daemons[0].socket_path)) as db:
            db.executescript("create table t(a integer primary key, who); create table sum(n); insert into sum values (0)")
        failures, counted = [], []

        def write(daemon):
            db = dbapi.connect("shop", timeout=60, socket=str(daemon.socket_path))
            try:
                for _ in range(10):
                    with db:
                        db.execute("insert into t(who) values (?)", [str(daemon.folder)])
                    with contextlib.suppress(sqlite3.OperationalError), db:  # where others changed what it had read
                        db.execute("begin")
                        (n,) = db.execute("select n from sum").fetchone()
                        db.execute("update sum set n = ?", [n + 1])
                        db.commit()
                        counted.append(n)
            except Exception as error:  # noqa: BLE001
                failures.append(error)
            finally:
                db.close()

        threads = [threading.Thread(target=write, args=(daemon,)) for daemon in self.daemons]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])
        with dbapi.connect("shop", socket=str(self.daemons[1].socket_path)) as db:
            self.assertEqual(db.execute("select count(*), n from t, sum").fetchone(), (30, len(counted)))
        self.assertEqual(sorted(counted), list(range(len(counted))))
        self.check_stale_reads_without_a_quorum()

    def check_stale_reads_without_a_quorum(self):
        self.daemons[0].kill()
        self.daemons[2].kill()
        with contextlib.closing(dbapi.connect("shop", socket=str(self.daemons[1].socket_path), stale=True)) as db:
            db.executescript("pragma journal_mode=wal; pragma foreign_keys=off; pragma recursive_triggers=on")
            self.assertEqual(db.execute("select count(*) from t").fetchone(), (30,))
        shell = self.daemons[1].ctl(
            "--raw", "sql", "shop", ".stale on\npragma synchronous=off; pragma main.journal_mode=wal; select count(*) from t"
        )
        self.assertEqual((shell.stdout, shell.stderr), ("delete\n30\n", ""))


if __name__ == "__main__":
    unittest.main()
