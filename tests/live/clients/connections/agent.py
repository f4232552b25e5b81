"""The agent for Python's clients: `agent.py CLIENT`. See tests/support/connection_scenarios.py."""

import concurrent.futures
import itertools
import json
import pathlib
import signal
import sqlite3
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[4] / "rpc-schema/python"))
from ptwop import dbapi  # noqa: E402


class Client:
    """A subclass opens the `file` with sqlite3, or else the `channel`, and passes `options` to the driver."""

    def __init__(self, wait_ms, statement_ms, file=None, channel=None, socket=None):
        self.file, self.channel, self.options = file, channel, {"timeout": wait_ms / 1000}
        if channel:
            self.options |= {"socket": socket, "statement_timeout": statement_ms / 1000}
        self.streams = []
        self.open()
        if file:  # sqlite3 sees a KeyboardInterrupt only while it calls Python.
            self.raw().set_progress_handler(lambda: None, 10_000)

    def exec(self, sql):
        cursor = self.execute(sql)
        return {"changed": cursor.rowcount, "last_id": cursor.lastrowid}

    def query(self, sql):
        return {"rows": [list(row) for row in self.execute(sql).fetchall()]}

    def define(self):
        self.raw().create_function("twice", 1, lambda number: 2 * number)


class Dbapi(Client):
    def connect(self):
        return (sqlite3 if self.file else dbapi).connect(self.file or self.channel, isolation_level=None, **self.options)

    def open(self):
        self.db = self.connect()
        self.execute, self.commit, self.rollback = self.db.execute, self.db.commit, self.db.rollback

    def raw(self):
        return self.db

    def close(self):
        while self.streams:
            self.streams.pop().close()
        self.db.close()

    def begin(self, mode=""):
        self.db.execute(f"BEGIN {mode}")

    def stream(self, sql, count=1):
        self.streams += [self.db.execute(sql) for _ in range(count)]
        return self.read(1)

    def read(self, count=None):
        return {"rows": [[sum(1 for cursor in self.streams for _ in itertools.islice(cursor, count))]]}

    def crowd(self, sql, count):
        def rows(_):
            db = self.connect()
            try:
                return len(db.execute(sql).fetchall())
            finally:
                db.close()

        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return {"rows": [[sum(pool.map(rows, range(count)))]]}


class Sqlalchemy(Client):
    def open(self):
        import sqlalchemy
        import sqlalchemy.dialects

        sqlalchemy.dialects.registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")
        url = f"sqlite:///{self.file}" if self.file else f"sqlite+ptwop:///{self.channel}"
        self.engine = sqlalchemy.create_engine(url, connect_args=self.options)
        self.db, self.has_begun = self.engine.connect(), False

    def raw(self):
        return self.db.connection.dbapi_connection

    def close(self):
        self.db.close()
        self.engine.dispose()

    def release(self):
        self.db.close()
        self.db, self.has_begun = self.engine.connect(), False

    def execute(self, sql):
        """Outside `begin`, commits at once, as the other clients do."""
        was_open = self.has_begun or self.db.invalidated or self.raw().in_transaction
        try:
            result = self.db.exec_driver_sql(sql)
            result = result.freeze()() if result.returns_rows else result
            if not was_open and sql.startswith(("INSERT", "UPDATE", "DELETE")):
                self.db.commit()
        except BaseException:
            if not was_open:
                self.db.rollback()
            raise
        return result

    def begin(self, mode=""):
        self.execute(f"BEGIN {mode}")  # With sqlite3, SQLAlchemy's own begin() sends nothing.
        self.has_begun = True

    def commit(self):
        self.db.commit()
        self.has_begun = False

    def rollback(self):
        self.db.rollback()
        self.has_begun = False


class Blocks(Client):
    """A library whose transactions are `with` blocks."""

    def begin(self, mode=None):
        self.block = self.atomic(mode)
        self.block.__enter__()

    def commit(self):
        self.block.__exit__(None, None, None)

    def rollback(self):
        self.block.__exit__(ValueError, ValueError(), None)


class Peewee(Blocks):
    def open(self):
        import peewee
        import ptwop.peewee

        self.db = (peewee.SqliteDatabase if self.file else ptwop.peewee.Database)(self.file or self.channel, **self.options)
        self.execute, self.raw = self.db.execute_sql, self.db.connection

    def close(self):
        self.raw().close()  # peewee's own close() refuses while a block is open.

    def atomic(self, mode):
        return self.db.atomic(mode)


class Django(Blocks):
    def open(self):
        import django.conf
        import django.db.transaction
        import django.db.utils

        if not django.conf.settings.configured:
            django.conf.settings.configure()
            django.setup()
        engine = "django.db.backends.sqlite3" if self.file else "ptwop.django"
        settings = {"ENGINE": engine, "NAME": self.file or self.channel, "OPTIONS": self.options, "CONN_MAX_AGE": None}
        self.db = django.db.connections["default"] = django.db.utils.ConnectionHandler({"default": settings})["default"]
        self.new_block, self.close = django.db.transaction.atomic, self.db.close
        self.release = self.db.close_if_unusable_or_obsolete  # Django calls it after each request.

    def raw(self):
        self.db.ensure_connection()
        return self.db.connection

    def execute(self, sql):
        cursor = self.db.cursor()
        cursor.execute(sql)
        return cursor

    def atomic(self, mode):
        self.db.ensure_connection()
        self.db.transaction_mode = mode
        return self.new_block()


def main(name):
    signal.signal(signal.SIGINT, signal.default_int_handler)  # A shell ignores it for its background jobs.
    for line in sys.stdin:
        command = json.loads(line)
        op = command.pop("op")
        try:
            if command.pop("cancel", False):
                print("{}", flush=True)
            if op == "open":
                client, outcome = {"dbapi": Dbapi, "sqlalchemy": Sqlalchemy, "peewee": Peewee, "django": Django}[name](**command), {}
            else:
                outcome = getattr(client, op)(**command)
        except (Exception, KeyboardInterrupt) as error:
            outcome = {"error": f"{type(error).__name__}: {error}"}
        print(json.dumps(outcome if isinstance(outcome, dict) else {}), flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
