"""A subclass that calls a method of `sqlite3.Cursor` or `sqlite3.Connection` by name gets its effect, or an exception.

Run it when you change `rpc-schema/python/ptwop/dbapi.py`, `rpc-schema/python/ptwop/cursor_core.py`.
"""

import sqlite3
import sys
import unittest
from typing import Any

import fixtures
from daemon import REPO, Daemon

sys.path.insert(0, str(REPO / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402


class Initialized(sqlite3.Cursor):
    def __init__(self, connection: sqlite3.Connection) -> None:
        sqlite3.Cursor.__init__(self, connection)
        self.arraysize, self.row_factory = 2, sqlite3.Row


class Plain(sqlite3.Cursor):
    pass


def methods(kind: type) -> set[str]:
    return {name for name, value in vars(kind).items() if callable(value)} - {"__new__", "__del__", "__getattribute__"}


class Subclasses(fixtures.FolderCase):
    def setUp(self) -> None:
        super().setUp()
        self.daemon = self.stack.enter_context(Daemon(self.folder / "d"))
        self.daemon.call("channel.create", name="shop", type="sql")
        self.db = self.connect()
        self.db.executescript("create table t(a); insert into t values (1), (2), (3)")

    def connect(self, **options: Any) -> dbapi.Connection:
        db = dbapi.connect("shop", socket=str(self.daemon.socket_path), **options)
        self.stack.callback(dbapi.Connection.close, db)
        return db

    def test_a_cursor_can_be_initialized_by_name(self) -> None:
        cursor = self.db.cursor(Initialized)
        self.assertIs(cursor.connection, self.db)
        self.assertEqual([row["a"] for row in cursor.execute("select a from t").fetchmany()], [1, 2])
        cursor.execute("insert into t values (4)")
        self.db.commit()
        self.assertEqual(self.connect().execute("select max(a) from t").fetchall(), [(4,)])

    def test_a_cursor_that_its_connection_did_not_make_runs_nothing(self) -> None:
        for kind in (sqlite3.Cursor, Plain, Initialized):
            self.assertRaises(sqlite3.ProgrammingError, kind(self.db).execute, "create table lost(a)")

    def test_each_method_of_a_cursor(self) -> None:
        refused = {
            "execute": ["create table lost(a)"],
            "executemany": ["create table lost(a)", [()]],
            "executescript": ["pragma foreign_keys = off"],
            **dict.fromkeys(("fetchone", "fetchmany", "fetchall", "__next__"), []),
        }
        working = {"setinputsizes": [()], "setoutputsize": [1], "__iter__": []}
        self.assertEqual({*refused, *working, "__init__", "close"}, methods(sqlite3.Cursor))
        for kind in (Plain, Initialized):
            cursor = self.db.cursor(kind)
            for name, arguments in (refused | working).items():
                with self.subTest(kind=kind, name=name):
                    cursor.execute("select a from t")
                    cursor.row_factory = None
                    for _ in range(2):
                        if name in refused:
                            self.assertRaises(sqlite3.DatabaseError, getattr(sqlite3.Cursor, name), cursor, *arguments)
                        else:
                            getattr(sqlite3.Cursor, name)(cursor, *arguments)
                    self.assertEqual(cursor.fetchall(), [(1,), (2,), (3,)])

    def test_a_cursor_can_be_closed_by_name(self) -> None:
        cursor = self.db.cursor(Plain)
        sqlite3.Cursor.close(cursor)
        self.assertRaisesRegex(sqlite3.ProgrammingError, "closed cursor", cursor.execute, "delete from t")
        self.assertRaisesRegex(sqlite3.ProgrammingError, "closed cursor", cursor.executemany, "delete from t", [()])
        self.assertEqual(self.db.execute("select count(*) from t").fetchall(), [(3,)])

    def test_each_method_of_a_connection(self) -> None:
        class Connection(sqlite3.Connection):
            def close(self) -> None:
                sqlite3.Connection.close(self)

        arguments: dict[str, tuple[Any, ...]] = {
            **dict.fromkeys(("execute", "executescript", "__call__", "load_extension"), ("select 1",)),
            **dict.fromkeys(("create_function", "create_aggregate", "create_window_function"), ("f", 1, int)),
            **dict.fromkeys(("set_authorizer", "set_trace_callback"), (None,)),
            **dict.fromkeys(("enable_load_extension", "getlimit", "getconfig"), (1,)),
            **dict.fromkeys(("setlimit", "setconfig"), (1, 1)),
            "__exit__": (None, None, None),
            "backup": (self.db,),
            "blobopen": ("t", "a", 1),
            "create_collation": ("c", max),
            "deserialize": (b"",),
            "executemany": ("delete from t", [()]),
            "set_progress_handler": (None, 1),
        }
        db = self.connect(factory=Connection)
        db.execute("insert into t values (4)")
        for name in methods(sqlite3.Connection) - {"__init__", "close"}:
            with self.subTest(name):
                self.assertRaises(sqlite3.ProgrammingError, getattr(sqlite3.Connection, name), db, *arguments.get(name, ()))
        self.assertRaises(sqlite3.Error, db.close)

    def test_a_connection_cannot_be_initialized_by_name(self) -> None:
        class Connection(sqlite3.Connection):
            def __init__(self, *arguments: Any) -> None:
                sqlite3.Connection.__init__(self, *arguments)

        self.assertRaises(TypeError, self.connect, factory=Connection)

    def test_a_connection_class_may_stay_open(self) -> None:
        class Pooled(sqlite3.Connection):
            def close(self) -> None:
                self.rollback()

        db = self.connect(factory=Pooled)
        db.close()
        self.assertEqual(db.execute("select count(*) from t").fetchall(), [(3,)])


if __name__ == "__main__":
    unittest.main()
